import { asRoostError, Backoff, type PeerId } from '../../../overlay/index.ts'
import { checkpointGapMs, awaitsFinalCheckpoint, nextCheckpoint } from '../actions/index.ts'
import { FOLLOW_MS, SAVE_BACKOFF, SAVE_SILENCE_MS, shorten } from '../base/index.ts'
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
  type JobReply,
  type JobRequest,
} from '../model/index.ts'
import { isStopping, reasonOf, retryForever, type JobContext, type Leadership } from '../ports/index.ts'

/**
 * Coordinates the checkpoints of one origin's jobs. The intent is logged first. Each unit's worker is then asked to
 * save its sandbox, and polled until it has. The checkpoint is recorded only when all have succeeded, so a new
 * controller simply repeats the requests.
 *
 * This is coordinated checkpointing (Elnozahy, Alvisi, Wang and Johnson, ACM Computing Surveys 34(3), 2002, section
 * 2.2), except that programs must handle in-flight messages themselves. A job resumes from a checkpoint only in a new
 * attempt, after the previous one has stopped.
 */
export class Checkpointer {
  readonly #context: JobContext
  readonly #leadership: Leadership

  constructor(context: JobContext, leadership: Leadership) {
    this.#context = context
    this.#leadership = leadership
  }

  /** Takes a placed job's checkpoints until its attempt ends. `advance` logs the consequences of unit exits. */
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
    if (!isRunning(view) || everyMs === Infinity || view.silences?.length) return Infinity
    const lastAtMs = Math.max(view.startedAtMs!, view.checkpoints?.lastAtMs ?? 0)
    // Cap the wait, so that a timestamp from a wrong clock cannot postpone the checkpoint.
    return Math.min(everyMs, lastAtMs + everyMs - wallMs)
  }

  async #make(job: ControlledJob, checkpoint: number): Promise<void> {
    const round: Round = {
      checkpoint,
      keepers: checkpointReplicasOf(this.#leadership),
      failure: undefined,
    }
    const units = savedUnits(job.view)
    const bytes = await Promise.all(units.map((unit, place) => this.#save(job, unit, { place, round })))
    await retryForever(this.#context, job.id, () =>
      job.append((view) => {
        if (!isPendingCheckpoint(view, checkpoint)) return undefined
        if (round.failure !== undefined) return failed(view, round.failure)
        const { keepers: replicas } = round
        const sum = bytes.reduce((one, other) => one + other, 0)
        return { type: 'checkpointed', checkpoint, unitsCount: units.length, bytes: sum, keepers: replicas }
      }),
    )
    job.wakeAll()
  }

  /** Saves one unit and returns its size in bytes. A failure is recorded in the round, which stops the other saves. */
  async #save(
    job: ControlledJob,
    { index, unitId, node }: UnitView,
    { place, round }: { readonly place: number; readonly round: Round },
  ): Promise<number> {
    const { checkpoint, keepers } = round
    const request = { type: 'save', unitId: unitId!, checkpoint, place, keepers } as const
    const isWanted = (): boolean => round.failure === undefined && isPendingCheckpoint(job.view, checkpoint)
    const reply = await askToSave(this.#context, node!, request, { isWanted })
    if (reply?.type === 'refused') round.failure ??= `unit ${index}: ${reply.reason}`
    return reply?.type === 'saved' ? reply.bytes : 0
  }
}

/**
 * Polls a worker until it has saved a unit. Silence counts as a refusal, at once if the node `isDoubtful` and has not
 * replied yet. Returns undefined if the save is no longer wanted.
 */
export async function askToSave(
  context: JobContext,
  node: PeerId,
  request: JobRequest & { readonly type: 'save' },
  { isWanted, isDoubtful = false }: { readonly isWanted: () => boolean; readonly isDoubtful?: boolean },
): Promise<(JobReply & { readonly type: 'saved' | 'refused' }) | undefined> {
  const { runtime } = context
  const backoff = new Backoff(runtime.rng, SAVE_BACKOFF)
  let heardMs = isDoubtful ? -Infinity : runtime.nowMs
  while (isWanted()) {
    try {
      const reply = await context.ask(node, request)
      if (reply.type === 'saved' || reply.type === 'refused') return reply
      heardMs = runtime.nowMs
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      const isGone = asRoostError(thrown).code === 'UNIT_NOT_FOUND'
      if (isGone || runtime.nowMs - heardMs > SAVE_SILENCE_MS) return { type: 'refused', reason: reasonOf(thrown) }
    }
    await context.sleep(backoff.next())
  }
  return undefined
}

/** Returns the nodes that store the checkpoints of an origin's jobs. */
export function checkpointReplicasOf({ origin, delegation, replicas }: Leadership): PeerId[] {
  return [...new Set(replicas ?? [origin, ...(delegation?.holders ?? [])])]
}

interface Round {
  readonly checkpoint: number
  readonly keepers: readonly PeerId[]
  /** The reason why the checkpoint failed. */
  failure: string | undefined
}

function isPendingCheckpoint(view: JobView, checkpoint: number): boolean {
  return isActive(view) && view.checkpoints?.making !== undefined && view.checkpoints.lastNumber === checkpoint
}

function due(view: JobView): JobEventPayload | undefined {
  return isRunning(view) ? nextCheckpoint(view, { reason: 'periodic checkpoint' }) : undefined
}

/**
 * Returns the event for a failed checkpoint. Running units continue. If all had already exited, their state is lost,
 * and the job retries from its previous checkpoint if it may.
 */
function failed(view: JobView, reason: string): JobEventPayload {
  const words = shorten(`checkpoint failed: ${reason}`)
  if (!awaitsFinalCheckpoint(view))
    return { type: 'checkpoint-failed', checkpoint: view.checkpoints!.lastNumber, reason: shorten(reason) }
  if (view.retried.nodeLoss < view.description.retries.nodeLoss)
    return { type: 'retrying', attempt: view.attempt, cause: 'node-loss', reason: words }
  return { type: 'ended', ...outcomeOf(view), reason: words }
}
