/** Local tuning of a node's replicas. Members of a group may use different values. */
export interface ReplicaOptions {
  /**
   * The range of the randomised election timeout. A shorter timeout fails over sooner but causes more needless
   * elections.
   */
  readonly electionMsMin: number
  readonly electionMsMax: number
  /** The largest factor by which `ElectionTimeout` grows if peers are slow. Failover is slower by the same factor. */
  readonly electionBackoffMax: number
  /** The heartbeat interval. Heartbeats also carry the commit index. */
  readonly heartbeatMs: number
  /** How long a voter may be silent before it becomes a standby. A shorter time also shrinks a group for a mere stall. */
  readonly silentVoterMs: number
  /** How far a standby may fall behind before a sole voter commits without it. One that vanishes delays commits this long. */
  readonly lagMsMax: number
  /** The maximum weight of an append with several entries. Must not exceed 262,144, or peers reject the message. */
  readonly appendWeightMax: number
  /** The limit on appends in flight to one follower. At the limit, entries accumulate for the next append. */
  readonly windowCount: number
  /** The maximum weight of a leader's uncommitted entries. Beyond it, clients get `busy`. */
  readonly uncommittedWeightMax: number
  /** A snapshot is taken when the log weighs as much as the last one, within these bounds (dissertation 5.1.3). */
  readonly compactWeightMin: number
  readonly compactWeightMax: number
  /**
   * Compaction is postponed during a snapshot transfer until the log reaches this weight. The transfer then restarts
   * with the new snapshot.
   */
  readonly logWeightMax: number
  /** The weight of entries kept in memory after compaction, for followers that lag slightly. */
  readonly keepWeight: number
  /** The number of entries applied before yielding, so that a long log does not block the event loop. */
  readonly applyCountMax: number
  /**
   * An append advances a follower's commit index only once this many entries can be applied; heartbeats commit the
   * rest. Applying in batches is cheap and keeps the work away from the disk write, which the leader waits for.
   */
  readonly applyBatchCount: number
}

/**
 * The default Raft settings. A crashed leader is replaced within 1.6 s plus three round trips, longer after a split
 * vote, and within 13 s on machines that stall for seconds. An idle group costs its leader 10 small messages per
 * second, shared among all groups with the same peers.
 */
export const REPLICA_DEFAULTS: ReplicaOptions = {
  electionMsMin: 800,
  electionMsMax: 1_600,
  electionBackoffMax: 8,
  heartbeatMs: 200,
  silentVoterMs: 30_000,
  lagMsMax: 3_000,
  appendWeightMax: 131_072,
  windowCount: 8,
  uncommittedWeightMax: 8_388_608,
  compactWeightMin: 4_194_304,
  compactWeightMax: 67_108_864,
  logWeightMax: 268_435_456,
  keepWeight: 1_048_576,
  applyCountMax: 1_024,
  applyBatchCount: 32,
}
