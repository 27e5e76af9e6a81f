import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { seededRng } from '../../../overlay/index.ts'
import type { DirectConnection, Host } from '../../../overlay/contract/index.ts'
import type { Network } from '../../../node/net/index.ts'
import { createRuntime, generateKey } from '../../../node/keys/index.ts'
import { OBJECT_BYTES_MAX, LocalObjects, SMALL_OBJECT_BYTES_MAX, type ObjectName } from '../../../xfs/protocol/index.ts'
import { objectHash, type ObjectStore } from '../../../xfs/store/index.ts'
import { Connection } from '../../../xfs/transport/connection.ts'
import type { Frame } from '../../../xfs/transport/frame.ts'
import { Listener } from '../../../xfs/transport/listener.ts'
import { writeRequest } from '../../../xfs/transport/message.ts'
import { PUTS_COUNT_MAX } from '../../../xfs/transport/parameters.ts'
import { TestGrid, until } from '../../node/net/grid.ts'

const runtime = createRuntime(generateKey())
const host = { self: runtime.self, runtime, nodes: { get: () => undefined } as unknown as Host['nodes'] }
const object = randomBytes(OBJECT_BYTES_MAX)
const name: ObjectName = { volume: 'home', hash: objectHash(object) }
const request = { head: writeRequest({ method: 'get', name, capability: Buffer.of() }), body: new Uint8Array() }
const never = new AbortController().signal

const grid = new TestGrid()
let server: Network
let somebody: Network
let other: Network
let listener: Listener

beforeAll(async () => {
  ;[server, somebody, other] = (await grid.addConnected(3)).map(({ network }) => network) as [Network, Network, Network]
  const store = { get: async () => object, put: async () => undefined } as unknown as ObjectStore
  const own = new LocalObjects({ host, store, check: () => undefined })
  listener = new Listener({ host: { direct: server.directOf('xfs') }, own })
})

afterAll(async () => {
  listener.close()
  await grid.stop()
})

describe('a listener', () => {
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
    for (const bytes of bad) await sendAndEnd(bytes)
    await expectServed()
  })

  it('rejects a batch that would need more memory than one object', async () => {
    const put = (bytesCount: number) => ({ head: { ...request.head, method: 'put' }, body: Buffer.alloc(bytesCount) })
    const ask = async (...batch: Frame[]): Promise<Frame[]> => {
      const connection = new Connection(await open(somebody))
      return connection.ask(batch, never).finally(() => connection.close())
    }
    const full = Array.from({ length: PUTS_COUNT_MAX }, () => put(SMALL_OBJECT_BYTES_MAX))
    expect((await ask(...full)).map(({ head }) => head)).toEqual(full.map(() => null))
    for (const rest of [full, [put(SMALL_OBJECT_BYTES_MAX + 1)], [put(0)], [request]])
      await expect(ask(put(1), ...rest)).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
  })

  it('keeps serving others while one peer stops reading', async () => {
    const frame = JSON.stringify(request.head)
    const sockets = await Promise.all(
      Array.from({ length: 20 }, async () => {
        const socket = await open(other)
        for (let count = 0; count < 5; count++)
          socket.write(Buffer.concat([lengths(frame.length, 0), Buffer.from(frame)]))
        return socket
      }),
    )
    await expectServed()
    for (const socket of sockets) socket.close()
  })
})

it('reports a connection that closes in the middle of an object', async () => {
  const truncated = Buffer.concat([lengths(4, 1_000), Buffer.from('null'), Buffer.alloc(999)])
  const stop = server.directOf('broken').serve((socket) => {
    const take = (): boolean => {
      socket.write(truncated)
      socket.end()
      return true
    }
    socket.read({ take, end() {} })
  })
  onTestFinished(stop)
  const connection = new Connection(await open(somebody, 'broken'))
  await expect(connection.ask([request], never)).rejects.toMatchObject({ code: 'CONNECTION_LOST', certain: false })
  expect(connection.isOpen).toBe(false)
})

async function expectServed(): Promise<void> {
  const connection = new Connection(await open(somebody))
  for (let round = 0; round < 2; round++)
    expect(Buffer.compare((await connection.ask([request], never))[0]!.body, object)).toBe(0)
  connection.close()
}

async function open(from: Network, plugin = 'xfs'): Promise<DirectConnection> {
  return (await from.directOf(plugin).open(server.self, never))!
}

async function sendAndEnd(bytes: Uint8Array): Promise<void> {
  const socket = await open(other)
  socket.read({ take: () => true, end() {} })
  socket.write(bytes)
  socket.end()
  await until('the listener has closed its end', () => server.metrics()['direct_connections_count'] === 0)
}

function lengths(headBytes: number, bodyBytes: number): Buffer {
  const bytes = Buffer.alloc(8)
  bytes.writeUInt32BE(headBytes, 0)
  bytes.writeUInt32BE(bodyBytes, 4)
  return bytes
}
