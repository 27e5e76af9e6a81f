import { readdirSync, readFileSync } from 'node:fs'
import { listVolumeMounts } from '../../../lib/common/index.ts'
import { isFlushingInExec } from '../system/index.ts'

/** A snapshot of /proc/PID/stat (proc(5)). */
export interface ProcessRow {
  readonly pid: number
  readonly state: string
  readonly parentId: number
  readonly groupId: number
  readonly sessionId: number
  /** The device number of the controlling terminal, or 0. */
  readonly terminal: number
  readonly nice: number
  readonly begun: string
  /** The process's own CPU time. `ofChildren` is that of its reaped children. */
  readonly own: CpuTime
  readonly ofChildren: CpuTime
}

export interface CpuTime {
  readonly userMs: number
  readonly systemMs: number
}

/** The kernel reports CPU time in ticks of 10 ms (USER_HZ). */
const TICK_MS = 10

/** Lists all processes that can be read without waiting for a mounted volume. Returns an empty list without /proc. */
export function readProcesses(): ProcessRow[] {
  let names: string[]
  try {
    names = readdirSync('/proc')
  } catch {
    return []
  }
  const hasMounts = listVolumeMounts().length > 0
  return names.flatMap((name) => {
    const stat =
      /^\d+$/.test(name) && !(hasMounts && isFlushingInExec(name)) ? readProcessFile(name, 'stat') : undefined
    return stat === undefined ? [] : [rowOf(Number(name), stat)]
  })
}

/** Reads /proc/PID/NAME. Returns undefined if the process is gone or access is denied. */
export function readProcessFile(pid: number | string, name: string): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8')
  } catch {
    return undefined
  }
}

function rowOf(pid: number, stat: string): ProcessRow {
  // The name is in parentheses and may contain some, so parse from the last one.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const [parentId, groupId, sessionId] = fields.slice(1, 4).map(Number) as [number, number, number]
  const [userMs, systemMs, childrenUserMs, childrenSystemMs] = fields
    .slice(11, 15)
    .map((ticks) => Number(ticks) * TICK_MS) as [number, number, number, number]
  return {
    pid,
    state: fields[0]!,
    parentId,
    groupId,
    sessionId,
    terminal: Number(fields[4]),
    nice: Number(fields[16]),
    begun: fields[19]!,
    own: { userMs, systemMs },
    ofChildren: { userMs: childrenUserMs, systemMs: childrenSystemMs },
  }
}
