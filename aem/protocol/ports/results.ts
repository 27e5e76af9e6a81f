import type { PeerId } from '../../../overlay/index.ts'
import type { JobId, UnitEnd } from '../base/index.ts'
import type { JobEvent, ReceiptChain, UnitSet } from '../model/index.ts'

/** What a unit's exit says about its results. */
export type KeptResults = Pick<UnitEnd, 'hasNoFiles' | 'backedUpOn'>

/** The results that one worker has produced for a job or a whole array. `controller` is a guess, which saves a search. */
export interface Lot {
  readonly jobId: JobId
  readonly worker: PeerId
  readonly controller?: PeerId | undefined
}

/** The results on a node: those of its own finished units, and its backups of other nodes'. */
export interface ResultStore {
  /** Returns those of `units` that are here in full and on disk, when the first expires, and the receipts of a backup. */
  held(lot: Lot, units: UnitSet): Promise<{ units: UnitSet; untilMs?: number; chain?: ReceiptChain }>
  /**
   * Resolves once `to` has verified and synced these results. `mayDisplace` lets it give up spare copies for them, and
   * `isMove` says that they cannot stay here.
   */
  copy(
    lot: Lot,
    units: UnitSet,
    to: PeerId,
    options: { readonly mayDisplace: boolean; readonly isMove: boolean },
  ): Promise<void>
  /** Searches the grid for a job's controller. */
  findController(jobId: JobId): Promise<PeerId>
  /** Returns whether a job's first event has the id, owner, origin and body of its signed request. */
  matchesStatement(event: JobEvent & { readonly type: 'submitted' }): boolean
}
