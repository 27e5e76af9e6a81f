import { RoostError, shape, type PeerId } from '../../../overlay/index.ts'
import { shorten } from '../base/index.ts'
import {
  checkpointNumber,
  hasSavedItself,
  isActive,
  isRunning,
  ownUnits,
  type AfterCheckpoint,
  type JobEventPayload,
  type JobView,
} from '../model/index.ts'

const migrateBody = shape.record({ to: shape.optional(shape.peerId) })
const restartBody = shape.record({ checkpoint: shape.optional(checkpointNumber) })

/** Parses the signed body of a migrate request, or throws `MESSAGE_MALFORMED`. */
export const readMigration = (value: unknown): { readonly to?: PeerId } => migrateBody(value, 'wish')
export const readRestart = (value: unknown): { readonly checkpoint?: number } => restartBody(value, 'wish')

export interface CheckpointRequest {
  readonly reason: string
  readonly by?: string
  readonly sequel?: AfterCheckpoint
  readonly to?: PeerId
}

/**
 * Returns the event that starts a checkpoint, or undefined if the one in progress satisfies the request. Throws
 * `CONFLICT` if the job cannot be checkpointed now.
 */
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
    hint: 'try again when it has finished; watch it with `roost job events -f JOB`',
  })
}

/** Returns the event that starts a checkpoint after all units have exited with `CHECKPOINTED_CODE`. */
export function lastCheckpoint(view: JobView): JobEventPayload | undefined {
  const reason = 'the program saved its state and asked to be restarted'
  return view.checkpoints?.making ? undefined : checkpointing(view, { reason, sequel: 'anew' })
}

function checkpointing({ checkpoints }: JobView, { reason, ...request }: CheckpointRequest): JobEventPayload {
  return { type: 'checkpointing', checkpoint: (checkpoints?.lastNumber ?? 0) + 1, reason: shorten(reason), ...request }
}

/**
 * Returns the minimum interval between automatic checkpoints. It grows with the job's age, because the job log is never
 * truncated. After a month it is about 10 minutes.
 */
export function checkpointGapMs({ submittedAtMs }: JobView, wallMs: number): number {
  return Math.max(0, wallMs - submittedAtMs) / CHECKPOINTS_PER_AGE
}

const CHECKPOINTS_PER_AGE = 4_000

/** Returns the event that restarts a job from a checkpoint, by default the newest. */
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
      { hint: 'create one with `roost job checkpoint JOB`' },
    )
  const reason = `the owner requested a restart from checkpoint ${chosen}`
  return { type: 'retrying', attempt: view.attempt, cause: 'checkpoint', reason, checkpoint: chosen }
}

/**
 * Returns whether all units have exited with `CHECKPOINTED_CODE`. If only some have, the gang cannot resume, and they
 * count as failed.
 */
export function awaitsFinalCheckpoint(view: JobView): boolean {
  return isActive(view) && ownUnits(view).every((unit) => hasSavedItself(view, unit))
}
