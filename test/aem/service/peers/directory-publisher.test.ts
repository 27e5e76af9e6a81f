import { expect, onTestFinished, test } from 'vitest'
import { DirectoryPublisher } from '../../../../aem/service/peers/directory-publisher.ts'

test('a burst of jobs is published one at a time, unfinished jobs first', async () => {
  const published: string[] = []
  const announced = Promise.withResolvers<void>()
  const directory = {
    announceUser: async () => {},
    publishJob: async ({ jobId }: { jobId: string }) => {
      published.push(jobId)
      if (published.length === 4) announced.resolve()
    },
  }
  const views = [{ id: 'first', state: 'running' }]
  const runtime = { nowMs: 0, wallMs: 0 }
  const host = { self: 'self', directory, runtime, log: { debug: () => {} } }
  const records = new DirectoryPublisher(host as never, { views: () => views, leaderships: [] } as never, {
    isSmallGrid: false,
  })
  onTestFinished(() => records.stop())
  void records.refresh()
  for (const [id, state] of [
    ['short', 'done'],
    ['long', 'running'],
    ['longer', 'running'],
  ] as const) {
    views.push({ id, state })
    void records.refresh()
  }
  await announced.promise
  expect(published).toEqual(['first', 'long', 'longer', 'short'])
})

test('a failed publication is retried only after a delay', async () => {
  let triesCount = 0
  const directory = {
    announceUser: async () => {},
    publishJob: async () => {
      triesCount++
      throw new Error('unreachable')
    },
  }
  const runtime = { nowMs: 0, wallMs: 0 }
  const host = { self: 'self', directory, runtime, log: { debug: () => {} } }
  const records = new DirectoryPublisher(
    host as never,
    { views: () => [{ id: 'a', state: 'running' }], leaderships: [] } as never,
    { isSmallGrid: false },
  )
  onTestFinished(() => records.stop())
  await records.refresh()
  await records.refresh()
  expect(triesCount).toBe(1)
  runtime.nowMs = 60_000
  await records.refresh()
  expect(triesCount).toBe(2)
})

test('a small grid publishes only long-running jobs, and the rest once it grows', async () => {
  const published: string[] = []
  const directory = {
    announceUser: async () => {},
    publishJob: async ({ jobId }: { jobId: string }) => void published.push(jobId),
  }
  const views = [
    { id: 'over', state: 'done', submittedAtMs: 0 },
    { id: 'new', state: 'running', submittedAtMs: 59_000 },
    { id: 'lasting', state: 'running', submittedAtMs: 0 },
  ]
  const host = { self: 'self', directory, runtime: { nowMs: 0, wallMs: 60_000 } }
  const grid = { isSmallGrid: true }
  const records = new DirectoryPublisher(host as never, { views: () => views, leaderships: [] } as never, grid)
  onTestFinished(() => records.stop())
  await records.refresh()
  expect(published).toEqual(['lasting'])
  grid.isSmallGrid = false
  await records.refresh()
  expect(published).toEqual(['lasting', 'new', 'over'])
})
