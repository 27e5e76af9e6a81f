import type { PeerId } from '../../../overlay/index.ts'
import { CHECKPOINTED_CODE } from '../jobspec/index.ts'
import { CHECKPOINT_KEEPERS_MAX, CHECKPOINTS_KEPT_MAX, type Checkpoints, type SavedState } from './checkpoints.ts'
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
  const { checkpoint: number, atMs, unitsCount, bytes, keepers, sandboxes } = event
  const checkpoint = {
    number,
    atMs,
    attempt: view.attempt,
    unitsCount,
    bytes,
    keepers,
    ...(sandboxes && { sandboxes }),
  }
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
 * taken. `replicas` are the log's current ones, which may have copies that no event names.
 */
export function savedStateOf(
  { checkpoints }: JobView,
  index: number,
  replicas: readonly PeerId[],
): SavedState | undefined {
  const { kept = [], chosen } = checkpoints ?? {}
  const checkpoint = kept.find(({ number }) => number === chosen) ?? kept.at(-1)
  if (checkpoint === undefined || checkpoint.snapshots || index >= checkpoint.unitsCount) return undefined
  const keepers = [...new Set([...checkpoint.keepers, ...replicas])].slice(0, CHECKPOINT_KEEPERS_MAX)
  const snapshot = checkpoint.sandboxes?.[index]
  return { checkpoint: checkpoint.number, ...(snapshot ? { keepers: checkpoint.keepers, snapshot } : { keepers }) }
}

/** Applies a change of a retained checkpoint's keepers. */
export function withKeepers(view: JobView, checkpoint: number, keepers: readonly PeerId[]): JobView {
  if (!view.checkpoints) return view
  const kept = view.checkpoints.kept.map((one) => (one.number === checkpoint ? { ...one, keepers } : one))
  return { ...view, checkpoints: { ...view.checkpoints, kept } }
}

/** Clears the pending migration once the job has been placed. */
export function arrived({ move: _move, ...checkpoints }: Checkpoints): Checkpoints {
  return checkpoints
}

/** Drops the checkpoint in progress, because its attempt has ended. */
export function withoutPending({ making: _making, ...checkpoints }: Checkpoints): Checkpoints {
  return checkpoints
}
