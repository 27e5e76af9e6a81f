import { Mutex, RoostError, type PeerId, type Plain, type Runtime } from '../../../overlay/index.ts'
import { Waker, RecentRequests, type JobId, type Sleep, type UnitId } from '../base/index.ts'
import {
  applyEvent,
  jobNotFound,
  mayHoldLease,
  viewOf,
  type CopyHealth,
  type JobEvent,
  type JobEventPayload,
  type JobView,
  type JobUpdate,
  type UnitView,
} from '../model/index.ts'
import type { JobStore, KeyedJob } from '../ports/index.ts'
import { expiryMsOf, ExtendedLeases, lengthMsOf } from './extended-leases.ts'

/** Chooses the event to log for a job in the given state, or undefined if none applies any more. */
export type Decision = (view: JobView) => JobEventPayload | undefined

/** One job at its controller: the state derived from its durable log, and the wakers of the tasks that work on it. */
export class ControlledJob {
  readonly id: JobId
  /** The signed submission, which each worker verifies before it confirms a unit. */
  readonly statement: NonNullable<Plain>
  readonly #body: Plain
  readonly #store: ControlledJobPorts['store']
  readonly #runtime: Runtime
  readonly #onEvent: (event: JobEvent, view: JobView) => void
  readonly #mutex = new Mutex()
  readonly #sleep: Sleep
  #view: JobView
  #isRetired = false
  /** For an array element: whether its worker is invited to lease ranges of the array. */
  offersRanges = false
  /** For an array element: its array. */
  array: ControlledJob | undefined
  /** Whether an update is being decided. Neither the job nor its elements are placed meanwhile. */
  isUpdating = false
  /** The number of placements in progress for the job or its elements. An update waits for them. */
  placingCount = 0
  /** Set while an element that has left a range must wait for room under its array's concurrency limit. */
  isOverLimit = false
  /** For a service: the last reported health in each slot. */
  health: Map<number, CopyHealth & { readonly unitId: UnitId }> | undefined
  /** What each unit's node was last told about its suspension. */
  suspensions: Map<UnitId, { readonly isOn: boolean; isConfirmed: boolean }> | undefined
  /** Wakes the placement loop. */
  readonly placing: Waker
  /** Wakes the checkpoint loop, or a service's supervision. */
  readonly saving: Waker
  /** Deduplicates the events sent by units. */
  readonly sent = new RecentRequests()
  /** Wakers for the unit monitors, by unit index. */
  readonly following: Waker[]
  /**
   * When each unit's lease was last renewed. Unless the lease is closed, it starts at the load time, which is later than any
   * lease from an earlier controller.
   */
  readonly #leasedMs: number[]
  /** Created on first use, because most jobs end before they need it. */
  #extended: ExtendedLeases | undefined
  /** The units whose loss may be in the log although its write has failed. Their leases must not be renewed. */
  #losing: Set<UnitId | undefined> | undefined

  /** `view` is the state after `events`, if the caller has derived it already. */
  constructor(events: readonly JobEvent[], { store, runtime, sleep, onEvent }: ControlledJobPorts, view?: JobView) {
    const [first] = events
    if (first?.type !== 'submitted' || first.statement === undefined)
      throw new TypeError('a job log must start with a signed submission')
    this.#view = view ?? viewOf(events)!
    this.id = first.jobId
    this.statement = first.statement
    this.#body = first.body
    this.#store = store
    this.#runtime = runtime
    this.#onEvent = onEvent
    this.placing = new Waker(sleep)
    this.saving = new Waker(sleep)
    this.#sleep = sleep
    this.following = this.#view.units.map(() => new Waker(sleep))
    const { units, hasExtendedLeases } = this.#view
    const grantedMs = (index: number): number =>
      (units[index]!.isLeaseClosed && store.leaseClosedMs?.(this.id, index)) || runtime.nowMs
    // A closed lease may have had less left than a whole one.
    this.#leasedMs = units.map(({ index, isLeaseClosed, leaseMs = 0, leaseMsMax = 0 }) =>
      isLeaseClosed ? grantedMs(index) - Math.max(0, leaseMs - leaseMsMax) : runtime.nowMs,
    )
    if (hasExtendedLeases) this.#extended = new ExtendedLeases(this.#view, grantedMs)
  }

  /** What the log says about the units' leases, if it says anything. */
  get extended(): Pick<ExtendedLeases, 'boundMs'> | undefined {
    return this.#extended
  }

  get view(): JobView {
    return this.#view
  }

  /** The latest signed update. An element's copy of its array's update has no statement of its own. */
  get signedUpdate(): NonNullable<Plain> | undefined {
    const { update } = this.#view
    return update && (update.statement ?? this.array?.view.update?.statement)
  }

  get keyed(): KeyedJob {
    const { owner, wraps = [] } = (this.array ?? this).view
    return { owner, body: this.#body, statement: this.statement, update: this.signedUpdate, wraps }
  }

  /** The array's update, if this element has yet to log it. An element that was updated by itself keeps its own. */
  get missedUpdate(): JobUpdate | undefined {
    const [own, latest] = [this.#view.update, this.array?.view.update]
    if (!latest || own?.statement !== undefined || own?.wish === latest.wish) return undefined
    const { type, revision, changes, by, wish } = latest
    return { type, revision, changes, by, wish }
  }

  /**
   * Evaluates the decisions in order and appends their events in one write. Calls are serialised. Resolves, once the
   * write is durable, to whether there was any event. If the write fails, the state is unchanged, and the next append
   * reuses the event numbers.
   */
  append(...decisions: readonly Decision[]): Promise<boolean> {
    return this.#mutex.run(async () => {
      const atMs = Math.floor(this.#runtime.wallMs)
      const steps: { readonly event: JobEvent; readonly view: JobView }[] = []
      let view = this.#view
      for (const decide of decisions) {
        const payload = decide(view)
        if (!payload) continue
        const event: JobEvent = { ...payload, number: (view.logLength ?? view.lastNumber) + 1, atMs }
        view = applyEvent(view, event)
        steps.push({ event, view })
        if (event.type === 'unit-lost') (this.#losing ??= new Set()).add(view.units[event.unit]?.unitId)
        if (event.type === 'leased')
          (this.#extended ??= new ExtendedLeases(this.#view, () => this.#runtime.nowMs)).noteWriting(event, view)
      }
      if (steps.length === 0) return false
      if (this.#isRetired) throw jobNotFound(this.id)
      await this.#store.append(
        this.id,
        steps.map(({ event }) => event),
      )
      for (const step of steps) this.#take(step)
      return true
    })
  }

  /** Runs work that relies on the job's state, during which nothing is appended. */
  whileUnchanged<Result>(work: (view: JobView) => Promise<Result>): Promise<Result> {
    return this.#mutex.run(() => work(this.#view))
  }

  /** Runs `remove` after any write that is under way. Later appends fail, since they would start a log without a job. */
  retire(remove: () => Promise<void>): Promise<void> {
    this.#isRetired = true
    return this.#mutex.run(remove)
  }

  #take({ event, view }: { readonly event: JobEvent; readonly view: JobView }): void {
    if (event.type === 'leased') this.#extended!.noteLogged(event, view)
    this.#view = view
    this.#trackNewUnits()
    if (event.type === 'unit-lost') this.#losing?.delete(view.units[event.unit]?.unitId)
    // Every worker has confirmed by now, so its lease started no later than this.
    if (event.type === 'placed') this.#leasedMs.fill(this.#runtime.nowMs)
    if (event.type === 'joined') for (const index of event.units) this.#leasedMs[index] = this.#runtime.nowMs
    if (view.logLength === undefined) this.#onEvent(event, view)
  }

  /**
   * Renews a unit's lease, for up to `wantedMs` if the log allows that. Returns the length, or undefined if the unit is
   * no longer wanted. This is serialised with appends, so a unit cannot be both renewed and declared lost. Throws if a closed
   * lease cannot be reopened.
   */
  async renew(
    { index, unitId, node }: { index: number; unitId: UnitId; node: PeerId },
    wantedMs: number,
  ): Promise<number | undefined> {
    const entitled = (view: JobView): UnitView | undefined => {
      const unit = view.units[index]
      const isCurrent = unit?.unitId === unitId && unit.node === node && !this.#losing?.has(unitId)
      return isCurrent && mayHoldLease(view, unit) ? unit : undefined
    }
    if (this.#extended?.isClosed(unitId))
      await this.append((view) => {
        const unit = entitled(view)
        // An earlier lease may still be longer than the wanted one.
        const leftMs = lengthMsOf(this.leaseEndsMs(index) - this.#runtime.nowMs)
        return unit && { type: 'leased', units: [index], leaseMs: Math.ceil(Math.max(unit.leaseMs!, leftMs, wantedMs)) }
      })
    return this.#mutex.run(async () => {
      const unit = entitled(this.#view)
      if (!unit) return undefined
      if (this.#extended?.isClosed(unitId)) throw new RoostError('BUSY', 'the lease has just been closed')
      const { nowMs } = this.#runtime
      this.#leasedMs[index] = nowMs
      return Math.max(unit.leaseMs ?? 0, this.#extended?.grant(unitId, wantedMs, nowMs) ?? 0)
    })
  }

  /** Returns when a unit's lease was last renewed, or when this controller loaded the job if that was later. */
  renewedMs(index: number): number {
    return this.#leasedMs[index]!
  }

  /** Returns when a unit will certainly have stopped without another renewal, or `Infinity` if it has no lease. */
  leaseEndsMs(index: number): number {
    const { leaseMs = Infinity, unitId } = this.#view.units[index] ?? {}
    return Math.max(this.#leasedMs[index]! + expiryMsOf(leaseMs), this.#extended?.endsMs(unitId) ?? -Infinity)
  }

  /** Adds a waker and a lease time for each new unit. */
  #trackNewUnits(): void {
    while (this.following.length < this.#view.units.length) {
      this.following.push(new Waker(this.#sleep))
      this.#leasedMs.push(this.#runtime.nowMs)
    }
  }

  /** Wakes every task that works on this job. */
  wakeAll(): void {
    this.placing.wake()
    this.saving.wake()
    this.wakeMonitors()
  }

  /** Wakes the unit monitors, which may have new commands to send. */
  wakeMonitors(): void {
    for (const waker of this.following) waker.wake()
  }

  /** Wakes the monitors of the units on one node. */
  wakeMonitorsAt(node: PeerId): void {
    for (const unit of this.#view.units) if (unit.node === node) this.following[unit.index]!.wake()
  }
}

export interface ControlledJobPorts {
  readonly store: Pick<JobStore, 'append' | 'leaseClosedMs'>
  readonly runtime: Runtime
  readonly sleep: Sleep
  readonly onEvent: (event: JobEvent, view: JobView) => void
}
