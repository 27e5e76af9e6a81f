import { expect, test, vi } from 'vitest'
import { WaitingJobs } from '../../../../aem/protocol/controller/waiting-jobs.ts'
import { readDescription } from '../../../../aem/protocol/index.ts'
import type { ControlledJob } from '../../../../aem/protocol/log/index.ts'

test('a queued job is not examined again until it loses an entry', () => {
  const view = { description: readDescription({ run: 'true' }), units: [{ index: 0 }] }
  const jobs = ['a', 'b', 'c'].map((id) => ({ id, view }) as unknown as ControlledJob)
  const queued = new Set(jobs.slice(1))
  const isQueued = vi.fn((job: ControlledJob) => queued.has(job))
  const waiting = new WaitingJobs()
  for (const job of jobs) waiting.add(job, 0)
  for (let round = 0; round < 2; round++) expect(waiting.unqueued(9, isQueued)).toEqual([jobs[0]])
  expect(isQueued).toHaveBeenCalledTimes(4)
  queued.delete(jobs[2]!)
  waiting.noteLoss(jobs[2]!)
  expect(waiting.unqueued(9, isQueued)).toEqual([jobs[0], jobs[2]])
  expect(waiting.unqueued(1, isQueued)).toEqual([jobs[0]])
})
