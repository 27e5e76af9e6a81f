import { expect, onTestFinished, test, vi } from 'vitest'
import { endJobsOfRemovedMembers } from '../../../aem/service/removed-members.ts'

test.each([
  ['a revocation', undefined, 0, 22_000],
  ['the end of a drain', 60_000, 60_000, 60_000],
  ['a drain that is cut short', 3_600_000, 0, 22_000],
])('after %s, the controller cancels a job 10 s before a worker ends its units', async (_, before, after, cancelMs) => {
  vi.useFakeTimers({ now: 0 })
  onTestFinished(() => void vi.useRealTimers())
  let removed = new Map(before === undefined ? [] : [['bob', before]])
  const firstMs: Record<string, number> = {}
  const record = (action: string) => async (deadlineOf: (owner: string) => number | undefined) => {
    for (const owner of ['alice', 'bob'])
      if (Date.now() >= (deadlineOf(owner) ?? Infinity)) firstMs[`${action} ${owner}`] ??= Date.now()
  }
  const agent = { cancelJobsOf: record('cancel'), endUnitsOf: record('end') }
  const stop = endJobsOfRemovedMembers({ trust: { removed: () => removed } } as any, agent as any)
  await vi.advanceTimersByTimeAsync(21_000)
  removed = new Map([['bob', after]])
  await vi.advanceTimersByTimeAsync(60_000)
  stop()
  expect(firstMs).toEqual({ 'cancel bob': cancelMs, 'end bob': cancelMs + 10_000 })
})

test('a removal that was lifted does not shorten the wait after the next one', async () => {
  vi.useFakeTimers({ now: 0 })
  onTestFinished(() => void vi.useRealTimers())
  const removed = () => new Map(Date.now() === 2_000 || Date.now() >= 12_000 ? [['bob', 0]] : [])
  let endedMs: number | undefined
  const agent = {
    async cancelJobsOf() {},
    async endUnitsOf(deadlineOf: (owner: string) => number) {
      if (Date.now() >= deadlineOf('bob')) endedMs ??= Date.now()
    },
  }
  const stop = endJobsOfRemovedMembers({ trust: { removed } } as any, agent as any)
  await vi.advanceTimersByTimeAsync(30_000)
  stop()
  expect(endedMs).toBe(22_000)
})
