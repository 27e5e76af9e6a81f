import type { NodeInfo } from '../../../overlay/index.ts'

/** Members that fail within this time of each other may have been lost to one partition. */
const TOGETHER_MS = 30_000
/** After this time, such members count as crashed. */
const DOUBT_MS = 600_000

/**
 * Returns whether a cell's members suggest that this node sees only a part of the overlay: it is alone, or at least half
 * of them have recently failed together. A partition and a mass crash look the same from here.
 */
export function seemsCutOff(members: readonly Pick<NodeInfo, 'state' | 'sinceMs'>[], nowMs: number): boolean {
  const liveCount = members.filter(({ state }) => state === 'alive').length
  const lostAtMs = members
    .filter(({ state, sinceMs }) => (state === 'dead' || state === 'suspect') && nowMs - sinceMs < DOUBT_MS)
    .map(({ sinceMs }) => sinceMs)
    .sort((one, other) => one - other)
  return liveCount <= 1 || lostAtMs.some((atMs, at) => (lostAtMs[at + liveCount - 1] ?? Infinity) - atMs <= TOGETHER_MS)
}
