import { shape, type ShapeOf } from '../../../overlay/index.ts'
import { COPIES_COUNT_MAX } from './policy.ts'

/** Stores that are named as those whose copies are being replaced. */
export const REPLACED_COUNT_MAX = 8

const count = shape.integer()

/** How the objects of a volume stand: what a round through its catalog has found. */
export const healthShape = shape.record({
  /** Unix time at its end. */
  atMs: count,
  /** The same at its beginning. */
  fromMs: shape.optional(count),
  objectsCount: count,
  bytes: count,
  /** Objects with so many copies at nodes that are there: first those with none. */
  byCopies: shape.list(count, COPIES_COUNT_MAX + 1),
  /** Copies that were made in that round, and those that could not be. */
  repairedCount: count,
  failedCount: count,
  /** Copies at nodes that are to be emptied, and that have no other place yet. */
  leavingCount: shape.optional(count),
  /** While the round goes on: copies that are still to be made, how long that takes once one is, and whose place they take. */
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
