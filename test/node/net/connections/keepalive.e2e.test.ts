import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { once } from 'node:events'
import type { Connection, Libp2p } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Counters } from '../../../../node/net/base/counters.ts'
import { Keepalive } from '../../../../node/net/connections/keepalive.ts'
import { RoundTrips } from '../../../../overlay/index.ts'
import { makeOutsider } from '../outsider.ts'

/** Connects two nodes through a proxy that can silently drop traffic. */

const counters = new Counters()
const keepalive = new Keepalive(counters)
const sockets: Socket[] = []
let server: Server
let [one, other]: readonly (Libp2p | undefined)[] = []

beforeAll(async () => {
  ;[one, other] = [await makeOutsider(), await makeOutsider()]
  const port = Number(/\/tcp\/(\d+)/.exec(other.getMultiaddrs()[0]!.toString())![1])
  server = createServer((near) => {
    const far = connect(port, '127.0.0.1')
    sockets.push(near, far)
    near.pipe(far).pipe(near)
    for (const socket of [near, far]) socket.on('error', () => socket.destroy())
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
})
afterAll(async () => {
  await Promise.all([one?.stop(), other?.stop()])
  for (const socket of sockets) socket.destroy()
  server.close()
})

async function dial(): Promise<Connection> {
  const { port } = server.address() as AddressInfo
  return await one!.dial(multiaddr(`/ip4/127.0.0.1/tcp/${port}/p2p/${other!.peerId.toString()}`), { force: true })
}

test("keeps a connection when concurrent pings exceed the peer's limit", async () => {
  const connection = await dial()
  const pings = Array.from({ length: 4 }, () => connection.newStream('/ipfs/ping/1.0.0', { maxOutboundStreams: 8 }))
  const open = (await Promise.allSettled(pings)).filter(({ status }) => status === 'fulfilled')
  expect(open.length).toBeGreaterThan(0)
  await keepalive.ping([connection], 600_000)
  expect(connection.status).toBe('open')
  expect(counters.get('gate_silent_connections')).toBe(0)
  await connection.close()
})

test('keeps a responsive connection and closes a silent one', async () => {
  const connection = await dial()
  await keepalive.ping([connection], 600_000)
  expect(connection.status).toBe('open')
  for (const socket of sockets) socket.unpipe().pause()
  await Promise.all([keepalive.ping([connection], 600_000), keepalive.ping([connection], 200)])
  expect(connection.status).not.toBe('open')
  expect(counters.get('gate_silent_connections')).toBe(1)
})

test('routine rounds measure a quiet connection, and close it once it stops answering', async () => {
  const [connection, roundTrips] = [await dial(), new RoundTrips()]
  // With a timeout of 0, a test with a stream would close the connection.
  for (let round = 0; round < 6; round++) await keepalive.check(connection, roundTrips, 0)
  expect(connection.status).toBe('open')
  expect(roundTrips.get(other!.peerId.toString())?.smoothedMs).toBeGreaterThan(0)
  for (const socket of sockets) socket.unpipe().pause()
  const statusAfterRound = (): string => {
    void keepalive.check(connection, roundTrips, 200)
    return connection.status
  }
  await expect.poll(statusAfterRound, { timeout: 30_000 }).not.toBe('open')
})
