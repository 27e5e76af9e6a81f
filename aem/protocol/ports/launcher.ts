import type { OutputStream, UnitExit, UnitId, UnitUsage } from '../base/index.ts'
import type { PeerList, SavedState, UnitOrder } from '../model/index.ts'
import type { RangeJournal, RecoveredJournal } from './range-journal.ts'

/** The interfaces through which the scheduler runs processes. */

export interface RecoveredUnit {
  readonly order: UnitOrder
  /**
   * `never-started` guarantees that no process has run, so the unit may be started. It may already be queued in a batch
   * system, from which `signal` removes it.
   */
  readonly state: 'running' | 'exited' | 'never-started'
  /** Set if the state is `exited`. */
  readonly exit?: UnitExit
}

/**
 * Runs units. Each exit is reported at least once to the callback given at construction, `(unitId, exit) => void`, and
 * `recover` returns it until `forget` is called.
 */
export interface Launcher {
  /** Whether the launcher can stop a unit by itself when its lease expires. */
  readonly holdsLeases: boolean
  /**
   * The clock for leases: milliseconds since boot. It is monotonic, survives daemon restarts, and advances while the
   * machine sleeps.
   */
  readonly uptimeMs: number
  /** Returns a reason, other than capacity, why this unit cannot run here. Called before the unit is confirmed. */
  refusalFor?(order: UnitOrder): string | undefined
  /**
   * Prepares the sandbox and starts the process. Resolves once it runs; a rejection guarantees that this call starts
   * nothing. Starting a unit that has ever run does nothing, even across restarts. With `leasedUntilMs`, the unit stops
   * within `LEASE_STOP_MS` of that time unless `lease` extends it, even if the daemon dies. With
   * `order.frozenMsMax` it is frozen, continues if `lease` extends the time, and is killed only after that long. A copy
   * of a service is staged, and then waits until `mayStart` returns true or it is signalled.
   */
  start(order: UnitOrder, leasedUntilMs?: number, mayStart?: () => boolean): Promise<void>
  /** Absent if the launcher cannot run services. */
  readonly copies?: ServiceCopies
  /** Extends a unit's lease. Ignores ended and unknown units. */
  lease(unitId: UnitId, untilMs: number): Promise<void>
  /**
   * Enforces the changed time limit in a running unit's order, or returns why it cannot. Ignores other units. Absent if a
   * batch system enforces the limit.
   */
  setTimeLimit?(order: UnitOrder): string | undefined
  /** Returns whether a unit is frozen for lack of a lease. Only `lease` thaws it, and KILL ends it as `unleased`. */
  isFrozen?(unitId: UnitId): boolean
  /** Updates a running unit's peer list. Ignores older lists and ended units. */
  regroup(unitId: UnitId, peerList: PeerList): Promise<void>
  /** Sends a signal such as `TERM` to the unit's process group. Ignores ended and unknown units. */
  signal(unitId: UnitId, signal: string): Promise<void>
  /** Returns a unit's usage so far, or undefined if it is unknown. */
  usageOf?(unitId: UnitId): UnitUsage | undefined
  /** Returns what the owner of an ended unit must be told, whatever its exit status. */
  warningOf?(unitId: UnitId, wasKilled?: boolean): string | undefined
  /** Returns the streams to which an ended unit is known to have written nothing. */
  emptyStreamsOf?(unitId: UnitId): readonly OutputStream[]
  /**
   * Returns the units left by the previous daemon run, and resumes watching those that are running. Call it once, after
   * construction. Unloaded units may be omitted.
   */
  recover(isUnloaded?: (unitId: UnitId) => boolean): Promise<readonly RecoveredUnit[]>
  /** Creates a journal for elements like `order`. Resolves to undefined if runners cannot serve them. */
  openJournal?(id: UnitId, order: UnitOrder): Promise<RangeJournal | undefined>
  /** Returns the journals of earlier daemon runs. Call it once, before `recover`. */
  recoverJournals?(): Promise<readonly RecoveredJournal[]>
  /** Drops an ended unit's exit and usage from memory, but keeps its files. */
  unload?(unitId: UnitId): void
  /**
   * Moves the files of an unloaded array element in with those of another, so that it takes no memory and is deleted
   * together with it. They stay readable. Returns false if that is not possible now.
   */
  merge?(unitId: UnitId, intoId: UnitId): boolean
  /** Deletes an ended unit's sandbox, output and exit record. */
  forget(unitId: UnitId): Promise<void>
}

/** Reaches the running copies of services. */
export interface ServiceCopies {
  /** Runs the health check once, and returns why it failed, if it did. Never rejects. */
  check(unitId: UnitId): Promise<string | undefined>
  /** Returns whether a copy is suspended or frozen. */
  isPaused(unitId: UnitId): boolean
  /** Adds a copy to the application directory, or withdraws it. It is idempotent. */
  setPublished(unitId: UnitId, isPublished: boolean): Promise<void>
}

/** Copies the outputs of units to volumes. */
export interface Publisher {
  /** Publishes all outputs atomically. It is idempotent, even across restarts. */
  publish(order: UnitOrder): Promise<void>
  /** Aborts a publication in progress. */
  stop(unitId: UnitId): void
}

/** Copies sandboxes to other nodes as checkpoints. */
export interface Saver {
  /** Names a rank of a job with tasks on several nodes that the checkpoint signal would kill, if there is one. */
  findUnreadyRank?(unitId: UnitId, signal: string): Promise<string | undefined>
  /** Sends the checkpoint signal to a unit's ranks or command. Returns false if it has no ranks to take it yet. */
  signal(unitId: UnitId, signal: string): Promise<boolean>
  /** Returns whether the processes that got the last signal are known to have saved their state. */
  hasSaved?(unitId: UnitId): boolean
  /** Records that a unit takes part in a gang's checkpoint. The record survives a daemon restart. */
  recordRound(unitId: UnitId, checkpoint: number): void
  /** Returns the number that was last recorded, or 0. */
  lastRoundOf(unitId: UnitId): number
  /** Suspends a unit until `thaw` or a daemon restart. Neither resumes a unit that was suspended before. */
  freeze(unitId: UnitId): Promise<void>
  thaw(unitId: UnitId): Promise<void>
  /** Returns whether the daemon is copying files between this unit's sandbox and the job's others. */
  isCopyingFiles?(unitId: UnitId): boolean
  /** Deletes a capture that `give` has not been called for. */
  discard?(unitId: UnitId, checkpoint: number): Promise<void>
  /** Returns whether the process checkpoint tool has failed since the last call. */
  hasToolFailed?(unitId: UnitId): Promise<boolean>
  /**
   * Captures a running or ended unit's sandbox and returns its size in bytes. A running unit is suspended meanwhile,
   * and resumed even on failure.
   */
  pack(unitId: UnitId, checkpoint: number): Promise<number>
  /**
   * Sends the capture to its keepers, and resolves to its snapshot when a majority has it on disk. The local copy is
   * deleted either way, unless this node is a keeper.
   */
  give(unitId: UnitId, saving: Saving): Promise<string>
  /** Copies the files that a running or ended unit has written, and resolves when a majority of the replicas has them. */
  saveChanges(unitId: UnitId, saving: Saving): Promise<SavedChanges>
}

export interface SavedChanges {
  /** The hash that identifies the copy. */
  readonly snapshot: string
  readonly bytes: number
  /** Counts the files that the copy lacks or has an older version of. */
  readonly note?: string
}

export interface Saving extends SavedState {
  /** The index of the unit that will resume from this sandbox. */
  readonly place: number
}

/** Suspends all processes of a unit in a way that they cannot intercept. */
export interface Suspender {
  /** Resolves once no process of the unit is running. Ignores suspended, ended and unknown units. */
  suspend(unitId: UnitId): Promise<void>
  /** Resumes a suspended unit. Ignores all other units. */
  resume(unitId: UnitId): Promise<void>
}
