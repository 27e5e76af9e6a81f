import type { PeerId } from '../../../overlay/index.ts'
import type { Waker, JobId } from '../base/index.ts'
import type { Claim } from '../model/index.ts'
import type { UnitRequest, Demand } from '../scheduling/index.ts'
import { PRIORITY_MAX } from '../jobspec/index.ts'

/** A job that waits in a worker's queue. */
export interface Entry {
  readonly id: string
  readonly request: SponsoredRequest
  readonly jobId: JobId
  readonly controller: PeerId
  /** Wakes the loop that sends this entry's offers. */
  readonly waker: Waker
  readonly enteredMs: number
  /** The revision of the job that `request` describes, or 0. */
  readonly revision: number
  /** The chance that the job starts on this node rather than another. */
  chancePercent: number
  /** The sponsors whose gangs have passed this one after it had waited for `AGE_MS`. */
  passedBy?: Set<string>
  /** When the entry expires unless its controller refreshes it. */
  untilMs: number
  /** Whether the controller wants to hear when an offer no longer stands. */
  readonly takesWithdrawals: boolean
  isOffering: boolean
  /** When resources were first set aside for this entry's offer. */
  keptSinceMs?: number
  /** When those resources were last offered to another entry instead. */
  outbidMs?: number
}

/**
 * Returns an entry's key. A job has one unit per node, and the controller's id stops other nodes from using its entry.
 */
export function idOf(controller: PeerId, jobId: JobId): string {
  return `${jobId} ${controller}`
}

export type SponsoredRequest = UnitRequest & { readonly sponsor: string }

type Terms = Demand & Partial<Pick<Claim, 'owner' | 'priority' | 'limitMs'>>

/** Returns whether a later request has the owner, priority and time limit of an earlier one, and is no larger. */
export function hasSameTerms(earlier: Terms, later: Terms): boolean {
  return (
    earlier.owner === later.owner &&
    earlier.priority === later.priority &&
    earlier.limitMs === later.limitMs &&
    earlier.cores >= later.cores &&
    earlier.memoryBytes >= later.memoryBytes
  )
}

/** Returns the lowest-ranking claim, for a request that came without one. */
export function lowestClaim(controller: PeerId): Claim {
  return { owner: controller, priority: -PRIORITY_MAX, waitedMs: 0 }
}
