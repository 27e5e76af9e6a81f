import { shape, type ShapeOf } from '../../../overlay/index.ts'

/** The messages about removed volumes that can still be restored; see handlers/trashed-volumes.ts. */

/** How many removed volumes with one name are kept. Beyond it, the oldest is purged. */
export const TRASHED_COUNT_MAX = 16

const number = shape.integer()
const id = shape.text(64)
const by = { by: shape.peerId, atMs: number }
const flag = shape.optional(shape.boolean)

export const removalCommands = {
  /** Removes the volume, and keeps it for its `trashMs`. With `ifEmpty`, fails if it has entries or snapshots. */
  'trash-volume': shape.record({ ...by, id, ifEmpty: flag }),
  'restore-volume': shape.record({ ...by, id }),
  /** Purges the trashed volumes whose time has passed or, with `isCrowded`, all. Only a replica may send this. */
  'tidy-volumes': shape.record({ ...by, isCrowded: flag }),
  /** Like `release-trash`, for all data of a trashed volume. */
  'release-volume': shape.record({ ...by, id, keepsLast: shape.boolean }),
}

export const removalQueries = { 'trashed-volumes': shape.record({}) }

const trashedVolume = shape.record({
  id,
  owner: shape.peerId,
  /** The Unix time of the removal. */
  atMs: number,
  trashMs: number,
  usedBytes: number,
  trashBytes: number,
})
export type TrashedVolume = ShapeOf<typeof trashedVolume>

export const removalReplies = {
  /** Oldest first. `current` is the volume that has the name now. */
  'trashed-volumes': shape.record({
    volumes: shape.list(trashedVolume, TRASHED_COUNT_MAX),
    current: shape.optional(shape.record({ id, owner: shape.peerId, createdMs: number })),
  }),
  /** `isReleased` allows the store to delete its objects of the volume. */
  released: shape.record({ isReleased: shape.boolean }),
}
