import { shape, type PeerId, type Rng, type ShapeOf } from '../../env/index.ts'
import { GROUP_CHARS_MAX, LEARNERS_MAX, VOTERS_MAX } from '../model/index.ts'
import {
  comparePositions,
  GENERATION_MAX,
  GENERATION_STRIDE,
  generationOf,
  latestRebuilds,
  REBUILT_MARK,
  splitGroupId,
  type Rebuild,
} from './generations.ts'

const position = shape.integer(0, (GENERATION_MAX - VOTERS_MAX - 1) * GENERATION_STRIDE)

/** A node's account of one of its replicas. */
export const replicaReportShape = shape.record({
  id: shape.text(GROUP_CHARS_MAX),
  /** `leader` means that a majority has just answered. A replica that is catching up, a standby or restored is a `learner`. */
  state: shape.oneOf('leader', 'voter', 'learner', 'rebuilding', 'set-aside'),
  leader: shape.optional(shape.peerId),
  lastIndex: position,
  lastTerm: position,
  voters: shape.list(shape.peerId, VOTERS_MAX),
  learners: shape.list(shape.peerId, LEARNERS_MAX),
  /** See `Rebuild.run`. */
  run: shape.integer(),
})
export type ReplicaReport = ShapeOf<typeof replicaReportShape>
export type SurveyedReplica = ReplicaReport & { readonly node: PeerId }

export interface GroupQuorum {
  readonly group: string
  readonly hasQuorum: boolean
  /** The leader or else the most up-to-date replica. Undefined if no reachable node has any of the group's data. */
  readonly best: SurveyedReplica | undefined
  readonly voters: readonly PeerId[]
  /** The voters that are down, or have lost their replica or their vote. */
  readonly missing: readonly PeerId[]
  readonly rebuild: Rebuild | undefined
}

/** Decides which groups can still elect a leader. `silent` nodes are up but gave no report; their votes are assumed. */
export function assessQuorums(
  replicas: readonly SurveyedReplica[],
  silent: ReadonlySet<PeerId>,
  rebuilds: readonly Rebuild[],
): GroupQuorum[] {
  const latest = latestRebuilds(rebuilds)
  const byGroup = Map.groupBy(replicas, ({ id }) => splitGroupId(id).group)
  return [...new Set([...byGroup.keys(), ...latest.keys()])].sort().map((group) => {
    const rebuild = latest.get(group)
    const all = (byGroup.get(group) ?? []).toSorted((one, other) => comparePositions(other, one))
    const current = all.filter(({ id, state }) => state !== 'set-aside' && id === (rebuild?.successor ?? id))
    const active = current.find(({ state }) => state === 'leader' || state === 'rebuilding')
    const newest = active ?? current.find(({ lastIndex }) => lastIndex > 0)
    // An empty replica knows only the leader that has invited it.
    const voters = newest?.voters ?? [
      ...new Set([...current.flatMap(({ leader }) => leader ?? []), ...(rebuild ? [rebuild.node] : [])]),
    ]
    const missing = voters.filter(
      (voter) => !silent.has(voter) && !current.some(({ node, state }) => node === voter && state !== 'learner'),
    )
    const hasQuorum = active !== undefined || 2 * missing.length < voters.length
    return { group, hasQuorum, best: newest ?? all.find(({ lastIndex }) => lastIndex > 0), voters, missing, rebuild }
  })
}

/** Returns the order that rebuilds a group from a replica. */
export function orderRebuild(source: SurveyedReplica, { rebuild: previous, missing }: GroupQuorum, rng: Rng): Rebuild {
  const { id, node, run, lastIndex, lastTerm, voters, learners } = source
  const { group } = splitGroupId(id)
  // Admins on two sides of a partition have different sources, so that one generation is above the other.
  const members = [...voters, ...learners].slice(0, VOTERS_MAX)
  const rank = members.includes(node) ? members.indexOf(node) : VOTERS_MAX
  const generation = Math.max(previous?.generation ?? 0, generationOf(lastIndex)) + 1 + rank
  const successor = `${group}.${REBUILT_MARK}${rng
    .below(2 ** 24)
    .toString(16)
    .padStart(6, '0')}`
  return {
    group,
    generation,
    successor,
    lost: missing.filter((voter) => voter !== node).slice(0, VOTERS_MAX),
    source: id,
    original: previous?.original ?? id,
    lastIndex,
    lastTerm,
    node,
    run,
  }
}
