import { bytesText, EXIT_CODES, exitCodeOf, type UnitExit } from '../protocol/index.ts'
import type { OomKills } from './cgroup/index.ts'
import type { Unit } from './unit.ts'

/** The share of its memory limit below which a unit's peak shows that something else was exhausted. */
const AT_LIMIT_SHARE = 0.9

/** The reason of a unit that the kernel has killed below its own memory limit. */
export const LENT_MEMORY_EXHAUSTED = 'its machine had no more memory to lend'

const SIGNAL_REASONS: Readonly<Record<string, string>> = {
  XCPU: 'it reached its limit on CPU time (ulimit -t)',
  XFSZ: 'a file reached its size limit (ulimit -f)',
  BUS: 'a mapped file may have been truncated, or /dev/shm or the disk may be full',
}

/** Adds the reason to the exit of a unit that the kernel has ended. Call it before the unit's cgroup is removed. */
export function explainKernelKill(
  exit: UnitExit,
  { order, cgroup }: Pick<Unit, 'order' | 'cgroup'>,
  oomKills: OomKills,
): UnitExit {
  if ('reason' in exit) return exit
  if (exit.kind === 'oom') {
    const { memoryBytes } = order.limits
    const peakBytes = cgroup?.usage().memoryPeakBytes ?? Infinity
    if (memoryBytes !== undefined && peakBytes >= AT_LIMIT_SHARE * memoryBytes)
      return { ...exit, reason: `it reached its memory limit of ${bytesText(memoryBytes)}` }
    return { ...exit, reason: LENT_MEMORY_EXHAUSTED }
  }
  const isKilled = exit.kind !== 'over-quota' && exitCodeOf({ state: 'exited', exit }) === EXIT_CODES.killed
  if (isKilled && oomKills.poll())
    return {
      kind: 'signalled',
      signal: 'KILL',
      reason: 'probably by the kernel, as its machine had just run out of memory',
    }
  if (exit.kind !== 'signalled') return exit
  const reason = SIGNAL_REASONS[exit.signal]
  return reason === undefined ? exit : { ...exit, reason }
}
