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
  type Assignment,
  type JournaledOutcome,
  type CopyPermit,
} from '../model/index.ts'
import type { UnitStore, RangeJournal } from '../ports/index.ts'
import type { SlotGrant } from '../quota/index.ts'

/** An uptime of 30 years. A shim that was started with a deadline always needs one. */
const NEVER_MS = 1e12

/** One unit on a worker: its durable log, and the state of the tasks that work on it. */
export class UnitRecord {
  readonly id: UnitId
  readonly #store: UnitStore
  readonly #runtime: Runtime
  readonly #mutex = new Mutex()
  #status: UnitStatus
  /** The events that have taken effect but are not in the store. */
  #deferred: UnitEvent[] = []
  #journal: RangeJournal | undefined
  /** The unit's log without the order, which leaves a few small events. */
  readonly unitEvents: ReportedEvent[]
  /** The number of the last event that the controller has acknowledged. */
  reportedNumber = 0
  /** Wakes the reporting loop. */
  readonly reporting: Waker
  isReporting = false
  /** Whether a range session reports for this unit. */
  isBatched = false
  /** The quota grant that the unit shares with other elements of its session. */
  slotGrant: SlotGrant | undefined
  /** The unit's assignment, if it came with an invitation to lease ranges. */
  invitation: Assignment | undefined
  /** The signed usage record, cached until the controller has acknowledged it. */
  usageRecord: UsageRecord | undefined
  /** When the lease expires, by `Launcher.uptimeMs`. Unknown after a restart, until the next renewal. */
  leasedUntilMs: number | undefined
  /** How much longer the latest lease is than the order says. */
  extensionMs = 0
  /** When the quota grant ends, by the same clock. Also unknown after a restart. */
  grantedUntilMs: number | undefined = Infinity
  /** Whether the origin controls the unit outside its replicated log, as far as this daemon run knows. */
  isInterim: boolean
  /** A longer time limit that is being written, which the node's calendar must already respect. 0 means none. */
  extendingMs: number | undefined
  /** The last signal that was sent on request, as far as this daemon run knows. */
  lastSignal: string | undefined
  /** The log position of the last request to suspend or resume the unit. An earlier one may still arrive. */
  suspensionAsOf = 0
  isKilling = false
  /** Whether the unit has lost its lease or its resources, so that it cannot have a long grace period. */
  isEvicted = false
  /** When the machine's owner cuts the unit's grace period short, in monotonic time. */
  killByMs: number | undefined
  /** Whether the controller has told this daemon run that the copy of a standby service is the active one. */
  isActivated = false
  /** For a copy of a service: the latest proof that this node runs it. */
  permit: CopyPermit | undefined
  isSampled = false
  isWatched = false
  /** Whether the process has exited and the exit is being handled. */
  isEnding = false
  /** The metrics that the unit's programs have reported in this daemon run. */
  metrics: Attributes = {}
  /** Deduplicates signal requests. */
  readonly signalled = new RecentRequests()
  /** The last requested checkpoint and its outcome. */
  saving: { readonly checkpoint: number; readonly isFinal?: boolean; outcome: JobReply | undefined } | undefined
  /** Until when the controller is expected to ask for the last files of a unit that must leave, in monotonic time. */
  finalCopyDueMs: number | undefined
  /** The last copy in which a program that saves its progress had changed its files, in monotonic time. */
  lastChange: { readonly snapshot: string; readonly atMs: number } | undefined
  /** Whether the unit is suspended for a checkpoint. Other suspend and resume requests are refused meanwhile. */
  isBeingPacked = false
  /** Whether the program has been signalled to write its state for a checkpoint, and still has time to do so. */
  isWritingState = false
  /** Whether the unit is suspended for the machine's owner. */
  isPaused = false
  /** Whether the controller is known not to want the unit any more. */
  isGivenUp = false
  /** When the controller first acknowledged the unit's eviction. */
  evictionNotedMs: number | undefined
  /** When the controller last accepted a request to migrate the unit. */
  moveAskedMs: number | undefined

  constructor(events: readonly UnitEvent[], store: UnitStore, runtime: Runtime, sleep: Sleep) {
    this.#status = events.reduce<UnitStatus | undefined>(applyUnitEvent, undefined)!
    this.id = this.#status.order.unitId
    this.isInterim = this.#status.order.isInterim === true
    this.#store = store
    this.#runtime = runtime
    this.unitEvents = events.filter((event) => event.type !== 'retimed').map(toReportedEvent)
    this.reporting = new Waker(sleep)
  }

  get status(): UnitStatus {
    return this.#status
  }

  get order(): UnitOrder {
    return this.#status.order
  }

  /** The deadline for the unit's shim: the earlier of its lease and its grant. Undefined if it has none or is unknown. */
  get deadlineMs(): number | undefined {
    const { leaseMs, hasQuotaLease } = this.order
    const unleasedMs = hasQuotaLease ? NEVER_MS : undefined
    const leasedMs = leaseMs === undefined ? unleasedMs : this.leasedUntilMs
    if (leasedMs === undefined || this.grantedUntilMs === undefined) return undefined
    return Math.min(leasedMs, this.grantedUntilMs)
  }

  get hasEnded(): boolean {
    return hasEnded(this.#status)
  }

  /** The journal that stands in for the unit's log, until `flush`. */
  get journal(): RangeJournal | undefined {
    return this.#journal
  }

  /** Notes that the events given to the constructor are not in the store. With a journal, later ones stay out too. */
  defer(events: readonly UnitEvent[], journal?: RangeJournal): void {
    this.#deferred = [...events]
    this.#journal = journal
  }

  /** Writes the deferred events, which makes a journaled unit an ordinary one. */
  flush(): Promise<void> {
    return this.#mutex.run(() => this.#write([]))
  }

  /** Ends a unit that is still journaled. It takes the journal's times, so that recovery derives the same usage record. */
  endAs(outcome: JournaledOutcome): Promise<void> {
    return this.#mutex.run(async () => {
      if (!this.#journal) return
      this.#deferred = leasedEventsOf(this.order, outcome.startedAtMs, outcome)
      this.#status = this.#deferred.reduce(applyUnitEvent, this.#status)
      this.unitEvents.splice(
        0,
        Infinity,
        ...this.#deferred.filter((event) => event.type !== 'retimed').map(toReportedEvent),
      )
    })
  }

  async #write(added: readonly UnitEvent[]): Promise<void> {
    const events = [...this.#deferred, ...added]
    this.#journal?.detach(this.id)
    // The log must not get an exit before the element's output and results are durable.
    const hadEnded = this.#journal?.outcomeOf(this.id) !== undefined
    if (hadEnded) await this.#journal?.sync()
    if (events.length > 0) await this.#store.append(this.id, events)
    // The unit may have been launched, and may even have ended, during the write.
    this.#journal?.detach(this.id)
    if (!hadEnded && this.#journal?.outcomeOf(this.id)) await this.#journal.sync()
    this.#journal?.settle([this.id])
    this.defer([])
  }

  /**
   * Appends the event that `decide` returns, if any, and resolves once it is durable. Calls are serialised. If the
   * write fails, the state is unchanged, and the next event reuses the number.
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
      // A batched unit's start is usually written with its exit. Recovery needs only `starting`.
      if (this.isBatched && event.type === 'started') this.#deferred.push(event)
      else await this.#write([event])
      this.#status = applyUnitEvent(this.#status, event)
      if (event.type !== 'retimed') this.unitEvents.push(toReportedEvent(event))
      this.reporting.wake()
      return true
    })
  }
}

/** Returns the log of a leased element up to its launch or, with `outcome`, up to its exit. */
export function leasedEventsOf(order: UnitOrder, atMs: number, outcome?: JournaledOutcome): UnitEvent[] {
  const events: UnitEvent[] = [
    { type: 'confirmed', order, number: 1, atMs },
    { type: 'starting', number: 2, atMs },
  ]
  if (!outcome) return events
  const { code, usage, empty, startedAtMs, endedAtMs } = outcome
  const end = { exit: { kind: 'exited', code }, usage, ...(empty.length > 0 && { empty }) } as const
  return [
    ...events,
    { type: 'started', number: 3, atMs: startedAtMs },
    { type: 'exited', ...end, number: 4, atMs: endedAtMs },
  ]
}

/** Returns whether a unit has ended, but its last files have yet to leave this node. */
export function awaitsFinalCopy({ hasEnded, saving, finalCopyDueMs }: UnitRecord, nowMs: number): boolean {
  if (!hasEnded || finalCopyDueMs === undefined) return false
  return nowMs < finalCopyDueMs || (saving !== undefined && saving.outcome === undefined)
}

/** Returns when the unit's process started, in Unix time. */
export function startOf({ unitEvents }: UnitRecord): number | undefined {
  return unitEvents.find(({ type }) => type === 'started')?.atMs
}

/** Converts a logged Unix time to monotonic time. A missing or future time becomes now. */
export function steadyMs({ nowMs, wallMs }: Pick<Runtime, 'nowMs' | 'wallMs'>, atMs = Infinity): number {
  return nowMs - Math.max(0, wallMs - atMs)
}
