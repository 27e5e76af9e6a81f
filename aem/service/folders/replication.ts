import { setTimeout as pause } from 'node:timers/promises'
import { encode } from 'cborg'
import { asRoostError, RoostError, shape, type PeerId } from '../../../overlay/index.ts'
import { NO_PROGRESS, remoteSink, transfer, type Chunk, type TransferProgress } from '../../data/folders/index.ts'
import type { JobId } from '../../protocol/index.ts'
import { LOCAL_COPY, snapshotKey, toMajority, type SnapshotName } from '../../data/store/index.ts'
import { boundedJson, boundedLines } from '../http/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import { packChunks } from './chunk-message.ts'
import type { SharedSnapshot, SnapshotRelay } from './relay.ts'

/** The time allowed for one batch of chunks. It is enough for a link of 0.5 Mbit/s that four batches share. */
export const BATCH_MS_MAX = 300_000
/** Fits the longest list of missing chunks. */
const REPLY_BYTES_MAX = 8 * 1024 ** 2
/** How long the chosen replicas may make no progress before the others get a copy too. */
const STALLED_MS = 5_000

/** A snapshot with an encoded request from its owner that allows storing it. */
export interface SignedSnapshot extends SnapshotName {
  readonly statement: Uint8Array
  /** Set if the request is this job's submission. The replicas then normally have the snapshot already. */
  readonly jobId?: JobId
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

type OnProgress = (progress: TransferProgress) => void

const offerState = shape.record({ sentBytes: shape.integer(), totalBytes: shape.integer(), isComplete: shape.boolean })

/** Copies snapshots to the replicas of a job log, and to likely workers. Only a node's own answer counts as its copy. */
export class FolderReplication {
  readonly #dependencies: Dependencies
  readonly #copies = new Map<string, Copy>()

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Resolves once a majority of this node and `others` has the snapshot. `chosen`, which must complete a majority, are
   * tried first. Otherwise, all get a copy, and the last ones continue in the background. Throws `GROUP_UNREACHABLE` if
   * too many fail.
   */
  async copy(snapshot: SignedSnapshot, others: readonly PeerId[], chosen: readonly PeerId[]): Promise<void> {
    if (chosen.length < others.length && (await this.#pushUnlessStalled(snapshot, chosen))) return
    const copies = others.map((node) => this.push(snapshot, node))
    return toMajority([LOCAL_COPY, ...copies]).catch((cause: unknown) => Promise.reject(noMajority(cause)))
  }

  /** Returns whether all nodes have the snapshot. After a failure or a stall, their other copies continue. */
  async #pushUnlessStalled(snapshot: SignedSnapshot, nodes: readonly PeerId[]): Promise<boolean> {
    const isCopied = Promise.all(nodes.map((node) => this.push(snapshot, node))).then(
      () => true,
      () => false,
    )
    const progress = (): string =>
      nodes.map((node) => this.#copies.get(copyKey(snapshot, node))?.progress.sentBytes ?? 0).join()
    for (;;) {
      const before = progress()
      const outcome = await Promise.race([isCopied, pause(STALLED_MS, undefined, { ref: false })])
      if (outcome !== undefined || progress() === before) return outcome ?? false
    }
  }

  /** Copies a stored snapshot to a node: through the chain if that works, and otherwise by sending what is missing. */
  async push(snapshot: SignedSnapshot, node: PeerId): Promise<void> {
    if (await this.offer(snapshot, node)) return
    await this.#inTurn(snapshot, node, (onProgress) => this.#sendBatches(snapshot, node, onProgress))
  }

  /** Adds a node to the chain of a snapshot, which may still be arriving. Returns whether the node has stored it all. */
  async offer(snapshot: SignedSnapshot, node: PeerId): Promise<boolean> {
    const { relay, shared } = this.#dependencies
    try {
      await this.#inTurn(snapshot, node, (onProgress) => this.#sendOffer(snapshot, node, onProgress))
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

  async #sendOffer(snapshot: SignedSnapshot, node: PeerId, onProgress: OnProgress): Promise<void> {
    const { controllers, relay, shared, signal } = this.#dependencies
    const chain = relay.admit(node, shared(snapshot))
    const head = await packChunks(snapshot.jobId ? [] : await shared(snapshot).store.readHead(snapshot))
    const stalled = new AbortController()
    using timer = setTimeout(() => stalled.abort(), BATCH_MS_MAX).unref()
    const response = await controllers.ask(node, '/folders/offer', {
      method: 'POST',
      headers: { 'content-type': 'application/cbor' },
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
      controllers.ask(node, path, { ...init, signal: AbortSignal.any([stopping, AbortSignal.timeout(BATCH_MS_MAX)]) })
    await sendSnapshot(shared(snapshot), snapshot.statement, ask, onProgress)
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

function noMajority(cause: unknown): RoostError {
  const { code, message } = asRoostError(cause)
  if (code === 'OBJECT_CORRUPT') return asRoostError(cause)
  return new RoostError(
    'GROUP_UNREACHABLE',
    `the folder did not reach a majority of the job log replicas: ${message}`,
    {
      cause,
      certain: true,
      hint: 'check `roost nodes` and try again; the transfer resumes where it stopped',
    },
  )
}
