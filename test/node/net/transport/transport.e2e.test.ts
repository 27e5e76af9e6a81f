import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { PassThrough, pipeline, type Duplex } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import { afterEach, describe, expect, onTestFinished, test } from 'vitest'
import { findOriginal } from '../../../../node/identity/find-original.ts'
import type { Vo } from '../../../../node/vo/index.ts'
import { HANDSHAKES_COUNT_MAX } from '../../../../node/net/transport/port-listener.ts'
import type { Network } from '../../../../node/net/index.ts'
import { findFreePort } from '../../../support/ports.ts'
import { passwordAdmission, TestGrid, until } from '../grid.ts'
import { connectBy } from '../paths.ts'

const grid = new TestGrid()
afterEach(() => grid.stop())

const add = async (options?: Parameters<TestGrid['add']>[0]): Promise<Network> => (await grid.add(options)).network
const portOf = ({ peerPort }: Network): number => peerPort.endpoints()[0]!.port
const tcpOf = (network: Network): string => `/ip4/127.0.0.1/tcp/${portOf(network)}`
const urlOf = (network: Network): string => `${tcpOf(network)}/ws/http-path/a%2Fb`

async function expectDownload(from: Network, to: Network): Promise<void> {
  const bytes = Buffer.alloc(8_000_000, 'abcdefg')
  from.serveHttp((_request, response) => response.end(bytes))
  const response = await to.peerFetch(from.self)('http://peer/')
  expect(bytes.equals(await response.bytes())).toBe(true)
}

async function listen(server: Server, host = '127.0.0.1'): Promise<number> {
  onTestFinished(() => void server.close())
  await once(server.listen(0, host), 'listening')
  return (server.address() as AddressInfo).port
}

function forward(socket: Duplex, to: Network): void {
  pipeline(socket, connect(portOf(to), '127.0.0.1'), socket, () => {})
}

describe('a proxy', () => {
  /** Starts a proxy that connects every request to `target`, and returns its host and port. */
  async function startProxy(target: Network): Promise<string> {
    const server = createHttpServer().on('connect', (_request, socket) => {
      socket.write('HTTP/1.1 200 OK\r\n\r\n')
      forward(socket, target)
    })
    return `127.0.0.1:${await listen(server)}`
  }
  const PROXIED = '/dns/node.invalid/tcp/80/ws'

  test('is not used for a URL on loopback', async () => {
    const server = await add()
    const member = await add({ listen: [], proxy: { url: await startProxy(server), exemptions: '' } })
    await member.connectAt(urlOf(server))
    expect(member.paths().get(server.self)).toBe('websocket')
  })

  test.each(['/', '#', '?', '\\'])('is not confused with part of a password that contains %s', async (sign) => {
    const host = await startProxy(await add())
    const member = await add({ proxy: { url: `http://lab:a@${host}${sign}b@${host}`, exemptions: '' } })
    await expect(member.connectAt(PROXIED)).rejects.toThrow('percent-encode')
  })

  test('lets a clone find its original before it starts', async () => {
    const { network, key } = await grid.add()
    const where = await findOriginal({
      nodeKey: key,
      runtime: network.runtime,
      vo: {
        admission: passwordAdmission('friend'),
        fingerprint: 'f'.repeat(64),
        contact: { addresses: [] },
      } as unknown as Vo,
      contacts: [],
      proxy: { url: await startProxy(network), exemptions: '' },
      last: { name: 'original', addresses: [PROXIED], place: '', grid: '', user: key.id },
      description: 'clone',
    })
    expect(where).toBe(`original (${PROXIED})`)
  })
})

describe('the peer port', () => {
  test('does not count as reachable because of a URL that it does not announce', async () => {
    const [server, member] = [await add(), await add({ listen: [] })]
    // The member dials back at this host, where the node does not listen.
    const port = await listen(
      createServer((socket) => forward(socket, server)),
      '127.0.0.2',
    )
    await member.connectAt(`/ip4/127.0.0.2/tcp/${port}/ws`)
    await until('it knows', async () => (await server.checkReach()).state === 'cut-off')
  })

  test.each([
    ['tcp', tcpOf],
    ['websocket', urlOf],
  ])('admits only members by %s', async (path, addressOf) => {
    const [server, member, outsider] = [await add(), await add(), await add({ admission: passwordAdmission('foe') })]
    expect(await member.connectAt(addressOf(server))).toBe(server.self)
    expect(member.paths().get(server.self)).toBe(path)
    await expectDownload(server, member)
    await expect(outsider.connectAt(addressOf(server))).rejects.toMatchObject({ code: 'CREDENTIAL_INVALID' })
    await expect(server.connectAt(addressOf(server))).rejects.toThrow("this node's own address")
    expect(server.connected()).toEqual([member.self])
  })

  test.each([
    ['GET /status HTTP/1.1\r\nHost: x\r\n\r\n', 'HTTP/1.1 426'],
    ['GET / HTTP/1.1\r\nHost: x\r\nConnection: upgrade\r\nUpgrade: websocket\r\nOrigin: null\r\n\r\n', 'HTTP/1.1 403'],
    ['GET / HTTP/1.1\r\nHost: x\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n', 'HTTP/1.1 400'],
    ['SSH-2.0-OpenSSH\r\n', 'HTTP/1.1 400'],
    ['\x16', ''],
  ])('answers %j with %j and closes', async (request, status) => {
    const socket = connect(portOf(await add()), '127.0.0.1')
    socket.write(request)
    expect((await text(socket)).slice(0, 12)).toBe(status)
  })

  test('makes room for a member when it is full of silent connections', async () => {
    const [server, member] = [await add(), await add()]
    const silent: Socket[] = []
    while (silent.length < HANDSHAKES_COUNT_MAX) {
      silent.push(connect(portOf(server), '127.0.0.1').on('error', () => {}))
      await once(silent.at(-1)!, 'connect')
    }
    await member.connect(server.self)
    await until('the oldest is closed', () => silent[0]!.closed)
    expect(silent.at(-1)!.closed).toBe(false)
  })
})

test.each(['/ip4/127.0.0.1', '/dns/localhost'])('a URL at %s gets a request only if the user gave it', async (host) => {
  const paths: unknown[] = []
  const port = await listen(createHttpServer((request, response) => response.end(String(paths.push(request.url)))))
  const [peer, member] = [await add({ listen: [] }), await add({ listen: [] })]
  member.know(peer.self, [`${host}/tcp/${port}/ws/http-path/advertised`])
  await expect(member.connect(peer.self)).rejects.toMatchObject({ code: 'PEER_UNREACHABLE' })
  await expect(member.connectAt(`${host}/tcp/${port}/ws/http-path/typed`)).rejects.toThrow('answered 200')
  expect(paths).toEqual(['/typed'])
})

describe('a node that reaches only one URL', () => {
  async function start(admission = passwordAdmission('friend')): Promise<Record<'hub' | 'inner' | 'outer', Network>> {
    const [hub, inner, outer] = [await add(), await add({ admission, listen: [] }), await add({ listen: [] })]
    await inner.connect(hub.self)
    outer.know(inner.self, [`/ip4/127.0.0.1/tcp/${await findFreePort()}`])
    await outer.connectAt(urlOf(hub))
    return { hub, inner, outer }
  }

  test('is forwarded to other nodes until the forwarder stops', async () => {
    const { hub, inner, outer } = await start()
    await expectDownload(inner, outer)
    await expectDownload(outer, inner)
    expect(outer.paths().get(inner.self)).toBe('relayed')
    expect(hub.metrics()['forwarded_connections_count']).toBe(1)
    await hub.stop()
    await until('both ends notice', () => inner.connected().length + outer.connected().length === 0)
  })

  test("must pass the target's own admission", async () => {
    const admission = passwordAdmission('friend')
    const { hub, inner, outer } = await start({
      ...admission,
      check: (peer, presented, pull) => admission.check(peer, peer === grid.nodes[0]!.network.self && presented, pull),
    })
    await expect(outer.connect(inner.self)).rejects.toMatchObject({ code: 'CREDENTIAL_INVALID' })
    expect(inner.connected()).toEqual([hub.self])
    await until('the tunnel is closed', () => hub.metrics()['forwarded_connections_count'] === 0)
  })

  test('is dialed through a relay whose URL has a path, and gets events after that relay stops', async () => {
    const [hub, outer, caller] = [await add(), await add({ listen: [] }), await add()]
    await outer.connectAt(urlOf(hub))
    await until('it has a relay', () => outer.reach().state === 'relayed')
    outer.know(caller.self, [])
    caller.know(outer.self, [`${urlOf(hub)}/p2p/${hub.self}/p2p-circuit/p2p/${outer.self}`])
    const received = new Set<unknown>()
    caller.events.subscribe('key', { near: outer.self }, (_, event) => received.add(event))
    const untilDelivered = (event: string): Promise<void> =>
      until(event, () => outer.events.publish('key', event).then(() => received.has(event)))
    await untilDelivered('before')
    await outer.connectAt(tcpOf(caller))
    await hub.stop()
    await until('the caller notices', () => !caller.paths().has(hub.self))
    await untilDelivered('after')
    expect([...caller.paths()]).toEqual([[outer.self, 'tcp']])
  })
})

describe('the relay limits of a forwarder', () => {
  test('close a tunnel that has carried too much, and the caller can reconnect', async () => {
    const { near, far } = await connectBy(grid, 'forwarded', { connectionBytesMax: 1_000_000 }, {})
    await expect(expectDownload(far, near)).rejects.toThrow('lost the connection')
    await near.connect(far.self)
  })

  test('close a tunnel that is too old', async () => {
    const { hub } = await connectBy(grid, 'forwarded', { connectionMsMax: 3_000 }, {})
    await until('it is closed', () => hub.metrics()['forwarded_connections_count'] === 0)
  })

  test('do not interrupt a transfer in both directions that exceeds them', async () => {
    const { hub, near, far } = await connectBy(grid, 'forwarded', { connectionBytesMax: 16_000_000 })
    far.serveTunnels(async () => new PassThrough())
    const bytes = randomBytes(14_000_000)
    const echo = await near.openTunnel(far.self, null, new AbortController().signal)
    expect(bytes.equals(await buffer(echo.end(bytes)))).toBe(true)
    await until('the used tunnels are closed', () => hub.metrics()['forwarded_connections_count'] === 1)
  })
})
