import { expect, test } from 'vitest'
import { constantLatency, ignoreEvents, Simulation } from '../../../sim/engine/index.ts'
import { callWire, messageWire } from '../../../sim/protocols/index.ts'

/** With its CBOR and transport headers, it has 1,000 bytes, which take 100 ms to leave. */
const MESSAGE = new Uint8Array(917)
const LATENCY_MS = 10

function pair(bufferBytes = 1e6) {
  const uplink = { bitsPerSecond: 80_000, bufferBytes }
  const simulation = new Simulation({ seed: 1, latency: constantLatency(LATENCY_MS), uplink })
  const arrivals: number[] = []
  const add = () => {
    const node = { id: '', send: (_to: string): void => {}, call: (_to: string): Promise<unknown> => Promise.resolve() }
    node.id = simulation.addNode({
      mount(host) {
        const receive = (): void => void arrivals.push(Math.round(simulation.nowMs))
        const env = host.mount(messageWire('/data/1'), { start() {}, wake() {}, receive }, ignoreEvents)
        const calls = host.serve(callWire('/echo/1'), { answer: (_from, request) => request })
        node.send = (to) => env.send(to, MESSAGE)
        node.call = (to) => calls.call(to, MESSAGE, { timeoutMs: 400 })
      },
    })
    return node
  }
  return { simulation, arrivals, one: add(), other: add() }
}

test("a node's messages leave one after another, and do not delay those of other nodes", async () => {
  const { simulation, arrivals, one, other } = pair()
  for (let count = 0; count < 3; count++) one.send(other.id)
  other.send(one.id)
  await simulation.run(1_000)
  one.send(other.id)
  await simulation.run(1_000)
  expect(arrivals).toEqual([110, 110, 210, 310, 1_110])
})

test('a full queue drops new messages', async () => {
  const { simulation, arrivals, one, other } = pair(1_500)
  for (let count = 0; count < 5; count++) one.send(other.id)
  await simulation.run(1_000)
  expect([arrivals, simulation.counts.lost]).toEqual([[110, 210], 3])
})

test('a crash loses the queue, and the node restarts with an idle uplink', async () => {
  const { simulation, arrivals, one, other } = pair()
  for (let count = 0; count < 5; count++) one.send(other.id)
  await simulation.run(150)
  simulation.crash(one.id)
  simulation.restart(one.id)
  one.send(other.id)
  await simulation.run(1_000)
  expect(arrivals).toEqual([110, 260])
})

test('requests and replies share the queue with messages, so a call can time out behind them', async () => {
  const { simulation, one, other } = pair()
  await simulation.runTask(() => one.call(other.id), 1_000)
  expect(simulation.nowMs).toBeCloseTo(220, 1)
  for (let count = 0; count < 5; count++) other.send(one.id)
  await expect(simulation.runTask(() => one.call(other.id), 1_000)).rejects.toMatchObject({ code: 'CALL_TIMEOUT' })
})
