import { availabilityOf, isAway, lastSeenAtMs, type NodeInfo, type Runtime } from '../../../overlay/index.ts'

/**
 * How long a machine that has vanished may only be restarting. Less would take a second replica down during a reboot;
 * more would hold a rollout up for longer after a machine has been unplugged.
 */
const RESTART_MS_MAX = 5 * 60_000

/** Returns whether a machine is off and nothing says that it will be back soon, so that waiting for it is pointless. */
export function isSwitchedOff(node: NodeInfo | undefined, clock: Pick<Runtime, 'nowMs' | 'wallMs'>): boolean {
  if (isAway(node)) return true
  if (!node || availabilityOf(node)?.kind !== 'unknown') return false
  return node.state === 'left' || (node.state === 'dead' && clock.wallMs - lastSeenAtMs(node, clock) >= RESTART_MS_MAX)
}
