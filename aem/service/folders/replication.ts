import { encode } from 'cborg'
import { BoundedSet, RoostError, shape, type PeerId } from '../../../overlay/index.ts'
import { NO_PROGRESS, remoteSink, transfer, type Chunk, type TransferProgress } from '../../data/folders/index.ts'
import { snapshotKey, type SnapshotName } from '../../data/store/index.ts'
import { boundedJson, boundedLines } from '../http/index.ts'
import { updateHeaders, type SignedJob } from '../keepers/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import { packChunks } from './chunk-message.ts'
import type { SharedSnapshot, SnapshotRelay } from './relay.ts'

/** The time allowed for one batch of chunks. It is enough for a link of 0.5 Mbit/s that four batches share. */
export const BATCH_MS_MAX = 300_000
/** Fits the longest list of missing chunks. */
const REPLY_BYTES_MAX = 8 * 1024 ** 2
/** How many finished copies are remembered. Forgetting one costs sending a manifest again. */
const COPIED_COUNT_MAX = 1_000

/** A snapshot with an encoded request from its owner that allows storing it. */
export interface SignedSnapshot extends SnapshotName {
  readonly statement: Uint8Array
  /** Set if the request is this job's submission. */
  readonly submitted?: SignedJob
}

interface Copy {
  readonly statement: Uint8Array
  readonly done: Promise<void>
  progress: TransferProgress
}

interface Dependencies {
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly relay: SnapshotRelay
  readonly shared: (name: SnapshotName) => SharedSnapshot
  readonly signal: AbortSignal
}

export type Role = 'keeper' | 'worker'

type OnProgress = (progress: TransferProgress) => void

const offerState = shape.record({ sentBytes: shape.integer(), totalBytes: shape.integer(), isComplete: shape.boolean })

/** Copies snapshots to the keepers of a job, and to likely workers. Only a node's own answer counts as its copy. */
export class FolderReplication {
  readonly #dependencies: Dependencies
  readonly #copies = new Map<string, Copy>()
  readonly #copied = new BoundedSet<string>(COPIED_COUNT_MAX)

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Copies a stored snapshot to a node: through the chain if that works, and otherwise by sending what is missing. */
  async push(snapshot: SignedSnapshot, node: PeerId): Promise<void> {
    if (await this.offer(snapshot, node)) return
    await this.#inTurn(snapshot, node, (onProgress) => this.#sendBatches(snapshot, node, onProgress))
  }

  /**
   * Adds a node to the chain of a snapshot, which may still be arriving. Returns whether the node has stored it all. A mere
   * `worker` takes it only if it could start the job now.
   */
  async offer(snapshot: SignedSnapshot, node: PeerId, role: Role = 'keeper'): Promise<boolean> {
    const { relay, shared } = this.#dependencies
    try {
      await this.#inTurn(snapshot, node, (onProgress) => this.#sendOffer(snapshot, node, role, onProgress))
      this.#copied.add(copyKey(snapshot, node))
      return true
    } catch {
      relay.dismiss(node, shared(snapshot))
      return false
    }
  }

  /** Waits for any copy to a node that is under way, so that no chunk is sent twice. Then runs `send`, if still needed. */
  async #inTurn(
    snapshot: SignedSnapshot,
    node: PeerId,
    send: (onProgress: OnProgress) => Promise<void>,
  ): Promise<void> {
    const { statement } = snapshot
    const key = copyKey(snapshot, node)
    for (let other; (other = this.#copies.get(key));) {
      await other.done
      if (Buffer.compare(other.statement, statement) === 0) return
    }
    const sending = send((progress) => void (copy.progress = progress))
    const copy: Copy = { statement, done: sending.finally(() => this.#copies.delete(key)), progress: NO_PROGRESS }
    this.#copies.set(key, copy)
    await copy.done
  }

  async #sendOffer(snapshot: SignedSnapshot, node: PeerId, role: Role, onProgress: OnProgress): Promise<void> {
    const { controllers, relay, shared, signal } = this.#dependencies
    const chain = relay.admit(node, shared(snapshot))
    const head = await packChunks(
      this.#copied.has(copyKey(snapshot, node)) ? [] : await shared(snapshot).store.readHead(snapshot),
    )
    const stalled = new AbortController()
    using timer = setTimeout(() => stalled.abort(), BATCH_MS_MAX).unref()
    const response = await controllers.ask(node, `/folders/offer?role=${role}`, {
      method: 'POST',
      headers: { 'content-type': 'application/cbor', ...updateHeaders(snapshot.submitted?.update) },
      body: encode({ statement: snapshot.statement, chain, ...head }) as Uint8Array<ArrayBuffer>,
      signal: AbortSignal.any([signal, stalled.signal]),
    })
    let last = { ...NO_PROGRESS, isComplete: false }
    for await (const line of boundedLines(response)) {
      const state = offerState(JSON.parse(line), 'state')
      if (state.sentBytes > last.sentBytes) timer.refresh()
      onProgress((last = state))
    }
    if (!last.isComplete) throw new RoostError('TRANSFER_FAILED', 'a node could not fetch the folder')
  }

  async #sendBatches(snapshot: SignedSnapshot, node: PeerId, onProgress: OnProgress): Promise<void> {
    const { controllers, shared, signal: stopping } = this.#dependencies
    const ask = (path: string, init: RequestInit): Promise<Response> =>
      controllers.ask(node, path, {
        ...init,
        headers: { ...Object.fromEntries(new Headers(init.headers)), ...updateHeaders(snapshot.submitted?.update) },
        signal: AbortSignal.any([stopping, AbortSignal.timeout(BATCH_MS_MAX)]),
      })
    await sendSnapshot(shared(snapshot), snapshot.statement, ask, onProgress)
  }

  /** Returns how many bytes a node has received of a copy that is under way. */
  sentBytesOf(name: SnapshotName, node: PeerId): number {
    return this.#copies.get(copyKey(name, node))?.progress.sentBytes ?? 0
  }

  /** Returns the progress of the copy that is furthest along. */
  progressOf(name: SnapshotName): TransferProgress {
    let best = NO_PROGRESS
    for (const [key, { progress }] of this.#copies)
      if (key.startsWith(snapshotKey(name)) && progress.sentBytes >= best.sentBytes) best = progress
    return best
  }
}

/** Sends a node the chunks of a stored snapshot that it lacks. `ask` calls its folder routes. */
export async function sendSnapshot(
  { store, name }: SharedSnapshot,
  statement: Uint8Array,
  ask: (path: string, init: RequestInit) => Promise<Response>,
  onProgress?: OnProgress,
): Promise<void> {
  const sink = remoteSink(statement, async (path, init) => boundedJson(await ask(path, init), REPLY_BYTES_MAX))
  const read = (chunks: readonly Chunk[]): Promise<Uint8Array[]> =>
    store.readBatch(
      name,
      chunks.map(({ sha256 }) => sha256),
    )
  await transfer(read, sink, onProgress)
}

function copyKey(snapshot: SnapshotName, node: PeerId): string {
  return `${snapshotKey(snapshot)} ${node}`
}
