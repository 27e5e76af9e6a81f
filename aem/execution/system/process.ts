import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { isInExecve } from '../../../lib/common/index.ts'

/**
 * Identifies a process despite id reuse. `begun` is its start time: clock ticks since boot on Linux (/proc/PID/stat,
 * field 22), and the output of `ps -o lstart=` elsewhere.
 */
export interface ProcessMark {
  readonly pid: number
  readonly begun: string
}

/** Reads a mark written by a shim or unit. Returns undefined if it is missing or corrupt. */
export function readMark(file: string): ProcessMark | undefined {
  const match = /^([1-9]\d{0,9}) (\S.*?)\s*$/.exec(readText(file) ?? '')
  return match ? { pid: Number(match[1]), begun: match[2]! } : undefined
}

/**
 * Checks whether the marked process is still running. Zombies are not; they can linger if process 1 is slow to reap.
 */
export function isRunning(mark: ProcessMark): boolean {
  const now = inspectMarked(mark)
  return now !== undefined && !now.ended && now.begun === mark.begun
}

/** Returns the mark of an existing process. */
export function markOf(pid: number): ProcessMark | undefined {
  const now = inspectProcess(pid)
  return now && { pid, begun: now.begun }
}

/** Signals the process group led by `mark`. Returns false if the group is gone or its id was reused. */
export function signalGroup(mark: ProcessMark, signal: NodeJS.Signals): boolean {
  const now = inspectMarked(mark)
  // A zombie leader still reserves the id for its group.
  if (now === undefined || now.begun !== mark.begun) return false
  try {
    process.kill(-mark.pid, signal)
    return true
  } catch {
    return false
  }
}

/** How long a process may take to get through execve(2) before it counts as stuck there. */
const EXEC_WAIT_MS = 20

/**
 * Checks whether a process is stuck inside execve(2), as when it waits for a FUSE mount to save a file that closes on
 * exec. It may then hold a lock that most of its files in /proc need, so reading one would block the daemon that the
 * mount is calling. One that is still on its way to the mount holds the lock too, so this waits briefly for the outcome.
 */
export function isFlushingInExec(pid: number | string): boolean {
  for (let waitedMs = 0; isInExecve(pid); waitedMs++) {
    if (waitedMs === EXEC_WAIT_MS || /request_wait_answer|fuse/.test(readText(`/proc/${pid}/wchan`) ?? '')) return true
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1)
  }
  return false
}

function inspectMarked({ pid, begun }: ProcessMark): ReturnType<typeof inspectProcess> {
  return isFlushingInExec(pid) ? { ended: false, begun } : inspectProcess(pid)
}

function inspectProcess(pid: number): { ended: boolean; begun: string } | undefined {
  const stat = readText(`/proc/${pid}/stat`)
  if (stat !== undefined) {
    // The name is in parentheses and may contain some, so parse from the last one.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    return { ended: fields[0] === 'Z' || fields[0] === 'X', begun: fields[19] ?? '' }
  }
  if (process.platform === 'linux') return undefined
  try {
    const [state = '', begun = ''] = execFileSync('ps', ['-o', 'state=,lstart=', '-p', String(pid)], {
      encoding: 'utf8',
    }).split(/\s+(.*)/s)
    return { ended: state.startsWith('Z'), begun: begun.trim() }
  } catch {
    return undefined
  }
}

function readText(file: string): string | undefined {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return undefined
  }
}
