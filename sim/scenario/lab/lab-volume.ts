import { pick } from '../../../overlay/env/index.ts'
import { directoryModel, FileUser, NAMES, VOLUME, type FileDaemon, type FileOperation } from '../../files/index.ts'
import { findNonlinearizable } from '../../history/index.ts'
import { isSteadySince, type Host, type LabGrid } from './lab-grid.ts'
import { OfflineWrites } from './offline-writes.ts'

/** Histories are checked per directory, and operations with unknown outcomes make a long one slow to check. */
const OPERATIONS_PER_DIRECTORY = 30
/** How long after its return a store may still be passed over. */
const REJOIN_MS = 5_000
/** The age from which the final garbage collection deletes an unreferenced object. */
const GRACE_MS = 5_000
const TASK_MS = 600_000
/** One chore in this many reclaims space, as a full store does. */
const RECLAIM_EVERY = 4

/** A lab's shared volume, with the default settings, and the history of its use. */
export class LabVolume {
  readonly #grid: LabGrid
  readonly #directories: Readonly<Record<'file' | 'chore', readonly string[]>>
  readonly #history: FileOperation[] = []
  readonly #snapshots = new Map<string, string>()
  readonly #owner: Host
  readonly #offline: OfflineWrites | undefined
  #moment = 0

  /** `countOf` returns the expected number of operations of a kind. */
  constructor(grid: LabGrid, countOf: (kind: 'file' | 'chore') => number, allowsOffline = false) {
    const listFor = (kind: 'file' | 'chore'): string[] =>
      Array.from({ length: Math.ceil(countOf(kind) / OPERATIONS_PER_DIRECTORY) }, (_, at) => `/${kind}${at}`)
    this.#grid = grid
    this.#offline = allowsOffline ? new OfflineWrites(grid.simulation.rng) : undefined
    this.#directories = { file: listFor('file'), chore: listFor('chore') }
    this.#owner = pick(grid.hosts, grid.simulation.rng)!
  }

  async create(): Promise<void> {
    const { simulation, hosts, isOldPolicy } = this.#grid
    const { volumes, volume, member } = this.#daemonOf(this.#owner)
    const goal = { copiesCount: 3, quorumCount: 2 }
    const policy = { ...goal, copiesCount: Math.min(3, hosts.length), goal, isQuorumAuto: !isOldPolicy }
    await simulation.runTask(async () => {
      await volumes.make(VOLUME, member, { ...policy, isShared: true, ...(this.#offline && { allowsOffline: true }) })
      for (const path of Object.values(this.#directories).flat())
        await volume.execute('entry', { type: 'make-directory', place: { path }, mode: 0o777 })
    }, TASK_MS)
  }

  /** Reads or changes a random file, and returns whether that succeeded. */
  async request(host: Host): Promise<boolean> {
    const directory = pick(this.#directories.file, this.#grid.simulation.rng)!
    if (this.#offline) return this.#offline.request(this.#userAt(host), directory)
    return (await this.#userAt(host).request(directory)).output !== undefined
  }

  /** Performs any operation of the `files` scenario, or reclaims space. */
  async doChore(host: Host): Promise<void> {
    const { rng } = this.#grid.simulation
    if (rng.below(RECLAIM_EVERY) === 0) await this.#daemonOf(host).reclaimer.reclaim()
    else await this.#userAt(host, { abortsWrites: true }).act(pick(this.#directories.chore, rng)!)
  }

  /** Describes a machine whose offline changes have yet to be merged, if any. */
  get unmerged(): string | undefined {
    const daemon = this.#grid.files.daemons.find(({ offline }) => offline.hasBranch(VOLUME))
    return daemon && `${daemon.self} has a branch`
  }

  /** Collects garbage until none is left. Call it once all writes and repairs have ended. */
  async collectGarbage(): Promise<void> {
    const { simulation, files } = this.#grid
    const untilMs = simulation.nowMs + TASK_MS
    for (let orphan = files.orphan; orphan !== undefined; orphan = files.orphan) {
      simulation.require('unreferenced objects are collected', simulation.nowMs < untilMs, orphan)
      await simulation.run(GRACE_MS)
      for (const { collector } of files.daemons) await simulation.runTask(() => collector.collect(GRACE_MS), TASK_MS)
    }
  }

  /** Reads everything back, and checks the whole history. */
  async verify(): Promise<void> {
    const { simulation, files } = this.#grid
    const user = this.#userAt(this.#owner)
    for (const directory of Object.values(this.#directories).flat()) {
      const readAll = (): Promise<FileOperation[]> =>
        Promise.all(NAMES.map((name) => user.do(directory, { type: 'read', name })))
      const isReadable = (await simulation.runTask(readAll, TASK_MS)).every(({ output }) => output !== undefined)
      simulation.require('written files stay readable', isReadable, `cannot read a file in ${directory}`)
    }
    for (const [path, content] of this.#snapshots) {
      const found = await simulation.runTask(() => user.readAll(path), TASK_MS)
      simulation.require('snapshots never change', found === content, `${path} changed from ${content} to ${found}`)
    }
    const offline = this.#offline
    const effective = this.#history.filter(({ isVoid }) => !isVoid)
    const lost = offline
      ? await simulation.runTask(() => offline.findLost(user, this.#daemonOf(this.#owner)), TASK_MS)
      : findNonlinearizable(effective, directoryModel)
    simulation.require('an acknowledged write is never lost', lost === undefined, lost ?? '')
    const { disagreement } = files
    simulation.require('replicas are equal', disagreement === undefined, disagreement ?? '')
  }

  #userAt(host: Host, { abortsWrites = false } = {}): FileUser {
    const { simulation, files, hosts, isOldPolicy } = this.#grid
    const sinceMs = simulation.nowMs - REJOIN_MS
    const onWritten = (bytes: Uint8Array, outcome: 'acknowledged' | 'failed'): void => {
      // An offline write stays on its machine until it is merged.
      if (this.#offline) return
      const steady = hosts.filter((one) => isSteadySince(one, sinceMs))
      const needsQuorum = isOldPolicy || (steady.includes(host) && steady.length > 1)
      if (outcome === 'acknowledged' && needsQuorum && !files.reachedQuorum(bytes))
        files.reportViolation('a write reaches a second machine if one is up', `${host.id} wrote a single copy`)
    }
    const parts = { history: this.#history, rng: simulation.rng, moment: () => this.#moment++, onWritten, abortsWrites }
    return new FileUser({ ...parts, ...(host === this.#owner && { snapshots: this.#snapshots }) }, this.#daemonOf(host))
  }

  #daemonOf({ id }: Host): FileDaemon {
    return this.#grid.files.machines.get(id)!.daemon!
  }
}
