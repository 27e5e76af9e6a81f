import { afterEach, describe, expect, test } from 'vitest'
import { TestGrid, until, passwordAdmission } from '../grid.ts'
import type { TestNode } from '../grid.ts'
import { dialNetwork, makeOutsider } from '../outsider.ts'

const grid = new TestGrid()
afterEach(() => grid.stop())

/** A length-prefixed circuit relay v2 reservation request, and the last bytes of a reply that denies it. */
const HOP_PROTOCOL = '/libp2p/circuit/relay/0.2.0/hop'
const RESERVE = [2, 8, 0]
const PERMISSION_DENIED = [0xca, 0x01]

const stateOf = (node: TestNode): string => node.network.reach().state

/** Starts a node that cannot be dialed, and waits until it has a relay. */
async function relayedNode(): Promise<{ relays: readonly TestNode[]; hidden: TestNode }> {
  const relays = await grid.addConnected(2)
  const hidden = await grid.add({ listen: [] })
  for (const relay of relays) await hidden.network.connect(relay.network.self)
  await until('relayed', () => hidden.network.reach().relays.length === 2)
  return { relays, hidden }
}

describe('a node that only dials out', () => {
  test('makes relay reservations, advertises them and receives calls through them', async () => {
    const { relays, hidden } = await relayedNode()
    expect(stateOf(hidden)).toBe('relayed')
    expect(hidden.network.reach().relays.toSorted()).toEqual(relays.map(({ network }) => network.self).toSorted())
    for (const address of hidden.network.addresses()) expect(address).toMatch(/p2p-circuit\/p2p\/\w+$/)
    const caller = await grid.add()
    await until('caller knows', () => hidden.network.addresses().length > 0)
    caller.network.know(hidden.network.self, hidden.network.addresses())
    hidden.network.serveHttp((_request, response) => response.end('here'))
    const response = await caller.network.peerFetch(hidden.network.self)('http://peer/')
    expect(await response.text()).toBe('here')
  })

  test('replaces a lost relay and advertises the change', async () => {
    const { relays, hidden } = await relayedNode()
    const third = await grid.add()
    await third.network.connect(relays[0]!.network.self)
    await hidden.network.connect(third.network.self)
    await until('the third is reachable', () => stateOf(third) === 'reachable')
    const reported: string[] = []
    hidden.network.onAddresses((addresses) => reported.push(addresses.join()))
    await relays[1]!.network.stop()
    await until('the third relays', () => hidden.network.reach().relays.includes(third.network.self))
    expect(hidden.network.reach().relays).not.toContain(relays[1]!.network.self)
    expect(reported.at(-1)).toContain(`${third.network.self}/p2p-circuit`)
    expect(reported.at(-1)).not.toContain(relays[1]!.network.self)
  })

  test('applies admission to relayed connections', async () => {
    const { hidden } = await relayedNode()
    const nonMember = await grid.add({ admission: passwordAdmission('foe') })
    nonMember.network.know(hidden.network.self, hidden.network.addresses())
    // The relay also rejects the peer, and may close the connection before the target does.
    await expect(nonMember.network.connect(hidden.network.self)).rejects.toMatchObject({
      code: expect.stringMatching(/^(CREDENTIAL_INVALID|PEER_UNREACHABLE)$/),
    })
    expect(hidden.network.connected()).not.toContain(nonMember.network.self)
  })

  test("handles members' join and renewal requests", async () => {
    const relays = await grid.addConnected(1)
    const admission = { ...passwordAdmission('friend'), join: () => 'renewed' }
    const hidden = await grid.add({ listen: [], admission })
    await hidden.network.connect(relays[0]!.network.self)
    await until('relayed', () => stateOf(hidden) === 'relayed')
    const member = await grid.add()
    const { reply } = await member.network.requestJoin(hidden.network.addresses(), 'again')
    expect(reply).toBe('renewed')
  })

  test('can be joined through a relay, which grants the non-member no reservation', async () => {
    const relay = await grid.add()
    const admission = {
      ...passwordAdmission('friend'),
      join: (_peer: string, request: unknown) => `welcome ${request}`,
    }
    const hidden = await grid.add({ listen: [], admission })
    await hidden.network.connect(relay.network.self)
    await until('relayed', () => stateOf(hidden) === 'relayed')
    const nonMember = await grid.add({ listen: [], admission: passwordAdmission(undefined) })
    const { peer, reply } = await nonMember.network.requestJoin(hidden.network.addresses(), 'ticket')
    expect({ peer, reply }).toEqual({ peer: hidden.network.self, reply: 'welcome ticket' })
    expect(relay.network.metrics()['relay_strangers']).toBe(1)
    // From here on it acts as a member, on new connections.
    await until('nothing is left', () => nonMember.network.metrics()['connections_count'] === 0)

    const outsider = await makeOutsider()
    try {
      const connection = await dialNetwork(outsider, relay.network)
      const stream = await connection.newStream(HOP_PROTOCOL)
      const answer = new Promise<Uint8Array>((resolve) =>
        stream.addEventListener('message', ({ data }) => resolve(data.subarray()), { once: true }),
      )
      stream.send(Uint8Array.from(RESERVE))
      expect([...(await answer)].slice(-2)).toEqual(PERMISSION_DENIED)
      expect(relay.network.reach().relayedPeersCount).toBe(1)
    } finally {
      await outsider.stop()
    }
  })

  test('is neither a relay nor a DHT server', async () => {
    const { relays, hidden } = await relayedNode()
    expect(relays.map(stateOf)).toEqual(['reachable', 'reachable'])
    await until('the relays count', () => relays.every(({ network }) => network.metrics()['relayed_peers_count'] === 1))
    expect(hidden.network.reach().relayedPeersCount).toBe(0)
    // Each relay's routing table contains only the other relay.
    await until('left', () => relays.every(({ network }) => network.metrics()['dht_table_peers_count'] === 1))
    expect(hidden.network.metrics()['dht_table_peers_count']).toBe(2)
  })

  test('upgrades a relayed connection if the peer can be dialed', async () => {
    const { hidden } = await relayedNode()
    // This stops DHT refreshes, which could dial the caller directly before it has called.
    hidden.network.useTopology({ list: () => [], hasSeveralCells: () => false })
    const caller = await grid.add()
    caller.network.know(hidden.network.self, hidden.network.addresses())
    await caller.network.connect(hidden.network.self)
    await until('straightened', () => hidden.network.metrics()['reach_straightened_connections'] === 1)
  })

  test('stays a member when relayed connections reach their limits', async () => {
    // Either node may come to relay the calls.
    const limited = { relay: { connectionBytesMax: 200_000 } }
    const [relay, other] = [await grid.add(limited), await grid.add(limited)]
    await other.network.connect(relay.network.self)
    const [hidden, caller] = [await grid.add({ listen: [] }), await grid.add({ listen: [] })]
    await hidden.network.connect(relay.network.self)
    await until('relayed', () => hidden.network.reach().relays.includes(relay.network.self))
    caller.network.know(hidden.network.self, hidden.network.addresses())
    // One response exceeds the limit by itself, because a connection that closes between two calls goes unnoticed.
    hidden.network.serveHttp(({ url }, response) => response.end(Buffer.alloc(url === '/2' ? 300_000 : 60_000)))
    const outcomes: string[] = []
    for (let index = 0; index < 6; index++)
      outcomes.push(
        await caller.network
          .peerFetch(hidden.network.self)(`http://peer/${index}`)
          .then(async (response) => String((await response.arrayBuffer()).byteLength))
          .catch(() => 'cut'),
      )
    expect(outcomes[2]).toBe('cut')
    expect(outcomes[0]).toBe('60000')
    expect(outcomes.lastIndexOf('60000')).toBeGreaterThan(outcomes.indexOf('cut'))
  })
})

describe('reachability detection', () => {
  test('accepts an inbound connection as proof, without a dial-back', async () => {
    const [first, second] = await grid.addConnected(2)
    await until('decided', () => stateOf(first!) === 'reachable')
    expect(first!.network.reach().witnesses).toEqual([])
    // The second node has no inbound connection, so it requests a dial-back.
    await until('decided', () => stateOf(second!) === 'reachable')
    expect(second!.network.reach().witnesses).toMatchObject([
      { peer: first!.network.self, host: '127.0.0.1', answer: 'reached' },
    ])
  })

  test('reports unknown before the first peer, and cut-off after losing all peers', async () => {
    const alone = await grid.add()
    expect(stateOf(alone)).toBe('unknown')
    const other = await grid.add({ listen: [] })
    await other.network.connect(alone.network.self)
    await until('decided', () => stateOf(other) === 'relayed')
    await alone.network.stop()
    await until('cut off', () => stateOf(other) === 'cut-off')
  })

  test('a check neither leaks a connection nor disturbs the existing one', async () => {
    const [first, second] = await grid.addConnected(2)
    const report = await second!.network.checkReach()
    expect(report).toMatchObject({ state: 'reachable', witnesses: [{ answer: 'reached' }] })
    await until('closed', () => first!.network.metrics()['connections_count'] === 1)
    expect(second!.network.metrics()['connections_count']).toBe(1)
    expect(first!.network.connected()).toEqual([second!.network.self])
    // An immediate second check is rate-limited, and the previous result stays.
    expect((await second!.network.checkReach()).state).toBe('reachable')
  })
})
