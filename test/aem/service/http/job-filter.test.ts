import { expect, test } from 'vitest'
import { readDescription, type JobState, type JobView } from '../../../../aem/protocol/index.ts'
import { filterJobs, readLabelFilter } from '../../../../aem/service/http/job-filter.ts'

const view = (state: JobState, labels: Record<string, string> = {}, submittedAtMs = 1_000): JobView =>
  ({
    id: '7m2k',
    owner: 'me',
    state,
    submittedAtMs,
    description: readDescription({ run: 'true', labels }),
  }) as unknown as JobView

test('finished jobs are listed only on request', () => {
  expect(filterJobs({ all: false })(view('queued'))).toBe(true)
  expect(filterJobs({ all: false })(view('done'))).toBe(false)
  expect(filterJobs({ all: true })(view('done'))).toBe(true)
  expect(filterJobs({ all: false, state: 'done,failed' })(view('failed'))).toBe(true)
  expect(filterJobs({ all: true, state: 'done,failed' })(view('queued'))).toBe(false)
})

test('reservations can be included, excluded or listed alone', () => {
  const reservation = { ...view('running'), reserved: { fromMs: 1, untilMs: 2 } }
  const listed = (reserved?: boolean): boolean[] =>
    [view('running'), reservation].map(filterJobs({ all: false, reserved }))
  expect([listed(), listed(false), listed(true)]).toEqual([
    [true, true],
    [true, false],
    [false, true],
  ])
})

test('a job must match every filter', () => {
  const job = view('queued', { team: 'a,b', take: '7' })
  expect(filterJobs({ all: false, user: 'me', label: 'team=a%2Cb,take=7', sinceMs: 1_000 })(job)).toBe(true)
  for (const other of [{ user: 'you' }, { label: 'team=a%2Cb,take=8' }, { label: 'crew=x' }, { sinceMs: 1_001 }])
    expect(filterJobs({ all: false, ...other })(job)).toBe(false)
})

test('a label filter is a list of name=value pairs', () => {
  expect(readLabelFilter('a=1,b=')).toEqual([
    ['a', '1'],
    ['b', ''],
  ])
  for (const text of ['', 'a', '=1', 'a=1,', 'a=%', 'a b=1']) expect(readLabelFilter(text)).toBeUndefined()
})
