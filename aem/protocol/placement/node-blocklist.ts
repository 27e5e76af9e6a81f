import { BoundedMap, type PeerId } from '../../../overlay/index.ts'
import { BAD_NODE_MS, isSetupFailure, QUICK_FAILURE_MS, type JobId, type UnitExit } from '../base/index.ts'
import type { JobDescription } from '../jobspec/index.ts'

/** How many different jobs must fail in a row before a node is blocklisted. Two could be one user's mistake. */
export const FAILED_JOBS_MAX = 3

/** How many records of failures are kept. The least recently updated is evicted first. */
const RECORDS_COUNT_MAX = 10_000

/** A node's recent failures. */
export interface Avoided {
  /** The jobs that failed in a row on the node. */
  readonly jobs: readonly JobId[]
  /** When the node leaves the blocklist, in monotonic time. */
  readonly untilMs: number
}

interface Failures extends Avoided {
  readonly node: PeerId
  /** The member whose jobs failed, or undefined for the node's own failures. */
  readonly owner: string | undefined
}

interface NotedJob {
  readonly id: JobId
  readonly owner: string
  readonly description: Pick<JobDescription, 'kerberos'>
}

/**
 * Tracks nodes on which every job fails at once, for example because of a full disk or a missing library. Such a node
 * is always free, so it would attract and fail job after job. It is excluded for a while, and again after each further
 * failure, until a job succeeds there. Faulty jobs could get every node listed, so placement still uses listed nodes if
 * no others match (`node-finder.ts`).
 *
 * A failure may be the job's own fault, so it counts only for the job's owner. Only a failed set-up counts for all members.
 */
export class NodeBlocklist {
  readonly #nowMs: () => number
  readonly #failures = new BoundedMap<string, Failures>(RECORDS_COUNT_MAX)

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** Records the exit of a unit that the controller did not stop. */
  note(node: PeerId, job: NotedJob, { exit, ranMs }: { exit: UnitExit; ranMs: number }): void {
    const isDone = exit.kind === 'exited' && exit.code === 0
    if (isDone || (ranMs >= QUICK_FAILURE_MS && !isSetupFailure(exit))) {
      for (const owner of [job.owner, undefined]) this.#failures.delete(keyOf(node, owner))
      return
    }
    if (!NODE_FAULT_KINDS.has(exit.kind)) return
    this.#count(node, job.owner, job.id)
    // Getting a Kerberos ticket is part of the set-up, but depends on the owner's credentials.
    if (isSetupFailure(exit) && !job.description.kerberos) this.#count(node, undefined, job.id)
  }

  /** Returns the nodes that a member's jobs avoid or, without a member, those that any jobs avoid. */
  avoided(member?: string): ReadonlyMap<PeerId, Avoided> {
    const nowMs = this.#nowMs()
    const listed = [...this.#failures.values()]
      .filter(({ owner, untilMs }) => untilMs > nowMs && (member === undefined || (owner ?? member) === member))
      .sort((one, other) => one.untilMs - other.untilMs)
    return new Map(listed.map((failures) => [failures.node, failures]))
  }

  /** Removes a repaired node from the blocklist of every member. Returns false if it was not listed. */
  clear(node: PeerId): boolean {
    if (!this.avoided().has(node)) return false
    for (const [key, failures] of this.#failures) if (failures.node === node) this.#failures.delete(key)
    return true
  }

  #count(node: PeerId, owner: string | undefined, jobId: JobId): void {
    const key = keyOf(node, owner)
    const before = this.#failures.get(key)?.jobs ?? []
    if (before.includes(jobId)) return
    const jobs = [...before, jobId].slice(-FAILED_JOBS_MAX)
    const untilMs = jobs.length === FAILED_JOBS_MAX ? this.#nowMs() + BAD_NODE_MS : 0
    this.#failures.renew(key, { node, owner, jobs, untilMs })
  }
}

function keyOf(node: PeerId, owner = ''): string {
  return `${node} ${owner}`
}

/**
 * The exits that may be the node's fault. Job limits are not, and a node that reports a power loss has already
 * recovered.
 */
const NODE_FAULT_KINDS: ReadonlySet<UnitExit['kind']> = new Set(['exited', 'signalled', 'unstartable'])
