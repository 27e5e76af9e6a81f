/**
 * Decides where a job's data is copied, and who may delete it. Every event that threatens data, such as a departure, a
 * full disk or a revocation, only changes this function's inputs. The holders come from the job's log, so **a node deletes
 * its copy only after the log has recorded that it may**. Garage's block manager repairs its blocks in the same way.
 */
import type { PeerId } from '../../../overlay/index.ts'

export interface Wanted {
  /** How many nodes should hold the data, if so many can. */
  readonly copiesCount: number
  /** Whether the last copy may go, because the owner has the data or the job no longer needs it. */
  readonly isExpendable: boolean
}

/** A node that is `down` may return with its data. One that is `leaving` wants to give it up, and one that is `gone` has. */
export type Standing = 'up' | 'down' | 'leaving' | 'gone'

export interface CustodyNodes {
  standingOf(node: PeerId): Standing
  /** The nodes that may read the data and could store it, best first. */
  readonly candidates: readonly PeerId[]
}

export interface CustodyPlan {
  /** How many more copies to make, on the first of `targets` that take one. */
  readonly missingCount: number
  readonly targets: readonly PeerId[]
  /** The leaving holders that may delete their copies. */
  readonly releases: readonly PeerId[]
  readonly isLost: boolean
}

/**
 * Plans the copies and releases of data that each of `holders` has in full. A holder that is down counts as a copy, since
 * machines sleep. But it cannot show that it still has the data, so nobody is released on its word alone.
 */
export function planCustody(wanted: Wanted, holders: readonly PeerId[], nodes: CustodyNodes): CustodyPlan {
  const { up = [], down = [], leaving = [] } = Object.groupBy(holders, (node) => nodes.standingOf(node))
  const stayingCount = up.length + down.length
  const isLost = stayingCount + leaving.length === 0
  const isCovered = up.length > 0 || wanted.isExpendable
  const neededCount = Math.max(wanted.copiesCount - stayingCount, Number(leaving.length > 0 && !isCovered))
  const missingCount = isLost ? 0 : neededCount
  const isTarget = (node: PeerId): boolean => !holders.includes(node) && nodes.standingOf(node) === 'up'
  const targets = missingCount > 0 ? nodes.candidates.filter(isTarget) : []
  return { missingCount, targets, releases: isCovered && targets.length === 0 ? leaving : [], isLost }
}
