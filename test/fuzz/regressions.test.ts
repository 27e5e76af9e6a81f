import { expect, test } from 'vitest'
import {
  createDiscovery,
  samplingWire,
  selectionWire,
  type GossipDiscovery,
  type Env,
  type PeerId,
  type ProtocolHost,
  type Runtime,
} from '../../overlay/index.ts'
import { signLayout } from '../../overlay/layout/layout.ts'
import { decode, encode } from '../../node/codec/index.ts'
import { Simulation, type NodeHost } from '../../sim/engine/index.ts'
import { isDescriptor } from './forger.ts'
import { overridden } from './protocol-fuzzer.ts'

/** Minimal regression tests for bugs that the fuzzer found. */

test('a forged descriptor of the receiver does not advance its sequence number', async () => {
  const simulation = new Simulation({ seed: 1, codecMode: { encode, decode } })
  const forgedBy = new Set<string>()
  const first = addNode(simulation, 'honest')
  const before = first.discovery().own()
  const forged = { ...before, sequence: Number.MAX_SAFE_INTEGER }
  addNode(simulation, 'liar', first.id, (wireId, message) => {
    const changed = withDescriptors(message, forged)
    if (changed === message) return undefined
    forgedBy.add(wireId)
    return changed
  })
  await simulation.run(60_000)
  expect([...forgedBy]).toEqual(expect.arrayContaining([samplingWire.id, selectionWire.id]))
  expect(first.discovery().own().sequence).toBe(before.sequence)
})

test('a node without a layout rejects one whose epoch could never be superseded', async () => {
  const simulation = new Simulation({ seed: 1, codecMode: { encode, decode } })
  const { id, discovery } = addNode(simulation, 'honest')
  let env: Env<unknown, unknown, unknown> | undefined
  let forger: Runtime | undefined
  simulation.addNode({
    mount: (node) => {
      forger = node.runtime
      env = node.mount(selectionWire, { start: () => {}, receive: () => {}, wake: () => {} }, () => {}) as never
    },
  })
  const borders = { cores: { values: [4], counts: [1] } }
  const sendLayout = async (epoch: number): Promise<void> => {
    const layout = signLayout({ epoch, sampleCount: 500, unsure: [], borders, groupings: [['cores']] }, forger!)
    env!.send(id, { type: 'layout', layout })
    await simulation.run(5_000)
  }
  await sendLayout(Number.MAX_SAFE_INTEGER)
  expect(discovery().selectionState.epoch).toBe(0)
  await sendLayout(7)
  expect(discovery().selectionState.epoch).toBe(7)
})

/** Returns an extra message to send after `message`, or undefined. */
type Another = (wireId: string, message: unknown) => unknown

function addNode(
  simulation: Simulation,
  name: string,
  seed?: PeerId,
  andThen: Another = () => undefined,
): { readonly id: PeerId; readonly discovery: () => GossipDiscovery } {
  let discovery: GossipDiscovery | undefined
  const id = simulation.addNode({
    mount: (node) => {
      discovery = createDiscovery(
        { host: adding(node, andThen), onAddress: () => {} },
        { name, addresses: [], attributes: {}, ...(seed !== undefined && { seeds: [{ peer: seed, addresses: [] }] }) },
      )
    },
  })
  return { id, discovery: () => discovery! }
}

function adding(node: NodeHost, andThen: Another): ProtocolHost {
  const mount: ProtocolHost['mount'] = (wire, protocol, onEvent) => {
    const sending = <Inner extends Env<never, never, never>>(env: Inner): Inner =>
      overridden(env, {
        send: (to: PeerId, message: unknown) => {
          env.send(to, message as never)
          const another = andThen(wire.id, message)
          if (another !== undefined) env.send(to, another as never)
        },
      } as Partial<Env<never, never, never>> as Partial<Inner>)
    const changed: typeof protocol = {
      start: (env) => protocol.start(sending(env as never)),
      receive: (from, message, env) => protocol.receive(from, message, sending(env as never)),
      wake: (timer, env) => protocol.wake(timer, sending(env as never)),
    }
    return sending(node.mount(wire, changed, onEvent) as never)
  }
  return { self: node.self, runtime: node.runtime, mount, serve: (...served) => node.serve(...served) }
}

/** Replaces every descriptor in a message with `descriptor`. Returns the same object if it contains none. */
function withDescriptors(value: unknown, descriptor: unknown): unknown {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value
  if (isDescriptor(value)) return descriptor
  const fields = Object.entries(value).map(([key, field]) => [key, withDescriptors(field, descriptor)] as const)
  if (fields.every(([key, field]) => field === Reflect.get(value, key))) return value
  return Array.isArray(value) ? fields.map(([, field]) => field) : Object.fromEntries(fields)
}
