import type { PeerId } from '../../../overlay/index.ts'
import type { JobId, UnitId } from '../base/index.ts'
import type { JobEvent, UnitEvent, UsageRecord } from '../model/index.ts'

/** The seam to the acting side: what keeps logs on a disk. */

/**
 * Numbered logs by job. An append is on disk, whole, before it resolves. One that rejects may or may not have landed: what is appended next
 * from the same number on then takes the place of all of it.
 */
export interface JobStore {
  append(jobId: JobId, events: readonly JobEvent[]): Promise<void>
  /** Every event from this number on, in order; none where the job is unknown. */
  read(jobId: JobId, fromNumber: number): Promise<readonly JobEvent[]>
  /** An event that it holds in memory anyway: who keeps that one, and not what was appended, does not keep it twice. */
  held?(jobId: JobId, number: number): JobEvent | undefined
  list(): Promise<readonly JobId[]>
  /**
   * Resolves where nobody else could write these logs when it was called; `CONTROLLER_SUPERSEDED` where somebody can. Absent: nobody else ever
   * does.
   */
  requireLeader?(): Promise<void>
  /** The log and everything kept with it. */
  remove(jobId: JobId): Promise<void>
}

/** The logs of jobs that have ended, and that were removed from where their controllers wrote them. */
export interface JobArchive {
  /** All of it; nothing where the job is unknown. */
  read(jobId: JobId): Promise<readonly JobEvent[]>
  /** The job under this key (`pastKeyOf`). */
  keyed(key: string): Promise<JobId | undefined>
  /** Up to so many ids that begin so. */
  ids(prefix: string, countMax: number): Promise<readonly JobId[]>
}

/** Who controls the jobs of each home; one entry a home, on disk when `put` resolves. */
export interface ControllerStore {
  put(controllerEntry: ControllerEntry): Promise<void>
  list(): Promise<readonly ControllerEntry[]>
  remove(origin: PeerId): Promise<void>
}

/** Usage records by their units. */
export interface LedgerStore {
  /** On disk when it resolves; one that is there already is the same. */
  put(records: readonly UsageRecord[]): Promise<void>
}

/** Numbered logs by unit, with the same promises. */
export interface UnitStore {
  append(unitId: UnitId, events: readonly UnitEvent[]): Promise<void>
  read(unitId: UnitId, fromNumber: number): Promise<readonly UnitEvent[]>
  list(): Promise<readonly UnitId[]>
  remove(unitId: UnitId): Promise<void>
}

/** Who controls the jobs of a home, as far as this node was told. */
export interface ControllerEntry {
  readonly home: PeerId
  readonly controller: PeerId
  /** Grows with every takeover: the highest one counts. */
  readonly epoch: number
}
