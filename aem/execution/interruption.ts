import { CHECKPOINTED_CODE, type UnitExit } from '../protocol/index.ts'
import type { Unit } from './unit.ts'

/**
 * How soon after its shim's TERM a unit must end to count as interrupted. systemd sends KILL after 90 s by default. A
 * unit that runs for longer has been spared, as by `pkill roost`, and keeps its own exit status.
 */
const INTERRUPTION_MS_MAX = 120_000

/**
 * Turns the exit of a local unit that a shutdown has ended into the loss of its node, so that the job is retried.
 * Whatever the program returns, it has neither finished nor failed.
 *
 * Init sends TERM to every process, including the shim. roost signals only the unit's own processes, as do `kill 0` and
 * `kill $$` in a job. An exit that roost has caused, such as a timeout, is kept, and so is one that asks for a
 * restart from a checkpoint.
 */
export function blameInterruption(exit: UnitExit, { order, directory }: Pick<Unit, 'order' | 'directory'>): UnitExit {
  if ((exit.kind !== 'exited' && exit.kind !== 'signalled') || 'reason' in exit) return exit
  if (order.checkpoint && exit.kind === 'exited' && exit.code === CHECKPOINTED_CODE) return exit
  const interruptedAtMs = directory?.interruptedAtMs
  if (interruptedAtMs === undefined) return exit
  if ((directory?.endedAtMs ?? 0) - interruptedAtMs > INTERRUPTION_MS_MAX) return exit
  return { kind: 'vanished', reason: 'it was stopped from outside roost, as by a shutdown of its machine' }
}
