import { addAbortListener } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { BoundedMap, KeyedMutex, RoostError, type PeerId } from '../../../overlay/index.ts'
import { completeSnapshot, NO_PROGRESS, type SnapshotPart, type TransferProgress } from '../../data/folders/index.ts'
import type { JobId } from '../../protocol/index.ts'
import { snapshotKey, type FolderStore, type SnapshotName } from '../../data/store/index.ts'
import { isOutage, type ControllerClient } from '../peers/index.ts'
import { readChunkMessage, type ChainPlace } from './chunk-message.ts'
import type { Download } from './download.ts'
import type { SharedSnapshot, SnapshotRelay } from './relay.ts'
import { BATCH_MS_MAX } from './replication.ts'

/** The pauses before each round of the sources. Together they outlast a daemon restart. */
const RETRY_DELAYS_MS = [0, 500, 2_000, 5_000, 10_000, 15_000]
/** How long after the last batch that was pushed here a fetch waits for more, and how long a chain does. */
const PUSHED_MS = { fetch: 3_000, chain: 30_000 } as const
const PUSHED_POLL_MS = 50
const PUSHED_COUNT_MAX = 1_000
/** How many compressed blocks of a snapshot are kept for the next node. It gets older ones from the store. */
const BLOCKS_COUNT_MAX = 32

interface TransferOptions {
  /** Default: the whole snapshot. */
  readonly part?: SnapshotPart | undefined
  /** Whether the sources may let other nodes read the snapshot from this one. Default: true. */
  readonly mayRelay?: boolean
  readonly signal: AbortSignal
  readonly onProgress: (progress: TransferProgress) => void
}

interface FetchOptions extends TransferOptions {
  readonly jobId: JobId
  /** The other nodes that may have the snapshot, in order of preference. */
  readonly sources: readonly PeerId[]
  /** Whether the snapshot holds files that the job wrote, and not its folder. */
  readonly isSaved?: boolean
  /** Returns the error with which to end the fetch at once, given the sources that are down after the others failed. */
  readonly errorWithout?: (silent: readonly PeerId[]) => RoostError | undefined
}

interface Fetching {
  callersCount: number
  progress: TransferProgress
  readonly blocks: Map<string, readonly Uint8Array[]>
}

/** Downloads the snapshots that this node needs, each only once, and passes them on meanwhile. */
export class FolderFetcher {
  readonly #store: FolderStore
  readonly #controllers: Pick<ControllerClient, 'ask'>
  readonly #relay: SnapshotRelay
  readonly #local: Pick<FolderStore, 'missing'>
  readonly #mutex = new KeyedMutex()
  readonly #pushedAtMs = new BoundedMap<string, number>(PUSHED_COUNT_MAX)
  readonly #fetching = new Map<string, Fetching>()

  /** `local` says which chunks of a snapshot cannot be found on this node. */
  constructor(
    store: FolderStore,
    controllers: Pick<ControllerClient, 'ask'>,
    relay: SnapshotRelay,
    local: Pick<FolderStore, 'missing'> = store,
  ) {
    this.#local = local
    this.#store = store
    this.#controllers = controllers
    this.#relay = relay
  }

  /** Records whether a client or another node is pushing a snapshot here, in which case `fetch` waits for that. */
  setArriving(name: SnapshotName, isArriving: boolean): void {
    if (isArriving) this.#pushedAtMs.renew(snapshotKey(name), performance.now())
    else this.#pushedAtMs.delete(snapshotKey(name))
  }

  /** Returns a snapshot in the form in which a chain reads it, even while it arrives. */
  shared({ owner, sha256 }: SnapshotName): SharedSnapshot {
    const key = snapshotKey({ owner, sha256 })
    return {
      store: this.#store,
      name: { owner, sha256 },
      isArriving: () => this.#fetching.has(key) || this.#wasPushed(key, PUSHED_MS.chain),
      blockOf: (chunk) => this.#fetching.get(key)?.blocks.get(chunk),
    }
  }

  progressOf(name: SnapshotName): TransferProgress {
    return this.#fetching.get(snapshotKey(name))?.progress ?? NO_PROGRESS
  }

  /** Completes a snapshot from the chain in which its sender has placed this node. */
  accept(name: SnapshotName, sender: PeerId, place: ChainPlace, options: TransferOptions): Promise<void> {
    if (options.mayRelay ?? true) this.#relay.share(place.ticket, this.shared(name))
    return this.#complete(name, options, (download) => download.fromChain(sender, place))
  }

  /** Completes a job's snapshot. A source that fails moves to the end of the list. */
  fetch(name: SnapshotName, options: FetchOptions): Promise<void> {
    const { isSaved, signal } = options
    const sources = new Map<PeerId, ChainPlace | undefined>(options.sources.map((node) => [node, undefined]))
    return this.#complete(name, options, async (download) => {
      let reason = 'it is damaged on this node, and no other node has it; submit the job again'
      for (let round = 0; round < RETRY_DELAYS_MS.length && sources.size > 0;) {
        await pause(RETRY_DELAYS_MS[round], undefined, { signal })
        const { remainingBytes } = download
        const silent: PeerId[] = []
        for (const node of Array.from(sources.keys())) {
          const failure = await download.attempt(() => this.#fetchFrom(node, name, download, sources, options))
          if (!failure) return
          reason = failure.message
          if (isOutage(failure)) silent.push(node)
          sources.delete(node)
          sources.set(node, undefined)
        }
        const error = options.errorWithout?.(silent)
        if (error) throw error
        round = download.remainingBytes < remainingBytes ? 1 : round + 1
      }
      throw new RoostError(
        'UNIT_FAILED',
        `the job's ${isSaved ? 'saved files' : 'folder'} could not be fetched: ${reason}`,
      )
    })
  }

  async #fetchFrom(
    node: PeerId,
    name: SnapshotName,
    download: Download,
    places: Map<PeerId, ChainPlace | undefined>,
    { jobId, isSaved, mayRelay = true, part, signal }: FetchOptions,
  ): Promise<void> {
    const request = (chunks: readonly string[], join?: true): Promise<Response> =>
      this.#controllers.ask(node, `/jobs/${jobId}/folder`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ chunks, join, ...(isSaved && { saved: name.sha256 }) }),
        signal: AbortSignal.any([signal, AbortSignal.timeout(BATCH_MS_MAX)]),
      })
    // The members of a chain expect each other to have everything.
    if (part) return download.fromBatches(request)
    const known = places.get(node)
    if (known) return download.fromChain(node, known)
    const { chain, chunks } = await readChunkMessage(await request([], true))
    if (!chain) throw new RoostError('MESSAGE_MALFORMED', 'the answer has no place in a chain')
    if (mayRelay) this.#relay.share(chain.ticket, this.shared(name))
    places.set(node, chain)
    await download.addUnasked(chunks)
    await download.fromChain(node, chain)
  }

  /** Runs `receive` for each list of missing chunks. Callers take turns, so the next continues a cancelled one's work. */
  async #complete(
    name: SnapshotName,
    { part, signal, onProgress }: TransferOptions,
    receive: (download: Download) => Promise<void>,
  ): Promise<void> {
    const [store, controllers] = [this.#store, this.#controllers]
    const key = part ? `${snapshotKey(name)} ${part.name}` : snapshotKey(name)
    const state: Fetching = this.#fetching.get(key) ?? {
      callersCount: 0,
      progress: NO_PROGRESS,
      blocks: new BoundedMap(BLOCKS_COUNT_MAX),
    }
    this.#fetching.set(key, state)
    state.callersCount++
    const fetching = this.#mutex.run(key, async () => {
      while (this.#wasPushed(key, PUSHED_MS.fetch)) await pause(PUSHED_POLL_MS, undefined, { signal })
      await completeSnapshot(
        () => (part ? store.missingIn(name, part) : this.#local.missing(name)),
        async (chunks, onStored) => {
          const { Download } = await import('./download.ts')
          await receive(new Download(chunks, { store, name, controllers, signal, blocks: state.blocks, onStored }))
        },
        (progress) => onProgress((state.progress = progress)),
      )
    })
    const aborted = Promise.withResolvers<never>()
    using _listener = addAbortListener(signal, () => aborted.reject(signal.reason))
    await Promise.race([fetching, aborted.promise]).finally(() => {
      state.callersCount--
      if (state.callersCount === 0) this.#fetching.delete(key)
    })
  }

  #wasPushed(key: string, withinMs: number): boolean {
    return performance.now() - (this.#pushedAtMs.get(key) ?? -Infinity) < withinMs
  }
}
