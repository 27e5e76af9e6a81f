import { RoostError } from '../../../overlay/index.ts'
import { countText, type JobId } from '../base/index.ts'
import { elementCountOf, type JobDescription } from '../jobspec/index.ts'
import type { ControlledJob } from '../log/index.ts'
import {
  inTurn,
  isFinal,
  isUnitWanted,
  needsNodes,
  shortfallOf,
  type JobView,
  type VerifiedSubmission,
} from '../model/index.ts'
import { replacedIn } from './descendants.ts'

/** A controller keeps a whole family for as long as it can grow, so one family must not fill its table. */
const SUBMISSIONS_COUNT_MAX = 5_000

/** Throws unless the job with the grant, `parent`, may have one more descendant, and `submitter` may still submit it. */
export function requireAdmissible(
  id: JobId,
  { owner, submission }: VerifiedSubmission,
  { parent, submitter }: { readonly parent: JobView; readonly submitter: JobView },
  children: readonly ControlledJob[],
): void {
  const { description, lineage } = submission
  const limits = parent.description.children
  const isRunningThere =
    submitter.attempt === lineage?.attempt &&
    submitter.units.some((unit) => unit.node === lineage.node && isUnitWanted(submitter, unit))
  if (!limits || owner !== parent.owner || !isRunningThere)
    throw new RoostError('DENIED', `job ${submitter.id} cannot submit jobs, because it is being stopped or has ended`)
  const family = children.map(({ view }) => view)
  const replaced = replacedIn([...family, { id, description, lineage }])
  const usedCount = family.reduce((sum, view) => sum + (replaced.has(view.id) ? 0 : jobsCountOf(view.description)), 0)
  if (usedCount + jobsCountOf(description) > limits.count)
    throw new RoostError(
      'QUOTA_EXCEEDED',
      `job ${parent.id} may submit ${countText(limits.count, 'job')}; it has submitted ${usedCount} and asks for ${jobsCountOf(description)} more`,
      { hint: "submit the parent with a higher --children; each array element and each child's child counts" },
    )
  if (children.length >= SUBMISSIONS_COUNT_MAX)
    throw new RoostError(
      'QUOTA_EXCEEDED',
      `job ${parent.id} has reached the limit of ${SUBMISSIONS_COUNT_MAX} submissions`,
      {
        hint: 'combine its jobs into arrays',
      },
    )
}

function jobsCountOf({ array }: JobDescription): number {
  return array ? elementCountOf(array) : 1
}

/** Keeps the children of each job within its limit of cores. It counts from their logs, so a failover loses nothing. */
export class ChildCoresGate {
  readonly #childrenOf: (parent: JobId) => readonly ControlledJob[]
  /** The jobs that are being placed, whose cores may not be in the log yet. */
  readonly #placing = new Set<ControlledJob>()
  readonly #blocked = new Set<ControlledJob>()

  /** `childrenOf` lists a job's children, with the active elements in place of each array. */
  constructor(childrenOf: (parent: JobId) => readonly ControlledJob[]) {
    this.#childrenOf = childrenOf
  }

  /** Runs a placement if the limit allows it. Otherwise returns the reason, and wakes the job when it fits. */
  async pass(job: ControlledJob, place: () => Promise<string | undefined>): Promise<string | undefined> {
    if (wantedCoresOf(job.view) > this.#freeCoresFor(job)) {
      this.#blocked.add(job)
      return this.reasonOf(job)
    }
    this.#blocked.delete(job)
    this.#placing.add(job)
    try {
      return await place()
    } finally {
      this.#placing.delete(job)
      this.wake()
    }
  }

  /** Returns why a job is waiting here, or undefined if it is not. */
  reasonOf(job: ControlledJob): string | undefined {
    if (!this.#blocked.has(job)) return undefined
    return `its parent's children may use only ${countText(job.view.description.parent?.cores ?? 0, 'core')} at once`
  }

  /** Wakes the waiting jobs that fit now. */
  wake(): void {
    const freeCores = new Map<JobId | undefined, number>()
    for (const job of [...this.#blocked].sort(inTurn)) {
      const parent = job.view.description.parent?.job
      const [free, wanted] = [freeCores.get(parent) ?? this.#freeCoresFor(job), wantedCoresOf(job.view)]
      freeCores.set(parent, wanted <= free ? free - wanted : free)
      if (wanted > free) continue
      this.#blocked.delete(job)
      job.placing.wake()
    }
  }

  #freeCoresFor({ view }: ControlledJob): number {
    const { job: parent = '', cores = Infinity } = view.description.parent ?? {}
    const usedBy = (job: ControlledJob): number =>
      placedCoresOf(job.view) + (this.#placing.has(job) ? wantedCoresOf(job.view) : 0)
    return Math.max(0, cores - this.#childrenOf(parent).reduce((sum, job) => sum + usedBy(job), 0))
  }
}

function wantedCoresOf(view: JobView): number {
  return needsNodes(view) ? shortfallOf(view).count * view.description.cores : 0
}

function placedCoresOf({ placement, state, units, description }: JobView): number {
  if (placement !== 'placed' || isFinal(state)) return 0
  // A lost unit may be found again.
  return units.filter((unit) => unit.state !== 'exited').length * description.cores
}
