import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { openFrom, UNLIMITED_MS, type Closure } from '../../../../aem/protocol/scheduling/closures.ts'
import { spareTimeline } from '../../../../aem/protocol/scheduling/timeline.ts'
import { closures } from './one-node.ts'

test('a unit either finishes before a closure or starts after it', () => {
  const planned = [{ fromMs: 100, untilMs: 200 }]
  expect(openFrom({ limitMs: 40 }, 60, planned)).toBe(60)
  expect(openFrom({ limitMs: 41 }, 60, planned)).toBe(200)
  expect(openFrom({ limitMs: 1 }, 100, planned)).toBe(200)
  expect(openFrom({ limitMs: 1 }, 200, planned)).toBe(200)
})

test('a unit without a time limit is assumed to run for one day', () => {
  const planned = [{ fromMs: UNLIMITED_MS, untilMs: Infinity }]
  expect(openFrom({}, 0, planned)).toBe(0)
  expect(openFrom({}, 1, planned)).toBe(Infinity)
})

test('a unit of any length can start if it fits beside a reservation', () => {
  const spare = { cores: 2, memoryBytes: 10 }
  const planned = [{ fromMs: 100, untilMs: 200, spare }]
  expect(openFrom({ cores: 2, memoryBytes: 10 }, 50, planned)).toBe(50)
  expect(openFrom({ cores: 3, memoryBytes: 0, limitMs: 50 }, 50, planned)).toBe(50)
  expect(openFrom({ cores: 3, memoryBytes: 0, limitMs: 51 }, 50, planned)).toBe(200)
  // A unit without a limit could overlap a reservation at any distance.
  const farAway = [{ fromMs: 2 * UNLIMITED_MS, untilMs: 3 * UNLIMITED_MS, spare }]
  expect(openFrom({ cores: 3, memoryBytes: 0 }, 0, farAway)).toBe(3 * UNLIMITED_MS)
})

test('computes the spare capacity for each interval', () => {
  const resources = (cores: number) => ({ cores, memoryBytes: 0 })
  const taken = [
    { ...resources(2), fromMs: 0, untilMs: 20 },
    { ...resources(1), fromMs: 10, untilMs: Infinity },
  ]
  expect(spareTimeline(taken, resources(4))).toEqual([
    { fromMs: 0, untilMs: 10, spare: resources(2) },
    { fromMs: 10, untilMs: 20, spare: resources(1) },
    { fromMs: 20, untilMs: Infinity, spare: resources(3) },
  ])
})

test('property: finds the earliest start that overlaps no closure', () => {
  const meets = (atMs: number, limitMs: number, all: readonly Closure[]): boolean =>
    all.some(({ fromMs, untilMs }) => atMs < untilMs && atMs + limitMs > fromMs)
  fc.assert(
    fc.property(fc.nat(300), fc.integer({ min: 1, max: 100 }), closures(), (fromMs, limitMs, all) => {
      const openMs = openFrom({ limitMs }, fromMs, all)
      expect(meets(openMs, limitMs, all)).toBe(false)
      for (let atMs = fromMs; atMs < Math.min(openMs, 700); atMs++) expect(meets(atMs, limitMs, all)).toBe(true)
    }),
  )
})
