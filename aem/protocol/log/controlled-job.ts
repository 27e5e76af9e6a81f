import { Mutex, type PeerId, type Plain, type Runtime } from '../../../overlay/index.ts'
import {
  LEASE_DRIFT_SHARE,
  LEASE_STOP_MS,
  Waker,
  RecentRequests,
  type JobId,
  type Sleep,
  type UnitId,
} from '../base/index.ts'
import { applyEvent, isUnitWanted, viewOf, type JobEvent, type JobEventPayload, type JobView } from '../model/index.ts'
import type { JobStore } from '../ports/index.ts'

/** What is to be written about a job that stands so; nothing where it does not apply any more. */
export type Decision = (view: JobView) => JobEventPayload | undefined

/** One job at its controller: its view as far as the log is durable, and who waits for something about it. */
export class ControlledJob {
  readonly id: JobId
  /** What the user signed: shown to every node that is asked to confirm a unit. */
  readonly statement: NonNullable<Plain>
  readonly #store: Pick<JobStore, 'append'>
  readonly #runtime: Runtime
  readonly #onEvent: (event: JobEvent, view: JobView) => void
  readonly #mutex = new Mutex()
  readonly #sleep: Sleep
  #view: JobView
  /** Wakes who looks for nodes for it. */
  readonly placing: Waker
  /** Wakes who makes its checkpoints. */
  readonly saving: Waker
  /** Events that units have sent. */
  readonly sent = new RecentRequests()
  /** Wake who follow its units. */
  readonly following: Waker[]
  /** When the lease of each unit was renewed for the last time. What an earlier life has granted began before this one. */
  readonly #leasedMs: number[]

  constructor(events: readonly JobEvent[], { store, runtime, sleep, onEvent }: ControlledJobPorts) {
    const [first] = events
    if (first?.type !== 'submitted' || first.statement === undefined)
      throw new TypeError('a job log must start with a signed submission')
    this.#view = viewOf(events)!
    this.id = first.jobId
    this.statement = first.statement
    this.#store = store
    this.#runtime = runtime
    this.#onEvent = onEvent
    this.placing = new Waker(sleep)
    this.saving = new Waker(sleep)
    this.#sleep = sleep
    this.following = this.#view.units.map(() => new Waker(sleep))
    this.#leasedMs = this.#view.units.map(() => runtime.nowMs)
  }

  get view(): JobView {
    return this.#view
  }

  /**
   * Appends what each of `decisions` says about the job as it stands then, or nothing; all in one write, and one caller at a time. Resolves to whether
   * there was something, when that is durable. Where the store fails nothing has happened as far as anybody here knows, and what is appended next takes
   * the numbers of what may have landed.
   */
  append(...decisions: readonly Decision[]): Promise<boolean> {
    return this.#mutex.run(async () => {
      const atMs = Math.floor(this.#runtime.wallMs)
      const steps: { readonly event: JobEvent; readonly view: JobView }[] = []
      let view = this.#view
      for (const decide of decisions) {
        const payload = decide(view)
        if (!payload) continue
        const event: JobEvent = { ...payload, number: view.lastNumber + 1, atMs }
        view = applyEvent(view, event)
        steps.push({ event, view })
      }
      if (steps.length === 0) return false
      await this.#store.append(
        this.id,
        steps.map(({ event }) => event),
      )
      for (const step of steps) this.#take(step)
      return true
    })
  }

  #take({ event, view }: { readonly event: JobEvent; readonly view: JobView }): void {
    this.#view = view
    this.#trackNewUnits()
    // Every node has confirmed by now, and counts from then.
    if (event.type === 'placed') this.#leasedMs.fill(this.#runtime.nowMs)
    if (event.type === 'joined') for (const index of event.units) this.#leasedMs[index] = this.#runtime.nowMs
    this.#onEvent(event, view)
  }

  /**
   * Renews the lease of a unit that its node runs; false where it is not wanted there any more. In turn with what is appended, so that a unit is
   * either lost or leased.
   */
  renew({ index, unitId, node }: { index: number; unitId: UnitId; node: PeerId }): Promise<boolean> {
    return this.#mutex.run(async () => {
      const unit = this.#view.units[index]
      const isWanted = unit?.unitId === unitId && unit.node === node && isUnitWanted(this.#view, unit)
      if (isWanted) this.#leasedMs[index] = this.#runtime.nowMs
      return isWanted
    })
  }

  /** When a unit has surely ended whose node is not heard of any more; never where it has no lease. */
  leaseEndsMs(index: number): number {
    const leaseMs = this.#view.units[index]?.leaseMs ?? Infinity
    return this.#leasedMs[index]! + leaseMs * (1 + LEASE_DRIFT_SHARE) + LEASE_STOP_MS
  }

  /** For units that have come. */
  #trackNewUnits(): void {
    while (this.following.length < this.#view.units.length) {
      this.following.push(new Waker(this.#sleep))
      this.#leasedMs.push(this.#runtime.nowMs)
    }
  }

  /** Everybody who waits for something about this job looks again. */
  wakeAll(): void {
    this.placing.wake()
    this.saving.wake()
    this.wakeMonitors()
  }

  /** Who follow its units, which may have to be told something. */
  wakeMonitors(): void {
    for (const waker of this.following) waker.wake()
  }

  /** Of those, who follow a unit on this node. */
  wakeMonitorsAt(node: PeerId): void {
    for (const unit of this.#view.units) if (unit.node === node) this.following[unit.index]!.wake()
  }
}

export interface ControlledJobPorts {
  readonly store: Pick<JobStore, 'append'>
  readonly runtime: Runtime
  readonly sleep: Sleep
  readonly onEvent: (event: JobEvent, view: JobView) => void
}
