import { FOLLOW_MS, parseElementId, shorten } from '../base/index.ts'
import type { JobRecord } from '../log/index.ts'
import {
  EXIT_CODES,
  isFinal,
  openConditions,
  type FinalState,
  type JobHappening,
  type JobView,
} from '../model/index.ts'
import { inBackground, surely, type JobWorld } from '../ports/index.ts'
import type { Dependency } from '../spec/index.ts'
import type { Ends } from './end-watcher.ts'

/**
 * Keeps a job from looking for nodes until the jobs that it comes after have ended as it asks, and while its owner holds it. That one of them
 * has ended is written into the log of the job that waits, once it is known: whoever takes over need not ask again, and the other may be
 * forgotten.
 */
export class Gate {
  readonly #world: JobWorld
  readonly #ends: Pick<Ends, 'of'>
  /** Jobs whose predecessors are being watched. */
  readonly #watched = new WeakSet<JobRecord>()

  constructor(world: JobWorld, ends: Pick<Ends, 'of'>) {
    this.#world = world
    this.#ends = ends
  }

  /** Until nothing keeps it: it may start, is being cancelled, or has ended here because it never can. */
  async pass(job: JobRecord): Promise<void> {
    while (isKept(job.view)) {
      const refusal = refusalOf(job.view)
      if (refusal) {
        await surely(this.#world, job.id, () => job.append((view) => (isKept(view) ? refusal : undefined)))
        continue
      }
      this.#watch(job)
      await surely(this.#world, job.id, () => job.append(waiting))
      await job.placing.wait(FOLLOW_MS)
    }
  }

  #watch(job: JobRecord): void {
    if (this.#watched.has(job)) return
    this.#watched.add(job)
    for (const condition of openConditions(job.view)) inBackground(this.#world, job.id, this.#await(job, condition))
  }

  async #await(job: JobRecord, { job: jobId }: Dependency): Promise<void> {
    const state = await this.#ends.of(jobId)
    await surely(this.#world, job.id, () =>
      job.append((view) =>
        isFinal(view.state) || view.awaited?.[jobId] ? undefined : { type: 'awaited', job: jobId, state },
      ),
    )
    job.placing.poke()
  }
}

function isKept(view: JobView): boolean {
  if (isFinal(view.state) || view.cancelling) return false
  // What is held of an array are the elements that have not begun: it runs on.
  const isHeld = view.held !== undefined && !view.array
  return isHeld || openConditions(view).length > 0 || refusalOf(view) !== undefined
}

/** The end of a job one of whose conditions can no longer be met. */
function refusalOf({ id, description, awaited }: JobView): JobHappening | undefined {
  if (parseElementId(id)) return undefined
  const missed = description.after?.find(({ job, on }) => awaited?.[job] && !isMet(on, awaited[job]))
  if (!missed) return undefined
  const reason = shorten(`it was to run ${wordsOf(missed)}, which ended as ${awaited![missed.job]}`)
  return { type: 'ended', state: 'cancelled', exitCode: EXIT_CODES.neverStarted, reason }
}

/** Says once what a job waits for. */
function waiting(view: JobView): JobHappening | undefined {
  const [first, ...others] = openConditions(view)
  if (!first || view.held || view.cancelling || isFinal(view.state)) return undefined
  const reason = shorten(`to run ${wordsOf(first)}${others.length === 0 ? '' : `, and after ${others.length} more`}`)
  return view.reason === reason ? undefined : { type: 'queued', reason }
}

function isMet(on: Dependency['on'], state: FinalState): boolean {
  return on === 'any' || (on === 'done') === (state === 'done')
}

function wordsOf({ job, on }: Dependency): string {
  return `after job ${job.slice(0, ID_CHARS_SHOWN)} ${{ done: 'is done', failed: 'has failed', any: 'has ended' }[on]}`
}

const ID_CHARS_SHOWN = 10
