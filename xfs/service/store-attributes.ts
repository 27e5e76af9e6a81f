import type { Host } from '../../overlay/contract/index.ts'
import { LEAVING_ATTRIBUTE, ROOM_ATTRIBUTE, type ObjectStore } from '../protocol/index.ts'

/**
 * Reports whether this node's store should be emptied: its capacity is 0, or the node is drained indefinitely and its
 * jobs are moved away.
 */
function isLeaving({ maintenance, runtime }: Host, capacityBytes: number): boolean {
  const isDrained = maintenance
    .windows()
    .some(({ fromMs, untilMs, movesOut }) => movesOut && untilMs === undefined && fromMs <= runtime.wallMs)
  return isDrained || capacityBytes === 0
}

/** Returns the node attributes that advertise this node's store. */
export function offerOf(
  host: Host,
  store: ObjectStore,
  capacityBytes: number,
): Readonly<Record<string, number | boolean>> {
  const { freeBytes, objectsCount } = store.usage
  if (!isLeaving(host, capacityBytes)) return { [ROOM_ATTRIBUTE]: freeBytes }
  return { [ROOM_ATTRIBUTE]: 0, [LEAVING_ATTRIBUTE]: objectsCount > 0 }
}
