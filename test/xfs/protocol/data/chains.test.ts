import { expect, onTestFinished, test, vi } from 'vitest'
import { RoostError } from '../../../../overlay/index.ts'
import { Chains } from '../../../../xfs/protocol/data/chains.ts'

test.each(['STORE_FULL', 'DISK_FULL'] as const)('a chain passes over a store that answers %s', async (code) => {
  const chain = new Chains({ runtime: { nowMs: 0 }, sleep: () => new Promise(() => {}) } as never).start()
  const transfers: string[] = []
  const puts = ['a', 'full', 'c'].map((store) =>
    chain(store, async (indirect) => {
      transfers.push(`${indirect?.source ?? 'writer'} to ${store}`)
      if (store === 'full') throw new RoostError(code, 'no room')
      return store
    }),
  )
  expect(await Promise.allSettled(puts)).toMatchObject([{ value: 'a' }, { reason: { code } }, { value: 'c' }])
  expect(transfers).toEqual(['writer to a', 'a to full', 'a to c'])
})

test.each([
  { link: 'a slow uplink', uploadMs: 5_000, uploadsCount: 16 },
  { link: 'a store that hangs', uploadMs: 60_000, uploadsCount: 32 },
])('with $link, two copies of 16 objects take $uploadsCount uploads', async ({ uploadMs, uploadsCount }) => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms, true))
  const runtime = {
    get nowMs() {
      return Date.now()
    },
  }
  const chains = new Chains({ runtime, sleep } as never)
  let count = 0
  const send = (indirect) => {
    if (!indirect) count++
    return sleep(uploadMs)
  }
  const puts = Array.from({ length: 16 }, () => chains.start()).flatMap((chain) => [chain('a', send), chain('b', send)])
  await vi.runAllTimersAsync()
  await Promise.all(puts)
  expect(count).toBe(uploadsCount)
})
