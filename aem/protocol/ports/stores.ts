import type { PeerId } from '../../../overlay/index.ts'
import type { JobId, UnitId } from '../base/index.ts'
import type { JobEvent, UnitEvent, UsageRecord } from '../model/index.ts'

/** The interfaces through which the scheduler stores data. */

/**
 * Stores one numbered log per job. An append is atomic, and durable when it resolves. A rejected append may still have
 * been written; the next append from the same number replaces all of it.
 */
export interface JobStore {
  append(jobId: JobId, events: readonly JobEvent[]): Promise<void>
  /** Returns all events from `fromNumber` on, or none for an unknown job. It may stop after `count` of them. */
  read(jobId: JobId, fromNumber: number, count?: number): Promise<readonly JobEvent[]>
  /** Returns the store's in-memory copy of an event, so that the caller can share it instead of keeping its own. */
  held?(jobId: JobId, number: number): JobEvent | undefined
  /** Returns when this node last saw the lease of a job's or element's unit being closed, by the monotonic clock. */
  leaseClosedMs?(jobId: JobId, index: number): number | undefined
  list(): Promise<readonly JobId[]>
  /**
   * Confirms that this node was the only writer at the time of the call, or throws `CONTROLLER_SUPERSEDED`. Absent if
   * the store can have no other writer.
   */
  requireLeader?(): Promise<void>
  /** Removes a job's log and associated data. */
  remove(jobId: JobId): Promise<void>
}

/** The logs of finished jobs that their controllers have evicted. */
export interface JobArchive {
  /** Returns a job's whole log, which is empty for an unknown job. */
  read(jobId: JobId): Promise<readonly JobEvent[]>
  /** Returns the job with this key, as built by `archiveKeyOf`. */
  keyed(key: string): Promise<JobId | undefined>
  /** Returns up to `countMax` job ids with this prefix. */
  ids(prefix: string, countMax: number): Promise<readonly JobId[]>
}

/** Stores the current controller of each origin. An entry is durable when `put` resolves. */
export interface ControllerStore {
  put(controllerEntry: ControllerEntry): Promise<void>
  list(): Promise<readonly ControllerEntry[]>
  remove(origin: PeerId): Promise<void>
}

/** Stores usage records by unit. */
export interface LedgerStore {
  /** Stores records durably. Storing a record again has no effect. */
  put(records: readonly UsageRecord[]): Promise<void>
}

/** Stores one numbered log per unit, with the guarantees of `JobStore`. */
export interface UnitStore {
  append(unitId: UnitId, events: readonly UnitEvent[]): Promise<void>
  read(unitId: UnitId, fromNumber: number): Promise<readonly UnitEvent[]>
  list(): Promise<readonly UnitId[]>
  remove(unitId: UnitId): Promise<void>
}

/** The last known controller of the origin `home`. */
export interface ControllerEntry {
  readonly home: PeerId
  readonly controller: PeerId
  /** Increases with each failover. The highest epoch wins. */
  readonly epoch: number
}
