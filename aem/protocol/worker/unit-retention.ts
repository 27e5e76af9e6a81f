import { EXPIRY_GAP_MS, KEEP_MS, type UnitId } from '../base/index.ts'
import { inBackground, type JobPorts, type JobContext } from '../ports/index.ts'

/**
 * The most finished units whose files are kept; beyond it the oldest are deleted early. Each adds a log to read at
 * start-up.
 */
export const UNITS_KEPT_COUNT_MAX = 20_000
/** How many finished units stay in memory, since a controller may still ask to checkpoint one. */
export const UNITS_RECENT_COUNT = 1_000
/** How many units are unloaded or deleted in one batch. */
export const UNITS_FORGOTTEN_COUNT = 50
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
  #isExpiring = false

  /** `drop` removes a unit from the worker's memory. */
  constructor(context: JobContext, ports: UnitRetentionPorts, drop: (unitId: UnitId) => void) {
    this.#context = context
    this.#ports = ports
    this.#drop = drop
  }

  has(unitId: UnitId): boolean {
    return this.#untilMs.has(unitId)
  }

  /** Starts the retention period of a unit that has just settled. */
  add(unitId: UnitId): void {
    if (this.has(unitId)) return
    this.restore(unitId, this.#context.runtime.nowMs)
    if (this.#untilMs.size > UNITS_KEPT_COUNT_MAX) void this.#forget(this.#oldest())
    this.#watch()
  }

  /** Adds a unit during recovery, in any order. Nothing is deleted before `resume`. */
  restore(unitId: UnitId, sinceMs: number): void {
    this.#untilMs.set(unitId, sinceMs + (this.#ports.keepMs ?? KEEP_MS))
    if (this.#recent.push(unitId) < UNITS_RECENT_COUNT + UNITS_FORGOTTEN_COUNT) return
    this.#recent.sort((one, other) => this.#untilMs.get(one)! - this.#untilMs.get(other)!)
    for (const old of this.#recent.splice(0, UNITS_FORGOTTEN_COUNT)) {
      this.#drop(old)
      this.#ports.launcher.unload?.(old)
    }
  }

  /** Starts expiring units. Call it after the launcher has recovered. */
  resume(): void {
    this.#untilMs = new Map([...this.#untilMs].sort(([, one], [, other]) => one - other))
    this.#watch()
  }

  /** Deletes a unit before it expires. Returns false if it has only just settled, or not at all. */
  async discard(unitId: UnitId): Promise<boolean> {
    const settledMs = (this.#untilMs.get(unitId) ?? Infinity) - (this.#ports.keepMs ?? KEEP_MS)
    if (this.#context.runtime.nowMs - settledMs < KEEP_MS_MIN) return false
    await this.#forget([unitId])
    return true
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

  #oldest(): UnitId[] {
    const oldest: UnitId[] = []
    for (const unitId of this.#untilMs.keys()) if (oldest.push(unitId) === UNITS_FORGOTTEN_COUNT) break
    return oldest
  }

  /** Deletes units. One whose files cannot be removed keeps its log, and is retried after a restart. */
  async #forget(unitIds: readonly UnitId[]): Promise<void> {
    const removals = unitIds.map(async (unitId) => {
      this.#untilMs.delete(unitId)
      this.#drop(unitId)
      await this.#ports.launcher.forget(unitId)
      await this.#ports.units.remove(unitId)
    })
    this.#recent = this.#recent.filter((unitId) => this.has(unitId))
    for (const [index, removal] of removals.entries()) inBackground(this.#context, unitIds[index]!, removal)
    await Promise.allSettled(removals)
  }
}

type UnitRetentionPorts = Pick<JobPorts, 'launcher' | 'units' | 'keepMs'>
