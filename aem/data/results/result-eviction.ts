import type { Log } from '../../../overlay/contract/index.ts'
import { Semaphore } from '../../../overlay/index.ts'
import { HANDOVER_MS_MAX, type UnitId } from '../../protocol/index.ts'

/** The pause after a failed hand-over. Each attempt reads all of a unit's results. */
const RETRY_MS = 5 * 60_000
/** How long another node's confirmation counts. That node may delete the backup later, to make room. */
const CONFIRMED_MS = 30_000
const UNITS_AT_ONCE = 4

/** `moved` and `abandoned` results may be deleted. `refused` ones wait for a node that takes them. */
export type EvictionState = 'moving' | 'moved' | 'refused' | 'abandoned'

export interface ResultEvictionDependencies {
  /** Resolves once another node has all logs and results in a finished unit's directory. */
  handOver(unitId: UnitId): Promise<void>
  onMoved(): void
  nowMs(): number
  readonly log: Pick<Log, 'warn'>
}

interface Eviction {
  isBusy: boolean
  /** When the last attempt ended. */
  triedMs: number
  /** When the current series of failed attempts began. */
  refusedMs?: number | undefined
}

/** Moves the results that the disk limit has no room for to other nodes, before they are deleted. */
export class ResultEviction {
  readonly #dependencies: ResultEvictionDependencies
  readonly #evictions = new Map<UnitId, Eviction>()
  readonly #permits = new Semaphore(UNITS_AT_ONCE)

  constructor(dependencies: ResultEvictionDependencies) {
    this.#dependencies = dependencies
  }

  /** The number of units that wait for a node that takes their results. */
  get refusedCount(): number {
    return [...this.#evictions.values()].filter(({ refusedMs }) => refusedMs !== undefined).length
  }

  /** Returns the state of a unit that must go, and starts a hand-over in the background if one is due. */
  request(unitId: UnitId): EvictionState {
    const eviction = this.#evictions.get(unitId) ?? { isBusy: false, triedMs: -Infinity }
    this.#evictions.set(unitId, eviction)
    const { isBusy, triedMs, refusedMs } = eviction
    const ageMs = this.#dependencies.nowMs() - triedMs
    if (!isBusy) {
      if (refusedMs === undefined && ageMs < CONFIRMED_MS) return 'moved'
      if (refusedMs !== undefined && triedMs - refusedMs >= HANDOVER_MS_MAX) return 'abandoned'
      if (refusedMs === undefined || ageMs >= RETRY_MS) void this.#attempt(unitId, eviction)
    }
    return refusedMs === undefined ? 'moving' : 'refused'
  }

  /** Forgets all other units, so that their time starts again if they must go later. */
  retain(unitIds: ReadonlySet<UnitId>): void {
    for (const [unitId, { isBusy }] of this.#evictions)
      if (!isBusy && !unitIds.has(unitId)) this.#evictions.delete(unitId)
  }

  async #attempt(unitId: UnitId, eviction: Eviction): Promise<void> {
    const { handOver, onMoved, nowMs, log } = this.#dependencies
    eviction.isBusy = true
    try {
      await this.#permits.run(() => handOver(unitId))
      eviction.refusedMs = undefined
      onMoved()
    } catch (error) {
      if (eviction.refusedMs === undefined)
        log.warn({ unit: unitId, error }, 'no node takes the results that exceed the disk limit; will retry')
      eviction.refusedMs ??= nowMs()
    }
    eviction.triedMs = nowMs()
    eviction.isBusy = false
  }
}
