import { RoostError, type Crypto, type PeerId } from '../../overlay/index.ts'
import type { VolumeId } from './objects.ts'

/**
 * A bundle carries many small objects to a store in one request, and gets one receipt. It exists only in transit: the
 * store keeps its objects separately, so reads, repair and garbage collection know nothing of it. On the wire, each
 * object follows its length, in four big-endian bytes.
 */

export const BUNDLED_COUNT_MAX = 256
/** The size up to which a file is bundled. A larger one is worth passing from store to store instead. */
export const BUNDLED_BYTES_MAX = 131_072
/** The bytes that a bundle adds to each object. */
export const BUNDLE_OVERHEAD_BYTES = 4

/** An object as a bundle's receipt lists it. */
export interface BundledObject {
  readonly hash: string
  readonly bytesCount: number
}

export function packBundle(objects: readonly Uint8Array[]): Uint8Array {
  const bundle = new Uint8Array(objects.reduce((sum, { length }) => sum + BUNDLE_OVERHEAD_BYTES + length, 0))
  const view = new DataView(bundle.buffer)
  let at = 0
  for (const object of objects) {
    view.setUint32(at, object.length)
    bundle.set(object, at + BUNDLE_OVERHEAD_BYTES)
    at += BUNDLE_OVERHEAD_BYTES + object.length
  }
  return bundle
}

/** Returns views of a bundle's objects. Throws `MESSAGE_MALFORMED` if it is invalid. */
export function unpackBundle(bundle: Uint8Array): Uint8Array[] {
  const view = new DataView(bundle.buffer, bundle.byteOffset, bundle.length)
  const objects: Uint8Array[] = []
  for (let at = 0; at < bundle.length;) {
    const start = at + BUNDLE_OVERHEAD_BYTES
    at = start <= bundle.length ? start + view.getUint32(at) : Infinity
    if (at === start || at > bundle.length || objects.length === BUNDLED_COUNT_MAX)
      throw new RoostError('MESSAGE_MALFORMED', `object ${objects.length + 1} of a bundle is invalid`)
    objects.push(bundle.subarray(start, at))
  }
  return objects
}

/** A store's confirmation that it has written these objects to disk. */
interface BundleReceipt {
  readonly volume: VolumeId
  readonly store: PeerId
  readonly objects: readonly BundledObject[]
}

const STORED = 'xfs.stored-bundle'

export function signBundle(receipt: BundleReceipt, crypto: Pick<Crypto, 'sign'>): Uint8Array {
  return crypto.sign(STORED, signedForm(receipt))
}

export function isBundleSigned(receipt: BundleReceipt, signature: Uint8Array, crypto: Pick<Crypto, 'verify'>): boolean {
  return crypto.verify(receipt.store, STORED, signedForm(receipt), signature)
}

function signedForm({ volume, store, objects }: BundleReceipt): readonly string[] {
  return [volume, store, objects.map(({ hash, bytesCount }) => `${hash}/${bytesCount}`).join()]
}
