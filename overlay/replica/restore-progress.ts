/**
 * Tells which state still dates from the backup that this node was restored from. A name is that of a plugin, or
 * `KIND.NAME` for a replica group. A replica becomes current by itself once it follows another node.
 */
export interface RestoreProgress {
  isStale(name: string): boolean
  /** Records durably that the state has been dealt with. */
  markCurrent(name: string): Promise<void>
}
