import type { Columns, Descriptor } from '../descriptor/index.ts'
import type { Runtime } from '../env/index.ts'
import {
  driftOf,
  isWorthMoving,
  layoutId,
  Popularity,
  proposeLayout,
  Sample,
  supersedes,
  type Layout,
  type LayoutChecker,
  type PopularitySummary,
} from '../layout/index.ts'
import type { CellGossip } from './cell-gossip.ts'
import type { SelectionOptions } from './options.ts'

/** This node's cells under one layout, in the order of its groupings. */
export interface Table {
  readonly id: number
  readonly layout: Layout
  readonly adoptedAtMs: number
  readonly cells: readonly CellGossip[]
}

/** The decision on a layout received from a peer. `leave` means to ignore it. */
export type Verdict =
  | { readonly type: 'take'; readonly layout: Layout }
  | { readonly type: 'refuse'; readonly reason: string }
  | { readonly type: 'leave' }

/**
 * Manages the active layouts. The previous layout answers queries while a new one fills, and is then retired. A sample
 * of the grid and the popularity of attributes decide when to propose a layout and whether a peer's is plausible.
 */
export class LayoutManager {
  readonly #checker: LayoutChecker
  readonly #options: SelectionOptions
  readonly #sample: Sample
  readonly #popularity = new Popularity()
  /** The tables of the known layouts, newest first. */
  #tables: readonly Table[] = []

  constructor(checker: LayoutChecker, options: SelectionOptions, columns?: Columns) {
    this.#checker = checker
    this.#options = options
    this.#sample = new Sample(columns)
  }

  get tables(): readonly Table[] {
    return this.#tables
  }

  get newest(): Table | undefined {
    return this.#tables[0]
  }

  get epoch(): number {
    return this.newest?.layout.epoch ?? 0
  }

  /** Returns the newest table that has had time to fill, or that was adopted late but is already complete. */
  tableForQueries({ nowMs, wallMs }: Runtime): Table | undefined {
    const { layoutSettleMs } = this.#options
    return this.#tables.find(
      ({ layout, adoptedAtMs, cells }) =>
        nowMs - adoptedAtMs >= layoutSettleMs ||
        (wallMs - layout.madeAtMs >= layoutSettleMs && cells.every((cell) => cell.isReady(nowMs))),
    )
  }

  /** Returns a recent random sample of the grid. */
  sampled(): readonly Descriptor[] {
    return this.#sample.descriptors()
  }

  observe(descriptor: Descriptor): void {
    this.#sample.add(descriptor)
  }

  /** Records a query on these lower-case attribute names. */
  notePopular(attributes: readonly string[]): void {
    this.#popularity.add(attributes)
  }

  learnPopular(summary: PopularitySummary): void {
    this.#popularity.merge(summary)
  }

  /** Returns the attribute popularity statistics, if there are any. */
  asked(): PopularitySummary | undefined {
    return this.#popularity.weight > 0 ? this.#popularity.summary() : undefined
  }

  /** Returns a new signed layout if one is due. Only a few random nodes propose one in each cycle. */
  propose(nodeCount: number, runtime: Runtime): Layout | undefined {
    const { newest } = this
    const { sampleCountMin, layoutRestMs, groupingCount, attributesPerGrouping } = this.#options
    if (this.#sample.count < sampleCountMin) return undefined
    if (newest !== undefined && runtime.nowMs - newest.adoptedAtMs < layoutRestMs) return undefined
    if (runtime.rng.real() * nodeCount >= PROPOSER_COUNT) return undefined
    if (newest !== undefined && !this.#isOutdated(newest)) return undefined
    const fields = {
      sample: this.#sample,
      popularity: this.#popularity,
      epoch: this.epoch + 1,
      current: newest?.layout,
      groupingCount,
      attributesPerGrouping,
    }
    const layout = proposeLayout(fields, runtime)
    return layout.groupings.length > 0 ? layout : undefined
  }

  /** Decides whether to adopt a layout. The higher epoch wins, and all nodes break ties in the same way. */
  evaluate(layout: Layout, runtime: Runtime): Verdict {
    if (this.newest !== undefined && !supersedes(layout, this.newest.layout)) return { type: 'leave' }
    const checked = this.#checker.check(layout, runtime)
    if (checked === undefined) return { type: 'refuse', reason: 'forged' }
    const reason = this.#faultOf(checked, runtime.nowMs)
    return reason === undefined ? { type: 'take', layout: checked } : { type: 'refuse', reason }
  }

  /** Adopts a layout. It replaces a rival with the same epoch, which has barely started to fill. */
  adopt(layout: Layout, cells: readonly CellGossip[], nowMs: number): void {
    const stays = this.#tables.filter((table) => table.layout.epoch < layout.epoch)
    const table = { id: layoutId(layout), layout, adoptedAtMs: nowMs, cells }
    this.#tables = [table, ...stays].slice(0, TABLE_COUNT_MAX)
  }

  /** Drops the previous layout after `layoutRetireMs`. Returns whether it did. */
  retire(nowMs: number): boolean {
    const [newest, ...older] = this.#tables
    if (newest === undefined || older.length === 0) return false
    if (nowMs - newest.adoptedAtMs < this.#options.layoutRetireMs) return false
    this.#tables = [newest]
    return true
  }

  #isOutdated({ layout, cells }: Table): boolean {
    const depth = Math.max(1, Math.min(...cells.map(({ grouping }) => grouping.depth)))
    return isWorthMoving(layout, this.#sample, this.#popularity, this.#options, depth)
  }

  /** Returns a reason to reject a layout that comes too soon, skips too many epochs or contradicts the local sample. */
  #faultOf(layout: Layout, nowMs: number): string | undefined {
    const { newest, epoch } = this
    const restMs = this.#options.layoutRestMs / 4
    if (newest !== undefined && layout.epoch > epoch && nowMs - newest.adoptedAtMs < restMs) return 'layout-too-soon'
    if (layout.epoch > (newest === undefined ? EPOCH_FIRST_MAX : epoch + EPOCH_LEAP_MAX)) return 'layout-epoch'
    const isSampled = this.#sample.count >= this.#options.sampleCountMin
    return isSampled && driftOf(layout, this.#sample) > DRIFT_MAX ? 'layout-unlikely' : undefined
  }
}

/** The expected number of proposals per cycle across the grid while a layout is due. */
const PROPOSER_COUNT = 4
/** How far a layout's epoch may be ahead of the current one. */
const EPOCH_LEAP_MAX = 16
/**
 * The highest epoch accepted for a node's first layout. No real grid reaches it, and it stops an attacker from using an
 * epoch too high to be superseded.
 */
const EPOCH_FIRST_MAX = 2 ** 31
/** The maximum difference between a layout and the local sample; see `driftOf`. */
const DRIFT_MAX = 0.3
/** The number of active layouts: the newest, and the one that answers queries while it fills. */
const TABLE_COUNT_MAX = 2
