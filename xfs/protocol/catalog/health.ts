import { shape, type PeerId, type ShapeOf } from '../../../overlay/index.ts'
import { COPIES_COUNT_MAX } from './policy.ts'

/** How many of the stores whose replicas are being replaced a report lists. */
export const REPLACED_COUNT_MAX = 8

const count = shape.integer()

/** The replication status of a volume's objects, as found by one repair round. */
export const healthShape = shape.record({
  /** When the round ended, in Unix milliseconds. */
  atMs: count,
  /** When the round started, in Unix milliseconds. */
  fromMs: shape.optional(count),
  objectsCount: count,
  bytes: count,
  /** Element `n` is the number of objects with `n` replicas on live nodes. */
  byCopies: shape.list(count, COPIES_COUNT_MAX + 1),
  /** The objects that lack live replicas only because machines that are expected to sleep are off. */
  asleepCount: shape.optional(count),
  /** The objects that only one store has, up or down, although the volume keeps more copies. */
  singleCount: shape.optional(count),
  /** The replicas that the round created. `failedCount` counts those that it could not create. */
  repairedCount: count,
  failedCount: count,
  /** Present if some objects have no good copy anywhere: their number, their files, and the files that only snapshots keep. */
  damaged: shape.optional(shape.record({ objectsCount: count, filesCount: count, snapshotFilesCount: count })),
  /** Replicas on draining nodes that have not been moved yet. */
  leavingCount: shape.optional(count),
  /**
   * Present during a repair: the remaining work, a time estimate after the first copy, and the stores being replaced.
   */
  repairing: shape.optional(
    shape.record({
      leftCount: count,
      leftBytes: count,
      leftMs: shape.optional(count),
      replaced: shape.list(shape.peerId, REPLACED_COUNT_MAX),
    }),
  ),
})
export type Health = ShapeOf<typeof healthShape>

/** Reports whether a store's copy of an object is known to be gone. A copy on a sleeping machine is not. */
export type IsCopyLost = (store: PeerId, hash: string) => boolean

/** Counts the objects that have too few replicas, even with those on sleeping machines. */
export function countDegraded({ byCopies, asleepCount = 0 }: Health, copiesCount: number): number {
  return Math.max(0, byCopies.slice(0, copiesCount).reduce((sum, objects) => sum + objects, 0) - asleepCount)
}
