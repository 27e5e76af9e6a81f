import { identify } from '@libp2p/identify'
import type { Libp2p } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'

const SINK = '/sink'
/** The stream window size that the daemon uses. */
const WINDOW_BYTES = 1_048_576

/** Starts a bare libp2p node that reads each stream to its end and then replies with one byte. */
export async function startBareSink(): Promise<{ addresses: string[] }> {
  const node = await startBare()
  await node.handle(SINK, (stream) => {
    stream.addEventListener('message', () => {})
    stream.addEventListener('remoteCloseWrite', () => {
      stream.send(Uint8Array.of(1))
      void stream.close()
    })
  })
  return { addresses: node.getMultiaddrs().map(String) }
}

/**
 * Starts a bare libp2p node and returns a function that sends `count` chunks on a new stream, respecting backpressure.
 * The function resolves when the sink has received them all.
 */
export async function startBareSource(
  addresses: readonly string[],
): Promise<(chunk: Uint8Array, count: number) => Promise<void>> {
  const node = await startBare()
  const to = addresses.map((address) => multiaddr(address))
  return async (chunk, count) => {
    const stream = await node.dialProtocol(to, SINK)
    const done = new Promise((resolve) => stream.addEventListener('message', resolve, { once: true }))
    for (let index = 0; index < count; index++)
      if (!stream.send(chunk)) await new Promise((resolve) => stream.addEventListener('drain', resolve, { once: true }))
    await stream.close()
    await done
  }
}

async function startBare(): Promise<Libp2p> {
  return await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [
      yamux({ streamOptions: { maxStreamWindowSize: WINDOW_BYTES, maxReadBufferLength: 2 * WINDOW_BYTES } }),
    ],
    services: { identify: identify() },
  })
}
