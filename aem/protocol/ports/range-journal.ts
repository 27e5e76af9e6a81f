import type { UnitId } from '../base/index.ts'
import type { JournaledOutcome, UnitOrder } from '../model/index.ts'

/**
 * Runs the leased elements of one session in *runners*, which are reused sandboxes, and stores their outcomes. A unit
 * that is started here needs no log of its own. The launcher's methods apply to it as to any other.
 */
export interface RangeJournal {
  /** Stands for all the journal's elements in `Launcher.forget`. No unit has this id. */
  readonly id: UnitId
  /** Whether the journal should take no further elements, because recovering it would be slow. */
  readonly isFull: boolean
  /** False if elements keep taking over their runners, so that they are better started as ordinary units. */
  readonly isWorthwhile: boolean
  /** Records durably that these elements of a range may start. */
  claim(range: number, elements: readonly number[]): Promise<void>
  /** Starts a claimed element, with the guarantees of `Launcher.start`. */
  start(order: UnitOrder, leasedUntilMs: number | undefined): Promise<void>
  /** Returns the outcome of an unsettled element. Returns undefined if it is running, or has taken over its runner. */
  outcomeOf(unitId: UnitId): JournaledOutcome | undefined
  /** Makes a running or ended element an ordinary unit of the launcher. It is idempotent. */
  detach(unitId: UnitId): void
  /** Makes all outcomes so far durable. */
  sync(): Promise<void>
  /** Notes that recovery may skip these elements, because the controller or their own logs have them. Never throws. */
  settle(unitIds: readonly UnitId[]): void
  /** Ends the idle runners and withdraws the claims. Call it once every started element is settled. */
  close(): Promise<void>
}

/** A journal of an earlier daemon run. */
export interface RecoveredJournal extends Pick<RangeJournal, 'id' | 'close'> {
  /** The Unix time of its last record. */
  readonly writtenAtMs: number
  /** The started elements that were not settled. `Launcher.recover` finds them as ordinary units. */
  readonly unsettled: readonly { readonly order: UnitOrder; readonly outcome?: JournaledOutcome | undefined }[]
  /** The claimed elements of each range that may have started without a trace, because the machine has restarted. */
  readonly inDoubt: ReadonlyMap<number, readonly number[]>
}
