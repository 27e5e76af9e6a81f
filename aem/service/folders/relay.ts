import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { encode } from 'cborg'
import { BLOCK_PARTS_MAX, BlockEncoder, EMPTY_BLOCK } from '../../../lib/common/streams/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'
import { BoundedMap, free, RoostError, type PeerId } from '../../../overlay/index.ts'
import { snapshotKey, type FolderStore, type SnapshotName } from '../../data/store/index.ts'
import { packChunks, RELAYS_COUNT_MAX, type ChainPlace } from './chunk-message.ts'

/**
 * The nodes that need a snapshot form a chain, so that each uplink carries it once, as in the Google File System
 * (Ghemawat et al., SOSP 2003, section 3.2). Unlike there, each node pulls the chunks that it lacks from its predecessor,
 * which sends each as soon as it has verified and stored it. The store is the buffer, so a slow node never holds up
 * those before it.
 *
 * The sender decides who may join, and gives each member a random ticket. Members serve whoever presents it.
 */

/** The most chunks in one read request. */
export const READ_COUNT_MAX = 4_096
/** How often a node that waits for a chunk shows its successor that it is alive. */
const HEARTBEAT_MS = 1_000
/** How long an unused ticket stays valid. */
const TICKET_MS = 10 * 60_000
/** How long a request waits for its ticket, which may reach this node later than its successor. */
const TICKET_WAIT_MS = 1_500
const TICKET_POLL_MS = 10
/** How many tickets and chains are remembered. The least recently used is forgotten first. */
const TICKETS_COUNT_MAX = 1_024
/** Small chunks share a block until it has this size, so that they compress well. */
const BLOCK_BYTES_MIN = 128 * 1024

/** A snapshot that this node has or is receiving. */
export interface SharedSnapshot {
  readonly store: FolderStore
  readonly name: SnapshotName
  /** Returns whether missing chunks are worth waiting for. */
  readonly isArriving?: () => boolean
  /** Returns the compressed block in which a chunk has just arrived. */
  readonly blockOf?: (sha256: string) => readonly Uint8Array[] | undefined
}

/** A request for a batch of chunks or, with `join`, for a place in the chain. */
export interface WantedChunks {
  readonly chunks: readonly string[]
  readonly join?: boolean | undefined
}

export interface ReadRequest {
  readonly ticket: string
  readonly sha256: string
  readonly chunks: readonly string[]
}

interface Share extends SharedSnapshot {
  usedAtMs: number
}

/** Arranges the receivers of this node's snapshots in chains, and streams chunks to the members of any chain. */
export class SnapshotRelay {
  readonly #host: Pick<Host, 'nodes' | 'log'>
  readonly #shares = new BoundedMap<string, Share>(TICKETS_COUNT_MAX)
  readonly #chains = new BoundedMap<string, { ticket: string; members: Set<PeerId> }>(TICKETS_COUNT_MAX)

  constructor(host: Pick<Host, 'nodes' | 'log'>) {
    this.#host = host
  }

  /** Answers an authorised node in CBOR. */
  async serve(
    node: PeerId,
    snapshot: SharedSnapshot,
    { chunks, join }: WantedChunks,
  ): Promise<Uint8Array<ArrayBuffer>> {
    const { store, name } = snapshot
    const data = await (join ? store.readHead(name) : store.readBatch(name, chunks))
    const batch = await packChunks(data)
    const message = { ...batch, ...(join && { chain: this.admit(node, snapshot) }) }
    return encode(message) as Uint8Array<ArrayBuffer>
  }

  /** Appends an authorised node to a snapshot's chain. A member keeps its place, so that no two wait for each other. */
  admit(node: PeerId, snapshot: SharedSnapshot): ChainPlace {
    const known = this.#chains.get(chainKey(snapshot))
    const isValid = known && this.#find(known.ticket, snapshot.name.sha256)
    const { ticket, members } = isValid ? known : { ticket: randomUUID(), members: new Set<PeerId>() }
    this.#chains.renew(chainKey(snapshot), { ticket, members })
    this.share(ticket, snapshot)
    const order = [...members.add(node)]
    const earlier = order.slice(0, order.indexOf(node))
    const living = earlier.filter((one) => this.#host.nodes.get(one)?.state === 'alive')
    return { ticket, relays: living.slice(-RELAYS_COUNT_MAX).reverse() }
  }

  /** Keeps later members from being sent to a node that has failed or refused. */
  dismiss(node: PeerId, snapshot: SharedSnapshot): void {
    this.#chains.get(chainKey(snapshot))?.members.delete(node)
  }

  /** Lets the holders of a ticket read a snapshot from this node. */
  share(ticket: string, snapshot: SharedSnapshot): void {
    this.#shares.renew(`${ticket} ${snapshot.name.sha256}`, { ...snapshot, usedAtMs: performance.now() })
  }

  /** Streams chunks in order, as blocks. The stream ends at the first that this node cannot provide. */
  async read({ ticket, sha256, chunks }: ReadRequest): Promise<ReadableStream<Uint8Array>> {
    for (let waitedMs = 0; waitedMs < TICKET_WAIT_MS; waitedMs += TICKET_POLL_MS) {
      const share = this.#find(ticket, sha256)
      if (share) return ReadableStream.from(this.#stream(share, chunks))
      await pause(TICKET_POLL_MS)
    }
    throw new RoostError('DENIED', 'the ticket for this folder is unknown or has expired')
  }

  #find(ticket: string, sha256: string): Share | undefined {
    const share = this.#shares.use(`${ticket} ${sha256}`)
    return share && (performance.now() - share.usedAtMs < TICKET_MS || share.isArriving?.()) ? share : undefined
  }

  async *#stream(share: Share, hashes: readonly string[]): AsyncGenerator<Uint8Array, void, void> {
    try {
      yield* streamChunks(share, hashes)
    } catch (error) {
      this.#host.log.debug({ error }, 'failed to pass on a folder')
    }
  }
}

async function* streamChunks(share: Share, hashes: readonly string[]): AsyncGenerator<Uint8Array, void, void> {
  const { store, name } = share
  const encoder = new BlockEncoder()
  let [pending, pendingBytes] = [[] as Uint8Array[], 0]
  const flush = async (): Promise<Uint8Array[]> => {
    const parts = pending
    ;[pending, pendingBytes] = [[], 0]
    if (parts.length === 0) return []
    store.keepInUse(name)
    const block = await encoder.encode(parts)
    for (const part of parts) if (!block.includes(part)) free(part)
    return block
  }
  yield* waitUntil(share, async () => (await store.listChunks(name)) !== undefined)
  const listed = await store.listChunks(name)
  for (const sha256 of hashes) {
    if (!(await listed?.has(sha256))) throw new RoostError('DENIED', 'the chunk is not part of the snapshot')
    if (!store.has(name, sha256)) {
      yield* await flush()
      yield* waitUntil(share, () => store.has(name, sha256))
    }
    const block = share.blockOf?.(sha256)
    const data = block ? undefined : store.read(name, sha256)
    if (!data || data.length >= BLOCK_BYTES_MIN) yield* await flush()
    if (data) {
      pending.push(data)
      pendingBytes += data.length
    }
    if (pendingBytes >= BLOCK_BYTES_MIN || pending.length === BLOCK_PARTS_MAX) yield* await flush()
    if (block) yield* block
    share.usedAtMs = performance.now()
  }
  yield* await flush()
}

/** Yields heartbeats until a condition on the store holds, or nothing more is arriving. */
async function* waitUntil(
  { store, isArriving }: Share,
  isReady: () => boolean | Promise<boolean>,
): AsyncGenerator<Uint8Array, void, void> {
  for (let beatMs = performance.now() + HEARTBEAT_MS; ;) {
    // Listen first, so that a write during the check is not missed.
    using write = store.nextWrite(Math.max(0, beatMs - performance.now()))
    if ((await isReady()) || !isArriving?.()) return
    await write.promise
    if (performance.now() < beatMs) continue
    yield EMPTY_BLOCK
    beatMs = performance.now() + HEARTBEAT_MS
  }
}

function chainKey({ store, name }: SharedSnapshot): string {
  return `${store.root}/${snapshotKey(name)}`
}
