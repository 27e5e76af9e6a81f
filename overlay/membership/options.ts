export interface MembershipOptions {
  /** The probe interval. Indirect probes start after `probeTimeoutMs` without an ack. */
  readonly probeMs: number
  readonly probeTimeoutMs: number
  /** The number of members asked to probe indirectly. */
  readonly helperCount: number
  /** The minimum suspicion timeout, before scaling by group size. */
  readonly suspicionMs: number
  /** The timeout of an unconfirmed suspicion, as a multiple of the minimum. */
  readonly suspicionFactorMax: number
  /** The number of independent confirmations that reduce the timeout to its minimum. */
  readonly confirmationCount: number
  /** The maximum of Lifeguard's local health score. Probe timeouts are multiplied by the score plus one. */
  readonly healthMax: number
  /** The gossip interval while updates are queued. Each round goes to `gossipFanout` members. */
  readonly gossipMs: number
  readonly gossipFanout: number
  /** An update is retransmitted `repeatFactor * ln(n)` times. With 2, it misses some member with probability 1/n. */
  readonly repeatFactor: number
  /** Up to this many live members, every update is gossiped. Larger groups send suspicions and deaths directly. */
  readonly gossipCountMax: number
  /** Whether to gossip newly discovered members. Turn it off if another protocol announces them. */
  readonly spreadsNewcomers: boolean
  /** The size of the update queue. When it is full, the update sent most often is dropped. */
  readonly updateCountMax: number
  /** The size of the member table. Further nodes are neither watched nor gossiped. */
  readonly memberCountMax: number
  /** The maximum number of tombstones. The oldest is evicted first. */
  readonly goneCountMax: number
  /** How long a tombstone is kept, so that stale gossip does not resurrect the member. */
  readonly rememberMs: number
  /**
   * The backoff range for pinging dead members. After a partition heals, two nodes reconnect within `reviveMsMax`. Each
   * attempt costs a dial that times out after a few seconds.
   */
  readonly reviveMsMin: number
  readonly reviveMsMax: number
}

/**
 * The default failure detector settings. With one probe per second, a crash is detected in about 5 s among a few dozen
 * nodes and 7 s among 500.
 */
export const MEMBERSHIP_DEFAULTS: MembershipOptions = {
  probeMs: 1_000,
  probeTimeoutMs: 400,
  helperCount: 3,
  suspicionMs: 1_200,
  suspicionFactorMax: 3,
  confirmationCount: 3,
  healthMax: 8,
  gossipMs: 200,
  gossipFanout: 3,
  repeatFactor: 2,
  gossipCountMax: 24,
  spreadsNewcomers: true,
  updateCountMax: 256,
  memberCountMax: 4_096,
  goneCountMax: 512,
  rememberMs: 3_600_000,
  reviveMsMin: 3_000,
  reviveMsMax: 15_000,
}

/**
 * Timeouts for real daemons, doubled because processes on a busy machine reply late. With the defaults, 30 daemons on
 * two busy cores declare each other dead, and the resulting gossip sustains the overload. A killed daemon's connections
 * close, so its peers probe it immediately; among 40 nodes it is declared dead after about 8 s.
 */
export const DAEMON_PROBE_TIMEOUTS = { probeMs: 2_000, probeTimeoutMs: 1_000, suspicionMs: 2_500 } as const

/**
 * Returns the factor by which timeouts grow with group size. In a larger group, false positives are both more likely
 * and more costly. SWIM (section 4.2) and memberlist scale the suspicion timeout; roost also scales the wait for
 * indirect probes.
 */
export function sizeFactor(livingCount: number): number {
  return Math.max(1, Math.log10(livingCount + 1))
}
