export interface SelectionOptions {
  /** A cell splits above this size, and merges with its sibling below `cellCountMin`. */
  readonly cellCountMax: number
  readonly cellCountMin: number
  /** Scales both size limits for attribute cells, since a node is in several of those but in only one home cell. */
  readonly groupingCellShare: number
  /**
   * The anti-entropy interval in the home cell; other cells use `groupingExchangeMs`. While a node catches up, the
   * interval drops to `exchangeAgainMs` and then doubles back.
   */
  readonly exchangeMs: number
  readonly groupingExchangeMs: number
  readonly exchangeAgainMs: number
  /** The factor by which the interval grows while exchanges find nothing to repair. 1 keeps it constant. */
  readonly backoffMax: number
  /** The interval between rounds of a cell lookup. */
  readonly seekMs: number
  /** How long after finding its cell a node is assumed to know all members. */
  readonly readyMs: number
  /**
   * How long to batch updates. A member that relays for its subgroup waits `groupingPushMs` instead, unless the grid is
   * one quiet cell. Death notices wait up to `noticePushMs` for an update to travel with. Updates beyond `pushCountMax`
   * are left to anti-entropy.
   */
  readonly pushMs: number
  readonly groupingPushMs: number
  readonly noticePushMs: number
  readonly pushCountMax: number
  /**
   * How long to wait for the member that relays for this node's subgroup to deliver an update. A split cell adds
   * half of `groupingPushMs`.
   */
  readonly overdueMs: number
  /** The interval at which each subgroup of a cell switches to another member for relaying updates. */
  readonly headTurnMs: number
  /** The number of contacts sent per exchange. They must have been seen within `contactAgeMax` cycles. */
  readonly contactCount: number
  readonly contactAgeMax: number
  /** The length of a cycle, the unit of contact ages. */
  readonly cycleMs: number
  /**
   * How long a new layout fills before queries use it. The previous one answers until `layoutRetireMs`. This node
   * proposes a successor after `layoutRestMs` at the earliest, and accepts one after 25% of that.
   */
  readonly layoutSettleMs: number
  readonly layoutRetireMs: number
  readonly layoutRestMs: number
  /**
   * The first layout is proposed once the grid would fill more than `cellCountMax / layoutCostRatio` home cells. Groupings
   * cost traffic in proportion to the cell size, and save a search at most one request per home cell.
   */
  readonly layoutCostRatio: number
  /** The sample size needed to propose a layout or check its plausibility. */
  readonly sampleCountMin: number
  /** The number of attribute groupings in a layout. */
  readonly groupingCount: number
  readonly attributesPerGrouping: number
}

/** The default selection settings, tuned on a model with 390 members per cell and four groupings of four attributes. */
export const SELECTION_DEFAULTS: SelectionOptions = {
  cellCountMax: 512,
  cellCountMin: 128,
  groupingCellShare: 0.5,
  exchangeMs: 3_000,
  groupingExchangeMs: 5_000,
  exchangeAgainMs: 200,
  backoffMax: 6,
  seekMs: 1_000,
  readyMs: 15_000,
  pushMs: 20,
  groupingPushMs: 1_750,
  noticePushMs: 3_500,
  pushCountMax: 256,
  overdueMs: 1_500,
  headTurnMs: 30_000,
  contactCount: 4,
  contactAgeMax: 6,
  cycleMs: 5_000,
  layoutSettleMs: 30_000,
  layoutRetireMs: 120_000,
  layoutRestMs: 600_000,
  layoutCostRatio: 128,
  sampleCountMin: 128,
  groupingCount: 4,
  attributesPerGrouping: 4,
}

/** Returns whether a grid of several cells is large enough for attribute groupings. By default that takes 2,049 nodes. */
export function isWorthGrouping(nodeCount: number, { cellCountMax, layoutCostRatio }: SelectionOptions): boolean {
  return nodeCount / cellCountMax > cellCountMax / layoutCostRatio
}

/** The discovery settings that an operator can change. They should be the same on all nodes. */
export interface CellSettings {
  /** The size above which a home cell splits. */
  readonly cellSize?: number | undefined
  /** The minimum time between layouts. */
  readonly layoutIntervalMs?: number | undefined
}

/** Returns the options that follow from an operator's settings. */
export function selectionOptionsFor({
  cellSize = SELECTION_DEFAULTS.cellCountMax,
  layoutIntervalMs = SELECTION_DEFAULTS.layoutRestMs,
}: CellSettings = {}): Partial<SelectionOptions> {
  return {
    cellCountMax: cellSize,
    cellCountMin: Math.ceil(cellSize / 4),
    // A grid that has just outgrown one cell must be able to supply the sample.
    sampleCountMin: Math.min(SELECTION_DEFAULTS.sampleCountMin, Math.ceil(cellSize * 0.75)),
    layoutRestMs: layoutIntervalMs,
    layoutRetireMs: Math.min(SELECTION_DEFAULTS.layoutRetireMs, layoutIntervalMs),
    layoutSettleMs: Math.min(SELECTION_DEFAULTS.layoutSettleMs, layoutIntervalMs / 2),
  }
}
