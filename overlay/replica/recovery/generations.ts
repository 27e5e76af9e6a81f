import { shape, type PeerId, type ShapeOf } from '../../env/index.ts'
import { GROUP_CHARS_MAX, VOTERS_MAX } from '../model/index.ts'

/**
 * The distance between generations, in both log indexes and terms. Services use them as fencing tokens and versions, so
 * a rebuilt group must start above anything that the lost replicas have used, or may still use while they are cut off.
 */
export const GENERATION_STRIDE = 2 ** 36
export const GENERATION_MAX = 2 ** 17 - 2
/** Starts the suffix of a rebuilt group's id. */
export const REBUILT_MARK = 'ffffff'

const groupId = shape.text(GROUP_CHARS_MAX)

/** An order to rebuild a group from one replica. It is the body of the roster's `rebuild` statement. */
export const rebuildShape = shape.record({
  /** The group's kind and name, as `kind.name`. */
  group: groupId,
  generation: shape.integer(1, GENERATION_MAX),
  /** The ids of the new group, of the replica that it starts from, and of the group's first generation. */
  successor: groupId,
  source: groupId,
  original: groupId,
  /** The last entry of the source. */
  lastIndex: shape.integer(),
  lastTerm: shape.integer(),
  /** The voters that the admin has given up. */
  lost: shape.list(shape.peerId, VOTERS_MAX),
  /** The node that has the source, and the one run of its daemon that may carry out the order. */
  node: shape.peerId,
  run: shape.integer(),
})
export type Rebuild = ShapeOf<typeof rebuildShape>

/** The order of a member who claims to own the group; see `OwnerOrders`. */
export interface OwnerRebuild extends Rebuild {
  readonly owner: PeerId
}

/** What the grid's admins and members have ordered. */
export interface RecoveryOrders {
  readonly rebuilds: readonly Rebuild[]
  readonly ownerRebuilds?: readonly OwnerRebuild[]
  /** The nodes that are being retired, or have been. */
  readonly retiring: ReadonlySet<PeerId>
}

export type LogPosition = Pick<Rebuild, 'lastIndex' | 'lastTerm'>

/** Orders logs as a Raft election does, with the more up-to-date one last. */
export function comparePositions(one: LogPosition, other: LogPosition): number {
  return one.lastTerm - other.lastTerm || one.lastIndex - other.lastIndex
}

/** Returns the generation of a log index or a term. */
export function generationOf(indexOrTerm: number): number {
  return Math.floor(indexOrTerm / GENERATION_STRIDE)
}

/** Splits a group's id. `group` is its kind and name, which all generations share. */
export function splitGroupId(id: string): { group: string; kind: string; name: string; isRebuilt: boolean } {
  const [kind = '', name = '', suffix = ''] = id.split('.')
  return { group: `${kind}.${name}`, kind, name, isRebuilt: suffix.startsWith(REBUILT_MARK) }
}

/** Returns the order in force for each group. It does not depend on the sequence in which the orders arrived. */
export function latestRebuilds(rebuilds: readonly Rebuild[]): ReadonlyMap<string, Rebuild> {
  const sorted = rebuilds.toSorted(
    (one, other) => one.generation - other.generation || (one.successor < other.successor ? -1 : 1),
  )
  return new Map(sorted.map((rebuild) => [rebuild.group, rebuild]))
}

/** Returns the part of an earlier generation's log that the current generation has inherited. */
export function inheritedFrom(id: string, rebuilds: readonly Rebuild[]): LogPosition & Partial<Rebuild> {
  let step = latestRebuilds(rebuilds).get(splitGroupId(id).group)
  while (step && step.source !== id) {
    const { source, generation } = step
    step = rebuilds.find((earlier) => earlier.successor === source && earlier.generation < generation)
  }
  return step ?? { lastIndex: 0, lastTerm: 0 }
}
