import { shape, type PeerId, type ShapeOf } from '../../../overlay/index.ts'
import { COPIES_COUNT_MAX, mountBatch, mountQuery, objectHashShape, type Tuning } from '../catalog/index.ts'
import type { StoredObject } from '../data/index.ts'

export const UPLOADED_COUNT_MAX = 64

/** The requests that a mount process sends to its daemon. All but `release` are idempotent, and none needs a session. */
export const mountCall = shape.union({
  /** Returns a `MountedVolume`. */
  describe: shape.record({}),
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
  readonly inodesCount: number
  /** Whether the volume counts against a quota of its owner, which `freeBytes` does not reflect. */
  readonly hasOwnerQuota: boolean
}

/** A `StoredObject` as the daemon reports it to a mount. */
export interface UploadedChunk extends Omit<StoredObject, 'stores'> {
  readonly stores: readonly (readonly [store: PeerId, signature: Uint8Array])[]
}
