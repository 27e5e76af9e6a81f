import { uptime } from 'node:os'
import { CHECKPOINTED_CODE, type UnitExit } from '../protocol/index.ts'
import type { Unit } from './unit.ts'

/** The two clocks are read at different moments, which a busy machine can pull apart. */
const SLEPT_S_MIN = 3
/** The exit codes of a program that has saved its state or was told to stop: INT, KILL and TERM. */
const INTENDED_CODES = [0, CHECKPOINTED_CODE, 130, 137, 143]
const CRASH_SIGNALS = ['ABRT', 'BUS', 'FPE', 'ILL', 'SEGV']

/** Returns how long the machine has been suspended since it booted. Linux counts that time in the uptime alone. */
export function readSleptS(): number {
  return process.platform === 'linux' ? uptime() - Number(process.hrtime.bigint()) / 1e9 : 0
}

/**
 * Turns the failure of a GPU unit that has been through a suspend into the loss of its node, so that the job is retried. Many
 * drivers lose a program's context in a suspend, and the program fails at its next call.
 */
export function blameSuspend(exit: UnitExit, { directory }: Pick<Unit, 'directory'>, sleptS = readSleptS()): UnitExit {
  const isFailure =
    exit.kind === 'exited'
      ? !INTENDED_CODES.includes(exit.code)
      : exit.kind === 'signalled' && CRASH_SIGNALS.includes(exit.signal)
  const sleptAtStartS = isFailure ? directory?.sleptAtStartS : undefined
  if (sleptAtStartS === undefined || sleptS - sleptAtStartS < SLEPT_S_MIN) return exit
  const how = exit.kind === 'exited' ? `exited with ${exit.code}` : 'crashed'
  return { kind: 'vanished', reason: `it ${how} after its machine was suspended, which often breaks GPU programs` }
}
