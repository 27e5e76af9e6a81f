import { addAbortListener } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { asRoostError, KeyedMutex, RoostError, type PeerId } from '../../../../overlay/index.ts'
import { sha256Of, transfer, type Chunk, type TransferProgress } from '../../folders/index.ts'
import type { JobId } from '../../../protocol/index.ts'
import { snapshotKey, type FolderStore, type SnapshotName } from '../../store/index.ts'
import type { ControllerClient } from '../../../service/peers/index.ts'
import { readChunkMessage } from './chunk-message.ts'
import { BATCH_MS_MAX } from './replication.ts'

/** The pauses before each round of the sources. Together they outlast a daemon restart. */
const RETRY_DELAYS_MS = [0, 500, 2_000, 5_000, 10_000, 15_000]
/** A snapshot counts as still arriving for this long after the last batch that another node pushed. */
const ARRIVING_MS = 3_000
const ARRIVING_POLL_MS = 50

interface FetchOptions {
  readonly jobId: JobId
  /** The other nodes that may have the snapshot, in order of preference. */
  readonly sources: readonly PeerId[]
  /** Whether the snapshot holds files that the job wrote, and not its folder. */
  readonly isSaved?: boolean
  readonly signal: AbortSignal
  readonly onProgress: (progress: TransferProgress) => void
}

/** Downloads the snapshots that this node's units need, each only once. */
export class FolderFetcher {
  readonly #store: FolderStore
  readonly #controllers: Pick<ControllerClient, 'ask'>
  readonly #mutex = new KeyedMutex()
  readonly #arriving = new Map<string, NodeJS.Timeout>()

  constructor(store: FolderStore, controllers: Pick<ControllerClient, 'ask'>) {
    this.#store = store
    this.#controllers = controllers
  }

  /** Records whether another node is pushing a snapshot here, in which case `fetch` waits for that. */
  setArriving(name: SnapshotName, isArriving: boolean): void {
    const key = snapshotKey(name)
    clearTimeout(this.#arriving.get(key))
    if (isArriving) this.#arriving.set(key, setTimeout(() => this.#arriving.delete(key), ARRIVING_MS).unref())
    else this.#arriving.delete(key)
  }

  /** Completes a snapshot in the store. Callers take turns, so if one is cancelled, the next continues its work. */
  async fetch(name: SnapshotName, options: FetchOptions): Promise<void> {
    const { signal, onProgress } = options
    const key = snapshotKey(name)
    const sources = new Set(options.sources)
    const fetching = this.#mutex.run(key, async () => {
      while (this.#arriving.has(key)) await pause(ARRIVING_POLL_MS, undefined, { signal })
      await transfer((chunks) => this.#download(name, chunks, sources, options), this.#store.sink(name), onProgress)
    })
    const aborted = Promise.withResolvers<never>()
    using _listener = addAbortListener(signal, () => aborted.reject(signal.reason))
    await Promise.race([fetching, aborted.promise])
  }

  /** Downloads one batch. A source that fails moves to the end of `sources`. */
  async #download(
    name: SnapshotName,
    wanted: readonly Chunk[],
    sources: Set<PeerId>,
    { jobId, isSaved, signal }: FetchOptions,
  ): Promise<readonly Uint8Array[]> {
    const body = JSON.stringify({ chunks: wanted.map(({ sha256 }) => sha256), ...(isSaved && { saved: name.sha256 }) })
    let failure = 'it is damaged on this node, and no other node has it; submit the job again'
    for (const delayMs of sources.size > 0 ? RETRY_DELAYS_MS : []) {
      await pause(delayMs, undefined, { signal })
      for (const node of Array.from(sources)) {
        try {
          const response = await this.#controllers.ask(node, `/jobs/${jobId}/folder`, {
            method: 'POST',
            headers: { 'content-type': 'application/json' },
            body,
            signal: AbortSignal.any([signal, AbortSignal.timeout(BATCH_MS_MAX)]),
          })
          const { chunks } = await readChunkMessage(response)
          if (chunks.map(sha256Of).join() === wanted.map(({ sha256 }) => sha256).join()) return chunks
          failure = 'the content differs from what was submitted'
        } catch (thrown) {
          failure = asRoostError(thrown).message
        }
        sources.delete(node)
        sources.add(node)
      }
    }
    throw new RoostError(
      'UNIT_FAILED',
      `the job's ${isSaved ? 'saved files' : 'folder'} could not be fetched: ${failure}`,
    )
  }
}
