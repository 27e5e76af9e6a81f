import { asRoostError, type PeerId } from '../../../overlay/index.ts'
import { checkpointGapMs, awaitsFinalCheckpoint, nextCheckpoint } from '../actions/index.ts'
import { Backoff, FOLLOW_MS, SAVE_BACKOFF, SAVE_SILENCE_MS, shorten } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import {
  isActive,
  isRunning,
  isUnitOver,
  outcomeOf,
  ownUnits,
  savedUnits,
  type JobEventPayload,
  type JobView,
  type UnitView,
} from '../model/index.ts'
import { isStopping, reasonOf, retryForever, type JobContext, type Leadership } from '../ports/index.ts'

/**
 * Makes the checkpoints of the jobs of one home. That one is to be made stands in the job's log first, whoever wants it; then the node of each unit is asked to save its
 * sandbox, again and again until it has. Only when all have is the checkpoint written down (coordinated checkpointing: Elnozahy, Alvisi, Wang and Johnson, ACM
 * Computing Surveys 34(3), 2002, section 2.2, but for messages on their way, which are the programs' own business). So who takes over asks the same once more.
 *
 * Nothing runs because of a checkpoint: a job that goes on with one does so as a new attempt, when nothing of the one before runs any more.
 */
export class Checkpointer {
  readonly #context: JobContext
  readonly #leadership: Leadership

  constructor(context: JobContext, leadership: Leadership) {
    this.#context = context
    this.#leadership = leadership
  }

  /** Sees to a placed job as long as there is something of it to save. `advance` writes down what follows from the ends of its units. */
  async keep(job: ControlledJob, advance: () => Promise<void>): Promise<void> {
    for (;;) {
      await advance()
      const { view } = job
      if (!isActive(view)) return
      if (view.checkpoints?.making) await this.#make(job, view.checkpoints.lastNumber)
      else if (ownUnits(view).every(isUnitOver)) return
      else if (this.#dueInMs(view) > 0) await job.saving.wait(Math.min(FOLLOW_MS, this.#dueInMs(view)))
      else await retryForever(this.#context, job.id, () => job.append(due))
    }
  }

  #dueInMs(view: JobView): number {
    const { wallMs } = this.#context.runtime
    const everyMs = Math.max(view.description.checkpoint!.everyMs ?? Infinity, checkpointGapMs(view, wallMs))
    if (!isRunning(view) || everyMs === Infinity) return Infinity
    const lastAtMs = Math.max(view.startedAtMs!, view.checkpoints?.lastAtMs ?? 0)
    // No clock that was wrong, or is another one's, keeps it from being made.
    return Math.min(everyMs, lastAtMs + everyMs - wallMs)
  }

  async #make(job: ControlledJob, checkpoint: number): Promise<void> {
    const { origin, delegation } = this.#leadership
    const round: Round = {
      checkpoint,
      keepers: [...new Set([origin, ...(delegation?.holders ?? [])])],
      failure: undefined,
    }
    const units = savedUnits(job.view)
    const bytes = await Promise.all(units.map((unit, place) => this.#save(job, unit, { place, round })))
    await retryForever(this.#context, job.id, () =>
      job.append((view) => {
        if (!isMaking(view, checkpoint)) return undefined
        if (round.failure !== undefined) return failed(view, round.failure)
        const { keepers: replicas } = round
        const sum = bytes.reduce((one, other) => one + other, 0)
        return { type: 'checkpointed', checkpoint, unitsCount: units.length, bytes: sum, keepers: replicas }
      }),
    )
    job.wakeAll()
  }

  /** Gives the bytes that one unit has; where it fails, that stands in the round, and the others need not go on. */
  async #save(
    job: ControlledJob,
    { index, unitId, node }: UnitView,
    { place, round }: { readonly place: number; readonly round: Round },
  ): Promise<number> {
    const { runtime } = this.#context
    const { checkpoint, keepers: replicas } = round
    const backoff = new Backoff(runtime.rng, SAVE_BACKOFF)
    const fail = (reason: string): number => {
      round.failure ??= `unit ${index}: ${reason}`
      return 0
    }
    let heardMs = runtime.nowMs
    while (round.failure === undefined && isMaking(job.view, checkpoint)) {
      try {
        const reply = await this.#context.ask(node!, {
          type: 'save',
          unitId: unitId!,
          checkpoint,
          place,
          keepers: replicas,
        })
        if (reply.type === 'saved') return reply.bytes
        if (reply.type === 'refused') return fail(reply.reason)
        heardMs = runtime.nowMs
      } catch (thrown) {
        if (isStopping(thrown)) throw thrown
        const isGone = asRoostError(thrown).code === 'UNIT_NOT_FOUND'
        if (isGone || runtime.nowMs - heardMs > SAVE_SILENCE_MS) return fail(reasonOf(thrown))
      }
      await this.#context.sleep(backoff.next())
    }
    return 0
  }
}

interface Round {
  readonly checkpoint: number
  readonly keepers: readonly PeerId[]
  /** Why there will be none. */
  failure: string | undefined
}

function isMaking(view: JobView, checkpoint: number): boolean {
  return isActive(view) && view.checkpoints?.making !== undefined && view.checkpoints.lastNumber === checkpoint
}

function due(view: JobView): JobEventPayload | undefined {
  return isRunning(view) ? nextCheckpoint(view, { reason: 'periodic checkpoint' }) : undefined
}

/** Units that run go on. Where all have ended to be started again, what they had is lost with the sandboxes, and it begins with what was saved before. */
function failed(view: JobView, reason: string): JobEventPayload {
  const words = shorten(`checkpoint failed: ${reason}`)
  if (!awaitsFinalCheckpoint(view))
    return { type: 'checkpoint-failed', checkpoint: view.checkpoints!.lastNumber, reason: shorten(reason) }
  if (view.retried.nodeLoss < view.description.retries.nodeLoss)
    return { type: 'retrying', attempt: view.attempt, cause: 'node-loss', reason: words }
  return { type: 'ended', ...outcomeOf(view), reason: words }
}
