import { shape, type PeerId, type ShapeOf } from '../../../overlay/index.ts'
import { COPIES_COUNT_MAX, mountBatch, mountQuery, objectHashShape, type Tuning } from '../catalog/index.ts'
import type { StoredObject } from '../data/index.ts'

export const UPLOADED_COUNT_MAX = 64
/** A mount adds a multiple of this to an inode number, to tell snapshots and replaced files apart. */
export const TREE_IDS_COUNT = 2 ** 40
/** The free space that other writers are unlikely to use up before a mount learns of it. */
export const AMPLE_BYTES = 2 ** 30

/** The requests that a mount process sends to its daemon. All but `release` are idempotent, and none needs a session. */
export const mountCall = shape.union({
  /** Returns a `MountedVolume`. For a new mount, the daemon first replays the volume's abandoned journals. */
  describe: shape.record({ isFirst: shape.optional(shape.boolean) }),
  'mount-batch': shape.record(mountBatch),
  'mount-view': shape.record(mountQuery),
  block: shape.record({ map: shape.integer(), key: shape.bytes(32), block: shape.integer() }),
  /** Returns the decrypted bytes of a chunk. */
  chunk: shape.record({ hash: objectHashShape, stores: shape.list(shape.peerId, COPIES_COUNT_MAX) }),
  /** Lets full stores delete uploaded chunks that will not be committed. */
  release: shape.record({ hashes: shape.list(objectHashShape, UPLOADED_COUNT_MAX) }),
})
export type MountCall = ShapeOf<typeof mountCall>

export interface MountedVolume extends Required<Pick<Tuning, 'consistency'>> {
  readonly id: string
  readonly usedBytes: number
  readonly freeBytes: number
  /** Whether it is read without a quorum. */
  readonly isStale?: boolean
  /** Whether this node's branch answers in place of the grid. */
  readonly isOffline?: boolean
  readonly inodesCount: number
  /** Whether the volume counts against a quota of its owner, which `freeBytes` does not reflect. */
  readonly hasOwnerQuota: boolean
  readonly hasQuota: boolean
  /** Whether the volume is unencrypted. */
  readonly isPlain?: boolean
  /** The free space of the stores alone. */
  readonly storableBytes: number
  /** The free space for `df`. It counts the volume's trash, and so is only an estimate. */
  readonly availableBytes: number
  /** Where this mount may keep journals for the daemon to replay. Without it, every `close` commits. */
  readonly journals?: { readonly directory: string; readonly member: PeerId }
}

/** A `StoredObject` as the daemon reports it to a mount. */
export interface UploadedChunk extends Omit<StoredObject, 'stores'> {
  readonly stores: readonly (readonly [store: PeerId, signature: Uint8Array])[]
}
