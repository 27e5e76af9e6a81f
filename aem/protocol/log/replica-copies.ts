import { asRoostError, type GroupState, type PeerId } from '../../../overlay/index.ts'
import type { LogHost } from './group.ts'

const POLL_MS = 250

interface CopyTargets {
  readonly host: Pick<LogHost, 'self' | 'nodes' | 'log'>
  readonly group: () => GroupState | undefined
  readonly replicas: () => readonly PeerId[]
  readonly sleep: (delayMs: number) => Promise<void>
}

/**
 * Runs `copy`, which stores a job's data on a majority of the given replicas. As with the log itself, a standby gets its
 * copy while it is up, but blocks nothing: the copy starts again without one that goes away. Returns the standbys
 * that were left out.
 */
export async function copyToReplicas(
  { host, group, replicas, sleep }: CopyTargets,
  copy: (replicas: readonly PeerId[]) => Promise<void>,
): Promise<readonly PeerId[]> {
  const listActive = (): readonly PeerId[] => withoutAbsentStandbys(replicas(), group(), host)
  const listOthers = (targets: readonly PeerId[]): readonly PeerId[] =>
    replicas().filter((peer) => peer !== host.self && !targets.includes(peer))
  if (!group()?.configuration.standbys) return copy(replicas()).then(() => [])
  try {
    for (;;) {
      const targets = listActive()
      const copied = copy(targets).then(() => true)
      do if (await Promise.race([copied, sleep(POLL_MS)])) return listOthers(targets)
      while (targets.every((peer) => listActive().includes(peer)))
    }
  } catch (error) {
    const voters = group()?.configuration.voters.map(({ peer }) => peer) ?? []
    if (voters.length !== 1 || asRoostError(error).code !== 'GROUP_UNREACHABLE') throw error
    host.log.warn({ error }, "failed to copy a job's files to the standbys of its log")
    await copy(voters)
    return listOthers(voters)
  }
}

/** Leaves out the standbys that are down or, as far as this node can tell, out of sync. */
export function withoutAbsentStandbys(
  replicas: readonly PeerId[],
  group: GroupState | undefined,
  { self, nodes }: Pick<LogHost, 'self' | 'nodes'>,
): readonly PeerId[] {
  const isPresent = (peer: PeerId): boolean =>
    peer === self || (nodes.get(peer)?.state === 'alive' && (group?.syncedStandbys?.includes(peer) ?? true))
  return replicas.filter((peer) => !group?.configuration.standbys?.includes(peer) || isPresent(peer))
}
