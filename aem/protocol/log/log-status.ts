import { protocolMismatches, type Nodes, type PeerId } from '../../../overlay/index.ts'

/** One node's view of a job log. `home` is the node at which the log's jobs were submitted. */
export interface JobLogStatus {
  readonly home: PeerId
  /** The voting members of the log's Raft group. */
  readonly replicas: PeerId[]
  /** Whether the reporting node knows of a Raft leader. */
  readonly hasLeader: boolean
  /** Whether the reporting node controls the log's jobs. */
  readonly isControlled: boolean
}

/** Explains why a job log has no controller: "this machine's job log needs 2 of m1, m2, m3; m2 and m3 are down". */
export function describeUnavailableLog(
  { home: origin, replicas }: Pick<JobLogStatus, 'home' | 'replicas'>,
  { self, nodes }: { readonly self: PeerId; readonly nodes: Pick<Nodes, 'get'> },
): string {
  const nameOf = (id: PeerId): string => nodes.get(id)?.name || id
  const subject = `${origin === self ? 'this machine' : nameOf(origin)}'s job log`
  if (replicas.length === 0) return `${subject} is not open yet`
  const quorum = Math.floor(replicas.length / 2) + 1
  const needs = `${subject} needs ${replicas.length > 1 ? `${quorum} of ` : ''}${replicas.map(nameOf).toSorted().join(', ')}`
  const down = replicas
    .filter((id) => id !== self && nodes.get(id)?.state !== 'alive')
    .map(nameOf)
    .toSorted()
  const [mismatch] = protocolMismatches(replicas.flatMap((id) => nodes.get(id) ?? []))
  if (mismatch) return `${needs}; ${mismatch.hint}`
  if (replicas.length - down.length >= quorum) return `${needs}; no leader has taken over yet`
  return `${needs}; ${down.length === 1 ? `${down[0]} is` : `${down.slice(0, -1).join(', ')} and ${down.at(-1)} are`} down`
}
