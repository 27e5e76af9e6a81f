import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { openFrom, UNLIMITED_MS, type Closure } from '../../../../aem/protocol/scheduling/closures.ts'
import { spareTimeline } from '../../../../aem/protocol/scheduling/timeline.ts'
import { closures } from './one-node.ts'

test('a unit starts so that it ends before the node closes, or when it opens again', () => {
  const planned = [{ fromMs: 100, untilMs: 200 }]
  expect(openFrom({ limitMs: 40 }, 60, planned)).toBe(60)
  expect(openFrom({ limitMs: 41 }, 60, planned)).toBe(200)
  expect(openFrom({ limitMs: 1 }, 100, planned)).toBe(200)
  expect(openFrom({ limitMs: 1 }, 200, planned)).toBe(200)
})

test('one without a limit is taken to run for a day', () => {
  const planned = [{ fromMs: UNLIMITED_MS, untilMs: Infinity }]
  expect(openFrom({}, 0, planned)).toBe(0)
  expect(openFrom({}, 1, planned)).toBe(Infinity)
})

test('beside what is reserved a unit starts that fits into the rest, for as long as it likes', () => {
  const spare = { cores: 2, memoryBytes: 10 }
  const planned = [{ fromMs: 100, untilMs: 200, spare }]
  expect(openFrom({ cores: 2, memoryBytes: 10 }, 50, planned)).toBe(50)
  expect(openFrom({ cores: 3, memoryBytes: 0, limitMs: 50 }, 50, planned)).toBe(50)
  expect(openFrom({ cores: 3, memoryBytes: 0, limitMs: 51 }, 50, planned)).toBe(200)
  // Without a limit it may still run then, however far away that is.
  const farAway = [{ fromMs: 2 * UNLIMITED_MS, untilMs: 3 * UNLIMITED_MS, spare }]
  expect(openFrom({ cores: 3, memoryBytes: 0 }, 0, farAway)).toBe(3 * UNLIMITED_MS)
})

test('what is left beside others is told piece by piece', () => {
  const room = (cores: number) => ({ cores, memoryBytes: 0 })
  const taken = [
    { ...room(2), fromMs: 0, untilMs: 20 },
    { ...room(1), fromMs: 10, untilMs: Infinity },
  ]
  expect(spareTimeline(taken, room(4))).toEqual([
    { fromMs: 0, untilMs: 10, spare: room(2) },
    { fromMs: 10, untilMs: 20, spare: room(1) },
    { fromMs: 20, untilMs: Infinity, spare: room(3) },
  ])
})

test('the moment is the first at which it meets no closure', () => {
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
