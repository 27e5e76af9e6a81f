/**
 * Keeps enough copies of what a controller's unfinished jobs need to start. The log names the nodes that have it, its
 * *keepers*. This loop compares them with `planCustody`, asks a keeper to copy to a new node, and **logs that node only
 * after it has confirmed**. The data never passes through the controller, which may not be allowed to read it. All state
 * is in the log, so the next controller simply starts again.
 */
import { backoffMs, type PeerId } from '../../../overlay/index.ts'
import { parseElementId } from '../base/index.ts'
import { hasJobPlugin, resumeOf } from '../jobspec/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { isFinal, KEEPERS_COUNT_MAX, needsKeepers, type JobView } from '../model/index.ts'
import { whereOf } from '../placement/index.ts'
import { JobPolicy, subjectOf } from '../policy/index.ts'
import {
  inBackground,
  unlessStopping,
  type ControllerPorts,
  type CopyState,
  type JobContext,
  type KeepersPort,
} from '../ports/index.ts'
import { candidatesFor, standingOf } from './candidates.ts'
import { CheckpointCopies } from './checkpoint-copies.ts'
import { inputCopiesCountOf } from './input-copies.ts'
import { planCustody, type CustodyPlan, type Standing } from './plan.ts'

/** How often the nodes' standings are compared with the last ones. A change makes every job due. */
const ROUND_MS = 1_000
/** How often a job is looked at without such a change, since attributes and policies decide who may keep it too. */
const RECHECK_MS = 30_000
/** The first and the longest pause after a job's repair has failed. */
const RETRY_MS = { first: 2_000, last: 600_000 } as const
/** How many jobs are repaired at once, and how many copies may fail in one repair. */
const REPAIRS_COUNT_MAX = 8
const FAILURES_COUNT_MAX = 8
/** How many jobs are looked at before other work gets a turn. */
const SLICE_COUNT = 500
/** How old a confirmation may be when it is logged. A node keeps a copy that the log does not name for much longer. */
const CONFIRMED_MS_MAX = 60_000

interface Tracked {
  dueMs: number
  /** How many repairs in a row have met a failure. */
  failedCount: number
  /** The job's revision when it was last looked at. An update can change who may keep it. */
  revision: number | undefined
  readonly checkpoints: CheckpointCopies | undefined
}

/** One piece of a job's data, which a node has either in full or not at all. */
interface Root {
  /** Undefined for a job that was logged before logs named keepers. */
  keepersIn(view: JobView): readonly PeerId[] | undefined
}

const INPUTS: Root = { keepersIn: (view) => view.keepers }

function rootsOf(view: JobView): readonly Root[] {
  return !isFinal(view.state) && needsKeepers(view) && !parseElementId(view.id) ? [INPUTS] : []
}

export class KeeperRepair {
  readonly #context: JobContext
  readonly #ports: ControllerPorts
  readonly #keepers: KeepersPort
  readonly #jobs = new Map<ControlledJob, Tracked>()
  readonly #repairing = new Set<ControlledJob>()
  /** This round's candidates, for each kind of job. */
  readonly #candidates = new Map<string, Promise<readonly PeerId[]>>()
  #due: ControlledJob[] = []
  #standings = ''
  #isRunning = false

  constructor(context: JobContext, ports: ControllerPorts, keepers: KeepersPort) {
    this.#context = context
    this.#ports = ports
    this.#keepers = keepers
  }

  /** Looks after a job until it ends. An array's elements share its inputs. */
  track(job: ControlledJob): void {
    const { view } = job
    const isSaved = !view.array && Boolean(view.description.checkpoint ?? resumeOf(view.description))
    if (this.#jobs.has(job) || (rootsOf(view).length === 0 && !isSaved)) return
    const checkpoints = isSaved ? this.#checkpointsOf(job) : undefined
    this.#jobs.set(job, { dueMs: 0, failedCount: 0, revision: view.update?.revision, checkpoints })
    if (!this.#isRunning) inBackground(this.#context, job.id, this.#run())
  }

  #checkpointsOf(job: ControlledJob): CheckpointCopies {
    const copiesCount = (): number => Math.max(1, this.#ports.replicasOf(job.view.controller).length)
    return new CheckpointCopies(job, {
      context: this.#context,
      ports: this.#ports,
      keepers: this.#keepers,
      plan: (holders, refused) => this.#plan(job.view, holders, refused, copiesCount()),
    })
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    try {
      while (this.#jobs.size > 0) {
        await this.#context.sleep(ROUND_MS)
        this.#startRound()
      }
    } finally {
      this.#isRunning = false
    }
  }

  #startRound(): void {
    const [first] = this.#jobs.keys()
    const replicas = this.#ports.replicasOf(first!.view.controller)
    const standings = (this.#ports.nodes.list?.() ?? [])
      .map(({ id }) => `${id} ${standingOf(id, this.#ports)} ${this.#keepers.isOverdue(id)} ${replicas.includes(id)}`)
      .join()
    const hasChanged = standings !== this.#standings
    this.#standings = standings
    this.#candidates.clear()
    this.#due = []
    for (const [job, tracked] of this.#jobs) {
      if (hasChanged || tracked.revision !== job.view.update?.revision) tracked.dueMs = 0
      if (isFinal(job.view.state)) this.#jobs.delete(job)
      else if (tracked.dueMs <= this.#context.runtime.nowMs && !this.#repairing.has(job)) this.#due.push(job)
    }
    this.#due.reverse()
    for (let count = Math.min(this.#due.length, REPAIRS_COUNT_MAX - this.#repairing.size); count > 0; count--)
      inBackground(this.#context, this.#context.runtime.self, this.#repairDue())
  }

  async #repairDue(): Promise<void> {
    for (let count = 1; count <= SLICE_COUNT && this.#due.length > 0; count++) {
      const job = this.#due.pop()!
      this.#repairing.add(job)
      await this.#repairJob(job, this.#jobs.get(job)!).finally(() => this.#repairing.delete(job))
    }
  }

  async #repairJob(job: ControlledJob, tracked: Tracked): Promise<void> {
    tracked.dueMs = Infinity
    tracked.revision = job.view.update?.revision
    let isSettled = true
    try {
      for (const root of rootsOf(job.view)) if (!(await this.#repair(job, root, tracked.failedCount))) isSettled = false
      if ((await tracked.checkpoints?.repair(tracked.failedCount)) === false) isSettled = false
    } catch (thrown) {
      unlessStopping(thrown)
      this.#context.onError(job.id, thrown)
      isSettled = false
    }
    const restMs = isSettled ? RECHECK_MS : backoffMs(tracked.failedCount, RETRY_MS.first, RETRY_MS.last)
    tracked.failedCount = isSettled ? 0 : tracked.failedCount + 1
    // A standing may have changed meanwhile.
    tracked.dueMs = Math.min(tracked.dueMs, this.#context.runtime.nowMs + restMs)
  }

  /** Makes the missing copies, and then releases the keepers that should go. Returns false if it is worth repeating. */
  async #repair(job: ControlledJob, root: Root, turn: number): Promise<boolean> {
    if (!root.keepersIn(job.view) && !(await this.#findKeepers(job))) return false
    const refused = new Set<PeerId>()
    while (!isFinal(job.view.state)) {
      const keepers = root.keepersIn(job.view) ?? []
      const { targets, releases, missingCount } = await this.#plan(job.view, keepers, refused)
      const sources = keepers.filter((node) => ['up', 'leaving'].includes(standingOf(node, this.#ports)))
      // An error does not show which of the two nodes is at fault, so the sources take turns.
      const [from, to] = [sources[(turn + refused.size) % sources.length], targets[0]]
      if (from === undefined || to === undefined || refused.size === FAILURES_COUNT_MAX) {
        const isDropped = (node: PeerId): boolean => releases.includes(node) || standingOf(node, this.#ports) === 'gone'
        await this.#log(job, root, (now) => now.filter((node) => !isDropped(node)))
        return missingCount === 0 || refused.size === 0
      }
      const state = await this.#copy(job, from, to)
      if (state === undefined) refused.add(to)
      else if (state === 'stored') await this.#log(job, root, (now) => [...this.#withRoom(job.view, now), to])
      else if (keepers.length > 1) await this.#log(job, root, (now) => now.filter((node) => node !== from))
      else return false
    }
    return true
  }

  /**
   * A keeper that has long been down does not count, but stays in the log: it may return, and a machine that is off every
   * night would otherwise get a new copy every day. One that may no longer read the job is treated as if it were leaving.
   */
  async #plan(
    view: JobView,
    keepers: readonly PeerId[],
    refused: ReadonlySet<PeerId>,
    copiesCount = inputCopiesCountOf(view, this.#ports),
  ): Promise<CustodyPlan> {
    const ports = this.#ports
    const candidates = await this.#candidatesFor(view)
    const listed = new Set(ports.nodes.list?.().map(({ id }) => id))
    const standingFor = (node: PeerId): Standing => {
      const standing = standingOf(node, ports)
      const isKnown = standing === 'up' && listed.has(node) && hasJobPlugin(ports.nodes.get(node)?.attributes)
      return isKnown && !candidates.includes(node) ? 'leaving' : standing
    }
    return planCustody(
      { copiesCount, isExpendable: false },
      keepers.filter((node) => !this.#keepers.isOverdue(node)),
      { standingOf: standingFor, candidates: candidates.filter((node) => !refused.has(node)) },
    )
  }

  #candidatesFor(view: JobView): Promise<readonly PeerId[]> {
    const key = `${view.owner} ${new JobPolicy(this.#ports, subjectOf(view)).classKey} ${whereOf(view.description)}`
    const found = this.#candidates.get(key) ?? candidatesFor(view, { ...this.#ports, runtime: this.#context.runtime })
    this.#candidates.set(key, found)
    return found
  }

  /** Asks the replicas of a log that names no keepers, and logs those that have the data. Returns whether any has. */
  async #findKeepers(job: ControlledJob): Promise<boolean> {
    const { controller: origin } = job.view
    const nodes = [...new Set([origin, ...this.#ports.replicasOf(origin)])]
    const awake = nodes.filter((node) => ['up', 'leaving'].includes(standingOf(node, this.#ports)))
    const states = await Promise.all(awake.map((node) => this.#copy(job, node)))
    const found = awake.filter((_, at) => states[at] === 'stored')
    await this.#log(job, INPUTS, () => found)
    return job.view.keepers !== undefined
  }

  /** Waits for a copy. Returns undefined if it has failed, or the job has ended. */
  async #copy(job: ControlledJob, from: PeerId, to?: PeerId): Promise<Exclude<CopyState, 'copying'> | undefined> {
    try {
      while (!isFinal(job.view.state)) {
        const order = { jobId: job.id, statement: job.statement, update: job.view.update?.statement, from, to }
        const state = await this.#keepers.copy(order)
        // The sleep throws if this node has lost control.
        await this.#context.sleep(1)
        if (state !== 'copying') return state
      }
    } catch (thrown) {
      await this.#context.sleep(1)
      this.#context.onError(job.id, thrown)
    }
    return undefined
  }

  #withRoom({ controller: origin }: JobView, keepers: readonly PeerId[]): readonly PeerId[] {
    if (keepers.length < KEEPERS_COUNT_MAX) return keepers
    const oldest = keepers.find((node) => node !== origin && this.#keepers.isOverdue(node)) ?? keepers.at(-1)
    return keepers.filter((node) => node !== oldest)
  }

  /** Logs a change of keepers. The last ones stay even if they are gone, so that a unit can say what it lacks. */
  async #log(job: ControlledJob, root: Root, change: (keepers: readonly PeerId[]) => readonly PeerId[]): Promise<void> {
    const untilMs = this.#context.runtime.nowMs + CONFIRMED_MS_MAX
    await job.append((view) => {
      const before = root.keepersIn(view) ?? []
      const keepers = [...new Set(change(before))]
      const isNews = keepers.length > 0 && keepers.join() !== before.join()
      const isInTime = !isFinal(view.state) && this.#context.runtime.nowMs < untilMs
      return isNews && isInTime ? { type: 'kept', keepers } : undefined
    })
  }
}
