import { EXPIRY_GAP_MS, JOB_ID_CHARS, submittedIdOf, type UnitId, type JobId } from '../base/index.ts'
import { LISTED_COUNT_MAX } from '../jobspec/index.ts'
import { inBackground, type WorkerPorts, type JobContext } from '../ports/index.ts'
import {
  ELEMENTS_SEPARATE_COUNT,
  UNITS_FORGOTTEN_COUNT,
  UNITS_KEPT_COUNT_MAX,
  UNITS_RECENT_COUNT,
} from './retention-limits.ts'

/** How long files are kept even if the disk limit is exceeded, so that a waiting client can fetch its results. */
const KEEP_MS_MIN = 60_000

/**
 * Keeps the files of settled units until they expire. All but the most recent are *unloaded*: their logs and
 * directories stay on disk, and only their ids stay in memory.
 */
export class UnitRetention {
  readonly #context: JobContext
  readonly #ports: UnitRetentionPorts
  readonly #drop: (unitId: UnitId) => void
  /** Each unit's monotonic expiry time, oldest first. */
  #untilMs = new Map<UnitId, number>()
  /** The units that are still in memory. */
  #recent: UnitId[] = []
  /** The kept elements of each array, oldest first. The first receives the merged ones. */
  readonly #elements = new Map<JobId, Set<UnitId>>()
  /** The entries of `#elements` in which a merge has succeeded. */
  readonly #merging = new WeakSet<Set<UnitId>>()
  /** The units beyond the limit whose results no other node has taken. */
  readonly #unreleased = new Set<UnitId>()
  #isExpiring = false
  #isMakingRoom = false

  /** `drop` removes a unit from the worker's memory. */
  constructor(context: JobContext, ports: UnitRetentionPorts, drop: (unitId: UnitId) => void) {
    this.#context = context
    this.#ports = ports
    this.#drop = drop
  }

  has(unitId: UnitId): boolean {
    return this.#untilMs.has(unitId)
  }

  /** Starts the retention period of a unit that has just settled. `elementsCount` is the size of its array. */
  add(unitId: UnitId, elementsCount = 0): void {
    if (this.has(unitId)) return
    this.restore(unitId, this.#context.runtime.nowMs)
    // Merging moves sandboxes, which breaks absolute links into them, so arrays that fit are left alone.
    if (elementsCount > LISTED_COUNT_MAX) this.#mergeOldest(this.#noteElement(unitId))
    if (this.#untilMs.size > UNITS_KEPT_COUNT_MAX) inBackground(this.#context, unitId, this.#makeRoom())
    this.#watch()
  }

  /** Adds a unit during recovery, in any order. Nothing is deleted before `resume`. */
  restore(unitId: UnitId, sinceMs: number): void {
    this.#untilMs.set(unitId, sinceMs + this.#ports.keepMs)
    if (this.#recent.push(unitId) < UNITS_RECENT_COUNT + UNITS_FORGOTTEN_COUNT) return
    this.#recent.sort((one, other) => this.#untilMs.get(one)! - this.#untilMs.get(other)!)
    for (const old of this.#recent.splice(0, UNITS_FORGOTTEN_COUNT)) {
      this.#drop(old)
      this.#ports.launcher.unload?.(old)
    }
  }

  /** Starts expiring units. Call it after the launcher has recovered. */
  resume(): void {
    this.#sortByExpiry()
    for (const unitId of this.#untilMs.keys()) this.#noteElement(unitId)
    for (const elements of this.#elements.values())
      if (elements.size >= ELEMENTS_SEPARATE_COUNT) this.#keepFirstLongest(elements)
    this.#sortByExpiry()
    this.#watch()
  }

  /** Deletes a unit before it expires. Returns false if it has only just settled, or not at all. */
  async discard(unitId: UnitId): Promise<boolean> {
    const settledMs = (this.#untilMs.get(unitId) ?? Infinity) - this.#ports.keepMs
    if (this.#context.runtime.nowMs - settledMs < KEEP_MS_MIN) return false
    await this.#forget([unitId])
    return true
  }

  /** Deletes the oldest units whose results are released. At twice the limit, the oldest go regardless. */
  async #makeRoom(): Promise<void> {
    const { releaseResults } = this.#ports
    if (!releaseResults) return this.#forget(this.#oldest())
    if (this.#isMakingRoom) return
    this.#isMakingRoom = true
    const isForced = this.#untilMs.size > 2 * UNITS_KEPT_COUNT_MAX
    const releases = this.#oldest(isForced ? undefined : this.#unreleased).map((unitId) =>
      releaseResults(unitId, { isForced }).then(
        () => this.#forget([unitId]),
        () => void this.#unreleased.add(unitId),
      ),
    )
    await Promise.all(releases)
    this.#isMakingRoom = false
  }

  /** Returns the kept elements of a unit's array, or undefined if it belongs to none. */
  #noteElement(unitId: UnitId): Set<UnitId> | undefined {
    if (unitId[JOB_ID_CHARS] !== '_') return undefined
    const elements = this.#elements.get(submittedIdOf(unitId)) ?? new Set()
    this.#elements.set(submittedIdOf(unitId), elements.add(unitId))
    return elements
  }

  /** Merges a batch of old elements, so that a large array displaces neither its own results nor those of other jobs. */
  #mergeOldest(elements: Set<UnitId> | undefined): void {
    if (!elements || elements.size <= ELEMENTS_SEPARATE_COUNT || elements.size % UNITS_FORGOTTEN_COUNT !== 0) return
    const [first = '', ...others] = elements
    for (const unitId of others.slice(0, elements.size - ELEMENTS_SEPARATE_COUNT)) {
      if (!this.#ports.launcher.merge?.(unitId, first)) continue
      this.#merging.add(elements)
      elements.delete(unitId)
      this.#untilMs.delete(unitId)
      inBackground(this.#context, unitId, this.#ports.units.remove(unitId))
    }
    // If nothing could be merged so far, the first element may have no files, so try the next one next time.
    if (this.#merging.has(elements)) this.#keepFirstLongest(elements)
    else elements.delete(first)
  }

  /** Keeps the element that holds the merged ones for as long as the array's newest. */
  #keepFirstLongest([first = '', ...others]: ReadonlySet<UnitId>): void {
    this.#untilMs.delete(first)
    this.#untilMs.set(first, this.#untilMs.get(others.at(-1)!)!)
  }

  #sortByExpiry(): void {
    this.#untilMs = new Map([...this.#untilMs].sort(([, one], [, other]) => one - other))
  }

  #watch(): void {
    if (this.#isExpiring) return
    this.#isExpiring = true
    inBackground(this.#context, this.#context.runtime.self, this.#expire())
  }

  /** Deletes units as they expire, using one timer for all of them. */
  async #expire(): Promise<void> {
    const { runtime, sleep } = this.#context
    while (this.#untilMs.size > 0) {
      const leftMs = this.#untilMs.values().next().value! - runtime.nowMs
      await sleep(leftMs > 0 ? leftMs + EXPIRY_GAP_MS : 0)
      await this.#forget(this.#oldest().filter((unitId) => this.#untilMs.get(unitId)! <= runtime.nowMs))
    }
    this.#isExpiring = false
  }

  #oldest(except?: ReadonlySet<UnitId>): UnitId[] {
    const oldest: UnitId[] = []
    for (const unitId of this.#untilMs.keys()) {
      if (!except?.has(unitId)) oldest.push(unitId)
      if (oldest.length === UNITS_FORGOTTEN_COUNT) break
    }
    return oldest
  }

  /** Deletes units. One whose files cannot be removed keeps its log, and is retried after a restart. */
  async #forget(unitIds: readonly UnitId[]): Promise<void> {
    const removals = unitIds.map(async (unitId) => {
      this.#untilMs.delete(unitId)
      this.#unreleased.delete(unitId)
      const elements = this.#elements.get(submittedIdOf(unitId))
      if (elements?.delete(unitId) && elements.size === 0) this.#elements.delete(submittedIdOf(unitId))
      this.#drop(unitId)
      await this.#ports.launcher.forget(unitId)
      await this.#ports.units.remove(unitId)
    })
    this.#recent = this.#recent.filter((unitId) => this.has(unitId))
    for (const [index, removal] of removals.entries()) inBackground(this.#context, unitIds[index]!, removal)
    await Promise.allSettled(removals)
  }
}

type UnitRetentionPorts = Pick<WorkerPorts, 'launcher' | 'units' | 'keepMs' | 'releaseResults'>
