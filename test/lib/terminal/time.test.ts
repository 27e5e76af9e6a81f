import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { parseJobText } from '../../../aem/description/index.ts'
import { mapForSite } from '../../../aem/client/index.ts'
import { futureMs, parseTimeMs } from '../../../lib/terminal/index.ts'

const NOW_MS = Date.parse('2030-06-10T13:00+02:00')

beforeEach(() => void vi.stubEnv('TZ', 'Europe/Berlin'))
afterEach(() => void vi.unstubAllEnvs())

test.each([
  ['now+90', '2030-06-10T11:01:30Z'],
  ['now+2hours', '2030-06-10T13:00Z'],
  ['4:30 PM', '2030-06-10T14:30Z'],
  ['noon', '2030-06-11T10:00Z'],
  ['tomorrow', '2030-06-10T22:00Z'],
  ['01/02-08:00', '2031-01-02T07:00Z'],
  ['123130', '2030-12-30T23:00Z'],
  ['2030-07-01-08:00', '2030-07-01T06:00Z'],
  ['2030-07-01T01:02:03', '2030-06-30T23:02:03Z'],
  ['2030-07-01T08:00:00.250Z', '2030-07-01T08:00:00.250Z'],
  ['2030-07-01 08:00 UTC', '2030-07-01T08:00Z'],
  ['2030-07-01T08:00-05:30', '2030-07-01T13:30Z'],
  ['2030-07-01 08:00:00 +0900', '2030-06-30T23:00Z'],
  ['08:00-05', '2030-06-10T13:00Z'],
])('reads the time %s', (text, utc) => {
  expect(parseTimeMs(text, NOW_MS)).toBe(Date.parse(utc))
})

test.each([
  '2030-02-30',
  '2030-02-30T08:00Z',
  '2030-04-31T08:00+01:00',
  '2030-03-31T02:30',
  '25:00',
  '08:00+25',
  'soon',
])('refuses %s', (text) => expect(parseTimeMs(text, NOW_MS)).toBeUndefined())

test('takes the last occurrence of a time in the past', () => {
  expect(parseTimeMs('16:00', NOW_MS, -1)).toBe(Date.parse('2030-06-09T14:00Z'))
})

test.each(['2030-07-01', '2030-07-01T08:00', '2030-07-01T08:00+09:00'])(
  '%s means the same everywhere',
  async (text) => {
    const atMs = futureMs('--from', text)
    const beginOf = (source: string): unknown => parseJobText(source, 'job', () => expect.fail()).description.beginMs
    expect(beginOf(`run: a\nbegin: ${text}`)).toBe(atMs)
    expect(beginOf(`#!/bin/sh\n#ROOST begin: ${text}\n`)).toBe(atMs)
    expect(await mapForSite({ fetch: () => expect.fail() }, { reserve: { from: text } })).toEqual({
      reserve: { from: new Date(atMs).toISOString() },
    })
  },
)
