import { FOLLOW_MS, parseElementId, shorten, submittedIdOf, utcText, type JobId } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import {
  awaitsEligibility,
  describeDependency,
  elementStateOf,
  hasMetAlternative,
  isFinal,
  latestStartMs,
  missedDeadline,
  missedDependency,
  openConditions,
  type AwaitedState,
  type JobEventPayload,
  type JobView,
} from '../model/index.ts'
import { inBackground, retryForever, type JobContext } from '../ports/index.ts'
import type { Dependency } from '../jobspec/index.ts'
import type { ControllerDependencies } from './controller-ports.ts'
import { watchCorrespondingElements, type ElementCheck } from './element-dependencies.ts'

type Ports = Pick<ControllerDependencies, 'ends' | 'progress'>

/**
 * Blocks a job from placement while it is held, has unmet dependencies or is before its begin time. The outcome of each
 * dependency is recorded in the waiting job's log, so it survives a failover and the deletion of the other job.
 */
export class DependencyWaiter {
  readonly #context: JobContext
  readonly #ports: Ports
  /** Jobs whose dependencies are being watched. */
  readonly #watched = new WeakSet<ControlledJob>()
  /** For each singleton: the job of the same name that it waits for, or null once there is none. */
  readonly #namesakes = new WeakMap<ControlledJob, JobId | null>()

  constructor(context: JobContext, ports: Ports) {
    this.#context = context
    this.#ports = ports
  }

  /** Waits until the job may start or is cancelled. Ends the job if a dependency or its deadline can never be met. */
  async pass(job: ControlledJob): Promise<void> {
    while (this.#isBlocked(job.view)) {
      const decision =
        missedDependency(job.view) ?? missedDeadline(job.view, this.#context.runtime.wallMs) ?? this.#eligible(job)
      if (decision) {
        await this.#append(job, (view) => (this.#isBlocked(view) ? decision : undefined))
        continue
      }
      const waitMs = this.#nextCheckMs(job.view)
      this.#watch(job)
      await this.#append(job, (view) => waiting(view, this.#namesakes.get(job)))
      await job.placing.wait(waitMs)
    }
  }

  /** Returns the check that each element of an array must pass, if it has one. */
  elementCheckOf(array: ControlledJob): ElementCheck | undefined {
    return watchCorrespondingElements(array, this.#context, this.#ports.progress)
  }

  #isBlocked(view: JobView): boolean {
    if (isFinal(view.state) || view.cancelling) return false
    // A hold or a deadline applies to an array's waiting elements, not to the array itself.
    if (!view.array && (view.held || missedDeadline(view, this.#context.runtime.wallMs))) return true
    return openConditions(view).length > 0 || awaitsEligibility(view) || missedDependency(view) !== undefined
  }

  #eligible(job: ControlledJob): JobEventPayload | undefined {
    const { view } = job
    const { beginMs = 0, singleton, afterMode } = view.description
    if (!awaitsEligibility(view) || this.#context.runtime.wallMs < beginMs) return undefined
    const isAlone = this.#namesakes.get(job) === null
    const isFree =
      afterMode === 'any'
        ? isAlone || hasMetAlternative(view)
        : (isAlone || !singleton) && openConditions(view).length === 0
    return isFree ? { type: 'eligible' } : undefined
  }

  #nextCheckMs({ description }: JobView): number {
    const delays = [description.beginMs ?? Infinity, latestStartMs(description)].map(
      (atMs) => atMs - this.#context.runtime.wallMs,
    )
    return Math.ceil(Math.min(FOLLOW_MS, ...delays.filter((delayMs) => delayMs >= 0)))
  }

  #watch(job: ControlledJob): void {
    if (this.#watched.has(job)) return
    this.#watched.add(job)
    for (const condition of openConditions(job.view)) inBackground(this.#context, job.id, this.#await(job, condition))
    if (job.view.description.singleton) inBackground(this.#context, job.id, this.#awaitNamesakes(job))
  }

  async #await(job: ControlledJob, condition: Dependency): Promise<void> {
    const { job: jobId, on, delayMs } = condition
    const needsOnlyEnd = on !== 'started' && delayMs === undefined && !parseElementId(jobId)
    const state = await (needsOnlyEnd ? this.#ports.ends.of(jobId) : this.#poll(job, condition))
    if (state === undefined) return
    await this.#append(job, (view) => (isOpen(view, jobId) ? { type: 'awaited', job: jobId, state } : undefined))
    job.placing.wake()
  }

  /** Waits until the other job has started or ended and the delay is over. Returns undefined if that stops mattering. */
  async #poll(job: ControlledJob, { job: jobId, on, delayMs = 0 }: Dependency): Promise<AwaitedState | undefined> {
    const { runtime, sleep } = this.#context
    const element = parseElementId(jobId)?.element
    while (isOpen(job.view, jobId)) {
      const other = await this.#ports.progress.next(submittedIdOf(jobId))
      if (!other) continue
      const state = (element !== undefined && other.array && elementStateOf(other.array, element)) || other.state
      if (!isFinal(state) && !(on === 'started' && (state === 'running' || state === 'suspended'))) continue
      // An array does not keep its elements' times, so their delay counts from when the change was seen.
      const startedAtMs = on === 'started' && element === undefined ? other.startedAtMs : undefined
      const dueMs = Math.min(startedAtMs ?? other.endedAtMs ?? Infinity, runtime.wallMs) + delayMs
      while (runtime.wallMs < dueMs && isOpen(job.view, jobId))
        await sleep(Math.ceil(Math.min(FOLLOW_MS, dueMs - runtime.wallMs)))
      return isFinal(state) ? state : 'running'
    }
    return undefined
  }

  async #awaitNamesakes(job: ControlledJob): Promise<void> {
    while (!isFinal(job.view.state) && awaitsEligibility(job.view)) {
      const namesake = await retryForever(this.#context, job.id, () => this.#ports.progress.namesakeOf(job.view))
      this.#namesakes.set(job, namesake ?? null)
      job.placing.wake()
      if (namesake === undefined) return
      await this.#ports.ends.of(namesake)
    }
  }

  #append(job: ControlledJob, eventOf: (view: JobView) => JobEventPayload | undefined): Promise<unknown> {
    return retryForever(this.#context, job.id, () => job.append(eventOf))
  }
}

function isOpen(view: JobView, jobId: JobId): boolean {
  return !isFinal(view.state) && openConditions(view).some(({ job }) => job === jobId)
}

/** Returns an event that says what the job is waiting for, unless the log already says so. */
function waiting(view: JobView, namesake: JobId | null | undefined): JobEventPayload | undefined {
  if (view.held || view.cancelling || isFinal(view.state)) return undefined
  const { beginMs, afterMode } = view.description
  const [first, ...others] = [...openConditions(view), ...(namesake ? [{ job: namesake, on: 'any' } as const] : [])]
  const more = others.length === 0 ? '' : `, ${afterMode ? 'or after one of' : 'and after'} ${others.length} more`
  const when = first ? describeDependency(first) + more : beginMs && awaitsEligibility(view) && `at ${utcText(beginMs)}`
  const reason = when && shorten(`starts ${when}`)
  return reason && reason !== view.reason ? { type: 'queued', reason } : undefined
}
