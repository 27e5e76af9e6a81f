import { shape, type PeerId, type ShapeOf } from '../../../overlay/index.ts'
import { PROOF_BYTES_MAX } from '../parcel-tree.ts'
import { COPIES_COUNT_MAX } from './policy.ts'
import { BLOCK_EXTENTS_COUNT, extents, type Extent } from './rows.ts'

/** The paths and extents that many of the catalog's messages contain. */

const number = shape.integer()

/**
 * The maximum length of a path in a message. It is larger than the real path limit, so that a long path gets
 * `ENAMETOOLONG` rather than a decoding error.
 */
export const PATH_CHARS_MAX = 8_192

/**
 * A path relative to the inode `at`, which defaults to the root. An absolute path ignores `at`, and an empty path
 * refers to `at` itself.
 */
export const place = shape.record({ at: shape.optional(number), path: shape.text(PATH_CHARS_MAX) })
export type Place = ShapeOf<typeof place>

/** The maximum number of stores for one block. A message lists each store once, and extents refer to them by index. */
export const BLOCK_STORES_COUNT_MAX = 64
export const located = { stores: shape.list(shape.peerId, BLOCK_STORES_COUNT_MAX), extents }
export interface Located {
  readonly stores: readonly PeerId[]
  readonly extents: readonly Extent[]
}
/**
 * Objects that a writer registers per command, so that they fit with all their signatures. It divides the block size.
 */
export const ATTESTED_COUNT_MAX = 64
/** Extents as a writer sends them, with the signatures of each extent's stores in the same order. */
export const attested = {
  ...located,
  signatures: shape.optional(shape.list(shape.list(shape.bytes(64), COPIES_COUNT_MAX), ATTESTED_COUNT_MAX)),
  /** If an extent has a proof that is not empty, its signatures are those of a parcel; see ../parcel-tree.ts. */
  proofs: shape.optional(shape.list(shape.bytes(PROOF_BYTES_MAX), ATTESTED_COUNT_MAX)),
  /** The volume's fence before the objects were stored; see fence.ts. */
  fence: shape.optional(number),
}
export interface Attested extends Located {
  readonly fence?: number
  readonly signatures?: readonly (readonly Uint8Array[])[]
  readonly proofs?: readonly Uint8Array[]
}
/** Signed extents with the index of each chunk in the file. */
export const placed = { pieces: shape.list(number, BLOCK_EXTENTS_COUNT), ...attested }
