import { RoostError } from '../../overlay/index.ts'
import type { AttachedProcess, UnitId } from '../protocol/index.ts'
import { readProcesses, readProcessFile, type ProcessRow } from './metering/index.ts'
import type { ProcessMark } from './system/index.ts'

/** A process of this machine that can become a job, and the name of its program. */
export interface AttachableProcess extends AttachedProcess {
  readonly name: string
}

/**
 * Looks whether a process can become a unit: it runs, is the daemon's user's, who may signal it, and neither runs the daemon nor is part of a unit. `units` are
 * the first processes and shims of those that run here.
 */
export function attachableProcess(pid: number, units: ReadonlyMap<UnitId, readonly ProcessMark[]>): AttachableProcess {
  const table = readProcesses()
  const rows = new Map(table.map((row) => [row.pid, row]))
  const row = rows.get(pid)
  if (row === undefined || row.state === 'Z' || row.state === 'X')
    throw new RoostError('PROCESS_NOT_FOUND', `no process ${pid} runs on this machine`)
  if (!maySignal(pid))
    throw new RoostError('DENIED', `process ${pid} is another user's`, {
      hint: 'only processes of the user who runs the daemon can be attached',
    })
  if (ancestryOf(process.pid, rows).some((one) => one.pid === pid))
    throw new RoostError('CONFLICT', `this daemon was started by process ${pid}, and would be stopped with it`)
  const ancestry = ancestryOf(pid, rows)
  for (const [unitId, marks] of units)
    if (marks.some((mark) => ancestry.some((one) => one.pid === mark.pid && one.begun === mark.begun)))
      throw new RoostError('CONFLICT', `process ${pid} is part of unit ${unitId} already`)
  return { pid, begun: row.begun, name: readProcessFile(pid, 'comm')?.trim() || `process ${pid}` }
}

function maySignal(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

/** A process, its parent, and so on. */
function ancestryOf(pid: number, rows: ReadonlyMap<number, ProcessRow>): readonly ProcessRow[] {
  const found = new Set<ProcessRow>()
  for (let row = rows.get(pid); row !== undefined && !found.has(row); row = rows.get(row.parentId)) found.add(row)
  return [...found]
}
