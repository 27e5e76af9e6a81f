import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Connection, Libp2p } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import fc from 'fast-check'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { encode } from '../../../node/codec/index.ts'
import { generateKey, loadKey, type Key } from '../../../node/keys/index.ts'
import { selfSign } from '../../../node/vo/index.ts'
import { UNADMITTED_MS } from '../../../node/net/admission/gate.ts'
import { Exchange } from '../../../node/net/framing/exchange.ts'
import { CERTIFICATE_MS } from '../../../overlay/index.ts'
import { DaemonClient } from '../../support/daemon.ts'
import { admitKey, credentialsOf, makeApplicant } from '../../support/insider.ts'
import { Machine, until } from '../../support/machine.ts'
import { streamOutcome, frame } from '../net/outsider.ts'
import { issuedBy } from '../vo/odd-certificates.ts'

/** Checks that a real daemon lets non-members join and do nothing else. */

let machine: Machine
let other: Machine
let daemon: DaemonClient
let address: string
let pid: number
const outsiders: Libp2p[] = []

beforeAll(async () => {
  machine = new Machine()
  other = new Machine()
  await Promise.all([machine.up(), other.up()])
  daemon = new DaemonClient(machine)
  const status = await daemon.status()
  address = status.addresses[0]
  pid = status.pid
})
afterEach(async () => {
  await Promise.all(outsiders.splice(0).map((outsider) => outsider.stop()))
  expect((await daemon.status()).pid).toBe(pid)
})
afterAll(() => Promise.all([machine.end(), other.end()]))

async function dial(key: Key = generateKey()): Promise<{ outsider: Libp2p; connection: Connection }> {
  const outsider = await makeApplicant(key)
  outsiders.push(outsider)
  return { outsider, connection: await outsider.dial(multiaddr(address)) }
}

/** Returns the protocols that the daemon advertises. */
async function protocolsOf(outsider: Libp2p): Promise<string[]> {
  const id = multiaddr(address)
    .getComponents()
    .find(({ name }) => name === 'p2p')!.value!
  let protocols: string[] = []
  await until('identify has reported the protocols', async () => {
    const known = (await outsider.peerStore.all()).find((peer) => peer.id.toString() === id)
    protocols = known?.protocols ?? []
    // Identify itself is recorded as soon as its stream opens, before it has reported anything.
    return protocols.some((protocol) => protocol.startsWith('/roost/'))
  })
  return protocols.toSorted()
}

/** Presents these credentials with this key and returns the daemon's response. */
async function refusalOf(certificate: Uint8Array, key: Key = generateKey()): Promise<unknown> {
  const { connection } = await dial(key)
  const exchange = new Exchange(await connection.newStream('/roost/admission/2'), {
    messageBytesMax: 32_768,
    timeoutMs: 10_000,
  })
  exchange.write(credentialsOf(key, certificate))
  return await exchange.read().then(
    () => 'admitted',
    (error: { code: string }) => error.code,
  )
}

/** The protocols that non-members may use. See gate.ts and join-relay.ts in node/net/admission/ for the reasons. */
const OPEN = [
  '/ipfs/id/1.0.0',
  '/ipfs/id/push/1.0.0',
  '/ipfs/ping/1.0.0',
  '/libp2p/circuit/relay/0.2.0/hop',
  '/roost/admission/2',
  '/roost/join/2',
  '/roost/roster-pull/1',
  '/roost/upgrade/1',
]

describe('a non-member', () => {
  test('gets no part of the roster', async () => {
    const { connection } = await dial()
    const exchange = new Exchange(await connection.newStream('/roost/roster-pull/1'), {
      messageBytesMax: 65_536,
      timeoutMs: 10_000,
    })
    exchange.write({ buckets: [], from: 0 })
    expect(await exchange.read()).toEqual({ statements: [] })
    exchange.close()
  })

  test('sees only protocols that this test classifies as open or restricted', async () => {
    const { outsider } = await dial()
    const closed = (await protocolsOf(outsider)).filter((protocol) => !OPEN.includes(protocol))
    expect(closed).toEqual(
      [
        '/floodsub/1.0.0',
        '/libp2p/circuit/relay/0.2.0/stop',
        '/meshsub/1.0.0',
        '/meshsub/1.1.0',
        '/meshsub/1.2.0',
        '/roost/direct/1',
        '/roost/forward/1',
        '/roost/grid/1',
        '/roost/http/1',
        '/roost/kad/1',
        '/roost/tunnel/1',
      ].filter((protocol) => closed.includes(protocol)),
    )
    expect(closed).toEqual(
      expect.arrayContaining(['/meshsub/1.1.0', '/roost/grid/1', '/roost/http/1', '/roost/kad/1', '/roost/tunnel/1']),
    )
  })

  test('gets no data from any restricted protocol, and the daemon keeps running', async () => {
    const { outsider } = await dial()
    const closed = (await protocolsOf(outsider)).filter((protocol) => !OPEN.includes(protocol))
    const outcomes = closed.map(async (protocol) => {
      const { connection } = await dial()
      const stream = await connection.newStream(protocol).catch(() => undefined)
      if (stream === undefined) return 0
      const outcome = streamOutcome(stream, 2 * UNADMITTED_MS)
      for (const bytes of [
        new TextEncoder().encode('GET /status HTTP/1.1\r\nhost: x\r\n\r\n'),
        frame(encode({ type: 'hello' })),
        Uint8Array.of(4, 8, 4, 16, 1),
      ])
        if (stream.status === 'open') stream.send(bytes)
      return (await outcome).received
    })
    expect(await Promise.all(outcomes)).toEqual(closed.map(() => 0))
  })

  test('is neither tracked nor queried by kad-dht and gossipsub', async () => {
    const before = await daemon.metric('roost_net_dht_table_peers_count')
    const { outsider, connection } = await dial()
    const asked: string[] = []
    for (const protocol of ['/roost/kad/1', '/meshsub/1.1.0', '/meshsub/1.2.0', '/roost/grid/1', '/roost/http/1'])
      await outsider.handle(protocol, (stream) => {
        asked.push(protocol)
        stream.abort(new Error('seen'))
      })
    const pushed = await connection.newStream('/ipfs/id/push/1.0.0').catch(() => undefined)
    pushed?.abort(new Error('enough'))
    await new Promise((resolve) => setTimeout(resolve, 2_000))
    expect(asked).toEqual([])
    expect(await daemon.metric('roost_net_dht_table_peers_count')).toBe(before)
    expect(await daemon.metric('roost_net_admitted_peers_count')).toBe(0)
    expect(await daemon.names('alive')).toHaveLength(1)
  })

  test('that sends random bytes to open protocols is rejected and leaves no state', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.constantFrom(...OPEN),
        fc.array(fc.uint8Array({ maxLength: 2_000 }), { minLength: 1, maxLength: 4 }),
        async (protocol, chunks) => {
          const { connection } = await dial()
          const stream = await connection.newStream(protocol).catch(() => undefined)
          for (const chunk of chunks) if (stream?.status === 'open') stream.send(chunk)
          connection.abort(new Error('gone'))
          expect(await daemon.isUp()).toBe(true)
        },
      ),
      { numRuns: Number(process.env['ROOST_TEST_RUNS'] ?? 20) },
    )
    await until(
      'its connections are gone',
      async () => (await daemon.metric('roost_net_unadmitted_connections_count')) === 0,
    )
  })

  test('gets a typed error for any invalid join request', async () => {
    for (const asked of [
      null,
      {},
      [],
      'x',
      { type: 'redeem' },
      { type: 'enrol', fingerprint: 'x' },
      { type: 'other' },
    ]) {
      const { connection } = await dial()
      const exchange = new Exchange(await connection.newStream('/roost/join/2'), {
        messageBytesMax: 65_536,
        timeoutMs: 10_000,
      })
      exchange.write(asked as never)
      await expect(exchange.read()).rejects.toMatchObject({ code: expect.stringMatching(/^(MESSAGE_MALFORMED|BUSY)$/) })
    }
  })
})

describe('a certificate', () => {
  const own = (of: Machine, name = 'node.crt'): Uint8Array =>
    Uint8Array.from(readFileSync(join(of.dataDir, 'vo', name)))

  test('copied from a member is CREDENTIAL_INVALID with another key', async () => {
    expect(await refusalOf(own(machine))).toBe('CREDENTIAL_INVALID')
  })

  test('from another grid is CREDENTIAL_INVALID even with the matching key', async () => {
    const key = loadKey(join(other.dataDir, 'node.key'))!
    expect(await refusalOf(own(other), key)).toBe('CREDENTIAL_INVALID')
  })

  test('of the authority itself, or of a member, is CREDENTIAL_INVALID', async () => {
    expect(await refusalOf(own(machine, 'authority.crt'))).toBe('CREDENTIAL_INVALID')
    const authorityKey = loadKey(join(machine.dataDir, 'vo', 'authority.key'))!
    expect(await refusalOf(own(machine, 'authority.crt'), authorityKey)).toBe('CREDENTIAL_INVALID')
  })

  test('is CREDENTIAL_EXPIRED after its validity, CREDENTIAL_INVALID before it, and admitted during it', async () => {
    const { key } = await admitKey(machine)
    const at = (wallMs: number): Promise<Uint8Array> => selfSign(key, { role: 'node', name: key.id, wallMs })
    const dayMs = 86_400_000
    expect(await refusalOf(await at(Date.now() - CERTIFICATE_MS - dayMs), key)).toBe('CREDENTIAL_EXPIRED')
    expect(await refusalOf(await at(Date.now() + dayMs), key)).toBe('CREDENTIAL_INVALID')
    expect(await refusalOf(await at(Date.now()), key)).toBe('admitted')
  })

  test('from any authority is CREDENTIAL_INVALID if the roster does not list its key', async () => {
    for (const authority of [generateKey(), loadKey(join(machine.dataDir, 'vo', 'authority.key'))!]) {
      const key = generateKey()
      const certificate = await issuedBy(authority, key, { role: 'node', name: key.id, wallMs: Date.now() })
      expect(await refusalOf(certificate, key)).toBe('CREDENTIAL_INVALID')
    }
  })

  test('that cannot be parsed is rejected', async () => {
    for (const bytes of [
      new Uint8Array(),
      new Uint8Array(100),
      new TextEncoder().encode('-----BEGIN CERTIFICATE-----'),
    ])
      expect(await refusalOf(bytes)).toMatch(/^(CREDENTIAL_INVALID|MESSAGE_MALFORMED)$/)
  })
})
