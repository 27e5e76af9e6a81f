import type { DirectConnection, Host } from '../../overlay/contract/index.ts'
import { asRoostError, Semaphore, type PeerId } from '../../overlay/index.ts'
import { readBatch } from './batch.ts'
import { readHead, writeFrames } from './frame.ts'
import { SocketReader } from './socket-reader.ts'
import { STORED_BYTES_MAX, type Allocate, type LocalObjects } from '../protocol/index.ts'
import { CONNECTIONS_PER_PEER_MAX, REQUEST_MS } from './parameters.ts'

/** The maximum number of objects buffered between the disk and the network. Further requests wait. */
const BUFFERS_COUNT_MAX = 32
/** The number of idle buffers kept, which is enough for one reader or writer. */
const KEPT_COUNT_MAX = 8
/** Objects up to this size get a fresh buffer, which is cheap. */
const SMALL_BYTES_MAX = 65_536

/** The limit per peer. It leaves room for connections that the peer has closed without this node noticing yet. */
const CONNECTIONS_OF_PEER_MAX = 2 * CONNECTIONS_PER_PEER_MAX
/** How long an idle connection stays open. */
const IDLE_MS = 2 * REQUEST_MS

export interface ListenerDependencies {
  readonly host: Pick<Host, 'direct' | 'links'>
  readonly own: LocalObjects
}

/** Serves objects to other nodes over direct connections. */
export class Listener {
  readonly #dependencies: ListenerDependencies
  readonly #sockets = new Set<DirectConnection>()
  readonly #buffers = new Buffers()
  readonly #unserve: (() => void) | undefined

  constructor(dependencies: ListenerDependencies) {
    this.#dependencies = dependencies
    this.#unserve = dependencies.host.direct?.serve((socket) => void this.#serve(socket))
  }

  close(): void {
    this.#unserve?.()
    for (const socket of this.#sockets) socket.close()
  }

  /** Serves batches in sequence until the peer disconnects, sends an invalid frame, or stays idle. */
  async #serve(socket: DirectConnection): Promise<void> {
    if (this.#countOf(socket.peer) >= CONNECTIONS_OF_PEER_MAX) return socket.close()
    const reader = new SocketReader(() => socket.resume(), this.#dependencies.host.links?.meter(socket.peer))
    socket.read(reader)
    this.#sockets.add(socket)
    using idle = setTimeout(() => socket.close(), IDLE_MS).unref()
    try {
      for (;;) {
        const first = await readHead(reader)
        idle.refresh()
        await this.#serveBatch(first, socket, reader)
        idle.refresh()
      }
    } catch (thrown) {
      if (socket.isOpen) await writeFrames(socket, [refusal(thrown)]).catch(() => undefined)
    }
    socket.close()
    this.#sockets.delete(socket)
  }

  async #serveBatch(
    first: Awaited<ReturnType<typeof readHead>>,
    socket: DirectConnection,
    reader: SocketReader,
  ): Promise<void> {
    const { own } = this.#dependencies
    await this.#buffers.withBuffer(async (allocate) => {
      // Without a deadline, a slow peer could keep a buffer from others indefinitely.
      const late = setTimeout(() => socket.close(), REQUEST_MS)
      try {
        const answers = (await readBatch(first, reader, allocate)).map(({ request, body }) =>
          own.answer(socket.peer, request, { body, allocate }).then((bytes) => ({ head: null, body: bytes }), refusal),
        )
        await writeFrames(socket, await Promise.all(answers))
      } finally {
        clearTimeout(late)
      }
    })
  }

  #countOf(peer: PeerId): number {
    return [...this.#sockets].filter((socket) => socket.peer === peer).length
  }
}

function refusal(thrown: unknown): { head: unknown; body: Uint8Array } {
  return { head: { error: asRoostError(thrown) }, body: new Uint8Array() }
}

/** A pool of object buffers. Allocating and freeing 1 MiB costs as much as encrypting it. */
class Buffers {
  readonly #semaphore = new Semaphore(BUFFERS_COUNT_MAX)
  readonly #free: Uint8Array[] = []

  /** Runs `use` with an allocator for one object, and then returns the buffer to the pool. */
  async withBuffer<Result>(use: (allocate: Allocate) => Promise<Result>): Promise<Result> {
    return this.#semaphore.run(async () => {
      let buffer: Uint8Array | undefined
      try {
        return await use((bytesCount) => {
          if (bytesCount <= SMALL_BYTES_MAX) return Buffer.allocUnsafeSlow(bytesCount)
          buffer ??= this.#free.pop() ?? Buffer.allocUnsafeSlow(STORED_BYTES_MAX)
          return buffer.subarray(0, bytesCount)
        })
      } finally {
        if (buffer && this.#free.length < KEPT_COUNT_MAX) this.#free.push(buffer)
      }
    })
  }
}
