import type { PeerId } from '../../../overlay/index.ts'
import { checkpointGapMs } from '../actions/index.ts'
import { FOLLOW_MS, shorten, spanText } from '../base/index.ts'
import type { ChooseKeepers } from '../custody/index.ts'
import { resumeOf } from '../jobspec/index.ts'
import type { ControlledJob } from '../log/index.ts'
import {
  isActive,
  isUnplaced,
  unsavedAttemptOf,
  type JobEventPayload,
  type JobReply,
  type JobView,
  type UnsavedAttempt,
} from '../model/index.ts'
import { retryForever, type JobContext, type NodesPort } from '../ports/index.ts'
import { askToSave, keepersAsked } from './checkpointer.ts'

/**
 * The default interval between copies grows with an attempt's age, between these limits. A shorter one loses less work
 * with a node, but sends a file that keeps changing more often.
 */
const INTERVAL_MS = { first: 60_000, last: 300_000 } as const
/** By default, a job rests this many times as long as its last copy took, so that large files do not fill the network. */
const REST_FACTOR = 4

type Outcome = JobEventPayload & { readonly type: 'checkpointed' | 'checkpoint-failed' }

/**
 * Carries the files of resumable jobs from one attempt to the next. It takes checkpoints that hold only what the units
 * wrote: periodically, without suspending them, and once more after an attempt has stopped and before the next is placed.
 *
 * A copy is logged only after its replicas have stored it, and only if no later attempt has been placed. No intent is
 * logged, so a copy in progress delays neither a preemption nor a cancellation.
 */
export class FileSaver {
  readonly #context: JobContext
  readonly #chooseKeepers: ChooseKeepers
  readonly #nodes: NodesPort

  constructor(context: JobContext, chooseKeepers: ChooseKeepers, nodes: NodesPort) {
    this.#context = context
    this.#chooseKeepers = chooseKeepers
    this.#nodes = nodes
  }

  /** Copies a placed job's files periodically until its attempt ends. */
  async keep(job: ControlledJob): Promise<void> {
    const { runtime } = this.#context
    const isReady = (node: PeerId): boolean => this.#obstacleAt(node) === undefined
    let tookMs = 0
    while (isActive(job.view)) {
      const running = unsavedAttemptOf(job.view)
      const waitMs = dueInMs(job.view, runtime.wallMs, tookMs)
      if (waitMs > 0 || !running?.units.every(({ node }) => isReady(node))) {
        await job.saving.wait(waitMs > 0 ? Math.min(waitMs, FOLLOW_MS) : FOLLOW_MS)
        continue
      }
      const beganMs = runtime.nowMs
      const outcome = await this.#copy(job, running, 'periodic', isActive)
      tookMs = outcome.type === 'checkpointed' ? runtime.nowMs - beganMs : 0
      await retryForever(this.#context, job.id, () =>
        job.append((view) => (isActive(view) ? periodicEvent(view, outcome) : undefined)),
      )
    }
  }

  /** Copies the final files of a requeued job's last attempt. After a failure it may be called again, in case a node is back. */
  async collect(job: ControlledJob): Promise<void> {
    const { unsaved } = job.view
    if (!unsaved) return
    const isWanted = (view: JobView): boolean =>
      isUnplaced(view) && !view.cancelling && view.unsaved?.attempt === unsaved.attempt
    const outcome = await this.#copy(job, unsaved, 'final', isWanted)
    if (outcome.type === 'checkpoint-failed' && unsaved.hasFailed) return
    await retryForever(this.#context, job.id, () =>
      job.append((view) => (isWanted(view) ? finalEvent(view, unsaved, outcome) : undefined)),
    )
  }

  async #copy(
    job: ControlledJob,
    { units, isLost, hasFailed }: UnsavedAttempt,
    changes: 'periodic' | 'final',
    isWanted: (view: JobView) => boolean,
  ): Promise<Outcome> {
    const checkpoint = (job.view.checkpoints?.lastNumber ?? 0) + 1
    const keepers = await this.#chooseKeepers(
      job.view,
      units.map(({ node }) => node),
    )
    const { self } = this.#context.runtime
    keepers.sort((one, other) => Number(other === self) - Number(one === self))
    const snapshots: string[] = []
    const replies: (JobReply & { readonly type: 'saved' })[] = []
    let bytes = 0
    let note: string | undefined
    let failure = units.map(({ node }) => this.#obstacleAt(node)).find(Boolean)
    const options = { isWanted: () => failure === undefined && isWanted(job.view), isDoubtful: hasFailed ?? isLost }
    const saves = units.map(({ unitId, node }, place) => async (): Promise<void> => {
      const request = { type: 'save', unitId, checkpoint, place, keepers, changes } as const
      const reply = await askToSave(this.#context, node, request, options)
      if (reply?.type === 'saved' && reply.snapshot) {
        snapshots[place] = reply.snapshot
        replies.push(reply)
        bytes += reply.bytes
        note ??= reply.note
      } else
        failure ??= `${this.#context.nameOf(node)}: ${reply?.type === 'refused' ? reply.reason : 'no copy was made'}`
    })
    // The files of tasks move to the first unit. Saving it last catches those that are on their way.
    const collector = job.view.description.tasks && saves.shift()
    await Promise.all(saves.map((save) => save()))
    await collector?.()
    if (failure !== undefined) return { type: 'checkpoint-failed', checkpoint, reason: shorten(failure) }
    return {
      type: 'checkpointed',
      checkpoint,
      unitsCount: units.length,
      bytes,
      keepers: keepersAsked(replies, keepers),
      snapshots,
      ...(note && { note }),
    }
  }

  /** Returns why a node is known to be unable to take part in a copy, if it is. */
  #obstacleAt(node: PeerId): string | undefined {
    if (node === this.#context.runtime.self) return undefined
    const state = this.#nodes.get(node)?.state
    return state === 'dead' || state === 'left' ? `${this.#context.nameOf(node)} is down` : undefined
  }
}

function dueInMs(view: JobView, wallMs: number, tookMs: number): number {
  const { startedAtMs, checkpoints, description } = view
  if (startedAtMs === undefined) return Infinity
  const lastAtMs = Math.max(startedAtMs, checkpoints?.lastAtMs ?? 0)
  const usualMs = Math.max(INTERVAL_MS.first, Math.min(lastAtMs - startedAtMs, INTERVAL_MS.last), REST_FACTOR * tookMs)
  const everyMs = Math.max(resumeOf(description)?.everyMs ?? usualMs, checkpointGapMs(view, wallMs))
  return lastAtMs + everyMs - wallMs
}

/** Adds a warning to the first of a series of failed copies. */
function periodicEvent({ warning, attempt }: JobView, outcome: Outcome): Outcome {
  if (outcome.type === 'checkpointed' || warning?.attempt === attempt) return outcome
  return {
    ...outcome,
    warning: shorten(`the job's files could not be copied, so its work is at risk: ${outcome.reason}`),
  }
}

/** Adds a warning unless the next attempt gets all files. */
function finalEvent({ checkpoints }: JobView, { attempt, workMs }: UnsavedAttempt, outcome: Outcome): Outcome {
  if (outcome.type === 'checkpointed' && outcome.bytes === 0 && !outcome.note)
    return {
      ...outcome,
      warning: `attempt ${attempt} saved no data, so the job starts over, losing ${spanText(workMs)} of work`,
    }
  if (outcome.type === 'checkpointed')
    return outcome.note ? { ...outcome, warning: shorten(`after attempt ${attempt}, ${outcome.note}`) } : outcome
  const next = checkpoints?.kept.length ? 'resumes from its previous copy' : 'starts over'
  const loss = `on another node, the job ${next}, losing up to ${spanText(workMs)} of work`
  return {
    ...outcome,
    warning: shorten(`${loss}: the last files of attempt ${attempt} could not be copied: ${outcome.reason}`),
  }
}
