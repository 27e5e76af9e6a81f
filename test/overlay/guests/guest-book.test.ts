import fc from 'fast-check'
import { describe, expect, test, vi } from 'vitest'
import { GuestBook } from '../../../overlay/guests/guest-book.ts'
import { Interning, Terms, type Slice } from '../../../overlay/index.ts'
import { peerIds } from '../descriptor/hand-env.ts'
import { heldVisitOf } from './support.ts'

const visits = peerIds(60).flatMap((peer) => [heldVisitOf(peer, 1), heldVisitOf(peer, 2)])
const terms = new Terms({ termMs: 300_000 })
const all = (): boolean => true

function bookOf(some: readonly (typeof visits)[number][], countMax = 1_000): GuestBook {
  const book = new GuestBook(terms, { countMax })
  for (const visit of some) book.put(visit)
  return book
}

describe('a book of guests', () => {
  test('law: two that exchange what differs hold the same', () => {
    const subset = fc.shuffledSubarray(visits)
    fc.assert(
      fc.property(subset, subset, (some, others) => {
        const [one, other] = [bookOf(some), bookOf(others)]
        const differing = other.differing(one.summary(all), all)
        const { ours, theirs } = one.compare([...differing.keys()], [...differing.values()].flat(), all)
        for (const visit of other.withHashes(theirs)) one.put(visit)
        for (const visit of ours) other.put(visit)
        expect(one.summary(all)).toEqual(other.summary(all))
        expect(one.differing(other.summary(all), all).size).toBe(0)
        expect(one.count).toBe(new Set([...some, ...others]).size)
      }),
    )
  })

  test('holds a visit once, and those of two terms beside each other', () => {
    const book = new GuestBook(terms, { countMax: 10 })
    expect(book.put(visits[0]!)).toBe('new')
    expect(book.put(visits[0]!)).toBe('old')
    expect(book.put(visits[1]!)).toBe('new')
    expect(book.count).toBe(2)
  })

  test('law: those whose term it is stand together, and who is over goes', () => {
    const times = fc.integer({ min: 0, max: 4 * terms.termMs })
    fc.assert(
      fc.property(fc.shuffledSubarray(visits), times, (some, wallMs) => {
        const book = bookOf(some)
        const stagesOf = (): string[] =>
          Array.from({ length: book.count }, (_, index) => book.at(index)!).map(({ key, term }) =>
            terms.stageOf(key, term, wallMs),
          )
        const { start, end } = book.here(wallMs)
        const isHere = stagesOf().map((stage) => stage === 'here')
        expect(isHere).toEqual(isHere.map((_, index) => index >= start && index < end))
        book.dropOver(wallMs)
        expect(stagesOf()).not.toContain('over')
        expect(book.count).toBe(some.filter(({ key, term }) => terms.stageOf(key, term, wallMs) !== 'over').length)
      }),
    )
  })

  test('law: a stretch of it is gone through as it stands', () => {
    fc.assert(
      fc.property(fc.shuffledSubarray(visits), fc.nat(visits.length), fc.nat(visits.length), (some, start, end) => {
        const book = bookOf(some)
        const seen: number[] = []
        book.forEach(({ hash }) => seen.push(hash), { start, end })
        expect(seen).toEqual(some.map((_, index) => book.at(index)!.hash).slice(start, end))
      }),
    )
  })

  test('that came to the same as another when the pool had forgotten it gives up its copies', () => {
    const slices = new Interning<Slice>()
    const one = vi.spyOn(slices, 'one').mockImplementation((slice) => slice)
    const books = [0, 1].map(() => new GuestBook(terms, { countMax: 1_000, slices }))
    for (const book of books) for (const visit of visits) book.put(visit)
    one.mockReset()
    for (const book of [...books, ...books]) book.shareAgain()
    const held = new Set(one.mock.calls.slice(one.mock.calls.length / 2).map(([slice]) => slice))
    expect([...held].reduce((sum, { count }) => sum + count, 0)).toBe(visits.length)
  })

  test('takes nobody in when it is full', () => {
    const book = bookOf(visits.slice(0, 10), 10)
    expect(book.put(visits[10]!)).toBe('full')
    expect(book.count).toBe(10)
  })

  test('law: only those stay who are to', () => {
    fc.assert(
      fc.property(fc.shuffledSubarray(visits), (some) => {
        const book = bookOf(some)
        book.keepOnly((key, term) => term === 1 && key > 0)
        for (const visit of some) {
          const { peer } = visit.descriptor
          expect(book.has(peer, visit.key, visit.term)).toBe(visit.term === 1 && visit.key > 0)
        }
      }),
    )
  })

  test('compares the part of it that is asked for', () => {
    const [one, other] = [bookOf(visits), bookOf(visits.filter(({ key }) => key > 0))]
    expect(
      other.differing(
        one.summary((key) => key > 0),
        (key) => key > 0,
      ).size,
    ).toBe(0)
  })
})
