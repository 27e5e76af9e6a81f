import { expect, onTestFinished, test, vi } from 'vitest'
import {
  ANY_JOB_KEY,
  BACKLOG_COUNT_MAX,
  DirectoryPublisher,
} from '../../../../aem/service/peers/directory-publisher.ts'

function publisherOf(
  views: { id: string; state: string; placement?: string; submittedAtMs?: number; endedAtMs?: number }[],
) {
  const keys = new Set<string>()
  const providers = { provide: async (key: string) => keys.add(key), withdraw: (key: string) => keys.delete(key) }
  const publishJob = vi.fn(async (_record: { jobId: string }) => {})
  const runtime = { nowMs: 0, wallMs: 60_000 }
  const directory = { announceUser: async () => {}, publishJob, providers }
  const agent = { views: () => views, view: (id: string) => views.find((view) => view.id === id), leaderships: [] }
  const host = { self: 'self', directory, runtime, log: { debug: () => {} } }
  const records = new DirectoryPublisher(host as never, agent as never, 0)
  onTestFinished(() => records.stop())
  return { records, keys, publishJob, runtime }
}

test('a burst of jobs shares one record at once, and later one per bucket, unfinished jobs first', async () => {
  const ended = Array.from({ length: 1_000 }, (_, index) => ({ id: `aa${index}`, state: 'done', endedAtMs: 0 }))
  const { records, keys, runtime } = publisherOf([...ended, { id: 'bb0', state: 'running' }])
  for (const view of ended) records.submitted(view as never)
  expect([...keys]).toEqual([ANY_JOB_KEY])
  await records.refresh()
  expect([...keys]).toEqual([ANY_JOB_KEY, 'jobs/bb', 'jobs/aa'])
  runtime.wallMs += 3_600_000
  await records.refresh()
  expect([...keys]).toEqual([ANY_JOB_KEY, 'jobs/bb'])
})

test('a long queue is published a few records at a time, which do not delay a running job', async () => {
  const queued = Array.from({ length: 25 }, (_, index) => ({ id: `${index + 10}`, state: 'queued', submittedAtMs: 0 }))
  const running = { id: 'zz', state: 'running', placement: 'placed', submittedAtMs: 0 }
  const { records, keys, publishJob } = publisherOf([...queued, running])
  await records.refresh()
  expect(keys.size).toBe([ANY_JOB_KEY, 'jobs/zz'].length + BACKLOG_COUNT_MAX)
  expect(publishJob.mock.calls.map(([{ jobId }]) => jobId)).toEqual(['zz'])
  for (let count = BACKLOG_COUNT_MAX; count < 2 * queued.length; count += BACKLOG_COUNT_MAX) await records.refresh()
  expect([keys.size, publishJob.mock.calls.length]).toEqual([queued.length + 2, queued.length + 1])
})

test('a failed publication is retried only after a delay', async () => {
  const { records, publishJob, runtime } = publisherOf([{ id: 'a', state: 'running', submittedAtMs: 0 }])
  publishJob.mockRejectedValue(new Error('unreachable'))
  await records.refresh()
  await records.refresh()
  expect(publishJob).toHaveBeenCalledTimes(1)
  runtime.nowMs = 60_000
  await records.refresh()
  expect(publishJob).toHaveBeenCalledTimes(2)
})

test('only long-running jobs get a signed record', async () => {
  const { records, publishJob } = publisherOf([
    { id: 'over', state: 'done', submittedAtMs: 0 },
    { id: 'new', state: 'running', submittedAtMs: 59_000 },
    { id: 'lasting', state: 'running', submittedAtMs: 0 },
  ])
  await records.refresh()
  expect(publishJob.mock.calls.map(([{ jobId }]) => jobId)).toEqual(['lasting'])
})
