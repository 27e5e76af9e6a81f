import { setTimeout as pause } from 'node:timers/promises'
import type { Host } from '../../../overlay/contract/index.ts'
import { startTask } from '../../../lib/common/index.ts'
import { asRoostError, BoundedMap, KeyedMutex, RoostError } from '../../../overlay/index.ts'
import type { PeerId, ReportFailure } from '../../../overlay/index.ts'
import type { TransferProgress } from '../../data/folders/index.ts'
import type { FolderStore } from '../../data/store/index.ts'
import { tooLarge } from '../../execution/resume/index.ts'
import { isFinal, ownsJobsOf, VerifiedSubmission, type CheckStatement, type JobId } from '../../protocol/index.ts'
import { unitIdOf, type CheckpointOrder, type CopyState } from '../../protocol/index.ts'
import { FolderFetcher, type FolderService, type WantedChunks } from '../folders/index.ts'
import { decodeStatement, type SavedSandbox, type SavingJob } from '../http/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import { CopyWatch } from './copy-watch.ts'
import { KnownJobs, type JobSources } from './known-jobs.ts'
import { keptOf, pinOf, savedName, SavedStores, type SavedUnit } from './saved-stores.ts'

/** How long the snapshots of a job stay if no node knows it. Those that do may be away. */
const ORPHAN_MS = 30 * 86_400_000
/** How long the checkpoints of an unsuccessful job are kept, so that another job can resume from them. */
const PAST_MS = 7 * 86_400_000
/** The pause between looks at the jobs. It grows with the number of jobs, because each round replays their logs. */
const WATCH_MS = { min: 5_000, perJob: 100 } as const
/** The largest share of the lent disk space that saved files may take. Checkpoints may take all of it. */
const LENT_DISK_SHARE = 0.25
/** How many nodes are remembered that may read a checkpoint for another job. A forgotten one asks again. */
const GUESTS_COUNT_MAX = 4_096
/** How long a controller's request waits for a copy, before it has to be repeated. */
const COPYING_MS = 20_000

export interface KeeperDependencies extends JobSources {
  readonly host: Host
  /** Returns the current members of an origin's log group, if this node has a replica of it. */
  readonly membersOf: (origin: PeerId) => readonly PeerId[]
  /** The directory of the snapshots. */
  readonly root: string
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly folders: Pick<FolderService, 'relay'>
  readonly check: CheckStatement
  readonly bytesMax: number
}

/** Returns whether a pin of this node's own units is still needed. */
type IsInUse = (jobId: JobId, pin: string) => boolean

/**
 * Stores and serves the snapshots that jobs resume from: checkpoints, and saved files. A worker offers a snapshot to its
 * keepers, which fetch the chunks that they lack in a chain. A keeper pins it with its number, until the job's log has
 * dropped that number or the job has ended.
 */
export class SnapshotKeeper {
  readonly stores: SavedStores
  readonly watch: CopyWatch
  readonly #dependencies: KeeperDependencies
  readonly #jobs: KnownJobs
  /** The snapshots that other keepers are fetching from this node. */
  readonly #offers = new Set<{ readonly key: string }>()
  readonly #guests = new BoundedMap<string, true>(GUESTS_COUNT_MAX)
  /** The copies that controllers have ordered, while they last. */
  readonly #copying = new Map<string, Promise<CopyState>>()
  readonly #taking = new KeyedMutex()
  readonly #stopping: AbortSignal
  #measured: Promise<void> | undefined

  constructor(dependencies: KeeperDependencies, isInUse: IsInUse, stopping: AbortSignal) {
    const { host, root, bytesMax } = (this.#dependencies = dependencies)
    this.#stopping = stopping
    this.#jobs = new KnownJobs(dependencies)
    this.stores = new SavedStores(root, {
      savedBytesMax: () => Math.min(bytesMax, LENT_DISK_SHARE * (host.lending?.limits.diskBytes ?? Infinity)),
      checkpointBytesMax: () => Math.min(bytesMax, host.lending?.disk.jobsBytes ?? Infinity),
      isPinned: (jobId, pin, idleMs) => {
        const kept = keptOf(pin)
        if (!kept) return isInUse(jobId, pin)
        if (idleMs > ORPHAN_MS && this.#jobs.isUnheardOf(jobId)) return false
        const job = this.#jobs.get(jobId)
        return !job || this.#isNeeded(job, kept.checkpoint)
      },
    })
    this.watch = new CopyWatch({
      host,
      jobs: this.#jobs,
      stores: this.stores,
      isOffering: (jobId) => [...this.#offers].some(({ key }) => key.startsWith(`${jobId} `)),
      isNeeded: (job, checkpoint) => this.#isNeeded(job, checkpoint),
    })
    if (!stopping.aborted) this.#startWatch()
  }

  #startWatch(): void {
    let jobsCount = 0
    const intervalMs = (): number => Math.max(WATCH_MS.min, jobsCount * WATCH_MS.perJob)
    const task = startTask(this.#dependencies.host, { name: 'saved file watch', intervalMs }, async () => {
      jobsCount = await this.watch.round()
    })
    this.#stopping.addEventListener('abort', task.stop)
  }

  /** Has a node keep a snapshot that is stored here, and resolves once that is durable. */
  offer(jobId: JobId, saved: SavedSandbox, to: PeerId): Promise<void> {
    const { host, controllers } = this.#dependencies
    if (to === host.self) return this.#keep(jobId, saved, { sources: [] })
    return this.change(jobId, async () => {
      const offer = { key: readerKey(jobId, saved.sha256, to) }
      const headers = { 'content-type': 'application/json' }
      const gone = new AbortController()
      const stopWatching = host.nodes.watch(({ id, state }) => {
        if (id === to && (state === 'dead' || state === 'left'))
          gone.abort(new RoostError('PEER_UNREACHABLE', 'a replica went down'))
      })
      const signal = AbortSignal.any([this.#stopping, gone.signal])
      const init = { method: 'POST', headers, body: JSON.stringify(saved), signal }
      this.#offers.add(offer)
      const response = await controllers.ask(to, `/jobs/${jobId}/checkpoints`, init).finally(() => {
        this.#offers.delete(offer)
        stopWatching()
      })
      await response.body?.cancel()
    })
  }

  /** Checks that all of a logged checkpoint is here, and passes it on. Only the job's controller chooses who gets it. */
  async copy(order: Omit<CheckpointOrder, 'from'>, peer: PeerId | undefined): Promise<CopyState> {
    const { jobId, checkpoint, to } = order
    const job = await this.#jobs.ask(jobId)
    if (peer === undefined || job.leader !== peer)
      throw new RoostError('DENIED', `only the controller of job ${jobId} may have its checkpoints copied`)
    const key = `${jobId} ${checkpoint} ${to}`
    const copying = this.#copying.get(key) ?? this.#copy(job, order).finally(() => this.#copying.delete(key))
    this.#copying.set(key, copying)
    const answered = new AbortController()
    const late = pause(COPYING_MS, 'copying' as const, { signal: answered.signal })
    return Promise.race([copying, late]).finally(() => answered.abort())
  }

  async #copy(job: SavingJob, { jobId, checkpoint, to }: Omit<CheckpointOrder, 'from'>): Promise<CopyState> {
    const copy = job.checkpoints?.kept.find(({ number }) => number === checkpoint)
    if (!copy) return 'lacking'
    const offers: SavedSandbox[] = []
    for (let place = 0; place < copy.unitsCount; place++) {
      const unit = { jobId, checkpoint, place, isWhole: job.isCheckpointed }
      const found = await this.stores.findComplete(unit, (copy.snapshots ?? copy.sandboxes)?.[place])
      if (!found) return 'lacking'
      offers.push({ ...found, unitId: unitIdOf(jobId, copy.attempt, place), checkpoint, place, isWhole: unit.isWhole })
    }
    await this.stores.syncPins(jobId)
    if (to !== undefined) for (const saved of offers) await this.offer(jobId, saved, to)
    return 'stored'
  }

  /** Fetches and keeps a snapshot. Throws `DENIED` unless it is logged, or the caller runs its unit in the latest attempt. */
  async take(jobId: JobId, saved: SavedSandbox, peer: PeerId | undefined): Promise<void> {
    const isWorker = ({ savers, checkpoints }: SavingJob): boolean =>
      saved.checkpoint <= (checkpoints?.lastNumber ?? 0) + 1 &&
      savers.some(({ unitId, node, place }) => unitId === saved.unitId && node === peer && place === saved.place)
    const isLogged = ({ checkpoints, controller }: SavingJob): boolean => {
      const copy = checkpoints?.kept.find(({ number }) => number === saved.checkpoint)
      if (!copy || saved.place >= copy.unitsCount) return false
      const roots = copy.snapshots ?? copy.sandboxes
      if (roots) return roots[saved.place] === saved.sha256
      return [...copy.keepers, ...this.#dependencies.membersOf(controller)].includes(peer!)
    }
    const job = await this.#jobs.require(
      jobId,
      (one) => peer !== undefined && one.isCheckpointed === Boolean(saved.isWhole) && (isWorker(one) || isLogged(one)),
      `unit ${saved.unitId} is not the caller's, or not part of the job's latest attempt`,
    )
    // Any node may offer a logged snapshot, which must not entitle it to read this node's copy.
    const source = { sources: [peer!], mayRelay: isWorker(job) }
    await this.#taking.run(`${jobId} ${saved.sha256}`, () => this.#keep(jobId, saved, source))
  }

  async #keep(
    jobId: JobId,
    saved: SavedSandbox,
    source: { readonly sources: readonly PeerId[]; readonly mayRelay?: boolean },
  ): Promise<void> {
    const { controllers, folders } = this.#dependencies
    const { bytes, isWhole, sha256 } = saved
    await (this.#measured ??= this.collectGarbage())
    if (isWhole && bytes > this.stores.checkpointRoom()) await this.collectGarbage(jobId)
    const isLocal = source.sources.length === 0
    if (isWhole && isLocal) this.#reserve(jobId, 0)
    if (!isWhole && !isLocal && bytes > this.stores.roomFor(jobId)) throw tooLarge(bytes, this.stores.roomFor(jobId))
    let reservedBytes = 0
    const onProgress = ({ totalBytes }: TransferProgress): void => {
      if (totalBytes > bytes) throw new RoostError('MESSAGE_TOO_LARGE', 'the files are larger than announced')
      if (!isWhole || totalBytes <= reservedBytes) return
      this.#reserve(jobId, totalBytes - reservedBytes)
      reservedBytes = totalBytes
    }
    await this.change(jobId, async (store) => {
      const pin = { sha256, pin: pinOf(saved) }
      const isNew = this.stores.pin(jobId, pin)
      const options = { ...source, jobId, isSaved: true, signal: this.#stopping, onProgress }
      try {
        await new FolderFetcher(store, controllers, folders.relay).fetch(savedName(sha256), options)
      } catch (thrown) {
        // What has arrived spares the next offer some work, unless there is no room for the rest.
        if (isNew && /^(DISK_FULL|MESSAGE_)/.test(asRoostError(thrown).code)) this.stores.unpin(jobId, pin)
        throw thrown
      }
      await this.stores.syncPins(jobId)
    })
  }

  #reserve(jobId: JobId, bytes: number): void {
    const roomBytes = this.stores.checkpointRoom()
    if (bytes > roomBytes)
      throw new RoostError(
        'DISK_FULL',
        'the checkpoint exceeds plugins.aem.checkpoints or the lent disk space of a node',
      )
    this.stores.addCheckpointBytes(jobId, bytes)
  }

  /** Answers a request for a snapshot in CBOR, from a node that was offered it or runs a job that needs it. */
  async serve(
    jobId: JobId,
    sha256: string,
    wanted: WantedChunks,
    peer: PeerId | undefined,
  ): Promise<Uint8Array<ArrayBuffer>> {
    const key = readerKey(jobId, sha256, peer)
    if (!this.#guests.has(key) && ![...this.#offers].some((offer) => offer.key === key))
      await this.#requireWorker(jobId, peer)
    const { relay } = this.#dependencies.folders
    return this.stores.use(jobId, (store) => relay.serve(peer!, { store, name: savedName(sha256) }, wanted))
  }

  /** Returns the snapshot of a unit's checkpoint to a node that runs the job. Throws unless all of it is here. */
  async locate(unit: SavedUnit, peer: PeerId | undefined): Promise<string> {
    return this.#find(unit, await this.#requireWorker(unit.jobId, peer))
  }

  /** Does the same for another job of the same owner, whose signed submission names the checkpoint, and lets `peer` read it. */
  async locateFor(statement: Uint8Array, unit: SavedUnit, peer: PeerId | undefined): Promise<string> {
    const later = VerifiedSubmission.verify(decodeStatement(statement), this.#dependencies.check)
    const { job: jobId, checkpoint } = later.submission.description.checkpoint?.from ?? {}
    const job = await this.#jobs.require(
      unit.jobId,
      ({ owner }) => jobId === unit.jobId && checkpoint === unit.checkpoint && ownsJobsOf(later, owner),
      `a checkpoint of job ${unit.jobId} is available only to its owner's jobs that name it`,
    )
    const sha256 = await this.#find(unit, job)
    if (peer !== undefined) this.#guests.renew(readerKey(unit.jobId, sha256, peer), true)
    return sha256
  }

  #requireWorker(jobId: JobId, peer: PeerId | undefined): Promise<SavingJob> {
    const refusal = 'only the nodes that run a job may fetch its checkpoints and saved files'
    return this.#jobs.require(jobId, ({ workers }) => workers.includes(peer!), refusal)
  }

  async #find({ jobId, checkpoint, place }: SavedUnit, { checkpoints }: SavingJob): Promise<string> {
    const logged = checkpoints?.kept.find(({ number }) => number === checkpoint)?.sandboxes?.[place]
    const found = await this.stores.findComplete({ jobId, checkpoint, place, isWhole: true }, logged)
    if (found) return found.sha256
    throw new RoostError('RECORD_NOT_FOUND', `checkpoint ${checkpoint} of job ${jobId} is not stored on this node`)
  }

  /** Removes the snapshots that are no longer needed, of one job or of all. Never rejects. */
  async collectGarbage(jobId?: JobId, fail?: ReportFailure): Promise<void> {
    if (this.#stopping.aborted) return
    try {
      await (jobId === undefined ? this.stores.sweep() : this.stores.collectGarbage(jobId))
    } catch (error) {
      if (fail) fail(error)
      else this.#dependencies.host.log.warn({ error }, 'failed to remove old copies of the files of jobs')
    }
  }

  /** Runs `work` on a job's store, and then removes what it has left unpinned. */
  change<Result>(jobId: JobId, work: (store: FolderStore) => Promise<Result>): Promise<Result> {
    return this.stores.use(jobId, work).finally(() => this.collectGarbage(jobId))
  }

  /** Returns whether the log retains a checkpoint, has yet to record it, or has just seen it fail so that it may be continued. */
  #isNeeded({ state, endedAtMs = Infinity, isCheckpointed, checkpoints }: SavingJob, checkpoint: number): boolean {
    const { lastNumber = 0, kept = [] } = checkpoints ?? {}
    const isKept = kept.some(({ number }) => number === checkpoint)
    if (!isFinal(state)) return isKept || checkpoint >= lastNumber
    const isRecent = this.#dependencies.host.runtime.wallMs - endedAtMs <= PAST_MS
    return isCheckpointed && state !== 'done' && isKept && isRecent
  }
}

function readerKey(jobId: JobId, sha256: string, peer: PeerId | undefined): string {
  return `${jobId} ${sha256} ${peer}`
}
