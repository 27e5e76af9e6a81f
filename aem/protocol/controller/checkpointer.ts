import { asRoostError, Backoff, type PeerId } from '../../../overlay/index.ts'
import { checkpointGapMs, awaitsFinalCheckpoint, nextCheckpoint } from '../actions/index.ts'
import { FOLLOW_MS, SAVE_BACKOFF, SAVE_SILENCE_MS, shorten, STEP_BACKOFF } from '../base/index.ts'
import type { ChooseKeepers } from '../custody/index.ts'
import { RESUMED_UNITS_MAX } from '../jobspec/index.ts'
import { type ControlledJob } from '../log/index.ts'
import {
  CHECKPOINT_KEEPERS_MAX,
  isActive,
  isRunning,
  isUnitOver,
  outcomeOf,
  ownUnits,
  ROUND_STEPS,
  savedUnits,
  type RoundStep,
  type JobEventPayload,
  type JobView,
  type UnitView,
  type JobReply,
  type JobRequest,
} from '../model/index.ts'
import { inBackground, isStopping, reasonOf, retryForever, unlessStopping, type JobContext } from '../ports/index.ts'

type SaveRequest = JobRequest & { readonly type: 'save' }

type Saved = JobReply & { readonly type: 'saved' }

const KEEP_ALIVE_MS = SAVE_SILENCE_MS / 6

/**
 * Coordinates the checkpoints of one origin's jobs. The intent is logged first. Each unit's worker is then asked to
 * save its sandbox, and polled until it has. The checkpoint is recorded only when all have succeeded, so a new
 * controller simply repeats the requests.
 *
 * A gang is saved in steps with a barrier after each (`worker/checkpoint-round.ts`): all units become ready for the
 * signal, get it and save, are frozen, and are captured. Only then do they thaw, unless the job moves, and upload.
 *
 * This is coordinated checkpointing (Elnozahy, Alvisi, Wang and Johnson, ACM Computing Surveys 34(3), 2002, section
 * 2.2), except that programs must handle in-flight messages themselves. A job resumes from a checkpoint only in a new
 * attempt, after the previous one has stopped.
 */
export class Checkpointer {
  readonly #context: JobContext
  readonly #chooseKeepers: ChooseKeepers

  constructor(context: JobContext, chooseKeepers: ChooseKeepers) {
    this.#context = context
    this.#chooseKeepers = chooseKeepers
  }

  /** Takes a placed job's checkpoints until its attempt ends. `advance` logs the consequences of unit exits. */
  async keep(job: ControlledJob, advance: () => Promise<void>): Promise<void> {
    for (;;) {
      await advance()
      const { view } = job
      if (!isActive(view)) return
      if (view.checkpoints?.making) await this.#make(job, view.checkpoints.lastNumber)
      else if (view.units.every(isUnitOver) && !awaitsFinalCheckpoint(view)) return
      else if (this.#dueInMs(view) > 0) await job.saving.wait(Math.min(FOLLOW_MS, this.#dueInMs(view)))
      else await retryForever(this.#context, job.id, () => job.append(due))
    }
  }

  #dueInMs(view: JobView): number {
    const { wallMs } = this.#context.runtime
    const everyMs = Math.max(view.description.checkpoint!.everyMs ?? Infinity, checkpointGapMs(view, wallMs))
    if (!isRunning(view) || everyMs === Infinity || view.silences?.length) return Infinity
    if (ownUnits(view).every(isUnitOver)) return Infinity
    const lastAtMs = Math.max(view.startedAtMs!, view.checkpoints?.lastAtMs ?? 0)
    // Cap the wait, so that a timestamp from a wrong clock cannot postpone the checkpoint.
    return Math.min(everyMs, lastAtMs + everyMs - wallMs)
  }

  async #make(job: ControlledJob, checkpoint: number): Promise<void> {
    const units = savedUnits(job.view)
    const keepers = await this.#chooseKeepers(
      job.view,
      units.map(({ node }) => node!),
    )
    const round: Round = { job, checkpoint, units, keepers, failure: undefined }
    const hasSteps = units.length > 1
    // If the units exit with `CHECKPOINTED_CODE` during a round that fails, another one can still save them.
    const isLastChance = !hasSteps || units.every(isUnitOver)
    const replies = await (hasSteps ? this.#saveInSteps(round) : this.#askAll(round))
    await retryForever(this.#context, job.id, () =>
      job.append((view) => {
        if (!isPendingCheckpoint(view, checkpoint)) return undefined
        if (round.failure !== undefined) return failed(view, round.failure, isLastChance)
        return checkpointed(round, replies)
      }),
    )
    if (hasSteps && job.view.checkpoints?.kept.at(-1)?.number !== checkpoint) this.#tellAll(round, 'abort')
    job.wakeAll()
  }

  async #saveInSteps(round: Round): Promise<Saved[]> {
    inBackground(this.#context, round.job.id, this.#keepAlive(round))
    let replies: Saved[] = []
    for (const step of ROUND_STEPS) replies = await this.#askAll(round, step)
    return replies
  }

  /** Keeps repeating the first request, so that workers that wait for a slower one do not give up. */
  async #keepAlive(round: Round): Promise<void> {
    for (;;) {
      await this.#context.sleep(KEEP_ALIVE_MS)
      if (!isOpen(round)) return
      this.#tellAll(round, 'prepare')
    }
  }

  /** Polls all workers until they are done, and returns their replies. A failure is recorded in the round. */
  async #askAll(round: Round, step?: RoundStep): Promise<Saved[]> {
    const options = { isWanted: () => isOpen(round) }
    const replies = await Promise.all(
      round.units.map(async ({ index, node }, place) => {
        const reply = await askToSave(this.#context, node!, requestFor(round, place, step), options)
        if (reply?.type === 'refused') round.failure ??= `unit ${index}: ${reply.reason}`
        return reply?.type === 'saved' ? [reply] : []
      }),
    )
    return replies.flat()
  }

  /** Sends each worker a request once, without waiting. */
  #tellAll(round: Round, step: SaveRequest['step']): void {
    for (const [place, { node }] of round.units.entries()) {
      const asking = this.#context.ask(node!, requestFor(round, place, step))
      inBackground(this.#context, round.job.id, asking.catch(unlessStopping))
    }
  }
}

function requestFor({ job, units, checkpoint, keepers }: Round, place: number, step: SaveRequest['step']): SaveRequest {
  const staysFrozen = job.view.checkpoints?.making?.sequel !== undefined
  return { type: 'save', unitId: units[place]!.unitId!, checkpoint, place, keepers, ...(step && { step, staysFrozen }) }
}

/**
 * Polls a worker until it has saved a unit. Silence counts as a refusal, at once if the node `isDoubtful` and has not
 * replied yet. Returns undefined if the save is no longer wanted.
 */
export async function askToSave(
  context: JobContext,
  node: PeerId,
  request: SaveRequest,
  { isWanted, isDoubtful = false }: { readonly isWanted: () => boolean; readonly isDoubtful?: boolean },
): Promise<(JobReply & { readonly type: 'saved' | 'refused' }) | undefined> {
  const { runtime } = context
  const backoff = new Backoff(runtime.rng, request.step ? STEP_BACKOFF : SAVE_BACKOFF)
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

function checkpointed({ checkpoint, units, keepers }: Round, replies: readonly Saved[]): JobEventPayload {
  const sandboxes = replies.flatMap(({ snapshot }) => snapshot ?? [])
  return {
    type: 'checkpointed',
    checkpoint,
    unitsCount: units.length,
    bytes: replies.reduce((sum, { bytes }) => sum + bytes, 0),
    keepers: keepersAsked(replies, keepers),
    ...(sandboxes.length === units.length && units.length <= RESUMED_UNITS_MAX && { sandboxes }),
  }
}

/** Returns the keepers that the workers have asked. They differ from `chosen` if an earlier controller began the save. */
export function keepersAsked(replies: readonly Saved[], chosen: readonly PeerId[]): PeerId[] {
  return [...new Set(replies.flatMap(({ keepers = chosen }) => keepers))].slice(0, CHECKPOINT_KEEPERS_MAX)
}

interface Round {
  readonly job: ControlledJob
  readonly units: readonly UnitView[]
  readonly checkpoint: number
  readonly keepers: readonly PeerId[]
  /** The reason why the checkpoint failed. */
  failure: string | undefined
}

function isOpen({ job, checkpoint, failure }: Round): boolean {
  return failure === undefined && isPendingCheckpoint(job.view, checkpoint)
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
function failed(view: JobView, reason: string, isLastChance: boolean): JobEventPayload {
  const words = shorten(`checkpoint failed: ${reason}`)
  if (!isLastChance || !awaitsFinalCheckpoint(view))
    return { type: 'checkpoint-failed', checkpoint: view.checkpoints!.lastNumber, reason: shorten(reason) }
  if (view.retried.nodeLoss < view.description.retries.nodeLoss)
    return { type: 'retrying', attempt: view.attempt, cause: 'node-loss', reason: words }
  return { type: 'ended', ...outcomeOf(view), reason: words }
}
