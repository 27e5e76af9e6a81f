import { afterEach, expect, test, vi } from 'vitest'
import { updateJob } from '../../../aem/client/job-update.ts'
import { refusal } from '../../../aem/protocol/controller/update-checks.ts'
import { UNSETTLED_UPDATE } from '../../../aem/protocol/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'

afterEach(() => void vi.useRealTimers())

/** Adds a minute to a job whose worker refuses the first `refusedCount` requests. Returns the limits that were sent. */
async function extend(reason: string, refusedCount: number) {
  vi.useFakeTimers()
  const job = { id: '0'.repeat(26), description: { limits: { timeMs: 60_000 } } }
  const sent: number[] = []
  const context = {
    signal: new AbortController().signal,
    node: async () => 'node',
    async sign(action: string, body: any) {
      if (action === 'job.update') sent.push(body.changes.timeMs)
      return {}
    },
    async fetch(_url: string, init?: RequestInit) {
      if (init?.method === 'POST' && sent.length <= refusedCount) throw refusal(job.id, `n2: ${reason}`)
      return Response.json(job)
    },
  } as unknown as CommandContext
  const [[{ status }]] = await Promise.all([
    Promise.allSettled([updateJob(context, job.id, { time: '+1m' })]),
    vi.advanceTimersByTimeAsync(20_000),
  ])
  return { status, sent }
}

test('an update waits for a worker that has not settled the previous one', async () => {
  expect(await extend(UNSETTLED_UPDATE, 2)).toEqual({ status: 'fulfilled', sent: [120_000, 120_000, 120_000] })
})

test('it gives up if the worker never does', async () => {
  expect(await extend(UNSETTLED_UPDATE, Infinity)).toMatchObject({ status: 'rejected' })
})

test('any other refusal is final', async () => {
  expect(await extend('a reservation is in the way', 1)).toEqual({ status: 'rejected', sent: [120_000] })
})
