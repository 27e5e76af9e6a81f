import type { JobId, UnitExit, UnitId } from '../base/index.ts'

/** What a unit does once the machine's owner no longer needs its resources. */
export type AfterPause = 'run' | 'suspend'

/** The terms on which the machine's owner lends it. All values are live. */
export interface LendingPort {
  /** The owner's limits, which `WorkerPorts.capacity` and `gpus` already reflect. Undefined if there are none. */
  readonly limits: Readonly<Partial<Record<'cores' | 'memoryBytes' | 'gpus', number | undefined>>> | undefined
  /** Set while all units must be suspended. From the Unix time `moveAtMs` on, they must leave, unless `isFlexible`. */
  readonly pause:
    | {
        readonly reason: string
        readonly moveAtMs?: number | undefined
        readonly isFlexible?: boolean | undefined
        readonly untilMs?: number | undefined
        /** The member whose units still start and run. */
        readonly exempts?: string | undefined
      }
    | undefined
  /** Whether the owner is taking the machine out of the grid. Units leave, unless that would cancel their jobs. */
  readonly isRetiring?: boolean
  /** The longest grace period of a unit that must leave. Default: no limit. */
  readonly graceMsMax?: number
  /** Why no unit may start, if none may. */
  readonly refusal: string | undefined
  /** Returns why a unit must leave because of what it was measured to use, if it must. */
  overuseOf(unitId: UnitId): string | undefined
  /** Notes a unit's exit. Returns the cause if the exit is due to a lowered limit, and so counts as an eviction. */
  noteExit?(unitId: UnitId, exit: UnitExit): string | undefined
  /** Returns whether the owner has sent a job away. Its units must leave, and no more may start. */
  isEvicted?(jobId: JobId): boolean
  /** Returns any other reason why a member's job may not start for now. */
  blockerOf?(jobId: JobId, member: string | undefined): string | undefined
  /** Returns how long a unit has had almost no CPU time although it wants to run, if that is so. */
  starvedMsOf?(unitId: UnitId): number | undefined
  isSuspended(unitId: UnitId): boolean
  /** Marks the units that are suspended for the machine's owner. Marks survive a restart of the daemon. */
  readonly marks: {
    get(unitId: UnitId): AfterPause | undefined
    set(unitId: UnitId, after: AfterPause): void
    delete(unitId: UnitId): void
  }
}

/** Returns the pause that applies to a member's units, if any. */
export function pauseFor(lending: LendingPort | undefined, member: string): LendingPort['pause'] {
  const pause = lending?.pause
  return pause?.exempts === member ? undefined : pause
}
