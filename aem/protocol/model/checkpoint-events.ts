import type { PeerId } from '../../../overlay/index.ts'
import { CHECKPOINTED_CODE } from '../jobspec/index.ts'
import { CHECKPOINTS_KEPT_MAX, type Checkpoints, type SavedState } from './checkpoints.ts'
import { REPLICAS_COUNT_MAX } from './delegation.ts'
import type { JobEvent } from './events.ts'
import type { JobView, UnitView } from './job-view.ts'
import { ownUnits } from './size.ts'

export type CheckpointEvent = Extract<
  JobEvent,
  { readonly type: 'checkpointing' | 'checkpointed' | 'checkpoint-failed' }
>

/** Applies a checkpoint event to a job's state. */
export function checkpointed(view: JobView, event: CheckpointEvent): JobView {
  const { making, ...before } = view.checkpoints ?? { lastNumber: 0, lastAtMs: 0, kept: [] }
  if (event.type === 'checkpointing') {
    const { checkpoint: lastNumber, atMs: lastAtMs, reason, sequel, to } = event
    const begun = { reason, ...(sequel && { sequel }), ...(to !== undefined && { to }) }
    return { ...view, checkpoints: { ...before, lastNumber, lastAtMs, making: begun } }
  }
  if (event.type === 'checkpoint-failed' || making === undefined) return { ...view, checkpoints: before }
  const { chosen: _chosen, ...settled } = before
  const { checkpoint: number, atMs, unitsCount, bytes, keepers: kept } = event
  const checkpoint = { number, atMs, attempt: view.attempt, unitsCount, bytes, keepers: kept }
  // If all units have exited with `CHECKPOINTED_CODE`, the job restarts even if that was not requested.
  const {
    reason,
    to,
    sequel = ownUnits(view).every((unit) => hasSavedItself(view, unit)) ? 'anew' : undefined,
  } = making
  const from = view.units.map(({ node }) => node!)
  return {
    ...view,
    ...(sequel && { reason: `restarting: ${reason}`, retrying: { cause: 'checkpoint', reason } }),
    checkpoints: {
      ...settled,
      kept: [...settled.kept, checkpoint].slice(-CHECKPOINTS_KEPT_MAX),
      ...(sequel === 'elsewhere' && { move: { from, ...(to !== undefined && { to }) } }),
    },
  }
}

/** Returns whether a unit exited with `CHECKPOINTED_CODE` to request a restart. */
export function hasSavedItself({ description }: JobView, { exit }: UnitView): boolean {
  return description.checkpoint !== undefined && exit?.kind === 'exited' && exit.code === CHECKPOINTED_CODE
}

/**
 * Returns the checkpoint that a unit resumes from. Undefined if there is none, or if the unit joined after it was
 * taken. `replicas` are the log's current ones, to which the checkpoint has been copied.
 */
export function savedStateOf(
  { checkpoints }: JobView,
  index: number,
  replicas: readonly PeerId[],
): SavedState | undefined {
  const { kept = [], chosen } = checkpoints ?? {}
  const checkpoint = kept.find(({ number }) => number === chosen) ?? kept.at(-1)
  if (checkpoint === undefined || checkpoint.snapshots || index >= checkpoint.unitsCount) return undefined
  // The checkpoint's first replicas come first if they still have the log, and are left out only for lack of room.
  const remaining = checkpoint.keepers.filter((node) => replicas.includes(node))
  const keepers = [...new Set([...remaining, ...replicas, ...checkpoint.keepers])].slice(0, REPLICAS_COUNT_MAX + 1)
  return { checkpoint: checkpoint.number, keepers }
}

/** Clears the pending migration once the job has been placed. */
export function arrived({ move: _move, ...checkpoints }: Checkpoints): Checkpoints {
  return checkpoints
}

/** Drops the checkpoint in progress, because its attempt has ended. */
export function withoutPending({ making: _making, ...checkpoints }: Checkpoints): Checkpoints {
  return checkpoints
}
