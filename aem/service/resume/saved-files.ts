import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import type { BackEnd } from '../../execution/index.ts'
import { type EarlierFiles, type JobId, type SavedChanges, type Saving, type UnitId } from '../../protocol/index.ts'
import type { SavedSandbox } from '../http/index.ts'
import type { TransferProgress } from '../../data/folders/index.ts'
import { FolderFetcher } from '../folders/index.ts'
import { toMajority, type FolderStore } from '../../data/store/index.ts'
import { applyChanges } from '../../execution/resume/index.ts'
import { Checkpoints } from './checkpoints.ts'
import { savedName } from './saved-stores.ts'
import { SnapshotKeeper, type KeeperDependencies } from './snapshot-keeper.ts'
import { hasEnded, isLatest, recordLatest, takeSnapshot, type LocalUnit } from './unit-snapshots.ts'

/** How long a unit waits for a replica of its files before it starts without them, unless one is away. */
const FETCH_MS_MAX = 10 * 60_000
const FETCH_AGAIN_MS = 2_000

export interface Dependencies extends KeeperDependencies {
  readonly launcher: Pick<BackEnd, 'orderOf' | 'directoryOf'>
  /** Returns whether a job was running here when the owner lowered the lent disk space. */
  readonly predatesDiskLimit: (jobId: JobId) => boolean
}

/** The worker's side of resumable jobs: takes snapshots of what their units write, and applies them to the next attempt. */
export class SavedFiles {
  readonly keeper: SnapshotKeeper
  readonly checkpoints: Checkpoints
  readonly #dependencies: Dependencies
  /** The jobs whose last files are leaving this node after the owner has lowered the lent disk space. */
  readonly #inTransit = new Set<JobId>()

  constructor(dependencies: Dependencies, stopping: AbortSignal) {
    this.#dependencies = dependencies
    const isInUse = (jobId: JobId, pin: string): boolean =>
      pin.startsWith('packed-')
        ? this.checkpoints.isPacked(pin)
        : isLatest(jobId, pin, dependencies.view(jobId), (id) => this.#find(id))
    this.keeper = new SnapshotKeeper(dependencies, isInUse, stopping)
    this.checkpoints = new Checkpoints(dependencies, this.keeper)
  }

  /**
   * Copies what a local unit has written to a majority of the replicas. The others follow in the background. The last
   * files of a job that predates the disk limit may exceed it. They then stay only until the other replicas have them.
   */
  async save(unitId: UnitId, { checkpoint, place, keepers }: Saving): Promise<SavedChanges> {
    const unit = this.#find(unitId)
    if (!unit) throw new RoostError('UNIT_NOT_FOUND', 'its sandbox has been deleted')
    if (keepers.length === 0) throw new RoostError('GROUP_UNREACHABLE', 'no machine that may store its files is up')
    const { jobId } = unit.order
    const { host, bytesMax, predatesDiskLimit } = this.#dependencies
    const others = keepers.filter((node) => node !== host.self)
    const mayExceed = others.length > 0 && predatesDiskLimit(jobId) && hasEnded(unit.directory)
    if (mayExceed) this.#inTransit.add(jobId)
    const saving = this.keeper.change(jobId, async (store) => {
      const roomBytes = this.keeper.stores.roomFor(jobId, mayExceed ? bytesMax : undefined)
      const saved = await takeSnapshot(store, unit, roomBytes)
      const offer = { unitId, checkpoint, place, bytes: saved.bytes, sha256: saved.snapshot }
      if (mayExceed && saved.bytes > this.keeper.stores.roomFor(jobId)) {
        await this.#handOver(jobId, offer, others)
        return saved
      }
      const copies = keepers.map((node) => this.keeper.offer(jobId, offer, node))
      await toMajority(copies)
      // The first keeper is the controller, if it may be one. It outlasts the others if they go to sleep, and drops its previous copy next.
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
    const copies = nodes.map((node) => this.keeper.offer(jobId, saved, node))
    const outcomes = await Promise.allSettled(copies)
    if (outcomes.every(({ status }) => status === 'rejected')) await copies[0]
  }

  /** Applies the files of earlier attempts to a new sandbox. If they cannot be had, says so on the unit's stderr. */
  restore(unit: LocalUnit, earlier: EarlierFiles, signal: AbortSignal): Promise<void> {
    return this.keeper.change(unit.order.jobId, async (store) => {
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

  #find(unitId: UnitId): LocalUnit | undefined {
    const { launcher } = this.#dependencies
    const order = launcher.orderOf(unitId)
    return order && { order, directory: launcher.directoryOf(unitId) }
  }
}

function warn({ directory }: LocalUnit, text: string, cause: unknown): Promise<void> {
  return appendFile(directory.stream('stderr'), `roost: ${text}: ${asRoostError(cause).message}\n`)
}
