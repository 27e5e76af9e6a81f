import type { Host } from '../../overlay/contract/index.ts'
import { LEAVING_ATTRIBUTE, ROOM_ATTRIBUTE, type ObjectStore } from '../protocol/index.ts'

/** Whether this node is to be emptied: its owner gives files no room any more, or has drained it for good and had its jobs go elsewhere. */
function isLeaving({ maintenance, runtime }: Host, capacityBytes: number): boolean {
  const isDrained = maintenance
    .windows()
    .some(({ fromMs, untilMs, movesOut }) => movesOut && untilMs === undefined && fromMs <= runtime.wallMs)
  return isDrained || capacityBytes === 0
}

/** What this node says of its store. */
export function offerOf(
  host: Host,
  store: ObjectStore,
  capacityBytes: number,
): Readonly<Record<string, number | boolean>> {
  const { freeBytes, objectsCount } = store.usage
  if (!isLeaving(host, capacityBytes)) return { [ROOM_ATTRIBUTE]: freeBytes }
  return { [ROOM_ATTRIBUTE]: 0, [LEAVING_ATTRIBUTE]: objectsCount > 0 }
}
