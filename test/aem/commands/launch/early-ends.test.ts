import { expect, test } from 'vitest'
import {
  earlySignalNote,
  lowLimitNote,
  queueLimitNotes,
  reservationEndNote,
} from '../../../../aem/client/early-ends.ts'
import { applyQueue, readDescription, type JobFields } from '../../../../aem/protocol/index.ts'
import { expiryWarning } from '../../../../aem/service/api/expiry.ts'

const HOUR_MS = 3_600_000
const jobWith = (fields: JobFields) => readDescription({ run: 'true', ...fields })

test('points out the limits that only the queue has set', () => {
  const notesFor = (limits: JobFields): string[] => {
    const raw = { run: 'true', queue: 'short', limits }
    const queue = { name: 'short', maxTimeMs: HOUR_MS, maxMemoryBytes: 2 ** 30 }
    return queueLimitNotes(readDescription(raw), readDescription(applyQueue(raw, queue)))
  }
  expect(notesFor({})).toEqual([
    'queue short stops the job after 60 min, because it sets no --time',
    'queue short stops the job if it uses over 1GiB of memory',
  ])
  expect(notesFor({ time: '10m', memory: '1MiB' })).toEqual([])
})

test('points out a warning signal that comes at once', () => {
  const noteFor = (time: string) => earlySignalNote(jobWith({ signal: 'USR1@60', limits: { time } }))
  expect(noteFor('10s')).toMatch(/^the job gets USR1 as soon as it starts/)
  expect(noteFor('2m')).toBe(undefined)
})

test('points out a memory limit below the request', () => {
  const noteFor = (memory: string) => lowLimitNote(jobWith({ memory, limits: { memory: '1GiB' } }))
  expect(noteFor('2GiB')).toBe('the job asks for 2GiB of memory, but is stopped if it uses over 1GiB')
  expect(noteFor('1GiB')).toBe(undefined)
})

test('points out a reservation that ends before the time limit', () => {
  const span = { fromMs: 10 * HOUR_MS, untilMs: 14 * HOUR_MS }
  const job = jobWith({ limits: { time: '3h' } })
  expect(reservationEndNote(job, span, 0)).toBe(undefined)
  expect(reservationEndNote(job, span, 12 * HOUR_MS)).toMatch(/after at most 2 h, although its time limit is 3 h$/)
  expect(reservationEndNote(jobWith({}), span, 0)).toMatch(/after at most 4 h$/)
  expect(reservationEndNote(job, span, 15 * HOUR_MS)).toMatch(/^the job cannot start before/)
})

test('points out a signature that expires before the time limit', () => {
  const trust = { expiryOf: () => Date.now() + 24 * HOUR_MS }
  expect(expiryWarning(jobWith({ limits: { time: '2d' } }), {}, trust)).toMatch(/^your signature for this job expires/)
  expect(expiryWarning(jobWith({ limits: { time: '2h' } }), {}, trust)).toBe(undefined)
})
