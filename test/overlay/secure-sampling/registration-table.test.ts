import fc from 'fast-check'
import { describe, expect, test, vi } from 'vitest'
import { RegistrationTable } from '../../../overlay/secure-sampling/registration-table.ts'
import { Interning, Terms, type Slice } from '../../../overlay/index.ts'
import { peerIds } from '../descriptor/manual-env.ts'
import { verifiedRegistrationOf } from './support.ts'

const registrations = peerIds(60).flatMap((peer) => [verifiedRegistrationOf(peer, 1), verifiedRegistrationOf(peer, 2)])
const terms = new Terms({ termMs: 300_000 })
const all = (): boolean => true

function bookOf(some: readonly (typeof registrations)[number][], countMax = 1_000): RegistrationTable {
  const table = new RegistrationTable(terms, { countMax })
  for (const registration of some) table.put(registration)
  return table
}

describe('the registration table', () => {
  test('property: two tables converge after exchanging their differences', () => {
    const subset = fc.shuffledSubarray(registrations)
    fc.assert(
      fc.property(subset, subset, (some, others) => {
        const [one, other] = [bookOf(some), bookOf(others)]
        const differing = other.differing(one.summary(all), all)
        const { ours, theirs } = one.compare([...differing.keys()], [...differing.values()].flat(), all)
        for (const registration of other.withHashes(theirs)) one.put(registration)
        for (const registration of ours) other.put(registration)
        expect(one.summary(all)).toEqual(other.summary(all))
        expect(one.differing(other.summary(all), all).size).toBe(0)
        expect(one.count).toBe(new Set([...some, ...others]).size)
      }),
    )
  })

  test('stores one registration per node and term', () => {
    const table = new RegistrationTable(terms, { countMax: 10 })
    expect(table.put(registrations[0]!)).toBe('new')
    expect(table.put(registrations[0]!)).toBe('old')
    expect(table.put(registrations[1]!)).toBe('new')
    expect(table.count).toBe(2)
  })

  test('property: current registrations are contiguous, and expired ones are dropped', () => {
    const times = fc.integer({ min: 0, max: 4 * terms.termMs })
    fc.assert(
      fc.property(fc.shuffledSubarray(registrations), times, (some, wallMs) => {
        const table = bookOf(some)
        const stagesOf = (): string[] =>
          Array.from({ length: table.count }, (_, index) => table.at(index)!).map(({ key, term }) =>
            terms.stageOf(key, term, wallMs),
          )
        const { start, end } = table.currentRange(wallMs)
        const isHere = stagesOf().map((stage) => stage === 'here')
        expect(isHere).toEqual(isHere.map((_, index) => index >= start && index < end))
        table.dropExpired(wallMs)
        expect(stagesOf()).not.toContain('over')
        expect(table.count).toBe(some.filter(({ key, term }) => terms.stageOf(key, term, wallMs) !== 'over').length)
      }),
    )
  })

  test('property: iterates over a range in order', () => {
    fc.assert(
      fc.property(
        fc.shuffledSubarray(registrations),
        fc.nat(registrations.length),
        fc.nat(registrations.length),
        (some, start, end) => {
          const table = bookOf(some)
          const seen: number[] = []
          table.forEach(({ hash }) => seen.push(hash), { start, end })
          expect(seen).toEqual(some.map((_, index) => table.at(index)!.hash).slice(start, end))
        },
      ),
    )
  })

  test('shares identical slices again after the intern pool has missed them', () => {
    const slices = new Interning<Slice>()
    const one = vi.spyOn(slices, 'intern').mockImplementation((slice) => slice)
    const books = [0, 1].map(() => new RegistrationTable(terms, { countMax: 1_000, slices }))
    for (const table of books) for (const registration of registrations) table.put(registration)
    one.mockReset()
    for (const table of [...books, ...books]) table.shareAgain()
    const held = new Set(one.mock.calls.slice(one.mock.calls.length / 2).map(([slice]) => slice))
    expect([...held].reduce((sum, { count }) => sum + count, 0)).toBe(registrations.length)
  })

  test('rejects registrations when full', () => {
    const table = bookOf(registrations.slice(0, 10), 10)
    expect(table.put(registrations[10]!)).toBe('full')
    expect(table.count).toBe(10)
  })

  test('property: keeps only the registrations that pass a filter', () => {
    fc.assert(
      fc.property(fc.shuffledSubarray(registrations), (some) => {
        const table = bookOf(some)
        table.keepOnly((key, term) => term === 1 && key > 0)
        for (const registration of some) {
          const { peer } = registration.descriptor
          expect(table.has(peer, registration.key, registration.term)).toBe(
            registration.term === 1 && registration.key > 0,
          )
        }
      }),
    )
  })

  test('compares only the requested range', () => {
    const [one, other] = [bookOf(registrations), bookOf(registrations.filter(({ key }) => key > 0))]
    expect(
      other.differing(
        one.summary((key) => key > 0),
        (key) => key > 0,
      ).size,
    ).toBe(0)
  })
})
