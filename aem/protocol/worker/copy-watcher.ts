import { asRoostError, type PeerId } from '../../../overlay/index.ts'
import { shorten, Waker } from '../base/index.ts'
import type { HealthCheck } from '../jobspec/index.ts'
import type { CopyHealth } from '../model/index.ts'
import {
  isStopping,
  reasonOf,
  retryForever,
  unlessStopping,
  type JobContext,
  type Launcher,
  type ServiceCopies,
} from '../ports/index.ts'
import { askToPreempt } from './eviction.ts'
import type { UnitRecord } from './unit-record.ts'

/** Starts the reason in the `stopping` event of a copy that its worker gave up. Do not reword it: it is stored. */
export const UNHEALTHY = 'unhealthy: '

/** How soon a change in a copy's health or lease reaches the directory, and how often a starting copy is checked. */
const TICK_MS = 500
/** How often a copy's permit is renewed, or its controller is asked to move it. */
const ASK_MS = 15_000

interface CopyWatcherDependencies {
  readonly context: JobContext
  readonly launcher: Launcher
  readonly copies: ServiceCopies
  readonly controllerOf: (origin: PeerId) => PeerId
  /** Returns whether the node is draining and wants its units to leave. */
  readonly movesOut: () => boolean
  readonly end: (reason: string) => Promise<void>
}

/** Checks one copy of a service, publishes it while it is healthy and holds its lease, and stops it if it keeps failing. */
export class CopyWatcher {
  readonly #unit: UnitRecord
  readonly #dependencies: CopyWatcherDependencies
  /** Wakes the loop that reports to the controller. */
  readonly #changed: Waker
  #health: CopyHealth = { hasPassed: false }

  constructor(unit: UnitRecord, dependencies: CopyWatcherDependencies) {
    this.#unit = unit
    this.#dependencies = dependencies
    this.#changed = new Waker(dependencies.context.sleep)
  }

  /** Resolves once the copy is stopping. The loops are separate, so that a slow check cannot delay a withdrawal. */
  async run(health: HealthCheck): Promise<void> {
    await Promise.all([this.#checkHealth(health), this.#publish(), this.#askController()])
  }

  get #isHealthy(): boolean {
    return this.#health.hasPassed && this.#health.failure === undefined
  }

  get #isWanted(): boolean {
    const { hasEnded, isEnding, status } = this.#unit
    return !hasEnded && !isEnding && status.stopping === undefined
  }

  /** Whether the copy's program can answer: it has started, and is neither suspended nor without a lease. */
  get #isLive(): boolean {
    const { id, status, order, deadlineMs = -Infinity } = this.#unit
    const { launcher, copies } = this.#dependencies
    const isLeased = order.leaseMs === undefined || launcher.uptimeMs < deadlineMs
    return this.#isWanted && status.phase === 'running' && isLeased && !copies.isPaused(id)
  }

  async #checkHealth({ intervalMs, retries, startPeriodMs }: HealthCheck): Promise<void> {
    const { context, copies } = this.#dependencies
    let [startingMs, failedCount, hasPassed] = [0, 0, false]
    while (this.#isWanted) {
      const sinceMs = context.runtime.nowMs
      await context.sleep(hasPassed ? intervalMs : Math.min(intervalMs, Math.max(TICK_MS, startingMs / 10)))
      if (!this.#isLive) continue
      const failure = await copies.check(this.#unit.id)
      if (!this.#isLive) continue
      hasPassed ||= failure === undefined
      this.#setHealth({ hasPassed, ...(failure !== undefined && { failure: shorten(failure) }) })
      failedCount = this.#isHealthy ? 0 : failedCount + 1
      startingMs += context.runtime.nowMs - sinceMs
      if (hasPassed && failedCount >= retries) return this.#stop(`${failure}`)
      if (!hasPassed && startingMs >= startPeriodMs)
        return this.#stop(`no check passed within ${startPeriodMs / 1_000} s: ${failure}`)
    }
  }

  #setHealth(health: CopyHealth): void {
    if (health.hasPassed === this.#health.hasPassed && health.failure === this.#health.failure) return
    this.#health = health
    this.#changed.wake()
  }

  async #publish(): Promise<void> {
    const { context, copies } = this.#dependencies
    /** Undefined after a failure, which may have left either state. */
    let isPublished: boolean | undefined = false
    while (this.#isWanted || isPublished !== false) {
      await context.sleep(TICK_MS)
      const isDue = this.#isHealthy && this.#isLive && this.#unit.permit !== undefined
      if (isDue === isPublished) continue
      try {
        await copies.setPublished(this.#unit.id, isDue)
        isPublished = isDue
      } catch (thrown) {
        if (isStopping(thrown) || this.#unit.hasEnded) throw thrown
        isPublished = undefined
        if (asRoostError(thrown).code !== 'RECORD_REFUSED') await this.#stop(`cannot publish it: ${reasonOf(thrown)}`)
      }
    }
  }

  async #askController(): Promise<void> {
    const unit = this.#unit
    const { context, controllerOf, movesOut } = this.#dependencies
    const { controller: home } = unit.order
    let movedMs = -Infinity
    while (this.#isWanted) {
      if (this.#isLive) {
        const reply = await context
          .ask(controllerOf(home), { type: 'sign-permit', unitId: unit.id, home, health: this.#health })
          .catch(unlessStopping)
        if (reply?.type === 'permit') unit.permit = reply.permit
      }
      if ((movesOut() || unit.isPaused) && context.runtime.nowMs - movedMs >= ASK_MS) {
        movedMs = context.runtime.nowMs
        // A paused copy leaves only if another node is free.
        const pause = movesOut() ? undefined : { waitMs: 0, workMs: 0 }
        await askToPreempt(
          context,
          controllerOf(home),
          unit,
          `its node is ${pause ? 'paused' : 'draining'}`,
          pause,
        ).catch(unlessStopping)
      }
      await this.#changed.wait(unit.permit ? ASK_MS : TICK_MS)
    }
  }

  #stop(reason: string): Promise<void> {
    const { context, end } = this.#dependencies
    return retryForever(context, this.#unit.id, () => end(UNHEALTHY + reason))
  }
}
