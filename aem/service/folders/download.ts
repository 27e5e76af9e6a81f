import { readBlocks } from '../../../lib/common/streams/index.ts'
import { asRoostError, free, RoostError, type PeerId } from '../../../overlay/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import { sendBatches, sha256Of, sizeOfChunks, type Chunk } from '../../data/folders/index.ts'
import type { FolderStore, SnapshotName } from '../../data/store/index.ts'
import { readChunkMessage, type ChainPlace } from './chunk-message.ts'
import { READ_COUNT_MAX } from './relay.ts'
import { SourceChoice } from './source-choice.ts'

/** Less than this comes straight from the sender, which is quicker than waiting for each relay in turn. */
const RELAYED_BYTES_MIN = 256 * 1024
/**
 * A stream has at most one yamux window of 1 MiB in flight. Two fill 400 Mbit/s at a round trip of 40 ms. More are
 * opened only as long as the link drains them within `QUEUE_MS`, because heartbeats wait behind them.
 */
const STREAMS_COUNT = { min: 2, max: 8 } as const
const WINDOW_BYTES = 1024 ** 2
const QUEUE_MS = 100
/** The size of one read request. Each leaves the link idle for a round trip. */
const READ_BYTES_MAX = 64 * 1024 ** 2

interface Dependencies {
  readonly store: FolderStore
  readonly name: SnapshotName
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly signal: AbortSignal
  /** Receives the compressed blocks that hold one chunk each, by its hash. */
  readonly blocks: Map<string, readonly Uint8Array[]>
  readonly onStored: (bytes: number) => Promise<void>
}

/** Brings a list of chunks into the store, from any number of untrusted sources. */
export class Download {
  readonly #dependencies: Dependencies
  readonly #wanted: Map<string, Chunk>
  /** Aborted by a failure of this node, which no other source can help with. */
  readonly #failed = new AbortController()
  readonly #signal: AbortSignal
  #streamsCount: number
  #receivedBytes = 0
  remainingBytes: number

  constructor(chunks: readonly Chunk[], dependencies: Dependencies) {
    this.#dependencies = dependencies
    this.#wanted = new Map(chunks.map((chunk) => [chunk.sha256, chunk]))
    this.#signal = AbortSignal.any([dependencies.signal, this.#failed.signal])
    this.remainingBytes = sizeOfChunks([...this.#wanted.values()])
    this.#streamsCount = this.remainingBytes > WINDOW_BYTES ? STREAMS_COUNT.min : 1
  }

  /** Runs `work`, and returns its error if a source is to blame. Throws if this node is, or the download is cancelled. */
  async attempt(work: () => Promise<void>): Promise<RoostError | undefined> {
    const failure = await work().then(() => undefined, asRoostError)
    this.#signal.throwIfAborted()
    return failure
  }

  /** Stores chunks that a source has sent unasked, to save a round trip. */
  addUnasked(chunks: readonly Uint8Array[]): Promise<void> {
    return this.#store(chunks, chunks.map(sha256Of))
  }

  /** Reads part of a snapshot from one node, in batches. */
  fromBatches(request: (hashes: readonly string[]) => Promise<Response>): Promise<void> {
    return sendBatches([...this.#wanted.values()], async (batch) => {
      const { chunks } = await readChunkMessage(await request(batch.map(({ sha256 }) => sha256)))
      await this.#store(chunks, verify(chunks, batch))
    })
  }

  /** Reads from this node's predecessors in a chain, or else from its sender. Throws the sender's error. */
  async fromChain(sender: PeerId, { ticket, relays }: ChainPlace): Promise<void> {
    const choice = new SourceChoice(this.remainingBytes < RELAYED_BYTES_MIN ? [] : relays, sender)
    let turn = new AbortController()
    let [receivedBytes, remainingBytes] = [this.#receivedBytes, this.remainingBytes]
    using _timer = setInterval(() => {
      const { source } = choice
      const [wasHeard, storedBytes] = [this.#receivedBytes > receivedBytes, remainingBytes - this.remainingBytes]
      ;[receivedBytes, remainingBytes] = [this.#receivedBytes, this.remainingBytes]
      choice.tick({ wasHeard, storedBytes, remainingBytes })
      if (choice.source !== source) turn.abort(new RoostError('CALL_TIMEOUT', 'the transfer has stalled'))
    }, 1_000)
    while (this.#wanted.size > 0) {
      const { source } = choice
      if (source === undefined) throw turn.signal.reason
      turn = new AbortController()
      await this.#readRound(source, ticket, turn)
      this.#signal.throwIfAborted()
      if (turn.signal.aborted && choice.source === source) choice.fail()
    }
  }

  /** Reads the next chunks on several streams. The first failure aborts `turn`. */
  async #readRound(source: PeerId, ticket: string, turn: AbortController): Promise<void> {
    const count = this.#streamsCount
    const next: Chunk[] = []
    let bytes = 0
    for (const chunk of this.#wanted.values()) {
      if (next.length === count * READ_COUNT_MAX || bytes >= count * READ_BYTES_MAX) break
      next.push(chunk)
      bytes += chunk.bytes
    }
    // The streams take turns, so that chunks arrive roughly in the order in which a successor wants them.
    const stripes = [...Map.groupBy(next, (_, at) => at % count).values()]
    const signal = AbortSignal.any([this.#signal, turn.signal])
    const [startMs, startBytes] = [performance.now(), this.#receivedBytes]
    await Promise.all(
      stripes.map((chunks) => this.#read(source, ticket, chunks, signal).catch((error: unknown) => turn.abort(error))),
    )
    const queueBytes = (QUEUE_MS * (this.#receivedBytes - startBytes)) / Math.max(1, performance.now() - startMs)
    this.#streamsCount = Math.max(STREAMS_COUNT.min, Math.min(STREAMS_COUNT.max, Math.round(queueBytes / WINDOW_BYTES)))
  }

  async #read(source: PeerId, ticket: string, chunks: Chunk[], signal: AbortSignal): Promise<void> {
    const { controllers, name, blocks } = this.#dependencies
    const { body } = await controllers.ask(source, '/folders/read', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ ticket, sha256: name.sha256, chunks: chunks.map(({ sha256 }) => sha256) }),
      signal,
    })
    for await (const { parts, encoded, isCompressed } of readBlocks(this.#count(body ?? []))) {
      signal.throwIfAborted()
      if (parts.length === 0) continue
      const hashes = verify(parts, chunks.splice(0, parts.length))
      if (isCompressed && parts.length === 1) blocks.set(hashes.join(), encoded)
      await this.#store(parts, hashes)
      parts.forEach(free)
    }
    if (chunks.length > 0) throw new RoostError('TRANSFER_FAILED', 'part of it is missing or damaged on the other node')
  }

  async *#count(body: AsyncIterable<Uint8Array> | readonly Uint8Array[]): AsyncGenerator<Uint8Array, void, void> {
    for await (const piece of body) {
      this.#receivedBytes += piece.length
      yield piece
    }
  }

  async #store(chunks: readonly Uint8Array[], hashes: readonly string[]): Promise<void> {
    const { store, name, onStored } = this.#dependencies
    try {
      await store.write(name, chunks, hashes)
      const earlierBytes = this.remainingBytes
      for (const sha256 of hashes) {
        this.remainingBytes -= this.#wanted.get(sha256)?.bytes ?? 0
        this.#wanted.delete(sha256)
      }
      await onStored(earlierBytes - this.remainingBytes)
    } catch (thrown) {
      this.#failed.abort(thrown)
      throw thrown
    }
  }
}

/** Returns the hashes of received chunks. Throws unless they are the expected ones. */
function verify(chunks: readonly Uint8Array[], expected: readonly Chunk[]): string[] {
  // The size of a root is only an upper limit.
  const matches = (data: Uint8Array, at: number): boolean =>
    sha256Of(data) === expected[at]?.sha256 && data.length <= expected[at].bytes
  if (chunks.length === expected.length && chunks.every(matches)) return expected.map(({ sha256 }) => sha256)
  throw new RoostError('TRANSFER_FAILED', 'the content differs from what was submitted')
}
