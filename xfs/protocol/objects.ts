import { RoostError, shape, type Crypto, type PeerId, type Shape } from '../../overlay/index.ts'

/** Volumes are directories on the disks of stores: 1 to 64 of `a-z`, `0-9` and `-`, with a letter or digit first. */
export type VolumeId = string

/** A piece of a file's bytes, write-once: SHA-256 of what it holds, as 64 hexadecimal digits, within one volume. */
export interface ObjectName {
  readonly volume: VolumeId
  readonly hash: string
}

/** What an object has of a file. A longer file is many objects: what is lost or damaged is mended by the piece, and many stores give a file at once. */
export const OBJECT_BYTES_MAX = 1_048_576
/** By how much it is longer where the volume is encrypted. */
export const SEAL_BYTES = 48
/** An object as it lies in stores, and travels. */
export const STORED_BYTES_MAX = OBJECT_BYTES_MAX + SEAL_BYTES
/** One that costs more to send and to keep than its bytes do. Many such are under way at once, and travel together. */
export const SMALL_OBJECT_BYTES_MAX = 16_384

const VOLUME = /^[a-z0-9][a-z0-9-]{0,63}$/
const HASH = /^[0-9a-f]{64}$/

export function isVolumeId(text: string): boolean {
  return VOLUME.test(text)
}

export function isObjectHash(text: string): boolean {
  return HASH.test(text)
}

/** What people call a volume: its id without the twelve digits that set it apart from others that had this name. */
export function volumeNameOf(id: VolumeId): string {
  return id.replace(/-[0-9a-f]{12}$/, '')
}

/** The name, if it is one; `USAGE` otherwise. No other text reaches a disk. */
export function checkObjectName(name: ObjectName): ObjectName {
  if (isVolumeId(name.volume) && isObjectHash(name.hash)) return name
  throw new RoostError('USAGE', `not the name of an object: ${`${name.volume}/${name.hash}`.slice(0, 150)}`)
}

/** A store's word that it has an object on its disk. */
export interface Acknowledgement extends ObjectName {
  readonly store: PeerId
  readonly bytesCount: number
  /** By the store, over all of the above. */
  readonly signature: Uint8Array
}

const STORED = 'xfs.stored'

export const parseAcknowledgement: Shape<Acknowledgement> = shape.record({
  volume: shape.text(64),
  hash: shape.text(64),
  store: shape.peerId,
  bytesCount: shape.integer(0, STORED_BYTES_MAX),
  signature: shape.bytes(64),
})

export function acknowledge(
  { volume, hash }: ObjectName,
  bytesCount: number,
  { self, crypto }: { readonly self: PeerId; readonly crypto: Crypto },
): Acknowledgement {
  const stored = { volume, hash, store: self, bytesCount }
  return { ...stored, signature: crypto.sign(STORED, stored) }
}

/** Whether the store that it names has signed it. */
export function isAcknowledged(
  { volume, hash, store, bytesCount, signature }: Acknowledgement,
  crypto: Pick<Crypto, 'verify'>,
): boolean {
  return crypto.verify(store, STORED, { volume, hash, store, bytesCount }, signature)
}
