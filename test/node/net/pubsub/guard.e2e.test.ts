import type { Libp2p, Stream } from '@libp2p/interface'
import { afterEach, describe, expect, test } from 'vitest'
import { RPC_BURST_COUNT, RPC_LIMITS } from '../../../../node/net/pubsub/guard.ts'
import { TOPICS } from '../../../../node/net/pubsub/topics.ts'
import { eventsOf, prefixed, subscriptionsTo } from '../../../support/pubsub-bytes.ts'
import { TestGrid, until, type TestNode } from '../grid.ts'
import { dialAsMember, streamOutcome, makeOutsider } from '../outsider.ts'

const grid = new TestGrid()
const rogues: Libp2p[] = []
afterEach(async () => {
  await grid.stop()
  await Promise.all(rogues.splice(0).map((rogue) => rogue.stop()))
})

async function rogueAt({ network }: TestNode): Promise<{ rogue: Libp2p; stream: Stream }> {
  const rogue = await makeOutsider()
  rogues.push(rogue)
  const connection = await dialAsMember(rogue, network)
  return { rogue, stream: await connection.newStream('/meshsub/1.2.0') }
}

/** Keeps sending until the peer disconnects. */
function flood(stream: Stream, bytes: (index: number) => Uint8Array, count: number): void {
  for (let index = 0; index < count && stream.status === 'open'; index++) {
    try {
      stream.send(bytes(index))
    } catch {
      return
    }
  }
}

const foreign = (count: number, from = 0): string[] =>
  Array.from({ length: count }, (_, index) => `/elsewhere/${from + index}`)

describe('a member that misuses pub/sub', () => {
  test('is banned for flooding unknown topics, none of which are stored', async () => {
    const node = await grid.add()
    const { rogue, stream } = await rogueAt(node)
    const outcome = streamOutcome(stream)
    flood(stream, (index) => subscriptionsTo(foreign(200, index * 200)), 50)
    expect((await outcome).ended).toBe(true)
    expect(node.network.cutOffs()).toMatchObject([{ peer: rogue.peerId.toString(), reason: 'events foreign' }])
    expect(node.network.metrics()['events_refused_rpcs']).toBeGreaterThanOrEqual(2_000)
  })

  test('is banned for far too many subscriptions in one message', async () => {
    const node = await grid.add()
    const { stream } = await rogueAt(node)
    const outcome = streamOutcome(stream)
    const many = subscriptionsTo(Array(RPC_LIMITS.maxSubscriptions + 1).fill(TOPICS[0]!))
    flood(stream, () => many, 20)
    expect((await outcome).ended).toBe(true)
    expect(node.network.cutOffs()).toMatchObject([{ reason: 'events unreadable' }])
  })

  test('is banned for garbage, oversized lengths and events on unknown topics', async () => {
    const rows = [
      ['events unreadable', prefixed(Uint8Array.of(0xff, 0xff, 0xff))],
      ['events oversized', Uint8Array.of(0xff, 0xff, 0xff, 0xff, 0x07)],
      ['events foreign', eventsOf('/elsewhere', 500)],
    ] as const
    for (const [reason, bytes] of rows) {
      const node = await grid.add()
      const rogue = await makeOutsider()
      rogues.push(rogue)
      const connection = await dialAsMember(rogue, node.network)
      // An oversized length aborts its stream, so each attempt needs a new one.
      while (connection.status === 'open') {
        const stream = await connection.newStream('/meshsub/1.2.0').catch(() => undefined)
        if (stream === undefined) break
        flood(stream, () => bytes, 20)
        await stream.close({ signal: AbortSignal.timeout(1_000) }).catch(() => {})
      }
      expect(node.network.cutOffs()).toMatchObject([{ reason }])
    }
  })

  test('has messages above the rate limit dropped unread', async () => {
    const node = await grid.add()
    const { stream } = await rogueAt(node)
    const outcome = streamOutcome(stream)
    const nothing = prefixed(new Uint8Array())
    const flooding = async (): Promise<void> => {
      for (let round = 0; round < 100 && stream.status === 'open'; round++) {
        flood(stream, () => nothing, 500)
        await new Promise((resolve) => setImmediate(resolve))
      }
    }
    await flooding()
    expect((await outcome).ended).toBe(true)
    expect(node.network.cutOffs()).toMatchObject([{ reason: 'events rate' }])
    expect(node.network.metrics()['events_received_rpcs']).toBeGreaterThan(RPC_BURST_COUNT)
  })

  test('does not disrupt events between honest peers', async () => {
    const [first, second] = (await grid.addConnected(2)) as [TestNode, TestNode]
    const received: unknown[] = []
    first.network.events.subscribe('job', {}, () => {})
    second.network.events.subscribe('job', { near: first.network.self }, (_, event) => received.push(event))
    const { stream } = await rogueAt(second)
    flood(stream, (index) => subscriptionsTo(foreign(100, index * 100)), 30)
    await until('an event', async () => {
      await first.network.events.publish('job', 'news')
      return received.length > 0
    })
    expect(second.network.metrics()['event_topics_count']).toBe(1)
    await until('a mesh of two', () => second.network.metrics()['event_mesh_peers_count'] === 1)
    expect(second.network.cutOffs().map(({ peer }) => peer)).not.toContain(first.network.self)
  })

  test('is not penalised for the topics of another version', async () => {
    const node = await grid.add()
    const { stream } = await rogueAt(node)
    flood(stream, () => subscriptionsTo(TOPICS.map((topic) => topic.replace('/1/', '/2/'))), 1)
    await until('it is counted', () => node.network.metrics()['events_refused_rpcs'] === TOPICS.length)
    expect(node.network.cutOffs()).toEqual([])
  })
})
