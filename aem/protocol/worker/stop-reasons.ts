import type { UnitExit } from '../base/index.ts'
import type { UnitRecord } from './unit-record.ts'

/** The reasons for which a worker stops a unit without its controller's knowledge. Do not reword them: they are stored. */
export const RESERVATION_ENDED = 'its reservation has ended'
export const OVERDUE = 'it is past its time limit, and its resources are reserved'
export const OWNER_REMOVED = 'its owner may no longer use the grid'

/**
 * Adds to a process's exit what roost did to cause it, where the job's log would not say. A program that exits with 0
 * when it is stopped has not finished its work, and does not count as a success.
 */
export function explainStop(unit: UnitRecord, exit: UnitExit): UnitExit {
  if ((exit.kind !== 'exited' && exit.kind !== 'signalled') || 'reason' in exit) return exit
  const { stopping } = unit.status
  if (stopping === RESERVATION_ENDED || stopping === OVERDUE) return { kind: 'timeout', reason: stopping }
  if (stopping === OWNER_REMOVED)
    return { kind: 'signalled', signal: exit.kind === 'signalled' ? exit.signal : 'TERM', reason: stopping }
  if (exit.kind === 'exited' || stopping !== undefined) return exit
  const reason = originOf(exit.signal, unit)
  return reason === undefined ? exit : { ...exit, reason }
}

/** Returns why roost may have sent a unit this signal. */
function originOf(signal: string, { order, lastSignal }: UnitRecord): string | undefined {
  if (signal === lastSignal) return 'it was sent on request, as with `roost job signal`'
  if (signal === order.signal?.name && order.limits.timeMs)
    return 'the job asked for it as a warning of its time limit, but did not handle it'
  if (signal === order.checkpoint?.signal) return 'the job asked for it at checkpoints, but did not handle it'
  return signal === 'HUP' && order.console ? 'its connection to `roost run` was lost' : undefined
}
