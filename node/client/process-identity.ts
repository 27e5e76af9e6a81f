import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'

/** Identifies a process even if its pid is later reused. */
export interface ProcessIdentity {
  readonly pid: number
  /** The start time in an opaque, platform-specific format. */
  readonly started: string
}

/** Returns the identity of the process with this pid, or undefined if there is none or it is a zombie. */
export function describeProcess(pid: number): ProcessIdentity | undefined {
  const started = process.platform === 'linux' ? startTicks(pid) : startDate(pid)
  return started === undefined ? undefined : { pid, started }
}

export function isSameProcess(identity: ProcessIdentity): boolean {
  return describeProcess(identity.pid)?.started === identity.started
}

/**
 * Reads the start time in ticks since boot: field 22 of proc_pid_stat(5). Field 3 is the state, and field 2 may contain
 * any character.
 */
function startTicks(pid: number): string | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    return fields[0] === 'Z' || fields[0] === 'X' ? undefined : fields[19]
  } catch {
    return undefined
  }
}

function startDate(pid: number): string | undefined {
  try {
    return execFileSync('ps', ['-o', 'lstart=', '-p', String(pid)], { encoding: 'utf8' }).trim() || undefined
  } catch {
    return undefined
  }
}
