import { expect, test } from 'vitest'
import {
  AVAILABILITY_ATTRIBUTE,
  availabilityAttributes,
  availabilityOf,
  compareAvailability,
  estimateAvailability,
  isAway,
  NO_UPTIME,
  recordDowntime,
  recordUptime,
  type Uptime,
} from '../../../overlay/index.ts'

/** Plays periods in hours. Negative ones are downtime. */
function play(hours: readonly number[], from: Uptime = NO_UPTIME): Uptime {
  return hours.reduce(
    (uptime, one) => (one < 0 ? recordDowntime : recordUptime)(uptime, Math.abs(one) * 3_600_000),
    from,
  )
}

test.each([
  ['two days up', [48], 'unknown'],
  ['three days with reboots', [24, -0.1, 24, -0.2, 24], 'always'],
  ['a repair of two hours', [100, -2, 1], 'always'],
  ['one night off', [1_000, -8], 'sometimes'],
  ['many short naps', [3, -1, 3, -1, 3, -1, 3, -1, 3, -1], 'sometimes'],
  ['a working week after a weekend off', [8, -60, 108], 'sometimes'],
  ['eight days after a power cut', [100, -8, 192, -1], 'always'],
])('%s (%j) makes a machine %s', (_, hours, kind) => {
  expect(play(hours).kind).toBe(kind)
})

test("an office desktop's advertised share settles", () => {
  const week = [9, -15, 9, -15, 9, -15, 9, -15, 9, -63]
  const settled = play([...week, ...week, ...week])
  expect(Math.abs(settled.share - 45 / 168)).toBeLessThan(0.1)
  for (const index of week.keys()) expect(play(week.slice(0, index), settled).share).toBe(settled.share)
})

test('sorts the most available first', () => {
  const learned = [[100], [], [20, -5], [5, -20]].map((hours) => estimateAvailability(play(hours)))
  const sorted = [estimateAvailability(NO_UPTIME, 'always'), ...learned]
  expect(sorted.toReversed().sort(compareAvailability)).toEqual(sorted)
  expect(sorted.map((one) => availabilityOf({ attributes: availabilityAttributes(one) }))).toEqual(sorted)
})

test.each(['always', 0.9, ['always']])('the label value %j is no availability', (value) => {
  expect(availabilityOf({ attributes: { [AVAILABILITY_ATTRIBUTE]: value } })).toBeUndefined()
})

test.each([
  ['dead', 'sometimes', false, true],
  ['left', 'sometimes', false, true],
  ['alive', 'sometimes', true, false],
  ['dead', 'auto', false, false],
  ['dead', 'auto', true, true],
] as const)('%s, %s, announced: %s, away: %s', (state, setting, isAnnounced, expected) => {
  const attributes = availabilityAttributes(estimateAvailability(NO_UPTIME, setting), isAnnounced)
  expect(isAway({ state, attributes })).toBe(expected)
})
