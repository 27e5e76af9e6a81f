import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { pipeline, Readable } from 'node:stream'
import { connect as connectTls } from 'node:tls'
import { afterEach, describe, expect, onTestFinished, test } from 'vitest'
import { Exchange } from '../../../../node/net/framing/index.ts'
import { DIRECT_PROTOCOL } from '../../../../node/net/direct/index.ts'
import { dial, type ConnectionKey } from '../../../../node/net/direct/tls.ts'
import { callerOf, type Network } from '../../../../node/net/index.ts'
import { BULK_BYTES } from '../../../../node/net/streams/bulk-socket.ts'
import type { DirectConnection } from '../../../../overlay/contract/index.ts'
import { passwordAdmission, TestGrid, until } from '../grid.ts'
import { dialAsMember, makeOutsider } from '../outsider.ts'
import { connectBy } from '../paths.ts'

const grid = new TestGrid()
afterEach(() => grid.stop())

const never = new AbortController().signal
const CHUNK_BYTES = 100_003
const openCountOf = (network: Network): number => network.metrics()['direct_connections_count']!
const endpointOf = ({ peerPort }: Network): { host: string; port: number } => peerPort.endpoints()[0]!

/** Connects a node without a port to another, through a proxy that counts bytes and may refuse TLS. */
async function connectThroughTap({ allowsTls = true } = {}) {
  const [{ network: listening }, { network: dialing }] = [await grid.add(), await grid.add({ listen: [] })]
  const [libp2p, tls] = [[] as Socket[], [] as Socket[]]
  const server = createServer({ noDelay: true }, (socket) =>
    socket.once('data', (first: Buffer) => {
      const isTls = first[0] === 0x16
      ;(isTls ? tls : libp2p).push(socket)
      if (isTls && !allowsTls) return void socket.destroy()
      socket.pause().unshift(first)
      pipeline(socket, connect(endpointOf(listening)).setNoDelay(), socket, () => {})
    }),
  )
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`
  for (const network of [listening, dialing]) network.know(listening.self, [address])
  await dialing.connect(listening.self)
  return { listening, dialing, tls }
}

const bytesOf = (sockets: readonly Socket[]): number =>
  sockets.reduce((sum, { bytesRead, bytesWritten }) => sum + bytesRead + bytesWritten, 0)

/** Yields numbered chunks until `isEnough` holds, and then some more. */
class Source {
  readonly hash = createHash('sha1')
  readonly stream: Readable

  constructor(isEnough: () => boolean) {
    this.stream = Readable.from(this.#chunks(isEnough), { objectMode: false })
  }

  *#chunks(isEnough: () => boolean): Generator<Buffer> {
    for (let [number, leftCount] = [0, 10]; leftCount > 0; number++) {
      const chunk = Buffer.alloc(CHUNK_BYTES, `${number} `)
      this.hash.update(chunk)
      yield chunk
      if (isEnough()) leftCount--
    }
  }
}

async function digestOf(body: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash('sha1')
  for await (const chunk of body) hash.update(chunk)
  return hash.digest('hex')
}

/** Starts an endless download, and reads until it has moved to a direct connection. */
async function startDownload() {
  const { listening, dialing, tls } = await connectThroughTap()
  const [source, cancel] = [new Source(() => false), new AbortController()]
  listening.serveHttp((_request, response) => pipeline(source.stream, response, () => {}))
  const body = (await dialing.peerFetch(listening.self)('http://peer/', { signal: cancel.signal })).body!
  for await (const _ of body.values({ preventCancel: true })) if (bytesOf(tls) > BULK_BYTES) break
  return { listening, dialing, tls, source, cancel, body }
}

describe('HTTP', () => {
  test.each([
    ['a response to the dialing node', 'dialing', 'listening', 'GET'],
    ['a request from the dialing node', 'dialing', 'listening', 'POST'],
    ['a response from a node without a port', 'listening', 'dialing', 'GET'],
    ['a request to a node without a port', 'listening', 'dialing', 'POST'],
  ] as const)('moves %s to a direct connection, without losing a byte', async (_name, from, to, method) => {
    const { tls, ...nodes } = await connectThroughTap()
    const source = new Source(() => bytesOf(tls) > BULK_BYTES)
    nodes[to].serveHttp(async (request, response) => {
      if (request.url === '/caller') response.end(callerOf(request))
      else if (method === 'GET') pipeline(source.stream, response, () => {})
      else response.end(await digestOf(request))
    })
    const fetch = nodes[from].peerFetch(nodes[to].self)
    const response = await fetch(
      'http://peer/',
      method === 'GET' ? {} : { method, body: source.stream, duplex: 'half' },
    )
    expect(await (method === 'GET' ? digestOf(response.body!) : response.text())).toBe(source.hash.digest('hex'))
    expect(await (await fetch('http://peer/caller')).text()).toBe(nodes[from].self)
  })

  test('opens no connection for small requests', async () => {
    const { listening, dialing, tls } = await connectThroughTap()
    listening.serveHttp((_request, response) => response.end(Buffer.alloc(BULK_BYTES / 8)))
    for (let count = 0; count < 4; count++) await (await dialing.peerFetch(listening.self)('http://peer/')).bytes()
    expect(tls).toEqual([])
  })

  test('stays on libp2p if TLS is blocked', async () => {
    const { listening, dialing, tls } = await connectThroughTap({ allowsTls: false })
    const source = new Source(() => tls.length > 0)
    listening.serveHttp((_request, response) => pipeline(source.stream, response, () => {}))
    const { body } = await dialing.peerFetch(listening.self)('http://peer/')
    expect(await digestOf(body!)).toBe(source.hash.digest('hex'))
    expect(await dialing.checkDirect(listening.self)).toMatchObject({ isOpen: false })
    const triedCount = tls.length
    listening.directOf('plugin').serve(() => {})
    expect(await dialing.directOf('plugin').open(listening.self, never)).toBeUndefined()
    expect(tls).toHaveLength(triedCount)
  })

  test.each(['relayed', 'forwarded'] as const)('stays on a %s connection', async (path) => {
    const { hub, near, far } = await connectBy(grid, path)
    far.serveHttp((_request, response) => response.end(Buffer.alloc(2 * BULK_BYTES)))
    expect((await (await near.peerFetch(far.self)('http://peer/')).bytes()).length).toBe(2 * BULK_BYTES)
    for (const network of [hub, near, far]) expect(network.metrics()['direct_opened_connections'] ?? 0).toBe(0)
  })

  test('makes the sender wait for a reader that has stopped', async () => {
    const { tls } = await startDownload()
    await until('nothing is sent', async () => {
      const before = bytesOf(tls)
      await new Promise((resolve) => setTimeout(resolve, 200))
      return bytesOf(tls) === before
    })
    // The kernel's buffers hold most of this.
    expect(bytesOf(tls)).toBeLessThan(64 * 1024 ** 2)
  })

  test.each(['the direct connection', 'the libp2p connection'])('reports the loss of %s', async (lost) => {
    const { listening, dialing, tls, body } = await startDownload()
    if (lost === 'the direct connection') tls[0]!.end()
    else listening.disconnect(dialing.self, 'revoked')
    await expect(digestOf(body)).rejects.toMatchObject({ code: 'CONNECTION_LOST', certain: false })
    await until('both ends have closed', () => openCountOf(listening) + openCountOf(dialing) === 0)
  })

  test('stops the sender of a cancelled response', async () => {
    const { listening, dialing, source, cancel } = await startDownload()
    cancel.abort()
    await until('the sender has stopped', () => source.stream.destroyed)
    await until('both ends have closed', () => openCountOf(listening) + openCountOf(dialing) === 0)
  })
})

describe("a plugin's connection", () => {
  test('reaches only that plugin, which learns the peer', async () => {
    const { near, far } = await connectBy(grid, 'direct')
    const accepted = Promise.withResolvers<DirectConnection>()
    far.directOf('one').serve(accepted.resolve)
    expect(await near.directOf('other').open(far.self, never)).toBeUndefined()
    expect(await near.directOf('one').open(far.self, AbortSignal.abort())).toBeUndefined()
    expect(await near.directOf('one').open(far.self, never)).toMatchObject({ peer: far.self })
    expect(await accepted.promise).toMatchObject({ peer: near.self })
    expect(await near.checkDirect(far.self)).toEqual({ isOpen: true, port: endpointOf(far).port })
  })

  test("closes when the peer's credentials expire", async () => {
    const admitted = { untilMs: Date.now() + 3_600_000 }
    const { network: far } = await grid.add({ admission: { ...passwordAdmission('friend'), check: () => admitted } })
    const { network: near } = await grid.add()
    far.directOf('plugin').serve(() => {})
    await near.directOf('plugin').open(far.self, never)
    await until('it is accepted', () => openCountOf(far) === 1)
    admitted.untilMs = 0
    await until('it has closed', () => openCountOf(far) === 0)
  })

  test('shares the port with a plugin that serves TLS itself', async () => {
    const { near, far } = await connectBy(grid, 'direct')
    const sockets: Socket[] = []
    far.peerPort.serveTls((socket) => sockets.push((socket as Socket).destroy()))
    expect(await near.checkDirect(far.self)).toMatchObject({ isOpen: true })
    await once(connectTls(endpointOf(far)), 'error')
    expect(sockets).toHaveLength(1)
  })
})

test('a key is valid only while the stream that issued it is open', async () => {
  const { network } = await grid.add()
  const member = await makeOutsider()
  onTestFinished(() => member.stop())
  const stream = await (await dialAsMember(member, network)).newStream(DIRECT_PROTOCOL)
  const exchange = new Exchange(stream, { messageBytesMax: 1_024, timeoutMs: 60_000 })
  exchange.write({})
  const key = (await exchange.read()) as ConnectionKey
  const isAccepted = (given: ConnectionKey): Promise<boolean> =>
    dial(network.self, endpointOf(network), given).then(
      (connection) => (connection.close(), true),
      () => false,
    )
  expect(await isAccepted(key)).toBe(true)
  expect(await isAccepted({ ...key, key: randomBytes(32) })).toBe(false)
  expect(await isAccepted({ ...key, identity: 'somebody' })).toBe(false)
  exchange.close()
  await until('the key is refused', async () => !(await isAccepted(key)))
})
