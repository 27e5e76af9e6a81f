import fc from 'fast-check'
import { expect, test } from 'vitest'
import { RoostError } from '../../../../overlay/index.ts'
import { LOCK_MS } from '../../../../xfs/protocol/catalog/locks.ts'
import { CatalogFixture, OTHER, OWNER } from './catalog-fixture.ts'

const BYTES_COUNT = 12
const HANDLES = [1, 2, 3] as const

const step = fc.record({
  do: fc.constantFrom('lock', 'lock', 'lock', 'unlock', 'renew', 'wait'),
  handle: fc.constantFrom(...HANDLES),
  from: fc.nat(BYTES_COUNT - 1),
  length: fc.integer({ min: 1, max: BYTES_COUNT }),
  isExclusive: fc.boolean(),
})
type Step = typeof step extends fc.Arbitrary<infer One> ? One : never

/** A reference model that tracks locks byte by byte. */
class ReferenceLocks {
  readonly #bytes = new Map<number, Map<number, boolean>>()
  readonly #heardMs = new Map<number, number>()
  #nowMs = 0

  do({ do: what, handle, from, length, isExclusive }: Step): string {
    const wanted = Array.from({ length: Math.min(length, BYTES_COUNT - from) }, (_, at) => from + at)
    if (what === 'wait') this.#nowMs += LOCK_MS / 2
    for (const one of HANDLES) if (this.#nowMs - (this.#heardMs.get(one) ?? 0) >= LOCK_MS) this.#bytes.delete(one)
    const own = this.#bytes.get(handle) ?? new Map<number, boolean>()
    if (what === 'unlock') for (const byte of wanted) own.delete(byte)
    if (what === 'renew') {
      if (own.size === 0) return 'ENOLCK'
      this.#heardMs.set(handle, this.#nowMs)
    }
    if (what === 'lock') {
      const others = HANDLES.filter((one) => one !== handle).map((one) => this.#bytes.get(one))
      for (const byte of wanted)
        if (others.some((other) => other?.has(byte) && (isExclusive || other.get(byte)))) return 'EAGAIN'
      for (const byte of wanted) own.set(byte, isExclusive)
      this.#bytes.set(handle, own)
      this.#heardMs.set(handle, this.#nowMs)
    }
    return 'done'
  }

  /** One character per byte: `x` for an exclusive lock, and otherwise the number of shared locks. */
  get held(): string {
    return Array.from({ length: BYTES_COUNT }, (_, byte) => {
      const owners = HANDLES.flatMap((handle) => this.#bytes.get(handle)?.get(byte) ?? [])
      return owners.includes(true) ? 'x' : String(owners.length)
    }).join('')
  }
}

function outcomeOf(fixture: CatalogFixture, { do: what, handle, from, length, isExclusive }: Step): string {
  const until = Math.min(from + length, BYTES_COUNT)
  // A range that reaches the last modelled byte is sent as open-ended.
  const range = { from, ...(until < BYTES_COUNT && { until }) }
  try {
    if (what === 'lock') fixture.execute({ type: 'lock', place: { path: '/f' }, handle, ...range, isExclusive })
    else if (what === 'unlock') fixture.execute({ type: 'unlock', inode: 2, handle, ...range })
    else if (what === 'renew') fixture.execute({ type: 'renew-locks', inode: 2, handle })
    else fixture.advance(LOCK_MS / 2)
    return 'done'
  } catch (thrown) {
    if (thrown instanceof RoostError) return thrown.code
    throw thrown
  }
}

function heldIn(fixture: CatalogFixture): string {
  const reply = fixture.query({ type: 'locks', place: { path: '/f' } })
  const locks = reply.type === 'locks' ? reply.locks : []
  return Array.from({ length: BYTES_COUNT }, (_, byte) => {
    const owners = locks.filter(({ from, until = Infinity }) => from <= byte && byte < until)
    return owners.some(({ isExclusive }) => isExclusive) ? 'x' : String(owners.length)
  }).join('')
}

test('property: locks match a byte-by-byte model, and expire unless renewed', () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: 'max' }), (steps) => {
      const fixture = new CatalogFixture()
      fixture.write('/f', 1)
      const reference = new ReferenceLocks()
      for (const one of steps) {
        expect([one, outcomeOf(fixture, one)]).toEqual([one, reference.do(one)])
        expect([one, heldIn(fixture)]).toEqual([one, reference.held])
      }
    }),
    { numRuns: 300, seed: 1, endOnFailure: true },
  )
})

const fails = (code: string) => expect.objectContaining({ code })

test('rejects a write under an expired lock, and lets another handle take the lock', () => {
  const fixture = new CatalogFixture()
  const written = fixture.write('/f', 1)
  const ifVersion = 'entry' in written ? written.entry.version : 0
  const lock = (handle: number, isMore = false) =>
    fixture.execute({ type: 'lock', place: { path: '/f' }, handle, from: 0, isExclusive: true, isMore })
  const amend = (handle: number) =>
    fixture.execute({
      ...{ type: 'amend', place: { path: '/f' }, keptBytes: 0, sizeBytes: 0, ifVersion, handle },
      ...{ pieces: [], stores: [], extents: [] },
    })
  lock(1)
  expect(() => lock(2)).toThrow(fails('EAGAIN'))
  fixture.advance(LOCK_MS)
  expect(() => amend(1)).toThrow(fails('ENOLCK'))
  expect(() => lock(1, true)).toThrow(fails('ENOLCK'))
  lock(2)
  expect(amend(2)).toMatchObject({ entry: { sizeBytes: 0 } })
})

test('an exclusive lock needs write permission', () => {
  const fixture = new CatalogFixture()
  fixture.write('/f', 1)
  const lock = (by: string, isExclusive: boolean) =>
    fixture.execute({ type: 'lock', by, place: { path: '/f' }, handle: 1, from: 0, isExclusive })
  expect(() => lock(OTHER, true)).toThrow(fails('EACCES'))
  lock(OTHER, false)
  expect(() => lock(OWNER, true)).toThrow(fails('EAGAIN'))
})
