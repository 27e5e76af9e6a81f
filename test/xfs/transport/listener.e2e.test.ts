import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer as createTcpServer, type AddressInfo } from 'node:net'
import { connect, createServer, type TLSSocket } from 'node:tls'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { seededRng } from '../../../overlay/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'
import { createRuntime, generateKey } from '../../../node/keys/index.ts'
import { OBJECT_BYTES_MAX, LocalObjects, SMALL_OBJECT_BYTES_MAX, type ObjectName } from '../../../xfs/protocol/index.ts'
import { objectHash, type ObjectStore } from '../../../xfs/store/index.ts'
import { Connection } from '../../../xfs/transport/connection.ts'
import type { Frame } from '../../../xfs/transport/frame.ts'
import { Listener } from '../../../xfs/transport/listener.ts'
import { writeRequest, type Invitation } from '../../../xfs/transport/message.ts'
import { PUTS_COUNT_MAX, TLS } from '../../../xfs/transport/parameters.ts'

const runtime = createRuntime(generateKey())
const host = { self: runtime.self, runtime, nodes: { get: () => undefined } as unknown as Host['nodes'] }
const object = randomBytes(OBJECT_BYTES_MAX)
const name: ObjectName = { volume: 'home', hash: objectHash(object) }
const request = { head: writeRequest({ method: 'get', name, capability: Buffer.of() }), body: new Uint8Array() }
const never = new AbortController().signal

const peerPort = createTcpServer()
const endpoint = { host: '127.0.0.1', port: 0 }
let listener: Listener

beforeAll(async () => {
  await once(peerPort.listen(0, endpoint.host), 'listening')
  endpoint.port = (peerPort.address() as AddressInfo).port
  const store = { get: async () => object, put: async () => undefined } as unknown as ObjectStore
  const own = new LocalObjects({ host, store, check: () => undefined })
  const serveTls = (accept: (socket: object) => void): (() => void) => {
    peerPort.on('connection', accept)
    return () => void peerPort.close()
  }
  listener = new Listener({ host: { ...host, peerPort: { endpoints: () => [endpoint], serveTls } }, own })
})

afterAll(() => listener.close())

describe('a listener', () => {
  it('rejects connections without a key that it issued', async () => {
    const invitation = listener.invite('somebody')
    for (const wrong of [{ key: randomBytes(32) }, { identity: 'somebody' }])
      await expect(Connection.open(endpoint, { ...invitation, ...wrong })).rejects.toThrow()
    await expectServed(invitation)
  })

  it('keeps serving after malformed input', async () => {
    const rng = seededRng(7)
    const good = Buffer.concat([
      lengths(JSON.stringify(request.head).length, 0),
      Buffer.from(JSON.stringify(request.head)),
    ])
    const bad: Buffer[] = [
      lengths(0xffffffff, 0),
      lengths(10, 0xffffffff),
      Buffer.concat([lengths(2, 0), Buffer.from('[]')]),
      Buffer.concat([lengths(4, 0), Buffer.from('null')]),
      Buffer.concat([lengths(3, 9), Buffer.from('{"a')]),
    ]
    for (let round = 0; round < 40; round++) {
      const bytes = Buffer.from(good)
      for (let flips = rng.below(4); flips >= 0; flips--) bytes[rng.below(bytes.length)] = rng.below(256)
      bad.push(bytes.subarray(0, rng.below(bytes.length + 1)))
    }
    // Send more truncated uploads than there are buffers, to detect a leak.
    const half = JSON.stringify({ ...request.head, method: 'put' })
    for (let round = 0; round < 40; round++)
      bad.push(Buffer.concat([lengths(half.length, OBJECT_BYTES_MAX), Buffer.from(half), Buffer.alloc(1_000)]))
    for (const [index, bytes] of bad.entries()) await sendAndEnd(listener.invite(`peer ${index % 7}`), bytes)
    await expectServed(listener.invite('somebody'))
  })

  it('rejects a batch that would need more memory than one object', async () => {
    const put = (bytesCount: number) => ({ head: { ...request.head, method: 'put' }, body: Buffer.alloc(bytesCount) })
    const ask = async (...batch: Frame[]): Promise<Frame[]> => {
      const connection = await Connection.open(endpoint, listener.invite('somebody'))
      return connection.ask(batch, never).finally(() => connection.close())
    }
    const full = Array.from({ length: PUTS_COUNT_MAX }, () => put(SMALL_OBJECT_BYTES_MAX))
    expect((await ask(...full)).map(({ head }) => head)).toEqual(full.map(() => null))
    for (const rest of [full, [put(SMALL_OBJECT_BYTES_MAX + 1)], [put(0)], [request]])
      await expect(ask(put(1), ...rest)).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
  })

  it('keeps serving others while one peer stops reading', async () => {
    const greedy = listener.invite('greedy')
    const frame = JSON.stringify(request.head)
    const sockets = await Promise.all(
      Array.from({ length: 20 }, async () => {
        const socket = await open(greedy)
        socket.pause()
        for (let count = 0; count < 5; count++)
          socket.write(Buffer.concat([lengths(frame.length, 0), Buffer.from(frame)]))
        return socket
      }),
    )
    await expectServed(listener.invite('somebody'))
    for (const socket of sockets) socket.destroy()
  })
})

it('reports a connection that closes in the middle of an object', async () => {
  const connection = await connectionTo((socket) =>
    socket.once('data', () => socket.end(Buffer.concat([lengths(4, 1_000), Buffer.from('null'), Buffer.alloc(999)]))),
  )
  await expect(connection.ask([request], never)).rejects.toMatchObject({ code: 'CONNECTION_LOST', certain: false })
  expect(connection.isOpen).toBe(false)
})

/** Connects to a custom server that runs until the test ends. */
async function connectionTo(serve: (socket: TLSSocket) => unknown): Promise<Connection> {
  const key = randomBytes(32)
  const server = createServer({ ...TLS, pskCallback: () => key }, (socket) => {
    serve(socket.on('error', () => undefined))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const connection = await Connection.open({ ...endpoint, port }, { identity: 'x', key })
  onTestFinished(() => {
    connection.close()
    server.close()
  })
  return connection
}

async function expectServed(invitation: Invitation): Promise<void> {
  const connection = await Connection.open(endpoint, invitation)
  for (let round = 0; round < 2; round++)
    expect(Buffer.compare((await connection.ask([request], never))[0]!.body, object)).toBe(0)
  connection.close()
}

async function open({ identity, key }: Invitation): Promise<TLSSocket> {
  const socket = connect({
    ...TLS,
    ...endpoint,
    pskCallback: () => ({ psk: key, identity }),
    checkServerIdentity: () => undefined,
  })
  socket.on('error', () => undefined)
  await once(socket, 'secureConnect')
  return socket
}

async function sendAndEnd(invitation: Invitation, bytes: Uint8Array): Promise<void> {
  const socket = await open(invitation)
  socket.resume()
  socket.end(bytes)
  await once(socket, 'close')
}

function lengths(headBytes: number, bodyBytes: number): Buffer {
  const bytes = Buffer.alloc(8)
  bytes.writeUInt32BE(headBytes, 0)
  bytes.writeUInt32BE(bodyBytes, 4)
  return bytes
}
