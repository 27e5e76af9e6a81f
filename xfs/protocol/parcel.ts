import { RoostError, type Crypto, type PeerId } from '../../overlay/index.ts'
import type { VolumeId } from './objects.ts'

/**
 * A parcel carries many small objects to a store in one request, and gets one receipt. It exists only in transit: the
 * store keeps its objects separately, so reads, repair and garbage collection know nothing of it. On the wire, each
 * object follows its length, in four big-endian bytes.
 */

export const PARCELLED_COUNT_MAX = 256
/** The size up to which a file is parcelled. A larger one is worth passing from store to store instead. */
export const PARCELLED_BYTES_MAX = 131_072
/** The bytes that a parcel adds to each object. */
export const PARCEL_OVERHEAD_BYTES = 4

export function packParcel(objects: readonly Uint8Array[]): Uint8Array {
  const parcel = new Uint8Array(objects.reduce((sum, { length }) => sum + PARCEL_OVERHEAD_BYTES + length, 0))
  const view = new DataView(parcel.buffer)
  let at = 0
  for (const object of objects) {
    view.setUint32(at, object.length)
    parcel.set(object, at + PARCEL_OVERHEAD_BYTES)
    at += PARCEL_OVERHEAD_BYTES + object.length
  }
  return parcel
}

/** Returns views of a parcel's objects. Throws `MESSAGE_MALFORMED` if it is invalid. */
export function unpackParcel(parcel: Uint8Array): Uint8Array[] {
  const view = new DataView(parcel.buffer, parcel.byteOffset, parcel.length)
  const objects: Uint8Array[] = []
  for (let at = 0; at < parcel.length;) {
    const start = at + PARCEL_OVERHEAD_BYTES
    at = start <= parcel.length ? start + view.getUint32(at) : Infinity
    if (at === start || at > parcel.length || objects.length === PARCELLED_COUNT_MAX)
      throw new RoostError('MESSAGE_MALFORMED', `object ${objects.length + 1} of a parcel is invalid`)
    objects.push(parcel.subarray(start, at))
  }
  return objects
}

/** A store's confirmation that it has written a parcel's objects to disk. */
interface ParcelReceipt {
  readonly volume: VolumeId
  readonly store: PeerId
  /** The root of the objects' `ParcelTree`. */
  readonly root: Uint8Array
}

const STORED = 'xfs.stored-parcel'

export function signParcel(receipt: ParcelReceipt, crypto: Pick<Crypto, 'sign'>): Uint8Array {
  return crypto.sign(STORED, signedForm(receipt))
}

export function isParcelSigned(receipt: ParcelReceipt, signature: Uint8Array, crypto: Pick<Crypto, 'verify'>): boolean {
  return crypto.verify(receipt.store, STORED, signedForm(receipt), signature)
}

function signedForm({ volume, store, root }: ParcelReceipt): readonly (string | Uint8Array)[] {
  return [volume, store, root]
}
