import fc from 'fast-check'
import { expect, onTestFinished, test, vi } from 'vitest'
import { jobFieldsOf } from '../../../aem/commands/job-options.ts'
import { normalizeSpellings } from '../../../aem/description/native.ts'
import {
  durationFlagMs,
  durationText,
  portableDuration,
  pastMs,
  sizeFlagBytes,
  sizeText,
  timeText,
  unitDurationFlagMs,
} from '../../../lib/terminal/index.ts'
import { normalizeSettings } from '../../../node/config/file.ts'

const DAY_MS = 86_400_000

test.each([
  ['1w', 7],
  ['1y', 365],
  ['1.5 W', 10.5],
  ['1y2w3d12h', 382.5],
])('reads --since %s as %d days ago', (text, days) => {
  const beforeMs = Date.now()
  const nowMs = pastMs('--since', text) + days * DAY_MS
  expect(nowMs).toBeGreaterThanOrEqual(beforeMs)
  expect(nowMs).toBeLessThanOrEqual(Date.now())
})

test.each(['w', '-1w', '1ww', '1.2.3y', '1yd', '7'])('rejects --since %s', (text) => {
  expect(() => pastMs('--since', text)).toThrow('expected a duration or a time')
})

test('accepts a duration flag only within its bounds', () => {
  expect(durationFlagMs('--keep', '1y', '1s', '365d')).toBe(365 * DAY_MS)
  for (const text of ['53w', '0s', '', 'soon'])
    expect(() => durationFlagMs('--keep', text, '1s', '365d')).toThrow('--keep must be a duration from 1s to 365d')
})

test('weeks reach daemons as days, from flags, job files and settings', () => {
  const job = { name: '2w', limits: { time: '14d' } }
  expect(jobFieldsOf({ name: '2w', time: '2w' })).toEqual(job)
  expect(normalizeSpellings({ name: '2w', limits: { time: '2w' } })).toEqual(job)
  expect(normalizeSettings({ plugins: { aem: { keep: '1y' } } })).toEqual({ plugins: { aem: { keep: '365d' } } })
  expect(portableDuration('2 weeks')).toBe('2 weeks')
})

test('reads a duration as batch systems write it, unless they disagree', () => {
  expect(['1:30:00', '2-00:00:01', '1:30', '0:00:00'].map(portableDuration)).toEqual([
    '1h30m00s',
    '2d00h00m01s',
    '1:30',
    '0:00:00',
  ])
})

test('rounding carries into the next unit', () => {
  expect([200_000, 3_599_900, DAY_MS - 5_000].map((ms) => durationText(ms))).toEqual(['3 min 20 s', '1 h', '1 d'])
  expect([2 ** 20 - 1, 100 * 1_024 - 1].map(sizeText)).toEqual(['1.0 MiB', '100 KiB'])
})

test('a printed duration or size is valid input, within 5% of its value', () => {
  fc.assert(
    fc.property(fc.integer({ min: 10_000, max: 2 ** 40 }), (value) => {
      expect(unitDurationFlagMs('--for', durationText(value)) / value).toBeCloseTo(1, 1)
      expect(sizeFlagBytes('--quota', sizeText(value)) / value).toBeCloseTo(1, 1)
    }),
  )
})

test.each([
  ['UTC', '2026-11-22 01:00:00 UTC'],
  ['Europe/Paris', '2026-11-22 02:00:00 +01:00'],
  ['America/St_Johns', '2026-11-21 21:30:00 -03:30'],
])('in %s, a time prints as %s and is read back', (zone, text) => {
  vi.stubEnv('TZ', zone)
  onTestFinished(() => void vi.unstubAllEnvs())
  const atMs = Date.UTC(2026, 10, 22, 1)
  expect([timeText(atMs), pastMs('--since', text)]).toEqual([text, atMs])
})
