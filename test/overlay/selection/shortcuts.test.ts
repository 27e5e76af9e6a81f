import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Descriptor } from '../../../overlay/index.ts'
import { prefixMatches } from '../../../overlay/layout/index.ts'
import { Density, Shortcuts, type Assignment } from '../../../overlay/selection/index.ts'
import { isInRegion } from '../../../overlay/selection/region.ts'

/** All 8-bit keys. Each test node uses its key as its id. */
const KEYS = Array.from({ length: 256 }, (_, byte) => byte << 24)
const at = (key: number): Descriptor => ({ peer: String(key) }) as Descriptor
const keyOf = ({ peer }: Descriptor): number => Number(peer)

/** Creates shortcuts for a grid whose cells have depth 5. */
function shortcutsOf(known: readonly number[], touched: readonly number[] = KEYS, silent?: number): Shortcuts {
  const overlaps = (prefix: number, depth: number) =>
    touched.some((key) => prefixMatches(key, prefix, Math.min(depth, 8))) ? 'some' : 'none'
  const density = new Density([], { nodeCount: 3_200, cellCountMax: 100 })
  const isAble = (one: Descriptor): boolean => keyOf(one) !== silent
  return new Shortcuts({ keyOf, density, isAble, regions: { overlaps, cellCount: () => 0 } }, known.map(at))
}

const has = (part: Assignment, key: number): boolean =>
  isInRegion(key, part) && !part.except.some((other) => prefixMatches(key, other.key, other.depth))

const EVERYTHING: Assignment = { key: 0, depth: 0, skip: 0, contacts: [at(0)], except: [] }

test('property: every key that a query touches is assigned to exactly one subquery', () => {
  const key = fc.constantFrom(...KEYS)
  const except = fc.array(fc.record({ key, depth: fc.nat(6), skip: fc.constant(0) }), { maxLength: 2 })
  const region = fc.record({ key, depth: fc.nat(2), skip: fc.nat(254), except })
  fc.assert(
    fc.property(fc.subarray(KEYS, { maxLength: 40 }), fc.subarray(KEYS), region, (known, touched, asked) => {
      const whole = { ...EVERYTHING, ...asked }
      const parts = shortcutsOf(known, touched).divide(whole)
      const counts = touched.map((one) => parts.filter((part) => has(part, one)).length)
      expect(counts).toEqual(touched.map((one) => Number(has(whole, one))))
    }),
    { numRuns: 300 },
  )
})

test('creates one subquery per cell if each cell has a known contact', () => {
  const parts = shortcutsOf(KEYS).divide(EVERYTHING)
  expect(parts).toHaveLength(32)
  for (const part of parts) expect(has(part, keyOf(part.contacts[0]!))).toBe(true)
})

test('falls back to the nearest untried contact', () => {
  const shortcuts = shortcutsOf([0x10 << 24, 0x41 << 24, 0x60 << 24])
  const nearest = shortcuts.nearest(0x40 << 24, [at(0x48 << 24)], (one) => keyOf(one) !== 0x41 << 24)
  expect(nearest).toEqual(at(0x48 << 24))
})

test('lists only the contacts inside each part, not those inherited from the whole region', () => {
  const parts = shortcutsOf([0x80 << 24]).divide(EVERYTHING)
  expect(parts.map(({ contacts }) => contacts.map(keyOf))).toEqual([[0], [0x80 << 24]])
})

test('creates no subquery for an unresponsive contact', () => {
  const parts = shortcutsOf([0x80 << 24], KEYS, 0x80 << 24).divide(EVERYTHING)
  expect(parts).toEqual([EVERYTHING])
})
