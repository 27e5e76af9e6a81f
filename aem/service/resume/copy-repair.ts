import { setImmediate as yieldTurn } from 'node:timers/promises'
import type { Host, MovedResults } from '../../../overlay/contract/index.ts'
import { asRoostError, type PeerId } from '../../../overlay/index.ts'
import { isFinal, unitIdOf, type JobId, type JobView } from '../../protocol/index.ts'
import type { Job, SavedSandbox } from '../http/index.ts'
import { savedName, type SavedStores } from './saved-stores.ts'

/** How many rounds a retiring node tries to pass a copy on before it reports the loss. */
export const ROUNDS_MAX = 12
/** How often a node without a job's log asks its controller about it, unless a retirement waits for that. */
const LOOK_UP_MS = 120_000
const JOBS_SHOWN_MAX = 5

type SavingJob = Pick<Job | JobView, 'state' | 'checkpoints'>

export interface RepairDependencies {
  readonly host: Host
  /** Returns a job that this node controls or whose log it replicates. */
  readonly view: (jobId: JobId) => JobView | undefined
  /** Returns the current members of an origin's log group, if this node has a replica of it. */
  readonly membersOf: (origin: PeerId) => readonly PeerId[]
  /** Asks a job's controller about it. */
  readonly lookUp: (jobId: JobId) => Promise<{ readonly job: SavingJob; readonly controller: PeerId }>
}

type Offer = (jobId: JobId, saved: SavedSandbox, to: PeerId) => Promise<void>

interface Progress {
  checkpoint?: number | undefined
  /** The other nodes that have confirmed storing that checkpoint. */
  readonly holders: Set<PeerId>
  /** False if the job has ended, or this node does not have its current copy. */
  isNeeded: boolean
  lookedUpMs: number
  failedRounds: number
  failure?: string
}

/**
 * Makes saved files follow their job's log. A node that has the current copy offers it to each replica that is new or
 * was away. A node that is no longer a replica offers it to the controller, which passes it on.
 */
export class CopyRepair {
  readonly #dependencies: RepairDependencies
  readonly #stores: SavedStores
  readonly #offer: Offer
  readonly #jobs = new Map<JobId, Progress>()

  constructor(dependencies: RepairDependencies, stores: SavedStores, offer: Offer) {
    this.#dependencies = dependencies
    this.#stores = stores
    this.#offer = offer
  }

  /** Offers each copy to the nodes that may lack it. Returns the number of jobs with copies here. */
  async round(): Promise<number> {
    const held = this.#stores.listCheckpoints()
    for (const jobId of this.#jobs.keys()) if (!held.has(jobId)) this.#jobs.delete(jobId)
    for (const [jobId, checkpoints] of held) {
      const progress = this.#progressOf(jobId)
      await this.#repair(jobId, checkpoints, progress).catch((thrown: unknown) => {
        progress.failure = asRoostError(thrown).message
      })
      progress.failedRounds = this.#blocksRetirement(progress) ? progress.failedRounds + 1 : 0
      await yieldTurn()
    }
    return held.size
  }

  /** Reports the copies that would be lost with this node. A dry run forgets earlier failures. */
  status({ isDryRun = false } = {}): MovedResults {
    const lost: JobId[] = []
    let pendingCount = 0
    let reason = 'no other replica of the job log is up'
    for (const jobId of this.#stores.listCheckpoints().keys()) {
      const progress = this.#progressOf(jobId)
      const local = this.#replicated(jobId)
      if (local) follow(progress, local.job)
      if (isDryRun) progress.failedRounds = 0
      if (this.#isSafe(progress)) continue
      if (progress.failedRounds < ROUNDS_MAX) pendingCount++
      else lost.push(jobId)
      reason = progress.failure ?? reason
    }
    const more = lost.length > JOBS_SHOWN_MAX ? ` and ${lost.length - JOBS_SHOWN_MAX} more` : ''
    const loss = `it may have the only copy of the saved files of ${lost.slice(0, JOBS_SHOWN_MAX).join(', ')}${more}`
    return { pendingCount, losses: lost.length > 0 ? [`${loss} (${reason})`] : [] }
  }

  async #repair(jobId: JobId, checkpoints: ReadonlySet<number>, progress: Progress): Promise<void> {
    const found = this.#replicated(jobId) ?? (await this.#lookUp(jobId, progress))
    if (!found) return
    follow(progress, found.job)
    const copy = found.job.checkpoints?.kept.at(-1)
    if (!copy?.snapshots || isFinal(found.job.state)) return
    const { number: checkpoint, attempt, bytes, snapshots } = copy
    const targets = found.nodes.filter((node) => !progress.holders.has(node) && this.#canTake(node))
    progress.isNeeded =
      checkpoints.has(checkpoint) && (targets.length === 0 || (await this.#isStored(jobId, snapshots)))
    if (!progress.isNeeded) return
    const offers = targets.map(async (node) => {
      for (const [place, sha256] of snapshots.entries()) {
        const unitId = unitIdOf(jobId, attempt, place)
        await this.#offer(jobId, { unitId, checkpoint, place, bytes, sha256, isSnapshot: true }, node)
      }
      if (progress.checkpoint === checkpoint) progress.holders.add(node)
    })
    await Promise.allSettled(offers)
    await Promise.all(offers)
  }

  #replicated(jobId: JobId): { job: SavingJob; nodes: readonly PeerId[] } | undefined {
    const { host, view, membersOf } = this.#dependencies
    const job = view(jobId)
    const nodes = job ? membersOf(job.controller) : []
    return job && (isFinal(job.state) || nodes.includes(host.self)) ? { job, nodes } : undefined
  }

  async #lookUp(jobId: JobId, progress: Progress): Promise<{ job: SavingJob; nodes: PeerId[] } | undefined> {
    if (!this.#blocksRetirement(progress) && performance.now() - progress.lookedUpMs < LOOK_UP_MS) return undefined
    progress.lookedUpMs = performance.now()
    const { job, controller } = await this.#dependencies.lookUp(jobId)
    return { job, nodes: [controller] }
  }

  #isStored(jobId: JobId, snapshots: readonly string[]): Promise<boolean> {
    return this.#stores.use(jobId, async (store) => {
      const missing = await Promise.all(snapshots.map((snapshot) => store.missing(savedName(snapshot))))
      return missing.every(({ chunks }) => chunks.length === 0)
    })
  }

  #canTake(node: PeerId): boolean {
    const { self, nodes } = this.#dependencies.host
    return node !== self && (nodes.get(node)?.state ?? 'alive') === 'alive'
  }

  #blocksRetirement(progress: Progress): boolean {
    return this.#isGivenUp(this.#dependencies.host.self) && !this.#isSafe(progress)
  }

  #isSafe({ isNeeded, holders }: Progress): boolean {
    return !isNeeded || [...holders].some((node) => !this.#isGivenUp(node))
  }

  #isGivenUp(node: PeerId): boolean {
    const { groups, trust } = this.#dependencies.host
    return Boolean(groups.recovery?.isGivenUp(node) || trust.isNodeRemoved?.(node))
  }

  #progressOf(jobId: JobId): Progress {
    const progress = this.#jobs.get(jobId) ?? {
      holders: new Set(),
      isNeeded: true,
      lookedUpMs: -Infinity,
      failedRounds: 0,
    }
    this.#jobs.set(jobId, progress)
    return progress
  }
}

/** Starts afresh if the job has a new copy. */
function follow(progress: Progress, { state, checkpoints }: SavingJob): void {
  const checkpoint = isFinal(state) ? undefined : checkpoints?.kept.at(-1)?.number
  if (checkpoint !== undefined && checkpoint === progress.checkpoint) return
  progress.checkpoint = checkpoint
  progress.isNeeded = checkpoint !== undefined
  progress.holders.clear()
}
