export interface SamplingOptions {
  /** The size of the view. A larger one survives heavier failures but has more to shuffle. */
  readonly viewSize: number
  /** The number of descriptors per shuffle, including the sender's. */
  readonly shuffleSize: number
  /** The shuffle interval. A shorter one repairs views sooner but costs proportionally more. */
  readonly cycleMs: number
  /** A shorter interval for the first `firstCycleCount` cycles, while the view still reflects the first contact. */
  readonly firstCycleMs: number
  readonly firstCycleCount: number
  /** The shuffle timeout. Another peer is then tried, up to `retryCount` times per cycle. */
  readonly replyTimeoutMs: number
  readonly retryCount: number
  /** The mean interval, in cycles, at which a peer from the passive view is contacted to heal partitions. */
  readonly passiveCycleCount: number
  readonly passiveCountMax: number
  /** The delay before a change to the passive view is persisted. Writes are at least `passiveRestMs` apart. */
  readonly passiveStoreMs: number
  readonly passiveRestMs: number
  /** The minimum interval between writes while the passive view is small. */
  readonly passiveFewRestMs: number
  /**
   * The backoff range for bootstrapping with an empty view. Each attempt contacts `searchContactCount` seeds and as
   * many past peers, or more past peers if there are too few seeds.
   */
  readonly searchMsMin: number
  readonly searchMsMax: number
  readonly searchContactCount: number
}

/** The default peer sampling settings. The published benchmarks use these view and shuffle sizes. */
export const SAMPLING_DEFAULTS: SamplingOptions = {
  viewSize: 20,
  shuffleSize: 8,
  cycleMs: 5_000,
  firstCycleMs: 1_000,
  firstCycleCount: 10,
  replyTimeoutMs: 1_000,
  retryCount: 3,
  passiveCycleCount: 12,
  passiveCountMax: 200,
  passiveStoreMs: 3_000,
  passiveRestMs: 60_000,
  passiveFewRestMs: 1_000,
  searchMsMin: 500,
  searchMsMax: 15_000,
  searchContactCount: 3,
}
