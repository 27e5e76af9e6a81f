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
}
