import { expect, test } from 'vitest'
import { RoostError, seededRng, shape } from '../../../../overlay/index.ts'
import { GroupClient } from '../../../../overlay/replica/client/client.ts'

/** Returns a client whose leader needs `link.replyMs` for each read, and a function that returns a read's timeouts. */
function clientOver(link: { replyMs: number }): () => Promise<number[]> {
  const timeouts: number[] = []
  const env = {
    self: 'client',
    nowMs: 0,
    rng: seededRng(1),
    sleep: async (ms: number) => void (env.nowMs += ms),
    async call(_peer, _request, { timeoutMs }) {
      timeouts.push(timeoutMs)
      env.nowMs += Math.min(timeoutMs, link.replyMs)
      if (link.replyMs > timeoutMs) throw new RoostError('CALL_TIMEOUT', 'no reply', { certain: false })
      return { type: 'done', result: 7 }
    },
  }
  const client = new GroupClient({ group: 'g', env, resolve: async () => ['leader'], reply: shape.integer() } as never)
  return async () => {
    expect(await client.read('query', { timeoutMs: 30_000 })).toBe(7)
    return timeouts.splice(0)
  }
}

test('a read that needs two round trips of 600 ms succeeds, and the next one does so at its first attempt', async () => {
  const read = clientOver({ replyMs: 1_200 })
  expect(await read()).toEqual([1_000, 1_000, 2_000])
  expect(await read()).toEqual([3_600])
})

test('attempts have a limit, and are short again once the leader is quick', async () => {
  const link = { replyMs: 3_900 }
  const read = clientOver(link)
  expect(await read()).toEqual([1_000, 1_000, 2_000, 2_000, 4_000])
  link.replyMs = 5
  expect(await read()).toEqual([4_000])
  expect(await read()).toEqual([1_000])
})
