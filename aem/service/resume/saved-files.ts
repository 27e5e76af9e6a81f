import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { startTask } from '../../../lib/common/index.ts'
import { asRoostError, RoostError, type PeerId, type ReportFailure } from '../../../overlay/index.ts'
import type { BackEnd } from '../../execution/index.ts'
import {
  isFinal,
  submittedIdOf,
  type EarlierFiles,
  type JobId,
  type SavedChanges,
  type Saving,
  type UnitId,
} from '../../protocol/index.ts'
import type { SavedSandbox } from '../http/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import type { TransferProgress } from '../../data/folders/index.ts'
import { FolderFetcher, type FolderService, type WantedChunks } from '../folders/index.ts'
import { toMajority, type FolderStore } from '../../data/store/index.ts'
import { applyChanges, tooLarge } from '../../execution/resume/index.ts'
import { CopyRepair, type RepairDependencies } from './copy-repair.ts'
import { savedName, SavedStores } from './saved-stores.ts'
import { hasEnded, isLatest, recordLatest, takeSnapshot, type LocalUnit } from './unit-snapshots.ts'

/** How long the copies of a job stay if this node no longer has its log. The log may still name this node. */
const ORPHAN_MS = 7 * 86_400_000
/** How long a unit waits for a replica of its files before it starts without them, unless one is away. */
const FETCH_MS_MAX = 10 * 60_000
const FETCH_AGAIN_MS = 2_000
/** The pause between rounds of repair. It grows with the number of jobs, because each round replays their logs. */
const REPAIR_MS = { min: 5_000, perJob: 100 } as const
/** The largest share of the lent disk space that copies may take. */
const LENT_DISK_SHARE = 0.25

export interface Dependencies extends RepairDependencies {
  /** The directory of the copies. */
  readonly root: string
  readonly launcher: Pick<BackEnd, 'orderOf' | 'directoryOf'>
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly folders: Pick<FolderService, 'relay'>
  readonly bytesMax: number
  /** Returns whether a job was running here when the owner lowered the lent disk space. */
  readonly predatesDiskLimit: (jobId: JobId) => boolean
}

/**
 * Moves the files that resumable jobs write, as folder snapshots, so that only changed chunks travel. A worker takes a
 * snapshot and asks the checkpoint replicas to fetch it, which they do in a chain. The next attempt's worker fetches it
 * from them. A replica pins each snapshot with its checkpoint's number, until the log has a later checkpoint or the
 * job has ended.
 */
export class SavedFiles {
  readonly repair: CopyRepair
  readonly #dependencies: Dependencies
  readonly #stores: SavedStores
  /** The snapshots that replicas are fetching from this node. */
  readonly #offers = new Set<{ readonly jobId: JobId; readonly sha256: string; readonly to: PeerId }>()
  /** The jobs whose last files are leaving this node after the owner has lowered the lent disk space. */
  readonly #inTransit = new Set<JobId>()
  readonly #stopping: AbortSignal

  constructor(dependencies: Dependencies, stopping: AbortSignal) {
    this.#stopping = stopping
    const { host, root, bytesMax, view } = (this.#dependencies = dependencies)
    this.#stores = new SavedStores(root, {
      bytesMax: () => Math.min(bytesMax, LENT_DISK_SHARE * (host.lending?.limits.diskBytes ?? Infinity)),
      isPinned: (jobId, pin, idleMs) =>
        /^\d+$/.test(pin)
          ? this.#isNeeded(jobId, Number(pin), idleMs)
          : isLatest(jobId, pin, view(jobId), (id) => this.#find(id)),
    })
    this.repair = new CopyRepair(dependencies, this.#stores, (jobId, saved, to) => this.#offer(jobId, saved, to))
    if (!this.#stopping.aborted) this.#startRepair()
  }

  #startRepair(): void {
    let jobsCount = 0
    const intervalMs = (): number => Math.max(REPAIR_MS.min, jobsCount * REPAIR_MS.perJob)
    const task = startTask(this.#dependencies.host, { name: 'saved file repair', intervalMs }, async () => {
      jobsCount = await this.repair.round()
    })
    this.#stopping.addEventListener('abort', task.stop)
  }

  /**
   * Copies what a local unit has written to a majority of the replicas. The others follow in the background. The last
   * files of a job that predates the disk limit may exceed it. They then stay only until the other replicas have them.
   */
  async save(unitId: UnitId, { checkpoint, place, keepers }: Saving): Promise<SavedChanges> {
    const unit = this.#find(unitId)
    if (!unit) throw new RoostError('UNIT_NOT_FOUND', 'its sandbox has been deleted')
    if (keepers.length === 0) throw new RoostError('GROUP_UNREACHABLE', 'no replica of the job log is up')
    const { jobId } = unit.order
    const { host, bytesMax, predatesDiskLimit } = this.#dependencies
    const others = keepers.filter((node) => node !== host.self)
    const mayExceed = others.length > 0 && predatesDiskLimit(jobId) && hasEnded(unit.directory)
    if (mayExceed) this.#inTransit.add(jobId)
    const saving = this.#change(jobId, async (store) => {
      const roomBytes = this.#stores.roomFor(jobId, mayExceed ? bytesMax : undefined)
      const saved = await takeSnapshot(store, unit, roomBytes)
      const offer = { unitId, checkpoint, place, bytes: saved.bytes, sha256: saved.snapshot, isSnapshot: true }
      if (mayExceed && saved.bytes > this.#stores.roomFor(jobId)) {
        await this.#handOver(jobId, offer, others)
        return saved
      }
      const copies = keepers.map((node) => this.#offer(jobId, offer, node))
      await toMajority(copies)
      // The first replica is the controller. It outlasts the others if they go to sleep, and drops its previous copy next.
      await Promise.allSettled(copies.slice(0, 1))
      return saved
    })
    return saving.finally(() => this.#inTransit.delete(jobId))
  }

  /** Lists the directories of the copies that may exceed the lent disk space while other nodes fetch them. */
  inTransit(): string[] {
    return [...this.#inTransit].map((jobId) => join(this.#dependencies.root, jobId))
  }

  /** Offers a copy that this node cannot keep. Rejects with the first error if no node takes it. */
  async #handOver(jobId: JobId, saved: SavedSandbox, nodes: readonly PeerId[]): Promise<void> {
    const copies = nodes.map((node) => this.#offer(jobId, saved, node))
    const outcomes = await Promise.allSettled(copies)
    if (outcomes.every(({ status }) => status === 'rejected')) await copies[0]
  }

  #offer(jobId: JobId, saved: SavedSandbox, to: PeerId): Promise<void> {
    const { host, controllers } = this.#dependencies
    return this.#change(jobId, async (store) => {
      if (to === host.self) return store.touch(savedName(saved.sha256), String(saved.checkpoint))
      const offer = { jobId, sha256: saved.sha256, to }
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

  /** Fetches and stores a snapshot as a replica. Throws `DENIED` unless it is logged, or the caller runs the latest attempt. */
  async take(
    jobId: JobId,
    { unitId, checkpoint, sha256, bytes }: SavedSandbox,
    peer: PeerId | undefined,
  ): Promise<void> {
    const { units = [], unsaved, checkpoints } = this.#dependencies.view(jobId) ?? {}
    const isLogged = checkpoints?.kept.some((copy) => copy.number === checkpoint && copy.snapshots?.includes(sha256))
    const isWorker = [...units, ...(unsaved?.units ?? [])].some((unit) => unit.unitId === unitId && unit.node === peer)
    if (!peer || !(isLogged || isWorker))
      throw new RoostError('DENIED', `unit ${unitId} is not the caller's, or not part of the job's latest attempt`)
    const roomBytes = this.#stores.roomFor(jobId)
    if (bytes > roomBytes) throw tooLarge(bytes, roomBytes)
    const onProgress = ({ totalBytes }: TransferProgress): void => {
      if (totalBytes > bytes) throw new RoostError('MESSAGE_TOO_LARGE', 'the files are larger than announced')
    }
    await this.#change(jobId, async (store) => {
      store.touch(savedName(sha256), String(checkpoint))
      const { controllers, folders } = this.#dependencies
      // Any node may offer a logged snapshot, which must not entitle it to read this node's copy.
      const options = { jobId, sources: [peer], isSaved: true, mayRelay: isWorker, signal: this.#stopping, onProgress }
      await new FolderFetcher(store, controllers, folders.relay).fetch(savedName(sha256), options)
    })
  }

  /** Answers a request for a snapshot in CBOR, from a replica that was offered it or a node that runs the job. */
  async serve(
    jobId: JobId,
    sha256: string,
    wanted: WantedChunks,
    peer: PeerId | undefined,
  ): Promise<Uint8Array<ArrayBuffer>> {
    const isOffered = [...this.#offers].some((one) => one.jobId === jobId && one.sha256 === sha256 && one.to === peer)
    if (!peer || !(isOffered || this.#dependencies.view(jobId)?.units.some(({ node }) => node === peer)))
      throw new RoostError('DENIED', 'only the nodes that run a job or store its log may fetch its saved files')
    const { relay } = this.#dependencies.folders
    return this.#stores.use(jobId, (store) => relay.serve(peer, { store, name: savedName(sha256) }, wanted))
  }

  /** Applies the files of earlier attempts to a new sandbox. If they cannot be had, says so on the unit's stderr. */
  restore(unit: LocalUnit, earlier: EarlierFiles, signal: AbortSignal): Promise<void> {
    return this.#change(unit.order.jobId, async (store) => {
      const snapshots =
        (await this.#takeLocal(store, unit, earlier)) ?? (await this.#fetch(store, unit, earlier, signal))
      const [snapshot] = snapshots
      if (snapshot === undefined) return
      const manifests = await Promise.all(snapshots.map((one) => store.manifest(savedName(one))))
      await applyChanges(unit.directory, manifests, { read: (chunk) => store.read(savedName(snapshot), chunk), signal })
      if (!unit.order.tasks || unit.order.index === 0)
        recordLatest(store, unit, { snapshot, atMs: Date.now(), unsettled: [] })
    })
  }

  /** Takes a snapshot of the previous attempt, if it left files on this node that no replica has. */
  async #takeLocal(store: FolderStore, unit: LocalUnit, { unitId }: EarlierFiles): Promise<string[] | undefined> {
    const previous = unitId === undefined ? undefined : this.#find(unitId)
    if (previous?.order.jobId !== unit.order.jobId) return undefined
    try {
      return [(await takeSnapshot(store, previous, Infinity)).snapshot]
    } catch (thrown) {
      await warn(unit, `the last files of attempt ${previous.order.attempt} are missing`, thrown)
      return undefined
    }
  }

  async #fetch(
    store: FolderStore,
    unit: LocalUnit,
    { snapshots, keepers, workMs = 0 }: EarlierFiles,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const { host, controllers, folders } = this.#dependencies
    const isDown = (node: PeerId): number => Number(host.nodes.get(node)?.state !== 'alive')
    const sources = keepers.filter((node) => node !== host.self).sort((one, other) => isDown(one) - isDown(other))
    const fetcher = new FolderFetcher(store, controllers, folders.relay)
    const isAway = (node: PeerId): boolean => isDown(node) > 0 && !host.trust.isNodeRemoved?.(node)
    const awaitedUntilMs = performance.now() + workMs
    let hasWarned = false
    let giveUpMs = performance.now() + FETCH_MS_MAX
    const onProgress = ({ sentBytes }: TransferProgress): void => {
      if (sentBytes > 0) giveUpMs = performance.now() + FETCH_MS_MAX
    }
    const options = { jobId: unit.order.jobId, sources, isSaved: true, signal, onProgress }
    for (;;) {
      try {
        for (const snapshot of snapshots) await fetcher.fetch(savedName(snapshot), options)
        return snapshots
      } catch (thrown) {
        if (signal.aborted || asRoostError(thrown).code !== 'UNIT_FAILED') throw thrown
        // Starting over would replace the copy, so waiting pays for as long as its work took.
        if (sources.some(isAway) && performance.now() < awaitedUntilMs) {
          giveUpMs = performance.now() + FETCH_MS_MAX
          if (!hasWarned) await warn(unit, 'waiting for a machine that is away', thrown)
          hasWarned = true
        }
        if (sources.length === 0 || performance.now() > giveUpMs) {
          await warn(unit, 'the job starts over', thrown)
          return []
        }
      }
      await pause(FETCH_AGAIN_MS, undefined, { signal })
    }
  }

  /** Removes the copies that are no longer needed, of one job or of all. Never rejects. */
  async collectGarbage(jobId?: JobId, fail?: ReportFailure): Promise<void> {
    if (this.#stopping.aborted) return
    try {
      await (jobId === undefined ? this.#stores.sweep() : this.#stores.collectGarbage(jobId))
    } catch (error) {
      if (fail) fail(error)
      else this.#dependencies.host.log.warn({ error }, 'failed to remove old copies of the files of jobs')
    }
  }

  #change<Result>(jobId: JobId, work: (store: FolderStore) => Promise<Result>): Promise<Result> {
    return this.#stores.use(jobId, work).finally(() => this.collectGarbage(jobId))
  }

  /** Returns whether a checkpoint is the job's current one, is not logged yet, or has just failed and may be continued. */
  #isNeeded(jobId: JobId, checkpoint: number, idleMs: number): boolean {
    const { view } = this.#dependencies
    const job = view(jobId)
    if (isFinal((job ?? view(submittedIdOf(jobId)))?.state ?? 'queued')) return false
    if (!job) return idleMs < ORPHAN_MS
    const { lastNumber = 0, kept = [] } = job.checkpoints ?? {}
    return checkpoint >= lastNumber || kept.some(({ number }) => number === checkpoint)
  }

  #find(unitId: UnitId): LocalUnit | undefined {
    const { launcher } = this.#dependencies
    const order = launcher.orderOf(unitId)
    return order && { order, directory: launcher.directoryOf(unitId) }
  }
}

function warn({ directory }: LocalUnit, text: string, cause: unknown): Promise<void> {
  return appendFile(directory.stream('stderr'), `roost: ${text}: ${asRoostError(cause).message}\n`)
}
