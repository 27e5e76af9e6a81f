import { shape, type ShapeOf } from '../../../overlay/index.ts'
import { formerAccess } from './access.ts'
import { PATH_CHARS_MAX, place } from './message-parts.ts'

/** The messages that answer "who can read this, and why?". */

export const READERS_COUNT_MAX = 200

const reader = shape.record({
  /** Absent for all members who are not listed. */
  member: shape.optional(shape.peerId),
  mayRead: shape.boolean,
  mayWrite: shape.boolean,
  /** The part of the permissions that decides for this member. */
  as: shape.oneOf('volume-owner', 'owner', 'acl', 'group', 'other'),
  /** The number of names in the path of the first directory that they cannot enter. */
  closedDepth: shape.optional(shape.integer()),
})
export type Reader = ShapeOf<typeof reader>

export const readersQuery = shape.record({ by: shape.peerId, place, from: shape.integer() })

/** `path` has no symbolic links. */
export const readersReply = shape.record({
  path: shape.text(PATH_CHARS_MAX),
  readers: shape.list(reader, READERS_COUNT_MAX),
  next: shape.optional(shape.integer()),
  former: shape.optional(formerAccess),
})
