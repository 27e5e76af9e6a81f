/** A period, set by the node's owner, in which the node accepts no work. Times are Unix times by its clock. */
export interface MaintenanceWindow {
  readonly fromMs: number
  /** If omitted, the window lasts until the owner ends it. */
  readonly untilMs?: number
  readonly reason: string
  /** Whether to migrate running work to other nodes if possible. */
  readonly movesOut?: boolean
}

export interface Maintenance {
  /** Returns the current and future windows, in no particular order. */
  windows(): readonly MaintenanceWindow[]
  /** Returns why an admin has stopped placements on a node of the grid, if one has. */
  cordonOf?(node: string): string | undefined
  /** Absent on hosts that plugins cannot drain. */
  readonly drains?: Drains
}

/**
 * The drains that plugins have started. They appear in `windows`, leave the owner's windows alone, and are in force
 * again after a restart before any plugin starts. The owner can end them with `roost node undrain`.
 */
export interface Drains {
  /** Returns the reason for each drain, by key. Start a key with the plugin's name. */
  list(): Readonly<Record<string, string>>
  /** Starts a drain durably or, without a reason, ends it. Throws `CONFLICT` if there are too many. */
  set(key: string, reason: string | undefined): Promise<void>
}

/** The service `roost.workload`, which the job plugin provides. */
export interface Workload {
  /** Returns how many units have resources on this node, including those that are about to start. */
  unitsCount(): number
  /** Returns the ids of the local job logs that have nothing to do: their jobs have ended, and their node is down. */
  idleGroups?(): Promise<readonly string[]>
  /** Describes what will not get done while this daemon is down. */
  stopWarnings?(): string[]
  readonly evacuation?: Evacuation
}

/** What the daemon needs from the job plugin when the machine shuts down or leaves the grid. */
export interface Evacuation {
  /** Returns how many units have yet to leave this node, including stopped ones whose files are being copied. */
  unitsCount(): number
  /** Kills those units. Their jobs start again elsewhere. */
  killUnits(): Promise<void>
  /** Starts or continues copying the results of finished units to other nodes, and returns without waiting. */
  moveResults(options: { readonly isDryRun: boolean }): Promise<MovedResults>
  /** Describes the results on this node that would be lost if these machines and members were revoked. */
  describeOnlyCopies?(revoked: ReadonlySet<string>): Promise<readonly string[]>
}

export interface MovedResults {
  readonly pendingCount: number
  /** Describes the results that cannot be copied. */
  readonly losses: readonly string[]
}
