import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { FairShare, QUIET_CORE_SECONDS } from '../../../../aem/protocol/scheduling/fair-share.ts'

const HALF_LIFE_MS = 1_000
const options = { halfLifeMs: HALF_LIFE_MS }

describe('usage', () => {
  test('halves with each half-life', () => {
    const share = new FairShare(0, options)
    share.charge('a', 800, 0)
    expect(share.usage('a', HALF_LIFE_MS)).toBeCloseTo(400, 9)
    expect(share.usage('a', 2 * HALF_LIFE_MS)).toBeCloseTo(200, 9)
    share.charge('a', 100, 2 * HALF_LIFE_MS)
    expect(share.usage('a', 3 * HALF_LIFE_MS)).toBeCloseTo(150, 9)
  })

  test('eventually decays to zero, and the user is removed', () => {
    const share = new FairShare(0, options)
    share.charge('a', 800, 0)
    expect(share.usage('a', 1_000 * HALF_LIFE_MS)).toBe(0)
    expect(share.usersCount).toBe(0)
    expect(share.factor('a', 1_000 * HALF_LIFE_MS)).toBe(1)
  })

  test('does not grow when the clock goes back', () => {
    const share = new FairShare(5_000, options)
    share.charge('a', 100, 10_000)
    expect(share.usage('a', 0)).toBe(100)
    share.charge('a', 100, 0)
    expect(share.usage('a', 10_000)).toBe(200)
  })

  test('property: equals the sum of the decayed charges', () => {
    const charges = fc.array(fc.record({ afterMs: fc.nat(4_000), seconds: fc.nat(1_000) }), { maxLength: 40 })
    fc.assert(
      fc.property(charges, fc.nat(5_000), (list, restMs) => {
        const share = new FairShare(0, options)
        let nowMs = 0
        const made = list.map(({ afterMs, seconds }) => {
          nowMs += afterMs
          share.charge('a', seconds, nowMs)
          return { seconds, atMs: nowMs }
        })
        const endMs = nowMs + restMs
        const expected = made.reduce(
          (sum, { seconds, atMs }) => sum + seconds * 2 ** ((atMs - endMs) / HALF_LIFE_MS),
          0,
        )
        // Usage below one core-second may be dropped.
        expect(Math.abs(share.usage('a', endMs) - expected)).toBeLessThan(1)
      }),
    )
  })
})

describe('the fair-share factor', () => {
  test('is 1 without usage and 0.5 for exactly a fair share', () => {
    const share = new FairShare(0, options)
    const much = QUIET_CORE_SECONDS * 1e9
    share.charge('a', much, 0)
    share.charge('b', much, 0)
    expect(share.factor('nobody', 0)).toBe(1)
    expect(share.factor('a', 0)).toBeCloseTo(0.5, 6)
  })

  test('is barely affected by one second of use on an idle node', () => {
    const share = new FairShare(0, options)
    share.charge('a', 1, 0)
    expect(share.factor('a', 0)).toBeGreaterThan(0.999)
  })

  test('is higher for a greater weight at equal usage', () => {
    const share = new FairShare(0, { ...options, weights: new Map([['big', 3]]) })
    share.charge('big', 9_000, 0)
    share.charge('small', 9_000, 0)
    expect(share.factor('big', 0)).toBeGreaterThan(share.factor('small', 0))
  })

  test('property: lies in (0, 1] and decreases with usage', () => {
    const uses = fc.array(fc.integer({ min: 1, max: 100_000 }), { minLength: 2, maxLength: 30 })
    fc.assert(
      fc.property(uses, (list) => {
        const share = new FairShare(0)
        for (const [user, seconds] of list.entries()) share.charge(`u${user}`, seconds, 0)
        const factors = list.map((_, user) => share.factor(`u${user}`, 0))
        for (const factor of factors) expect(factor > 0 && factor <= 1).toBe(true)
        for (const [one, seconds] of list.entries())
          for (const [other, otherSeconds] of list.entries())
            if (seconds > otherSeconds) expect(factors[one]!).toBeLessThan(factors[other]!)
        share.charge('u0', 1_000, 0)
        expect(share.factor('u0', 0)).toBeLessThan(factors[0]!)
      }),
    )
  })
})

describe('a full table', () => {
  test('never undercounts a tracked user, and errs by at most the total divided by its size', () => {
    const charge = fc.record({ user: fc.nat(30), seconds: fc.integer({ min: 1, max: 500 }) })
    fc.assert(
      fc.property(fc.array(charge, { maxLength: 200 }), (charges) => {
        const usersCountMax = 8
        const share = new FairShare(0, { ...options, usersCountMax })
        const used = new Map<number, number>()
        let total = 0
        for (const { user, seconds } of charges) {
          share.charge(`u${user}`, seconds, 0)
          used.set(user, (used.get(user) ?? 0) + seconds)
          total += seconds
          expect(share.usersCount).toBeLessThanOrEqual(usersCountMax)
        }
        for (const [user, seconds] of used) {
          const counted = share.usage(`u${user}`, 0)
          if (counted === 0) expect(seconds).toBeLessThanOrEqual(total / usersCountMax)
          else {
            expect(counted).toBeGreaterThanOrEqual(seconds)
            expect(counted - seconds).toBeLessThanOrEqual(total / usersCountMax)
          }
        }
      }),
    )
  })
})
