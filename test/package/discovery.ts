// An application of the installed package: 30 libp2p nodes in cells of at most 8. package.system.test.ts runs it.
import assert from 'node:assert/strict'
import { setTimeout as delay } from 'node:timers/promises'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { resourceDiscovery, type FindOptions, type ResourceDiscoveryInit } from 'roost-grid/discovery'

const refused = new Set<string>()

function startNode(init: ResourceDiscoveryInit) {
  return createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    // By default, libp2p accepts only 5 connections a second from one host.
    connectionManager: { inboundConnectionThreshold: 1_000, maxIncomingPendingConnections: 100 },
    // The monitor would open 90 streams a second on this one thread, and close every connection once they are late.
    connectionMonitor: { enabled: false },
    services: { resources: resourceDiscovery({ cellSize: 8, admit: async (id) => !refused.has(`${id}`), ...init }) },
  })
}
type Node = Awaited<ReturnType<typeof startNode>>

async function findNumbers(node: Node, where: string, options?: FindOptions): Promise<number[]> {
  const peers = await Array.fromAsync(node.services.resources.find(where, options))
  const numbers = peers.map(({ attributes }) => Number(attributes['Number']))
  return options?.rank ? numbers : numbers.sort((one, other) => one - other)
}

/** Repeats a check until gossip has made it pass. */
async function eventually(what: string, check: () => Promise<unknown>): Promise<void> {
  for (const untilMs = Date.now() + 120_000; ; await delay(1_000))
    try {
      await check()
      return console.log(what)
    } catch (error) {
      if (Date.now() > untilMs) throw error
    }
}

const first = await startNode({ attributes: { Number: 0, Gpus: 0 } })
const bootstrap = first.getMultiaddrs()
const nodes = [first]
const busy = new Set<number>()
for (let number = 1; number < 30; number++) {
  const node = await startNode({
    attributes: { Number: number, Gpus: number % 3 },
    dynamicAttributes: () => ({ Busy: busy.has(number) }),
    ...(number % 3 === 0 && { bootstrap }),
  })
  if (number % 3 === 1) await eventually(`${number} dials`, () => node.dial(nodes.at(-1)!.getMultiaddrs()))
  // A peer discovery module reports its peers in this way.
  if (number % 3 === 2) await node.peerStore.merge(first.peerId, { multiaddrs: bootstrap })
  nodes.push(node)
  // All nodes share one thread, on which hundreds of simultaneous handshakes would time out.
  if (number % 3 === 2)
    await eventually(`${number} joins`, async () => assert.ok((await node.services.resources.sample()).length > 0))
}
const { resources } = first.services
const withTwoGpus = [2, 5, 8, 11, 14, 17, 20, 23, 26, 29]

await eventually('every node finds all matches across several cells', async () => {
  const onEnd: FindOptions['onEnd'] = ({ cellCount, contactCount }) => assert.ok(cellCount > 1 && contactCount > 0)
  assert.deepEqual(await findNumbers(first, 'true', { onEnd }), [...nodes.keys()])
  for (const node of nodes) assert.deepEqual(await findNumbers(node, 'Gpus == 2'), withTwoGpus)
})
await eventually('counts, ranks and samples', async () => {
  assert.equal((await findNumbers(first, 'Gpus >= 1', { count: 5 })).length, 5)
  const options = { rank: 'Number', count: 2, except: [nodes[29]!.peerId] }
  assert.deepEqual(await findNumbers(first, 'Gpus >= 1', options), [28, 26])
  const sample = await resources.sample(3)
  assert.equal(new Set(sample.map(({ id }) => `${id}`)).size, 3)
  for (const { id, multiaddrs } of sample) assert.ok(id.equals((await first.dial(multiaddrs)).remotePeer))
})

const watched = nodes[7]!
const events = resources.watch('Gpus == 8 && !Busy')
async function expectEvent(type: string): Promise<void> {
  const { value } = await events.next()
  assert.ok(value)
  assert.equal(value.type, type)
  if (value.type !== 'synced') assert.ok(value.id.equals(watched.peerId))
  console.log(`watch: ${type}`)
}
await expectEvent('synced')
watched.services.resources.update({ Gpus: 8 })
await expectEvent('match')
busy.add(7)
await expectEvent('unmatch')
busy.delete(7)
await expectEvent('match')
await watched.stop()
await expectEvent('unmatch')
await assert.rejects(findNumbers(watched, 'true'), /not started/)
await watched.start()
await watched.dial(bootstrap)
await expectEvent('match')

const stranger = await startNode({ attributes: { Number: 30 } })
refused.add(`${stranger.peerId}`)
const connection = await stranger.dial(bootstrap)
assert.deepEqual(await findNumbers(stranger, 'true'), [30])
assert.deepEqual(await findNumbers(first, 'Number == 30'), [])
assert.equal(connection.status, 'open')
const foreign = await startNode({ bootstrap, protocolPrefix: 'other' })
await assert.rejects(findNumbers(foreign, 'true', { timeoutMs: 500 }), { code: 'PEER_UNREACHABLE' })

await assert.rejects(findNumbers(first, 'Gpus >='), { code: 'EXPRESSION_MALFORMED' })
await assert.rejects(findNumbers(first, 'true', { signal: AbortSignal.abort() }), { name: 'AbortError' })
assert.throws(() => resources.update({ Gpus: 'many' }), { code: 'ATTRIBUTE_INVALID' })
resources.update({ gpus: undefined })
assert.deepEqual({ ...resources.attributes }, { Number: 0 })
// @ts-expect-error: the option is misspelt
assert.throws(() => resourceDiscovery({ atributes: {} }), /did you mean attributes/)
await assert.rejects(startNode({ bootstrap: ['/ip4/127.0.0.1/tcp/0'] }), /must end in \/p2p/)
const privateKey = await generateKeyPair('secp256k1')
await assert.rejects(createLibp2p({ privateKey, services: { resources: resourceDiscovery() } }), /must be Ed25519/)

// The process exits only if the service leaves no timer behind.
await Promise.all([...nodes, stranger, foreign].map((node) => node.stop()))
assert.ok((await events.next()).done)
console.log('passed')
