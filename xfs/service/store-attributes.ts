import type { Host } from '../../overlay/contract/index.ts'
import { DRAINING_ATTRIBUTE, FREE_SPACE_ATTRIBUTE, type ObjectStore } from '../protocol/index.ts'

/**
 * Reports whether this node's store should be emptied: its capacity is 0, it holds more than the machine lends, or the
 * node is drained indefinitely and its jobs are moved away.
 */
function isDraining({ maintenance, lending, runtime }: Host, capacityBytes: number): boolean {
  const isDrained = maintenance
    .windows()
    .some(({ fromMs, untilMs, movesOut }) => movesOut && untilMs === undefined && fromMs <= runtime.wallMs)
  return isDrained || capacityBytes === 0 || lending?.disk.isStoreOver === true
}

/** Returns the node attributes that advertise this node's store. */
export function storeAttributesOf(
  host: Host,
  store: ObjectStore,
  capacityBytes: number,
): Readonly<Record<string, number | boolean>> {
  const { freeBytes, objectsCount } = store.usage
  if (!isDraining(host, capacityBytes)) return { [FREE_SPACE_ATTRIBUTE]: freeBytes }
  return { [FREE_SPACE_ATTRIBUTE]: 0, [DRAINING_ATTRIBUTE]: objectsCount > 0 }
}
