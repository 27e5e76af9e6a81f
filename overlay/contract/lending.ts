/** Upper limits on what a machine lends to all grid work together. An absent limit means no limit. */
export interface OfferLimits {
  readonly cores?: number | undefined
  readonly memoryBytes?: number | undefined
  readonly gpus?: number | undefined
  readonly diskBytes?: number | undefined
}

/** A period in which the owner has the machine back. Times are Unix times by its clock. */
export interface Pause {
  /** Starts with `paused`, such as `paused by its owner`. */
  readonly reason: string
  /** When suspended jobs must leave the machine. Absent if the pause ends before that. */
  readonly moveAtMs?: number | undefined
  /** Set if the owner chose no time. From `moveAtMs` on, jobs then leave only if that costs less than waiting. */
  readonly isFlexible?: boolean | undefined
  /** When the pause ends, if that is known. */
  readonly untilMs?: number | undefined
  /** The member whose jobs the pause does not apply to: the machine's owner. */
  readonly exempts?: string | undefined
}

/** When jobs must freeze if the daemon no longer follows the owner's condition. */
export interface Curfew {
  /** Infinite if the condition will hold for as long as can be foreseen. */
  readonly inMs: number
  /** As for a `Pause`. */
  readonly exempts?: string | undefined
}

/** A job that the owner has sent away. It may return from the Unix time `untilMs` on. */
export interface Eviction {
  readonly job: string
  readonly untilMs: number
}

/** One resource that the machine lends. Amounts are cores, devices or bytes. */
export interface LentResource {
  readonly lent: number
  /** What the machine would lend without an offer. */
  readonly total: number
  readonly used?: number | undefined
  /** How the limit is enforced, if there is one. */
  readonly enforcedBy?: string | undefined
}

/** The plugin that runs jobs on the machine. */
export interface LendingJobs {
  /** How many units without a known complete backup the disk limit has deleted since the daemon started. */
  readonly lostResultsCount?: number
  /** How many units have results that exceed the disk limit, and that no other node has taken so far. */
  readonly unmovedResultsCount?: number
  /** Applies the current limits and pause. Resolves once jobs are suspended or resumed. */
  apply(): Promise<void>
  resources(): Readonly<Record<'cores' | 'memory' | 'gpus', LentResource>>
  /** Measures how many cores programs outside roost have kept busy since the last call. */
  ownerCpuLoad(): Promise<number>
  /** Measures how many GPUs programs outside roost keep busy. */
  ownerGpuLoad(): Promise<number>
  /** Measures how long nobody has used the machine's desktops and terminals. */
  ownerIdleMs?(): Promise<number>
  /** Returns the job of each unit that can be evicted. For an element, that is its array. */
  jobIds?(): readonly string[]
  /** Describes the priority of other members' jobs. */
  readonly guestPriority?: string
  readonly suspendedCount: number
  /** The size of sandboxes, caches, checkpoints and backups. It is measured only under a disk limit. */
  readonly diskBytes: number
  /** Returns whether the disk is too full for another unit. */
  isDiskFull?(): boolean
}

/** The plugin that stores volumes' data on the machine. */
export interface LendingStore {
  readonly usedBytes: number
  /** The capacity without an offer. */
  readonly capacityBytes: number
}

/** How the disk limit is divided. Without a limit, all sizes are Infinity. */
export interface DiskShares {
  readonly jobsBytes: number
  /** Whether the file store must move data to other nodes. */
  readonly isStoreOver: boolean
}

/** What the machine's owner lends to the grid. All values are live. */
export interface Lending {
  readonly limits: OfferLimits
  readonly pause: Pause | undefined
  /** Whether the owner is taking the machine out of the grid. Jobs move if they can, and otherwise finish here. */
  readonly isRetiring?: boolean
  /** Why the machine accepts no new jobs: a pause, or a used-up disk limit. */
  readonly refusal: string | undefined
  readonly evictions?: readonly Eviction[]
  /** The time until the machine's lending hours end. Infinite or absent if no end is known. */
  readonly lentMs?: number
  /** Absent unless the offer has a condition. */
  readonly curfew?: Curfew | undefined
  readonly disk: DiskShares
  /** The size up to which the file store accepts data. Unlike `disk`, it does not read `store`. */
  readonly storeBytesMax: number
  /** Each of the two plugins sets its field while it runs. */
  jobs: LendingJobs | undefined
  store: LendingStore | undefined
}
