import type { Runtime } from '../../../overlay/index.ts'
import type { UnitOrder } from '../model/index.ts'
import type { SlotGrant } from '../quota/index.ts'
import type { UnitGrants } from './unit-grants.ts'
import type { UnitRecord } from './unit-record.ts'

/**
 * Other jobs under the same quota poll the ledger once a second, and no worker knows of them. So all sessions give their
 * grants back for `QUOTA_REST_MS` in each period, at the same time by their wall clocks.
 */
const QUOTA_PERIOD_MS = 10_000
const QUOTA_REST_MS = 1_100

export interface SlotHost {
  readonly grants: UnitGrants | undefined
  /** Returns how many more units of this size the node has room for. */
  roomFor(order: UnitOrder): number
  /** Starts elements while there is room. */
  fill(): void
}

/** The right to run one element at a time. */
export interface Slot {
  readonly grant?: SlotGrant | undefined
}

/** Keeps a session within its part of the array's concurrency limit, and within its owner's quotas. */
export class RangeSlots {
  /** How many slots the controller has granted. */
  limit: number
  readonly #runtime: Runtime
  readonly #host: SlotHost
  #takenCount = 0
  /** The running units that have left the session. Each keeps its slot until the controller counts the unit itself. */
  readonly #leaving = new Set<UnitRecord>()
  /** The quota grants that no element is using, including one that is requested or refused. */
  #spare: SlotGrant[] = []
  #isClosed = false

  constructor(limit: number, runtime: Runtime, host: SlotHost) {
    this.limit = limit
    this.#runtime = runtime
    this.#host = host
  }

  /** Takes a slot for an element. If that needs another quota grant, requests it and returns undefined. */
  take(order: UnitOrder): Slot | undefined {
    if (this.#takenCount >= this.limit) return undefined
    const { grants } = this.#host
    const slot = grants?.applies(order) ? this.#takeGrant(order, grants) : {}
    if (slot) this.#takenCount++
    return slot
  }

  putBack({ grant }: Slot): void {
    this.#takenCount--
    if (grant?.isUsable && !this.#isResting) this.#spare.push(grant)
    else grant?.release()
  }

  /** Lets a running unit take its slot with it. */
  handOver(unit: UnitRecord): void {
    this.#leaving.add(unit)
    this.#host.grants?.takeOverSlot(unit)
  }

  /** Gives up the slots that the node cannot use, and returns what to tell the controller. */
  review(order: UnitOrder): { readonly heldCount: number; readonly wantedCount: number } {
    for (const unit of this.#leaving) {
      if (!unit.hasEnded && unit.reportedNumber === 0) continue
      this.#leaving.delete(unit)
      this.#takenCount--
      this.limit--
    }
    for (const grant of this.#spare) if (grant.isAnswered) grant.release()
    this.#spare = this.#spare.filter(({ isAnswered }) => !isAnswered)
    const wantedCount = Math.max(1, this.#takenCount + this.#host.roomFor(order))
    if (this.limit === Infinity) return { heldCount: this.#takenCount, wantedCount }
    this.limit = Math.min(this.limit, wantedCount)
    return { heldCount: Math.max(this.limit, this.#takenCount), wantedCount }
  }

  close(): void {
    this.#isClosed = true
    for (const grant of this.#spare.splice(0)) grant.release()
  }

  get #isResting(): boolean {
    return this.#isClosed || this.#runtime.wallMs % QUOTA_PERIOD_MS < QUOTA_REST_MS
  }

  #takeGrant(order: UnitOrder, grants: UnitGrants): Slot | undefined {
    if (this.#isResting || grants.isSettling) return undefined
    const grant = this.#spare.find(({ isUsable }) => isUsable)
    if (grant) {
      this.#spare = this.#spare.filter((other) => other !== grant)
      return { grant }
    }
    if (this.#spare.length === 0 && this.#host.roomFor(order) > 0)
      this.#spare.push(grants.requestSlot(order, QUOTA_PERIOD_MS, this.#host.fill))
    return undefined
  }
}
