import { readdirSync } from 'node:fs'
import { readProcesses, readProcessFile } from './metering/index.ts'
import type { ProcessMark } from './system/index.ts'

/**
 * Criteria for finding a unit's processes in /proc without a cgroup: its process group and session, processes with its
 * sandbox in their initial environment, and their descendants. The shim and its helpers are excluded. A process that
 * escapes all of these is not found.
 */
export interface UnitTrace {
  /** The unit's first process, if it is known. */
  readonly group: ProcessMark | undefined
  readonly shim: ProcessMark | undefined
  /** The value of `ROOST_SANDBOX`, or undefined to ignore environments. */
  readonly sandbox: string | undefined
}

interface FoundProcess {
  readonly pid: number
  /** True if the process is stopped by a signal. */
  readonly isStopped: boolean
  /** True in uninterruptible sleep. The process handles pending signals as soon as it wakes. */
  readonly isUninterruptible: boolean
}

/** Lists a unit's processes, excluding zombies. Returns an empty list without /proc. */
export function findProcesses(trace: UnitTrace): FoundProcess[] {
  const processes = readProcesses().filter(({ groupId }) => groupId !== trace.shim?.pid)
  const found = new Set<number>()
  // Without its leader, a group cannot be distinguished from a later one with the same id.
  const leader = processes.find(({ pid, begun }) => pid === trace.group?.pid && begun === trace.group.begun)
  for (const { pid, groupId, sessionId } of processes) {
    const isOfGroup = leader !== undefined && [pid, groupId, sessionId].includes(leader.pid)
    if (isOfGroup || (trace.sandbox !== undefined && hasInEnvironment(pid, `ROOST_SANDBOX=${trace.sandbox}`)))
      found.add(pid)
  }
  // Repeat until stable: after ids wrap around, a child can precede its parent.
  for (let countBefore = -1; countBefore !== found.size;) {
    countBefore = found.size
    for (const { pid, parentId } of processes) if (found.has(parentId)) found.add(pid)
  }
  return processes
    .filter(({ pid }) => found.has(pid))
    .map(({ pid, state }) => ({ pid, state: state === 'Z' ? stateOfThreads(pid) : state }))
    .filter(({ state }) => state !== 'Z' && state !== 'X')
    .map(({ pid, state }) => ({ pid, isStopped: state === 'T' || state === 't', isUninterruptible: state === 'D' }))
}

/** Returns the state of a process whose main thread has exited. It looks like a zombie while its other threads run. */
function stateOfThreads(pid: number): string {
  try {
    const stats = readdirSync(`/proc/${pid}/task`).map((thread) => readProcessFile(pid, `task/${thread}/stat`))
    return stats.map((stat) => stat?.[stat.lastIndexOf(')') + 2] ?? 'Z').find((state) => state !== 'Z') ?? 'Z'
  } catch {
    return 'Z'
  }
}

/**
 * Signals a unit's processes, including newly forked ones, until all have been signalled and satisfy `isDone`. Returns
 * false after `ROUNDS_MAX` rounds.
 */
export async function signalUntil(
  trace: UnitTrace,
  signal: NodeJS.Signals,
  isDone: (process: FoundProcess) => boolean,
): Promise<boolean> {
  const signalled = new Set<number>()
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const left = findProcesses(trace).filter((process) => !signalled.has(process.pid) || !isDone(process))
    if (left.length === 0) return true
    for (const { pid } of left) {
      send(pid, signal)
      signalled.add(pid)
    }
    await new Promise((resolve) => setTimeout(resolve, ROUND_MS + 3 * round))
  }
  return false
}

/** The rounds take 17 s in all. On a busy machine, a process of the lowest priority needs seconds to act on a signal. */
const ROUNDS_MAX = 100
const ROUND_MS = 20

/** Checks a process's initial environment. An unreadable one belongs to another user and does not match. */
function hasInEnvironment(pid: number, entry: string): boolean {
  return readProcessFile(pid, 'environ')?.split('\0').includes(entry) ?? false
}

export function send(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal)
  } catch {
    // The process has already exited.
  }
}
