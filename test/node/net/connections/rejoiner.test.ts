import { expect, test } from 'vitest'
import { Rejoiner } from '../../../../node/net/index.ts'
import { rngFor } from '../../../../sim/engine/index.ts'

test('nodes that lose a peer at the same moment spread their dials over time', async () => {
  const runtime = { nowMs: 0, rng: rngFor(1, 'rejoin') }
  const dialedAtMs: number[] = []
  const join = async (): Promise<void> => void dialedAtMs.push(runtime.nowMs)
  const nodes = Array.from({ length: 100 }, () => new Rejoiner({ runtime, join, log: { debug() {} } as never }))
  for (; runtime.nowMs < 200_000; runtime.nowMs += 1_000)
    for (const node of nodes) await node.dial([{ peer: 'absent', addresses: [] }], nodes.length, 1_000)
  expect(dialedAtMs).toHaveLength(200)
  expect(Math.max(...dialedAtMs.slice(1).map((atMs, index) => atMs - dialedAtMs[index]!))).toBeLessThan(15_000)
})
