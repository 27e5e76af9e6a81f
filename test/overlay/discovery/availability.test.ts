import { expect, test } from 'vitest'
import {
  AVAILABILITY_ATTRIBUTE,
  availabilityAttributes,
  availabilityOf,
  compareAvailability,
  estimateAvailability,
  guessAvailability,
  isAway,
  NO_UPTIME,
  recordDowntime,
  recordGuess,
  recordSuspend,
  recordUptime,
  type MachineSigns,
  type Uptime,
} from '../../../overlay/index.ts'

const DAY_MS = 86_400_000
const SERVER = recordGuess(NO_UPTIME, guessAvailability({ chassis: 'server' }))
const LAPTOP = recordGuess(NO_UPTIME, guessAvailability({ hasBattery: true }))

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
  ['a planned outage of six hours', [100, -6, 1], 'always'],
  ['two short nights off', [100, -6, 18, -6], 'sometimes'],
  ['one night off', [1_000, -8], 'sometimes'],
  ['many short naps', [3, -1, 3, -1, 3, -1, 3, -1, 3, -1], 'sometimes'],
  ['a working week after a weekend off', [8, -60, 108], 'sometimes'],
  ['eight days after a power cut', [100, -8, 192, -1], 'always'],
])('%s (%j) makes a machine %s', (_, hours, kind) => {
  expect(play(hours).kind).toBe(kind)
})

test.each<[MachineSigns, string]>([
  [{}, 'unknown'],
  [{ uptimeMs: 2 * DAY_MS }, 'unknown'],
  [{ uptimeMs: 3 * DAY_MS }, 'always'],
  [{ chassis: 'server' }, 'always'],
  [{ chassis: 'desktop' }, 'always'],
  [{ chassis: 'server', hasDesktop: true }, 'sometimes'],
  [{ chassis: 'desktop', hasDesktop: true, uptimeMs: 5 * DAY_MS }, 'sometimes'],
  [{ chassis: 'desktop', hasDesktop: true, uptimeMs: 8 * DAY_MS }, 'always'],
  [{ chassis: 'server', hasSuspended: true, uptimeMs: 90 * DAY_MS }, 'sometimes'],
  [{ chassis: 'portable', uptimeMs: 90 * DAY_MS }, 'sometimes'],
  [{ hasBattery: true, uptimeMs: 90 * DAY_MS }, 'sometimes'],
  [{ isContainer: true, chassis: 'server', uptimeMs: 90 * DAY_MS }, 'unknown'],
  [{ isContainer: true, hasBattery: true }, 'sometimes'],
])('the signs %j suggest %s', (signs, kind) => {
  expect(guessAvailability(signs).kind).toBe(kind)
})

test.each([
  ['a server, after a planned outage', SERVER, [20, -6, 1], 'always 100% learned guessed'],
  ['a server, after three days', SERVER, [72], 'always 100% learned'],
  ['a server that is off for a night', SERVER, [9, -15], 'sometimes 35% learned'],
  ['a laptop that is up for a working week', LAPTOP, [108], 'sometimes 20% learned guessed'],
  ['a laptop that is off for a night', LAPTOP, [12, -12], 'sometimes 50% learned'],
  ['a laptop that is up for eight days', LAPTOP, [192], 'always 100% learned'],
])('the guess of %s', (_, guessed, hours, value) => {
  const attributes = availabilityAttributes(estimateAvailability(play(hours, guessed)))
  expect(attributes).toEqual({ [AVAILABILITY_ATTRIBUTE]: value })
})

test('a later guess replaces only a guessed `always`', () => {
  const [up, asleep] = [guessAvailability({ chassis: 'server' }), guessAvailability({ hasSuspended: true })]
  expect(recordGuess(SERVER, asleep).kind).toBe('sometimes')
  expect(recordGuess(SERVER, guessAvailability({}))).toEqual(SERVER)
  expect(recordGuess(LAPTOP, up)).toEqual(LAPTOP)
  expect(recordGuess(play([100]), asleep).kind).toBe('always')
  expect(recordGuess(play([9, -15]), up).kind).toBe('sometimes')
})

test('one suspend makes a machine `sometimes` for eight days', () => {
  for (const before of [SERVER, NO_UPTIME, play([1_000]), play([190], LAPTOP)]) {
    const kinds = [0, 191, 192].map((hours) => play([hours], recordSuspend(before)).kind)
    expect(kinds).toEqual(['sometimes', 'sometimes', 'always'])
  }
})

test("an office desktop's advertised share settles", () => {
  const week = [9, -15, 9, -15, 9, -15, 9, -15, 9, -63]
  const settled = play([...week, ...week, ...week])
  expect(Math.abs(settled.share - 45 / 168)).toBeLessThan(0.1)
  for (const index of week.keys()) expect(play(week.slice(0, index), settled).share).toBe(settled.share)
})

test('sorts the most available first', () => {
  const learned = [play([100]), SERVER, NO_UPTIME, play([20, -5]), LAPTOP].map((one) => estimateAvailability(one))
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
