import type { ControlledJob } from '../log/index.ts'
import { shortfallOf } from '../model/index.ts'
import { whereOf } from '../placement/index.ts'

/**
 * The jobs of a controller that found no room, in the order in which they looked last. Those of one *kind* ask the same of as many nodes: where the
 * first of them finds nothing the others seldom would, which says nothing of any other kind.
 */
export class WaitingJobs {
  readonly #waiting = new Map<ControlledJob, { readonly dueMs: number; readonly kind: Kind }>()
  readonly #kinds = new Map<string, Kind>()

  get count(): number {
    return this.#waiting.size
  }

  jobs(): Iterable<ControlledJob> {
    return this.#waiting.keys()
  }

  /** Until it is to look again, at `dueMs`. */
  add(job: ControlledJob, dueMs: number): void {
    this.delete(job)
    const name = kindOf(job)
    const kind = this.#kinds.get(name) ?? { name, jobs: new Set() }
    this.#kinds.set(name, kind)
    kind.jobs.add(job)
    this.#waiting.set(job, { dueMs, kind })
  }

  delete(job: ControlledJob): void {
    const { kind } = this.#waiting.get(job) ?? {}
    this.#waiting.delete(job)
    if (kind?.jobs.delete(job) && kind.jobs.size === 0) this.#kinds.delete(kind.name)
  }

  due(nowMs: number): ControlledJob[] {
    return [...this.#waiting].filter(([, { dueMs }]) => dueMs <= nowMs).map(([job]) => job)
  }

  countOf(kind: string): number {
    return this.#kinds.get(kind)?.jobs.size ?? 0
  }

  /** Who is to look when one of this kind has found room. Of other kinds two, so that one that finds none does not end it. */
  after(kind: string): ControlledJob[] {
    const jobs = this.#kinds.get(kind)?.jobs
    return jobs ? [firstIn(jobs)] : this.firsts(2)
  }

  /** The first of each kind, in their turn. Of more than `countMax` half are the very first, the others those that have not looked for longest. */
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

/** The same text for jobs that ask the same of as many nodes. */
export function kindOf({ view }: ControlledJob): string {
  const { arrangement, reservation = '' } = view.description
  return `${shortfallOf(view).countMin} ${reservation} ${JSON.stringify(arrangement)} ${whereOf(view.description)}`
}

function firstIn(jobs: ReadonlySet<ControlledJob>): ControlledJob {
  return [...jobs].reduce((first, job) => (inTurn(job, first) < 0 ? job : first))
}

/** By priority, then by how long they have waited. */
function inTurn({ view: one }: ControlledJob, { view: other }: ControlledJob): number {
  const difference = (other.description.priority ?? 0) - (one.description.priority ?? 0)
  return difference || shortfallOf(one).sinceMs - shortfallOf(other).sinceMs
}
