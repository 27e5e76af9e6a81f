import { RoostError, shape, type PeerId } from '../../../overlay/index.ts'
import { shorten } from '../base/index.ts'
import {
  checkpointNumber,
  hasSavedItself,
  isActive,
  isRunning,
  ownUnits,
  type CheckpointSequel,
  type JobEventPayload,
  type JobView,
} from '../model/index.ts'

const migrateBody = shape.record({ to: shape.optional(shape.peerId) })
const restartBody = shape.record({ checkpoint: shape.optional(checkpointNumber) })

/** What is signed beside the job where it is to move, or to begin anew; else `MESSAGE_MALFORMED`. */
export const readMigration = (value: unknown): { readonly to?: PeerId } => migrateBody(value, 'wish')
export const readRestart = (value: unknown): { readonly checkpoint?: number } => restartBody(value, 'wish')

export interface CheckpointRequest {
  readonly reason: string
  readonly by?: string
  readonly sequel?: CheckpointSequel
  readonly to?: PeerId
}

/** The next checkpoint of a job that runs; nothing where one is being made that will do. `CONFLICT` where none can be made now. */
export function nextCheckpoint(view: JobView, { reason, ...request }: CheckpointRequest): JobEventPayload | undefined {
  if (!view.description.checkpoint)
    throw new RoostError('CONFLICT', `job ${view.id} was submitted without checkpoint support`, {
      hint: 'submit it with `checkpoint: true`; see docs/guides/failures.md for what the program must do',
    })
  if (!isRunning(view)) throw new RoostError('CONFLICT', `job ${view.id} is not running: it is ${view.state}`)
  const { making, lastNumber = 0 } = view.checkpoints ?? {}
  if (making === undefined) return checkpointing(view, { reason, ...request })
  if (request.sequel === undefined || making.sequel === 'elsewhere') return undefined
  throw new RoostError('CONFLICT', `checkpoint ${lastNumber} of job ${view.id} is in progress`, {
    hint: 'try again when it has finished; watch it with `roost events -f JOB`',
  })
}

/** That of a job whose units have ended to be started again. */
export function lastCheckpoint(view: JobView): JobEventPayload | undefined {
  const reason = 'the program saved its state and asked to be restarted'
  return view.checkpoints?.making ? undefined : checkpointing(view, { reason, sequel: 'anew' })
}

function checkpointing({ checkpoints }: JobView, { reason, ...request }: CheckpointRequest): JobEventPayload {
  return { type: 'checkpointing', checkpoint: (checkpoints?.lastNumber ?? 0) + 1, reason: shorten(reason), ...request }
}

/**
 * How long there is at least between two checkpoints that nobody asked for: a job's log is kept whole, and must not grow with its patience. So one that has run for a month is saved every
 * ten minutes, and not every one.
 */
export function checkpointGapMs({ submittedAtMs }: JobView, wallMs: number): number {
  return Math.max(0, wallMs - submittedAtMs) / CHECKPOINTS_PER_AGE
}

const CHECKPOINTS_PER_AGE = 4_000

/** Has a job begin anew with a checkpoint that it has: the newest where none is named. */
export function restarted(view: JobView, checkpoint: number | undefined): JobEventPayload {
  if (!isActive(view)) throw new RoostError('CONFLICT', `job ${view.id} is not running: it is ${view.state}`)
  const numbers = (view.checkpoints?.kept ?? []).map(({ number }) => number)
  const chosen = checkpoint ?? numbers.at(-1)
  if (chosen === undefined || !numbers.includes(chosen))
    throw new RoostError(
      'CONFLICT',
      numbers.length === 0
        ? `job ${view.id} has no checkpoint yet`
        : `job ${view.id} has no checkpoint ${chosen}; available: ${numbers.join(', ')}`,
      { hint: 'create one with `roost checkpoint JOB`' },
    )
  const reason = `the owner requested a restart from checkpoint ${chosen}`
  return { type: 'retrying', attempt: view.attempt, cause: 'checkpoint', reason, checkpoint: chosen }
}

/**
 * Whether all units have ended to be started again. Where some of them have ended otherwise, nobody is there for the others to go on with, and
 * they have failed.
 */
export function awaitsFinalCheckpoint(view: JobView): boolean {
  return isActive(view) && ownUnits(view).every((unit) => hasSavedItself(view, unit))
}
