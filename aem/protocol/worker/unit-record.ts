import { Mutex, type Attributes, type Runtime } from '../../../overlay/index.ts'
import { Waker, RecentRequests, type Sleep, type UnitId } from '../base/index.ts'
import {
  applyUnitEvent,
  hasEnded,
  toReportedEvent,
  type JobReply,
  type UnitEvent,
  type UnitEventPayload,
  type ReportedEvent,
  type UnitOrder,
  type UnitStatus,
  type UsageRecord,
} from '../model/index.ts'
import type { UnitStore } from '../ports/index.ts'

/** One unit on its node: its log as far as it is durable, and what is under way for it. */
export class UnitRecord {
  readonly id: UnitId
  readonly #store: UnitStore
  readonly #runtime: Runtime
  readonly #mutex = new Mutex()
  #status: UnitStatus
  /** The log without its order: a handful of small events. */
  readonly unitEvents: ReportedEvent[]
  /** The number of the last event that the controller has taken. */
  reportedNumber = 0
  /** Wakes who reports its news. */
  readonly reporting: Waker
  isReporting = false
  /** Signed once, and kept from its end until that is told. */
  usageRecord: UsageRecord | undefined
  /** Until when it may run, by `Launcher.uptimeMs`; unknown after a restart, until its lease is renewed. */
  leasedUntilMs: number | undefined
  isKilling = false
  isSampled = false
  isWatched = false
  /** Its process is over, and what follows from that has begun. */
  isEnding = false
  /** What its programs say of themselves, in this life of the daemon. */
  metrics: Attributes = {}
  /** Signals that were passed on, by what asked for them. */
  readonly signalled = new RecentRequests()
  /** The last checkpoint that its controller asked for, and what came of it. */
  saving: { readonly checkpoint: number; outcome: JobReply | undefined } | undefined
  /** It stands still for that, and nobody else may stop it or let it go on. */
  isBeingPacked = false
  /** When its controller was asked to have it go on elsewhere, and did not refuse. */
  moveAskedMs: number | undefined

  constructor(events: readonly UnitEvent[], store: UnitStore, runtime: Runtime, sleep: Sleep) {
    this.#status = events.reduce<UnitStatus | undefined>(applyUnitEvent, undefined)!
    this.id = this.#status.order.unitId
    this.#store = store
    this.#runtime = runtime
    this.unitEvents = events.map(toReportedEvent)
    this.reporting = new Waker(sleep)
  }

  get status(): UnitStatus {
    return this.#status
  }

  get order(): UnitOrder {
    return this.#status.order
  }

  get hasEnded(): boolean {
    return hasEnded(this.#status)
  }

  /**
   * Appends what `decide` says about the unit as it stands then, or nothing; one decision at a time. Resolves when it is durable. Where the
   * store fails nothing has happened as far as anybody here knows, and the next event takes the number.
   */
  append(decide: (status: UnitStatus) => UnitEventPayload | undefined): Promise<boolean> {
    return this.#mutex.run(async () => {
      const payload = decide(this.#status)
      if (!payload) return false
      const event: UnitEvent = {
        ...payload,
        number: this.#status.lastNumber + 1,
        atMs: Math.floor(this.#runtime.wallMs),
      }
      await this.#store.append(this.id, [event])
      this.#status = applyUnitEvent(this.#status, event)
      this.unitEvents.push(toReportedEvent(event))
      this.reporting.wake()
      return true
    })
  }
}

/** When its process began, in Unix time. */
export function startOf({ unitEvents }: UnitRecord): number | undefined {
  return unitEvents.find(({ type }) => type === 'started')?.atMs
}

/** When something was that a log has in Unix time; now, where it has not been yet. */
export function steadyMs({ nowMs, wallMs }: Pick<Runtime, 'nowMs' | 'wallMs'>, atMs = Infinity): number {
  return nowMs - Math.max(0, wallMs - atMs)
}
