import { EXPIRY_GAP_MS, KEEP_MS, type UnitId } from '../base/index.ts'
import { inBackground, type JobPorts, type JobContext } from '../ports/index.ts'

/** The most ended units that keep their sandbox and output; beyond it the oldest go before their time. Each is a log to read when the daemon starts. */
export const UNITS_KEPT_COUNT_MAX = 20_000
/** How many of them stay in memory at least, for a controller that still asks: it may want the sandbox of one saved. */
export const UNITS_RECENT_COUNT = 1_000
/** So many go together: that costs little more than one. */
export const UNITS_FORGOTTEN_COUNT = 50

/**
 * Units of which all is told, and what they have left: it stays for a set time. All but the most recent are *shelved*: their log and directory are
 * on the disk, and in memory is no more than their id, so that many of them make nothing slow or large.
 */
export class UnitRetention {
  readonly #context: JobContext
  readonly #ports: UnitRetentionPorts
  readonly #drop: (unitId: UnitId) => void
  /** Until when each stays, by the steady clock; the oldest first. */
  #untilMs = new Map<UnitId, number>()
  /** Those that are not shelved. */
  #recent: UnitId[] = []
  #isExpiring = false

  /** `drop` takes a unit out of the node's memory. */
  constructor(context: JobContext, ports: UnitRetentionPorts, drop: (unitId: UnitId) => void) {
    this.#context = context
    this.#ports = ports
    this.#drop = drop
  }

  has(unitId: UnitId): boolean {
    return this.#untilMs.has(unitId)
  }

  /** All was told of it just now. */
  add(unitId: UnitId): void {
    if (this.has(unitId)) return
    this.restore(unitId, this.#context.runtime.nowMs)
    if (this.#untilMs.size > UNITS_KEPT_COUNT_MAX) void this.#forget(this.#oldest())
    this.#watch()
  }

  /** One of an earlier life, in any order; none is forgotten before `resume`. */
  restore(unitId: UnitId, sinceMs: number): void {
    this.#untilMs.set(unitId, sinceMs + (this.#ports.keepMs ?? KEEP_MS))
    if (this.#recent.push(unitId) < UNITS_RECENT_COUNT + UNITS_FORGOTTEN_COUNT) return
    this.#recent.sort((one, other) => this.#untilMs.get(one)! - this.#untilMs.get(other)!)
    for (const old of this.#recent.splice(0, UNITS_FORGOTTEN_COUNT)) {
      this.#drop(old)
      this.#ports.launcher.unload?.(old)
    }
  }

  /** Once the launcher, too, knows what an earlier life left. */
  resume(): void {
    this.#untilMs = new Map([...this.#untilMs].sort(([, one], [, other]) => one - other))
    this.#watch()
  }

  #watch(): void {
    if (this.#isExpiring) return
    this.#isExpiring = true
    inBackground(this.#context, this.#context.runtime.self, this.#expire())
  }

  /** One sleep for all, until the time of the oldest is over. */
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

  /** What cannot be removed keeps its log, and is tried again in the next life. */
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
