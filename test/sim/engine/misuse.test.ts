import { describe, expect, test } from 'vitest'
import { decode, encode } from '../../../node/codec/index.ts'
import type { CallEnv, Env, PeerId } from '../../../overlay/env/index.ts'
import { Simulation, type NodeHost, type SimulationOptions } from '../../../sim/engine/index.ts'
import { callWire, messageWire } from '../../../sim/protocols/wires.ts'

interface Parts {
  readonly env: Env<unknown, unknown, unknown>
  readonly rpc: CallEnv<unknown, unknown>
  readonly peer: PeerId
  readonly simulation: Simulation
}

/** Runs `use` on one of two nodes, and hides what it throws, as a protocol that retries would. A timer repeats with its own delay. */
function run(use: (parts: Parts) => unknown, codecMode: SimulationOptions['codecMode'] = 'plain'): Promise<void> {
  const simulation = new Simulation({ seed: 1, codecMode })
  const nodes: Pick<Parts, 'env' | 'rpc'>[] = []
  const mount = (host: NodeHost): void => {
    const env = host.mount<unknown, unknown, unknown>(
      messageWire('/test/1'),
      {
        start() {},
        receive() {},
        wake: (timer, own) => void (typeof timer === 'number' && own.wakeAfter(timer, timer)),
      },
      () => {},
    )
    nodes.push({ env, rpc: host.serve(callWire('/test-call/1'), { answer: async () => new Set() }) })
  }
  simulation.addNode({ mount })
  const peer = simulation.addNode({ mount })
  simulation.act(0, () => void Promise.allSettled([(async () => use({ ...nodes[0]!, peer, simulation }))()]))
  return simulation.run(1_000)
}

describe.each(['plain', 'strict', { encode, decode }] as const)('a set fails the run in mode %#', (mode) => {
  test.each<[string, (parts: Parts) => unknown]>([
    ['a message', ({ env, peer }) => env.send(peer, { set: new Set() })],
    ['a request', ({ rpc, peer }) => rpc.call(peer, { set: new Set() }, { timeoutMs: 500 })],
    ['a reply', ({ rpc, peer }) => rpc.call(peer, {}, { timeoutMs: 500 })],
  ])('in %s', async (_, use) => {
    await expect(run(use, mode)).rejects.toThrow(/type:? Set/)
  })
})

describe.each([undefined, Number.NaN, null, '5s', {}] as number[])('a delay of %s fails', (ms) => {
  test.each<[string, (parts: Parts) => unknown]>([
    ['a timer', ({ env }) => env.wakeAfter(ms, 'once')],
    ['a sleep', ({ rpc }) => rpc.sleep(ms)],
    ['a call', ({ rpc, peer }) => rpc.call(peer, {}, { timeoutMs: ms })],
    ['an action', ({ simulation }) => simulation.act(ms, () => {})],
  ])('%s', async (_, use) => {
    await expect(run(use)).rejects.toThrow('must be a number of milliseconds')
  })

  test('a run', async () => {
    await expect(new Simulation({ seed: 1 }).run(ms)).rejects.toThrow('must be a number of milliseconds')
  })
})

test.each([0, -5])('a timer of %i ms may fire once, but not endlessly', async (ms) => {
  await run(({ env }) => env.wakeAfter(ms, 'once'))
  await expect(run(({ env }) => env.wakeAfter(ms, ms))).rejects.toThrow('repeats endlessly')
})
