import { Backoff } from '../../../overlay/index.ts'
import { FOLLOW_MS, PLACE_BACKOFF, QUEUED_EVENT_GAP_MS, shorten } from '../base/index.ts'
import type { ControlledJob, Decision } from '../log/index.ts'
import {
  compacted,
  isActive,
  isFinal,
  isOnStandby,
  replaced,
  runningUnits,
  vacanciesOf,
  type JobEventPayload,
  type JobView,
  type UnitView,
} from '../model/index.ts'
import type { Placer } from '../placement/index.ts'
import { inBackground, retryForever, unlessStopping, type JobContext, type NodesPort } from '../ports/index.ts'
import type { UnitMonitor } from './unit-monitor.ts'
import type { UnitReports } from './unit-reports.ts'
import type { WaitQueue } from './wait-queue.ts'

/** How often a service checks its time limit, its log's length and, without an active copy, its nodes. */
const REVIEW_MS = 5_000
/** The least time between two moves that spread copies. It limits the harm if the free node refuses them. */
const SPREAD_GAP_MS = 300_000

interface ServiceKeeperDependencies {
  readonly context: JobContext
  readonly nodes: NodesPort
  readonly placer: Placer
  readonly queue: WaitQueue
  readonly reports: UnitReports
  readonly monitor: UnitMonitor
}

/**
 * Keeps the copies of one service running, from its first placement until it is cancelled.
 *
 * In standby mode the job lease is the only election. A copy is `activated` only while the log has no active one, and
 * a copy stays active until its exit is logged, or its loss, which follows the end of its lease.
 */
export class ServiceKeeper {
  readonly #job: ControlledJob
  readonly #dependencies: ServiceKeeperDependencies
  #followedCount = 0
  #spreadMs = -Infinity

  constructor(job: ControlledJob, dependencies: ServiceKeeperDependencies) {
    this.#job = job
    this.#dependencies = dependencies
  }

  /** Resolves when the job has ended. */
  async run(): Promise<void> {
    await Promise.all([this.#supervise(), this.#fillSlots()])
  }

  /** Makes the decisions that must not wait for a placement. */
  async #supervise(): Promise<void> {
    const job = this.#job
    const { context, reports } = this.#dependencies
    while (!isFinal(job.view.state)) {
      while (this.#followedCount < job.view.units.length)
        inBackground(context, job.id, this.#follow(this.#followedCount++))
      await this.#log(
        (view) => this.#expired(view),
        (view) => this.#activated(view),
      )
      await this.#log(compacted, repeatedUpdate)
      if (job.view.cancelling) await reports.advance(job)
      await job.saving.wait(REVIEW_MS)
    }
  }

  /** Monitors one slot's copies, one after another. */
  async #follow(index: number): Promise<void> {
    const job = this.#job
    while (!isFinal(job.view.state)) {
      const { unitId } = job.view.units[index]!
      await this.#dependencies.monitor.follow(job, index)
      job.saving.wake()
      job.placing.wake()
      while (!isFinal(job.view.state) && job.view.units[index]?.unitId === unitId)
        await job.following[index]!.wait(FOLLOW_MS)
    }
  }

  async #fillSlots(): Promise<void> {
    const job = this.#job
    const { context, placer, queue } = this.#dependencies
    const backoff = new Backoff(context.runtime.rng, PLACE_BACKOFF)
    let loggedMs = -Infinity
    while (isActive(job.view)) {
      const restMs = this.#restMs()
      if (restMs > 0) {
        placer.leaveQueues(job)
        await job.placing.wait(Math.min(restMs, FOLLOW_MS))
        await this.#spread()
        continue
      }
      const { attempt } = job.view
      const reason = await queue.tryPlacing(job)
      if (job.view.attempt !== attempt) {
        placer.leaveQueues(job)
        backoff.reset()
        job.wakeAll()
        continue
      }
      if (reason !== undefined && context.runtime.nowMs - loggedMs >= QUEUED_EVENT_GAP_MS) {
        const delayed = { type: 'delayed', reason: shorten(reason) } as const
        await this.#log(({ growth }) => (growth && growth.reason !== delayed.reason ? delayed : undefined))
        loggedMs = context.runtime.nowMs
      }
      await queue.waitForTurn(job, await queue.enqueue(job, backoff, context.runtime.nowMs + FOLLOW_MS))
    }
    placer.leaveQueues(job)
  }

  /** Returns the time until the next copy may be placed. A clock that was set back ends the backoff. */
  #restMs(): number {
    const [vacancy] = vacanciesOf(this.#job.view)
    if (!vacancy) return Infinity
    const waitedMs = this.#dependencies.context.runtime.wallMs - vacancy.sinceMs
    return waitedMs < 0 ? 0 : Math.ceil(vacancy.delayMs - waitedMs)
  }

  /** Moves a copy that shares its node with another, once a further node is free. */
  async #spread(): Promise<void> {
    const job = this.#job
    const { context, placer } = this.#dependencies
    const { view } = job
    const copies = runningUnits(view)
    const isSettled = !view.growth && copies.every((unit) => unit.state === 'running' || isOnStandby(view, unit))
    const doubled = copies.findLast(
      (unit) => unit.index !== view.activeUnit && copies.some((other) => other !== unit && other.node === unit.node),
    )
    if (!isSettled || !doubled || context.runtime.nowMs - this.#spreadMs < SPREAD_GAP_MS) return
    if (!(await placer.hasOtherNode(job, { mayBeBusy: false, count: 1 }).catch(unlessStopping))) return
    this.#spreadMs = context.runtime.nowMs
    await this.#log((now) =>
      now === view ? replaced(now, 'another node is free', (unit) => unit === doubled) : undefined,
    )
  }

  #activated(view: JobView): JobEventPayload | undefined {
    if (!isActive(view) || view.activeUnit !== undefined) return undefined
    const stateOf = ({ node }: UnitView): string | undefined => this.#dependencies.nodes.get(node!)?.state
    const waiting = view.units.filter((unit) => isOnStandby(view, unit))
    const chosen =
      waiting.find((unit) => stateOf(unit) === 'alive') ??
      waiting.find((unit) => stateOf(unit) !== 'dead' && stateOf(unit) !== 'left')
    return chosen && { type: 'activated', slot: chosen.index }
  }

  /** Ends the whole service at its time limit, which replacements would otherwise evade. */
  #expired(view: JobView): JobEventPayload | undefined {
    const { wallMs } = this.#dependencies.context.runtime
    const isOver = wallMs >= (view.startedAtMs ?? Infinity) + (view.description.limits.timeMs ?? Infinity)
    return isActive(view) && isOver
      ? { type: 'cancelling', by: view.owner, reason: 'it reached its time limit' }
      : undefined
  }

  async #log(...decisions: readonly Decision[]): Promise<void> {
    const job = this.#job
    if (await retryForever(this.#dependencies.context, job.id, () => job.append(...decisions))) job.wakeAll()
  }
}

/** Logs the latest update again after a snapshot, which is public and cannot hold it. */
function repeatedUpdate({ update, compactedNumber = 0 }: JobView): JobEventPayload | undefined {
  if (!update || update.number > compactedNumber) return undefined
  const { submitted: _submitted, ...event } = update
  return event
}
