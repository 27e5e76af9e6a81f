import type { ControlledJob } from '../log/index.ts'
import { shortfallOf, inTurn } from '../model/index.ts'
import { whereOf } from '../placement/index.ts'

/**
 * A controller's waiting jobs, ordered by their last search. Jobs of one *kind* have the same requirements and node
 * count, so if the first finds nothing, the others need not search.
 */
export class WaitingJobs {
  readonly #waiting = new Map<ControlledJob, { readonly dueMs: number; readonly kind: Kind }>()
  readonly #kinds = new Map<string, Kind>()
  /** The waiting jobs that may be in too few node queues. */
  readonly #unqueued = new Set<ControlledJob>()

  get count(): number {
    return this.#waiting.size
  }

  jobs(): Iterable<ControlledJob> {
    return this.#waiting.keys()
  }

  /** Adds a job whose next search is due at `dueMs`. */
  add(job: ControlledJob, dueMs: number): void {
    this.delete(job)
    const name = kindOf(job)
    const kind = this.#kinds.get(name) ?? { name, jobs: new Set() }
    this.#kinds.set(name, kind)
    kind.jobs.add(job)
    this.#waiting.set(job, { dueMs, kind })
    this.#unqueued.add(job)
  }

  delete(job: ControlledJob): void {
    const { kind } = this.#waiting.get(job) ?? {}
    this.#waiting.delete(job)
    this.#unqueued.delete(job)
    if (kind?.jobs.delete(job) && kind.jobs.size === 0) this.#kinds.delete(kind.name)
  }

  /** Notes that a job has lost its entry in a node's queue. */
  noteLoss(job: ControlledJob): void {
    if (this.#waiting.has(job)) this.#unqueued.add(job)
  }

  /** Returns up to `countMax` jobs that no offer will wake. A job that `isQueued` is not asked about again until a loss. */
  unqueued(countMax: number, isQueued: (job: ControlledJob) => boolean): ControlledJob[] {
    const found: ControlledJob[] = []
    for (const job of this.#unqueued) {
      if (found.length === countMax) break
      if (isQueued(job)) this.#unqueued.delete(job)
      else found.push(job)
    }
    return found
  }

  due(nowMs: number): ControlledJob[] {
    return [...this.#waiting].filter(([, { dueMs }]) => dueMs <= nowMs).map(([job]) => job)
  }

  countOf(kind: string): number {
    return this.#kinds.get(kind)?.jobs.size ?? 0
  }

  /**
   * Returns the jobs to wake next: the first waiting job with these requirements (`kind`). If none is left, returns two
   * with other requirements, so that one failed search does not stop the wake-ups.
   */
  after(kind: string): ControlledJob[] {
    const jobs = this.#kinds.get(kind)?.jobs
    return jobs ? [firstIn(jobs)] : this.firsts(2)
  }

  /**
   * Returns the first job of up to `countMax` kinds, in queue order. Half are the highest ranked; the rest have gone
   * longest without a search.
   */
  firsts(countMax: number): ControlledJob[] {
    const all = new Set([...this.#kinds.values()].map(({ jobs }) => firstIn(jobs)))
    const chosen = new Set([...all].sort(inTurn).slice(0, countMax / 2))
    for (const job of this.jobs()) if (chosen.size < countMax && all.has(job)) chosen.add(job)
    return [...chosen].sort(inTurn)
  }
}

interface Kind {
  readonly name: string
  readonly jobs: Set<ControlledJob>
}

/** Returns a key that is equal for jobs with the same requirements and node count. */
export function kindOf({ view }: ControlledJob): string {
  const { arrangement, reservation = '' } = view.description
  return `${shortfallOf(view).countMin} ${reservation} ${JSON.stringify(arrangement)} ${whereOf(view.description)}`
}

function firstIn(jobs: ReadonlySet<ControlledJob>): ControlledJob {
  return [...jobs].reduce((first, job) => (inTurn(job, first) < 0 ? job : first))
}
