import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { expect, test } from 'vitest'
import { socketOf } from '../../../../node/net/transport/duplex-connection.ts'
import { startStack } from './stack.ts'

const ECHO = '/echo'

test('a message takes one write and triggers no window update', async () => {
  const { stream, counts } = await openEcho()
  counts.writes = counts.windowUpdates = 0
  for (let round = 0; round < 50; round++) await echoed(stream, 100)
  // One write in each direction.
  expect(counts).toEqual({ writes: 100, windowUpdates: 0 })
})

test('sends from one callback share one write', async () => {
  const { stream, counts } = await openEcho()
  await echoed(stream, 100)
  counts.writes = 0
  for (let round = 0; round < 10; round++) stream.send(new Uint8Array(100))
  await new Promise((resolve) => process.nextTick(resolve))
  expect(counts.writes).toBe(1)
})

test('a stream carries many times its window in both directions', async () => {
  const { stream, counts } = await openEcho()
  for (let round = 0; round < 100; round++) await echoed(stream, 60_000)
  expect(counts.windowUpdates).toBeGreaterThan(0)
})

test('each successive stream gets a full window', async () => {
  const { node, to } = await openEcho()
  for (let round = 0; round < 20; round++) {
    const stream = await node.dialProtocol(to.getMultiaddrs(), ECHO)
    await echoed(stream, 60_000)
    await stream.close()
  }
})

interface Counts {
  writes: number
  windowUpdates: number
}

async function openEcho(): Promise<{ stream: Stream; node: Libp2p; to: Libp2p; counts: Counts }> {
  const counts: Counts = { writes: 0, windowUpdates: 0 }
  const [{ libp2p: node }, { libp2p: to }] = [await startStack(), await startStack()]
  await to.handle(ECHO, (stream) => {
    stream.addEventListener('message', ({ data }) => stream.send(data))
    stream.addEventListener('remoteCloseWrite', () => void stream.close())
  })
  const stream = await node.dialProtocol(to.getMultiaddrs(), ECHO)
  await echoed(stream, 1)
  for (const end of [node, to]) countTraffic(end.getConnections()[0]!, counts)
  return { node, to, counts, stream }
}

async function echoed(stream: Stream, bytes: number): Promise<void> {
  let missing = bytes
  const whole = new Promise<void>((resolve) => {
    const take = ({ data }: { data: { byteLength: number } }): void => {
      missing -= data.byteLength
      if (missing > 0) return
      stream.removeEventListener('message', take)
      resolve()
    }
    stream.addEventListener('message', take)
  })
  stream.send(new Uint8Array(bytes))
  await whole
}

/** Counts the writes that reach a connection's socket, and the window updates that its muxer receives. */
function countTraffic(connection: Connection, counts: Counts): void {
  const socket = socketOf(connection)!
  const { _write, _writev } = socket
  socket._write = function (...given) {
    counts.writes++
    _write.apply(this, given)
  }
  socket._writev = function (...given) {
    counts.writes++
    _writev!.apply(this, given)
  }
  const { muxer } = connection as unknown as {
    muxer: { handleFrame(frame: { header: { type: number; flag: number } }): void }
  }
  const { handleFrame } = muxer
  muxer.handleFrame = (frame) => {
    if (frame.header.type === 1 && frame.header.flag === 0) counts.windowUpdates++
    handleFrame.call(muxer, frame)
  }
}
