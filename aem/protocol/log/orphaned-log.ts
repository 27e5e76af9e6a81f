import type { GroupState, PeerId } from '../../../overlay/index.ts'
import { isFinal, viewOf } from '../model/index.ts'
import { membersOf, type LogHost } from './group.ts'
import { likelyToStay } from './own-group.ts'
import type { ReplicatedJobLog } from './replicated-log.ts'

const REPLICAS_COUNT = 3

export function unfinishedCountOf(jobLog: ReplicatedJobLog): number {
  return jobLog.jobs().filter((id) => !isFinal(viewOf(jobLog.log(id, 1))?.state ?? 'done')).length
}

/**
 * Chooses the leader's next change to a job log group that its origin cannot maintain. An origin that a rebuild has left
 * out is added again, and retiring nodes are removed. A retired origin can delegate to no further nodes, so its log gets
 * new replicas only after its jobs have ended, when no worker needs to obey them.
 */
export function nextOrphanChange(
  { nodes, groups: { recovery }, runtime }: LogHost,
  group: GroupState,
  jobLog: ReplicatedJobLog,
  isOutdated: (peer: PeerId) => boolean,
): { readonly action: 'add' | 'remove'; readonly peers: readonly PeerId[] } | undefined {
  const origin = jobLog.head?.mandate.home
  if (!recovery || origin === undefined) return undefined
  const members = membersOf(group)
  const isUp = (peer: PeerId): boolean => nodes.get(peer)?.state === 'alive'
  const isSpare = (peer: PeerId): boolean =>
    !members.includes(peer) && isUp(peer) && !isOutdated(peer) && recovery.mayHost(group.kind, group.name, peer)
  if (isSpare(origin)) return { action: 'add', peers: [origin] }
  if (recovery.retiring.size === 0 || (members.includes(origin) && isUp(origin))) return undefined
  const stayingCount = members.filter((peer) => !recovery.retiring.has(peer)).length
  if (recovery.retiring.has(origin) && stayingCount < REPLICAS_COUNT && !members.some(isOutdated)) {
    const spares = likelyToStay(
      nodes.list().filter(({ id }) => isSpare(id)),
      REPLICAS_COUNT - stayingCount,
      runtime.rng,
    )
    // Do not grow to two replicas, because the failure of either would stop both.
    const peers = stayingCount + spares.length === 2 ? spares.slice(1) : spares
    if (peers.length > 0 && unfinishedCountOf(jobLog) === 0) return { action: 'add', peers }
  }
  const going = members.find((peer) => recovery.retiring.has(peer))
  const voters = group.configuration.voters.map(({ peer }) => peer).filter((peer) => peer !== going)
  return going !== undefined && 2 * voters.filter(isUp).length > voters.length
    ? { action: 'remove', peers: [going] }
    : undefined
}
