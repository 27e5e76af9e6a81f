import type { OutputStream, UnitExit, UnitId, UnitUsage } from '../base/index.ts'
import type { PeerList, SavedState, UnitOrder } from '../model/index.ts'

/** The seam to the acting side: what starts processes. */

export interface RecoveredUnit {
  readonly order: UnitOrder
  /** `never-started`: surely no process of it has run yet, so that it may be started now. It may wait for that already: `signal` keeps it from it. */
  readonly state: 'running' | 'exited' | 'never-started'
  /** Stands where the state is `exited`. */
  readonly exit?: UnitExit
}

/**
 * Runs units. Every exit is told once or more through the callback given at construction, `(unitId, exit) => void`, and stays readable
 * by `recover` until `forget`.
 */
export interface Launcher {
  /** Whether it can end a unit at the end of its lease by itself. */
  readonly holdsLeases: boolean
  /**
   * Milliseconds since the machine began: steady, the same in every life of the daemon, and running on while daemon and machine sleep. What a
   * lease is measured by.
   */
  readonly uptimeMs: number
  /** Why it would not run such a unit, though the node has room; asked before anything is promised. Without it there is no reason. */
  objectionTo?(order: UnitOrder): string | undefined
  /**
   * Prepares the sandbox and starts the process. Resolves when it runs; rejects where no process was or ever will be started by this
   * call. A second start of a unit id that ever ran does nothing, whatever happened between, restarts included. With `leasedUntilMs`
   * nothing of it runs later than `LEASE_STOP_MS` after that, whether the daemon lives or not, but for what `lease` adds.
   */
  start(order: UnitOrder, leasedUntilMs?: number): Promise<void>
  /** Lets a unit that was started under a lease run until then. One that has ended or is unknown is no error. */
  lease(unitId: UnitId, untilMs: number): Promise<void>
  /** Tells a unit that runs which others there are now. Older word than it has changes nothing, nor is one that has ended an error. */
  regroup(unitId: UnitId, peerList: PeerList): Promise<void>
  /** `TERM`, `KILL`, ... to the unit's whole process group. A unit that has ended or is unknown is no error. */
  signal(unitId: UnitId, signal: string): Promise<void>
  /** What a unit has used so far, or until its end; undefined where nobody knows it. */
  usageOf?(unitId: UnitId): UnitUsage | undefined
  /** The streams to which a unit that has ended wrote nothing, as far as that is known. */
  emptyStreamsOf?(unitId: UnitId): readonly OutputStream[]
  /** Once, after construction: what an earlier life of this daemon left. Units that still run are watched from here on; those that were shelved need not be told. */
  recover(isUnloaded?: (unitId: UnitId) => boolean): Promise<readonly RecoveredUnit[]>
  /** Nobody will ask any more how this unit ended or what it used: only what it has left on the disk is still wanted. */
  unload?(unitId: UnitId): void
  /** Deletes sandbox, output and exit record of an ended unit. */
  forget(unitId: UnitId): Promise<void>
}

/** Puts the outputs of units where they are to be. */
export interface Publisher {
  /** All of them appear, or none; what has appeared already, before a restart, is there once. */
  publish(order: UnitOrder): Promise<void>
  /** Nobody wants them any more: what is under way fails. */
  stop(unitId: UnitId): void
}

/** What keeps the sandboxes of units where they outlast their node. */
export interface Saver {
  /** Whether what saves the processes of a unit has failed since this was asked last. */
  hasToolFailed?(unitId: UnitId): Promise<boolean>
  /** Copies the sandbox of a unit that runs, or has ended, as it is at one moment, and gives its bytes. What runs stands still meanwhile, and goes on whatever comes of it. */
  pack(unitId: UnitId, checkpoint: number): Promise<number>
  /** Resolves when most of the keepers have the copy on their disks. It is gone from here afterwards, or where they have not. */
  give(unitId: UnitId, saving: Saving): Promise<void>
}

export interface Saving extends SavedState {
  /** The index that the unit will have that begins with it. */
  readonly place: number
}

/** What stops a unit for a while: every process of it, from outside, so that it can do nothing about it. */
export interface Suspender {
  /** Resolves when nothing of it runs. A unit that is suspended already, has ended or is unknown is no error. */
  suspend(unitId: UnitId): Promise<void>
  /** Lets it go on. One that is not suspended, has ended or is unknown is no error. */
  resume(unitId: UnitId): Promise<void>
}
