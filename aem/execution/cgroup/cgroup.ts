/**
 * The limits of a control group (cgroup). A cgroup lets the kernel limit, meter, freeze and kill a set of processes,
 * whatever their ancestry. The drivers for v1 (one tree per controller) and v2 (one tree) share the interfaces below.
 */

export interface CgroupLimits {
  /** The unit's CPU share under contention. It may use more on an idle machine. */
  readonly cores: number
  /** Whether the unit gets only the CPU time that the machine's owner leaves. */
  readonly isGuest?: boolean | undefined
  readonly memoryBytes?: number | undefined
  readonly processesCount?: number | undefined
}

/** An optional feature of a driver. Every driver can list and kill a group's members. */
export type CgroupFeature = 'memory' | 'cpu' | 'processes' | 'freeze'

export interface CgroupDriver {
  readonly version: 1 | 2
  readonly features: ReadonlySet<CgroupFeature>
  /** Creates an empty group with a unique `name`. On failure, cleans up and rethrows the system's error. */
  make(name: string, limits: CgroupLimits): Promise<Cgroup>
  /** Describes a group that can hold other groups, without creating it. */
  parent(name: string): ParentGroup
  /** Whether all groups share a limit, so that every unit needs one. */
  readonly isLimited?: boolean
}

/** Hard limits for several groups together. */
export interface PoolLimits {
  readonly cores?: number | undefined
  readonly memoryBytes?: number | undefined
}

export interface ParentGroup {
  readonly directories: readonly string[]
  /** Writes the limits, and returns a driver for the groups that they apply to. The directories must exist. */
  limit(limits: PoolLimits): Promise<CgroupDriver>
}

/** The kernel's default period for CPU quotas. */
export const CPU_PERIOD_US = 100_000

export interface CgroupUsage {
  readonly memoryPeakBytes?: number
  readonly cpuMs?: number
}

export interface Cgroup {
  /** Serialisable state for `reopen`. */
  readonly record: CgroupRecord
  readonly canFreeze: boolean
  /** The cgroup files that the shim uses. */
  readonly shimLines: readonly ShimLine[]
  /** Resolves when all members are frozen. Rejects after `FREEZE_WAIT_MS`. */
  freeze(): Promise<void>
  thaw(): Promise<void>
  /** Kills all members, even frozen ones. Rejects if any remain after `KILL_WAIT_MS`. */
  kill(): Promise<void>
  /** Returns the usage of all past and present members, whichever process reaped them. */
  usage(): CgroupUsage
  /** Removes the empty group. Succeeds if it is already gone. */
  remove(): Promise<void>
}

/**
 * A cgroup file and its role. `enter`: write 0 to join. `members`: lists the processes. `kill`: write 1 to kill them.
 * `freezer`: the v1 freezer state. `freeze`: its v2 equivalent. `oom`: has an `oom_kill` counter.
 */
export type ShimLine = readonly [what: 'enter' | 'members' | 'kill' | 'freezer' | 'freeze' | 'oom', file: string]

/** A group's directories: `unified` for v2, or one per controller for v1. */
export interface CgroupRecord {
  readonly version: 1 | 2
  readonly directories: Readonly<Record<string, string>>
}

/** How long to wait for the kernel to freeze or kill a group. Each member must be scheduled, even at the lowest priority. */
export const FREEZE_WAIT_MS = 15_000
export const KILL_WAIT_MS = 15_000
