import { RoostError } from '../../../overlay/index.ts'
import { RANKS_LOOK_MS, WRITTEN_LOOK_MS } from '../base/index.ts'
import type { JobContext, Saver } from '../ports/index.ts'
import type { UnitRecord } from './unit-record.ts'

/** Asks a unit's program to write its state for a checkpoint. The caller clears `isWritingState` afterwards. */

type Time = Pick<JobContext, 'runtime' | 'sleep'>

/** Waits until the program can act on its checkpoint signal. Throws if a rank does not install a handler in time. */
export async function prepareStateWrite({ runtime, sleep }: Time, saver: Saver, unit: UnitRecord): Promise<void> {
  const { signal, withinMs = 0 } = unit.order.checkpoint ?? {}
  if (signal === undefined || unit.hasEnded) return
  unit.isWritingState = true
  while (unit.isPaused && !unit.hasEnded) await sleep(WRITTEN_LOOK_MS)
  for (const untilMs = runtime.nowMs + withinMs; !unit.hasEnded; await sleep(RANKS_LOOK_MS)) {
    const name = await saver.findUnreadyRank?.(unit.id, signal)
    if (name === undefined) return
    if (runtime.nowMs >= untilMs)
      throw new RoostError('UNIT_FAILED', `${name} has no handler for ${signal}; install one in every rank`)
  }
}

/** Sends the checkpoint signal, if any, and waits until the program has saved, has exited or is out of time. */
export async function awaitStateWrite({ runtime, sleep }: Time, saver: Saver, unit: UnitRecord): Promise<void> {
  const { signal, withinMs = 0, tool } = unit.order.checkpoint ?? {}
  if (signal === undefined || unit.hasEnded) return
  let untilMs = runtime.nowMs + withinMs
  // A node without ranks may be about to get some.
  while (!(await saver.signal(unit.id, signal))) {
    if (unit.hasEnded || runtime.nowMs >= untilMs) return
    await sleep(RANKS_LOOK_MS)
  }
  untilMs = runtime.nowMs + withinMs
  while (!unit.hasEnded && runtime.nowMs < untilMs && !saver.hasSaved?.(unit.id)) {
    if (tool !== undefined && (await saver.hasToolFailed?.(unit.id)))
      throw new RoostError('UNIT_FAILED', `${tool} could not save the processes; see the unit's stderr`)
    await sleep(Math.min(WRITTEN_LOOK_MS, untilMs - runtime.nowMs))
    if (unit.isPaused) untilMs = runtime.nowMs + withinMs
  }
  // Without the saved processes, the job could not resume from this sandbox.
  if (tool !== undefined && !unit.hasEnded) throw new RoostError('UNIT_FAILED', 'timed out saving the processes')
}
