import type { PeerId } from '../../../overlay/index.ts'
import { BAD_NODE_MS, QUICK_FAILURE_MS, type JobId, type UnitExit } from '../base/index.ts'

/** Different jobs that must fail on a node, one after another, until it is avoided: two may be the same user's mistake. */
export const FAILED_JOBS_MAX = 3

/** Nodes whose last failures are remembered; who failed longest ago is forgotten first. */
export const TRACKED_NODES_MAX = 10_000

/** Why a node is not asked for a while. */
export interface Avoided {
  /** Jobs that failed there, one after another. */
  readonly jobs: readonly JobId[]
  /** Monotonic time. */
  readonly untilMs: number
}

/**
 * Nodes on which whatever is started fails at once: a full disk, a library that is missing. Such a node is always free, and so would draw and spoil
 * one job after another. It is left out for a while, and then again after its next failure, until something succeeds there. Where it is the jobs and not
 * the nodes, all of them come to be avoided; so who places a job takes them all the same where no others match (`placing.ts`).
 */
export class NodeBlocklist {
  readonly #nowMs: () => number
  readonly #tried = new Map<PeerId, Avoided>()

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** A unit has ended by itself. */
  note(node: PeerId, jobId: JobId, { exit, ranMs }: { exit: UnitExit; ranMs: number }): void {
    const isDone = exit.kind === 'exited' && exit.code === 0
    if (isDone || ranMs >= QUICK_FAILURE_MS) return this.#recordOutcome(node, NO_FAILURES)
    if (!NODE_FAULT_KINDS.has(exit.kind)) return
    const before = this.#tried.get(node) ?? NO_FAILURES
    if (before.jobs.includes(jobId)) return
    const jobs = [...before.jobs, jobId].slice(-FAILED_JOBS_MAX)
    this.#recordOutcome(node, { jobs, untilMs: jobs.length === FAILED_JOBS_MAX ? this.#nowMs() + BAD_NODE_MS : 0 })
  }

  get avoided(): ReadonlyMap<PeerId, Avoided> {
    const nowMs = this.#nowMs()
    return new Map([...this.#tried].filter(([, { untilMs }]) => untilMs > nowMs))
  }

  /** Somebody has mended it; false where it was not avoided. */
  clear(node: PeerId): boolean {
    const wasAvoided = this.avoided.has(node)
    if (wasAvoided) this.#recordOutcome(node, NO_FAILURES)
    return wasAvoided
  }

  #recordOutcome(node: PeerId, record: Avoided): void {
    this.#tried.delete(node)
    this.#tried.set(node, record)
    if (this.#tried.size > TRACKED_NODES_MAX) this.#tried.delete(this.#tried.keys().next().value!)
  }
}

const NO_FAILURES: Avoided = { jobs: [], untilMs: 0 }

/** Ends that may be the node's fault. A job's own limits say nothing, and a machine that lost its power has had it again since. */
const NODE_FAULT_KINDS: ReadonlySet<UnitExit['kind']> = new Set(['exited', 'signalled', 'unstartable'])
