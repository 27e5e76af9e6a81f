import { expect, test } from 'vitest'
import { QUEUE_LOOK_MS } from '../../../../aem/protocol/base/timing.ts'
import type { JobId, JobRequest } from '../../../../aem/protocol/index.ts'
import type { PeerId } from '../../../../overlay/index.ts'
import { assertInvariants } from '../faults.ts'
import { JobGrid } from '../job-grid.ts'
import { SLOW } from '../../../support/long-test.ts'

const QUEUED_COUNT = 100

interface LongQueue {
  readonly grid: JobGrid
  readonly origin: PeerId
  /** The jobs that occupy the grid's two cores, and those that wait for them. */
  readonly running: readonly JobId[]
  readonly queued: readonly JobId[]
  /** The work since the last job was queued: the requests that nodes received, and the event types of each write. */
  readonly requests: JobRequest[]
  readonly writes: string[]
}

async function longQueue(queuedCount = QUEUED_COUNT): Promise<LongQueue> {
  const requests: JobRequest[] = []
  const writes: string[] = []
  const grid = new JobGrid({
    seed: 1,
    machineCount: 2,
    cores: 1,
    hasExactSearch: true,
    wrapPorts: (_node, { jobs }) => ({
      observe: (_from, request) => void requests.push(request),
      jobs: {
        ...jobs!,
        async append(jobId, events) {
          await jobs!.append(jobId, events)
          writes.push(events.map(({ type }) => type).join())
        },
      },
    }),
  })
  await grid.sim.run(100)
  const origin = grid.ids[0]!
  const submit = async (count: number): Promise<JobId[]> => {
    const ids: JobId[] = []
    // Simulated disk faults reject a few submissions.
    while (ids.length < count) {
      const sent = Array.from({ length: count - ids.length }, () =>
        grid.submit(origin, { run: 'exit 0 after 9000000' }),
      )
      await grid.sim.run(10_000)
      ids.push(...sent.filter((id) => grid.acknowledged.has(id)))
    }
    return ids
  }
  const running = await submit(2)
  const queued = await submit(queuedCount)
  requests.length = writes.length = 0
  return { grid, origin, running, queued, requests, writes }
}

/** Cancels jobs at once, and repeats the requests that a simulated disk fault rejects. */
async function cancel({ grid, origin }: LongQueue, ids: readonly JobId[]): Promise<void> {
  for (let left = ids; left.length > 0; left = left.filter((id) => !grid.view(id)!.cancelling)) {
    for (const id of left) grid.cancel(id, origin)
    await grid.sim.run(2_000)
  }
}

function queueLengths({ grid }: LongQueue): number[] {
  const query = { cores: 1, memoryBytes: 0, claim: { owner: grid.ids[0], priority: -1, waitedMs: 0 } }
  return grid.ids.map((id) => grid.services.get(id)!.placeFor(query).aheadCount)
}

test('cancelling waiting jobs takes one write each, and a few requests to each node', async () => {
  const queue = await longQueue()
  expect(queueLengths(queue)).toEqual([QUEUED_COUNT, QUEUED_COUNT])
  await cancel(queue, queue.queued)
  expect(queue.writes).toEqual(queue.queued.map(() => 'cancelling,ended'))
  expect(queue.requests.filter(({ type }) => type === 'leave').length).toBeLessThan(QUEUED_COUNT / 5)
  expect(queueLengths(queue)).toEqual([0, 0])
  await cancel(queue, queue.running)
  await queue.grid.sim.run(60_000)
  assertInvariants(queue.grid, 1)
})

test('the reply to a cancellation shows whether the job had ended before', async () => {
  const { grid, origin, queued } = await longQueue()
  const jobId = queued[0]!
  const perform = (): Promise<unknown> =>
    grid.sim.runTask(
      () => grid.services.get(origin)!.perform('cancel', jobId, grid.statement('job.cancel', { jobId })),
      20_000,
    )
  expect(await perform()).toMatchObject({ state: 'queued', cancelling: { reason: 'cancelled by its owner' } })
  expect(grid.view(jobId)).toMatchObject({ state: 'cancelled', exitCode: 130 })
  expect(await perform()).toMatchObject({ state: 'cancelled' })
})

test('a job behind cancelled ones starts as soon as there is room', async () => {
  const queue = await longQueue()
  const last = queue.queued.at(-1)!
  await cancel(queue, [...queue.queued.slice(0, -1), queue.running[0]!])
  expect(queue.grid.view(last)!.state).toBe('running')
})

test('a job that starts leaves only the queue of the other node', async () => {
  const queue = await longQueue(1)
  await cancel(queue, [queue.running[0]!])
  expect(queue.grid.view(queue.queued[0]!)!.state).toBe('running')
  expect(queue.requests.filter(({ type }) => type === 'leave')).toHaveLength(1)
  expect(queueLengths(queue)).toEqual([0, 0])
})

test('a node that drains empties a long queue at its next look', SLOW, async () => {
  const queue = await longQueue(600)
  queue.grid.drain(queue.grid.ids[1]!)
  await queue.grid.sim.run(QUEUE_LOOK_MS)
  expect(queueLengths(queue)).toEqual([600, 0])
})

test('waiting jobs cause no writes, and fewer requests than there are jobs', async () => {
  const { grid, requests, writes } = await longQueue()
  await grid.sim.run(300_000)
  expect(writes.filter((types) => types !== 'leased')).toEqual([])
  expect(requests.filter(({ type }) => type === 'wait').length).toBeLessThan(QUEUED_COUNT / 10)
})
