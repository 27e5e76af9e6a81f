import { RoostError } from '../../overlay/index.ts'
import type { AttachedProcess, UnitId } from '../protocol/index.ts'
import { readProcesses, readProcessFile, type ProcessRow } from './metering/index.ts'
import type { ProcessMark } from './system/index.ts'

/** A local process that can be attached as a job, with its program name. */
export interface AttachableProcess extends AttachedProcess {
  readonly name: string
}

/**
 * Checks that a process can be attached: it is running, the daemon may signal it, and it is neither an ancestor of the
 * daemon nor part of a unit. `units` holds the first process and shim of each running unit.
 */
export function attachableProcess(pid: number, units: ReadonlyMap<UnitId, readonly ProcessMark[]>): AttachableProcess {
  const table = readProcesses()
  const rows = new Map(table.map((row) => [row.pid, row]))
  const row = rows.get(pid)
  if (row === undefined || row.state === 'Z' || row.state === 'X')
    throw new RoostError('PROCESS_NOT_FOUND', `process ${pid} is not running on this machine`)
  if (!maySignal(pid))
    throw new RoostError('DENIED', `process ${pid} belongs to another user`, {
      hint: 'only processes of the user who runs the daemon can be attached',
    })
  if (ancestryOf(process.pid, rows).some((one) => one.pid === pid))
    throw new RoostError('CONFLICT', `process ${pid} started this daemon, so stopping the job would stop the daemon`)
  const ancestry = ancestryOf(pid, rows)
  for (const [unitId, marks] of units)
    if (marks.some((mark) => ancestry.some((one) => one.pid === mark.pid && one.begun === mark.begun)))
      throw new RoostError('CONFLICT', `process ${pid} is already part of unit ${unitId}`)
  return { pid, begun: row.begun, name: readProcessFile(pid, 'comm')?.trim() || `process ${pid}` }
}

function maySignal(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

/** Returns a process and its ancestors. */
function ancestryOf(pid: number, rows: ReadonlyMap<number, ProcessRow>): readonly ProcessRow[] {
  const found = new Set<ProcessRow>()
  for (let row = rows.get(pid); row !== undefined && !found.has(row); row = rows.get(row.parentId)) found.add(row)
  return [...found]
}
