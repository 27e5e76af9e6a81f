import { expect, test } from 'vitest'
import { Instance, InstanceRegistry, type Runtime } from '../../../overlay/index.ts'
import { Simulation } from '../../../sim/engine/index.ts'

/** An original, and a peer that is connected to it. */
async function pair() {
  const simulation = new Simulation({ seed: 1, codecMode: 'strict' })
  const nodes: { runtime: Runtime; instance: Instance; registry: InstanceRegistry }[] = []
  for (const name of ['original', 'peer'])
    simulation.addNode({
      mount: (host) => {
        const instance = new Instance(host.runtime, name, 100)
        nodes.push({ runtime: host.runtime, instance, registry: new InstanceRegistry(host, instance, () => {}) })
      },
    })
  await simulation.run(1)
  const [original, peer] = [nodes[0]!, nodes[1]!]
  const { self } = original.runtime
  peer.registry.connected(self, original.instance.claim)
  const connect = async (run: Instance): Promise<unknown> =>
    (await simulation.runTask(async () => [await peer.registry.check(self, run.claim)], 10_000))[0]
  return { simulation, original, peer, connect, later: new Instance(original.runtime, 'later', 200) }
}

test('stops a later run while the earlier one lives', async () => {
  const { original, connect, later } = await pair()
  expect(later.originalIn(await connect(later))).toBe('original')
  expect(await connect(original.instance)).toBeUndefined()
})

test('admits a later run after a crash that the peer has not noticed', async () => {
  const { simulation, original, connect, later } = await pair()
  simulation.crash(original.runtime.self)
  expect(await connect(later)).toBeUndefined()
})

test('lets exactly one of two runs yield, even if they started together', async () => {
  const {
    original: { runtime, instance },
  } = await pair()
  const twin = new Instance(runtime, 'twin', 100)
  expect([instance.objectTo(twin.claim), twin.objectTo(instance.claim)].filter(Boolean)).toHaveLength(1)
})

test("ignores another run's objection, a changed claim and another key's claim", async () => {
  const { original, peer, later } = await pair()
  const next = new Instance(original.runtime, 'next', 300)
  expect(next.originalIn({ ...original.instance.objectTo(later.claim), run: next.claim.run })).toBeUndefined()
  expect(later.objectTo({ ...original.instance.claim, startedAtMs: 999 })).toBeUndefined()
  expect(peer.instance.objectTo(later.claim)).toBeUndefined()
  expect(later.originalIn(later.claim)).toBeUndefined()
})
