import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { commonPrefix, keyOf, seededRng, type Descriptor } from '../../../overlay/index.ts'
import { Lowest, Nearest } from '../../../overlay/secure-sampling/picks.ts'
import { descriptorOf } from './support.ts'
import { peerIds } from '../descriptor/manual-env.ts'

const descriptors = peerIds(200).map((peer) => descriptorOf(peer))
const never = (): boolean => false

function offerAll(nearest: Nearest, isOut: (peer: string) => boolean): void {
  for (const descriptor of descriptors) nearest.offer(keyOf(descriptor), descriptor, isOut)
}

describe('Lowest', () => {
  test('property: equals the first entries of a sorted list', () => {
    const ranks = fc.uniqueArray(fc.integer(), { minLength: 1, maxLength: 200 })
    fc.assert(
      fc.property(ranks, fc.integer({ min: 1, max: 30 }), (offered, count) => {
        const lowest = new Lowest(count)
        for (const [index, rank] of offered.entries()) lowest.add(rank, descriptors[index]!)
        const sorted = [...offered.entries()].sort(([, one], [, other]) => one - other).slice(0, count)
        expect(lowest.descriptors).toEqual(sorted.map(([index]) => descriptors[index]))
      }),
    )
  })
})

describe('Nearest', () => {
  test("picks peers that share the cell's prefix with the key", () => {
    const nearest = new Nearest({ key: 0, depth: 3, count: 8 }, seededRng(1))
    offerAll(nearest, never)
    expect(nearest.descriptors.length).toBe(8)
    for (const descriptor of nearest.descriptors) expect(commonPrefix(keyOf(descriptor), 0)).toBeGreaterThanOrEqual(3)
  })

  test('fills up with the closest distinct peers if few are in the cell', () => {
    const nearest = new Nearest({ key: 0, depth: 16, count: 8 }, seededRng(1))
    offerAll(nearest, never)
    offerAll(nearest, never)
    const bitsOf = (some: readonly Descriptor[]): number[] => some.map((one) => commonPrefix(keyOf(one), 0))
    const most = bitsOf(descriptors).toSorted((one, other) => other - one)
    expect(bitsOf(nearest.descriptors)).toEqual(most.slice(0, 8))
    expect(new Set(nearest.descriptors).size).toBe(8)
  })

  test('picks uniformly within the cell, ignoring longer prefixes', () => {
    const chosen = new Map<string, number>()
    const rng = seededRng(1)
    for (let round = 0; round < 2_000; round++) {
      const nearest = new Nearest({ key: 0, depth: 2, count: 1 }, rng)
      offerAll(nearest, never)
      const { peer } = nearest.descriptors[0]!
      chosen.set(peer, (chosen.get(peer) ?? 0) + 1)
    }
    const inCell = descriptors.filter((descriptor) => commonPrefix(keyOf(descriptor), 0) >= 2)
    expect(chosen.size).toBe(inCell.length)
    expect(Math.max(...chosen.values())).toBeLessThan((2 * 2_000) / inCell.length)
  })

  test('skips excluded peers', () => {
    const nearest = new Nearest({ key: 0, depth: 0, count: 300 }, seededRng(1))
    const { peer: out } = descriptors[7]!
    offerAll(nearest, (peer) => peer === out)
    expect(nearest.descriptors.length).toBe(199)
  })
})
