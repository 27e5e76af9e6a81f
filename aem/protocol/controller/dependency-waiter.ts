import { FOLLOW_MS, parseElementId, shorten } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import {
  EXIT_CODES,
  isFinal,
  openConditions,
  type FinalState,
  type JobEventPayload,
  type JobView,
} from '../model/index.ts'
import { inBackground, retryForever, type JobContext } from '../ports/index.ts'
import type { Dependency } from '../jobspec/index.ts'
import type { EndWatcher } from './end-watcher.ts'

/**
 * Blocks a job from placement while it is held or has unmet dependencies. The end of each dependency is recorded in the
 * waiting job's log, so it survives a failover and the deletion of the other job.
 */
export class DependencyWaiter {
  readonly #context: JobContext
  readonly #ends: Pick<EndWatcher, 'of'>
  /** Jobs whose dependencies are being watched. */
  readonly #watched = new WeakSet<ControlledJob>()

  constructor(context: JobContext, ends: Pick<EndWatcher, 'of'>) {
    this.#context = context
    this.#ends = ends
  }

  /** Waits until the job may start or is cancelled. Ends the job if a dependency can never be met. */
  async pass(job: ControlledJob): Promise<void> {
    while (isBlocked(job.view)) {
      const refusal = refusalOf(job.view)
      if (refusal) {
        await retryForever(this.#context, job.id, () => job.append((view) => (isBlocked(view) ? refusal : undefined)))
        continue
      }
      this.#watch(job)
      await retryForever(this.#context, job.id, () => job.append(waiting))
      await job.placing.wait(FOLLOW_MS)
    }
  }

  #watch(job: ControlledJob): void {
    if (this.#watched.has(job)) return
    this.#watched.add(job)
    for (const condition of openConditions(job.view)) inBackground(this.#context, job.id, this.#await(job, condition))
  }

  async #await(job: ControlledJob, { job: jobId }: Dependency): Promise<void> {
    const state = await this.#ends.of(jobId)
    await retryForever(this.#context, job.id, () =>
      job.append((view) =>
        isFinal(view.state) || view.awaited?.[jobId] ? undefined : { type: 'awaited', job: jobId, state },
      ),
    )
    job.placing.wake()
  }
}

function isBlocked(view: JobView): boolean {
  if (isFinal(view.state) || view.cancelling) return false
  // Holding an array blocks only its waiting elements, not the array itself.
  const isHeld = view.held !== undefined && !view.array
  return isHeld || openConditions(view).length > 0 || refusalOf(view) !== undefined
}

/** Returns the final event for a job with a dependency that can no longer be met. */
function refusalOf({ id, description, awaited }: JobView): JobEventPayload | undefined {
  if (parseElementId(id)) return undefined
  const missed = description.after?.find(({ job, on }) => awaited?.[job] && !isMet(on, awaited[job]))
  if (!missed) return undefined
  const reason = shorten(
    `dependency not met: it was to start ${describeDependency(missed)}, but that job ended as ${awaited![missed.job]}`,
  )
  return { type: 'ended', state: 'cancelled', exitCode: EXIT_CODES.neverStarted, reason }
}

/** Returns an event that says what the job is waiting for, unless the log already says so. */
function waiting(view: JobView): JobEventPayload | undefined {
  const [first, ...others] = openConditions(view)
  if (!first || view.held || view.cancelling || isFinal(view.state)) return undefined
  const reason = shorten(
    `starts ${describeDependency(first)}${others.length === 0 ? '' : `, and after ${others.length} more`}`,
  )
  return view.reason === reason ? undefined : { type: 'queued', reason }
}

function isMet(on: Dependency['on'], state: FinalState): boolean {
  return on === 'any' || (on === 'done') === (state === 'done')
}

function describeDependency({ job, on }: Dependency): string {
  return `after job ${job.slice(0, ID_CHARS_SHOWN)} ${{ done: 'is done', failed: 'has failed', any: 'has ended' }[on]}`
}

const ID_CHARS_SHOWN = 10
