import { expect, test } from 'vitest'
import type { CallEnv, CallOptions } from '../../../overlay/index.ts'
import { constantLatency, Simulation, type NodeHost } from '../../../sim/engine/index.ts'
import { questionWire } from '../../suite/env-probe.ts'

function pair(connections: 'instant' | 'tcp') {
  const simulation = new Simulation({ seed: 1, latency: constantLatency(100), connections })
  const envs: CallEnv<any, any>[] = []
  const mount = (host: NodeHost) => void envs.push(host.serve(questionWire, { answer: (_, { text }) => ({ text }) }))
  simulation.addNode({ mount })
  const callee = simulation.addNode({ mount })
  const call = (options: CallOptions = { timeoutMs: 2_000 }) =>
    simulation.runTask(async () => {
      const startedMs = simulation.nowMs
      const { text, code } = await envs[0]!.call(callee, { text: 'reply' }, options).catch((error) => error)
      return `${text ?? code} after ${Math.round(simulation.nowMs - startedMs)} ms`
    }, 10_000)
  return { simulation, callee, call }
}

test('with TCP, the first call to each run of a node waits for a handshake, and a dead node is silent', async () => {
  const { simulation, callee, call } = pair('tcp')
  expect([await call(), await call()]).toEqual(['reply after 1400 ms', 'reply after 200 ms'])
  simulation.crash(callee)
  expect(await call()).toBe('PEER_UNREACHABLE after 2000 ms')
  simulation.restart(callee)
  expect(await call()).toBe('reply after 1400 ms')
})

test('a timeout can exclude the handshake', async () => {
  expect(await pair('tcp').call({ timeoutMs: 1_000 })).toBe('CALL_TIMEOUT after 1000 ms')
  expect(await pair('tcp').call({ timeoutMs: 1_000, excludesHandshake: true })).toBe('reply after 1400 ms')
})

test('instant connections cost nothing, and a dead node refuses calls', async () => {
  const { simulation, callee, call } = pair('instant')
  expect(await call()).toBe('reply after 200 ms')
  simulation.crash(callee)
  expect(await call()).toBe('PEER_UNREACHABLE after 200 ms')
})
