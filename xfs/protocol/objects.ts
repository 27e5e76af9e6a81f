import { RoostError, shape, type Crypto, type PeerId, type Shape } from '../../overlay/index.ts'

/**
 * A volume id, safe to use as a directory name: 1 to 64 characters from `a-z`, `0-9` and `-`, not starting with `-`.
 */
export type VolumeId = string

/** Identifies an immutable chunk of file data within a volume by its SHA-256 hash (64 hexadecimal digits). */
export interface ObjectName {
  readonly volume: VolumeId
  readonly hash: string
}

/**
 * The chunk size. Splitting files lets repair copy only the damaged chunks, and lets reads use many stores in parallel.
 */
export const OBJECT_BYTES_MAX = 1_048_576
/** The bytes that encryption adds to an object. */
export const ENCRYPTION_OVERHEAD_BYTES = 48
/** The maximum size of an object on disk and on the wire. */
export const STORED_BYTES_MAX = OBJECT_BYTES_MAX + ENCRYPTION_OVERHEAD_BYTES
/**
 * Up to this size, an object's overhead outweighs its data. Such objects are uploaded in batches, with higher
 * concurrency.
 */
export const SMALL_OBJECT_BYTES_MAX = 16_384

/**
 * How long an unreferenced object is kept, unless its store is full. It is measured on the monotonic clock, because
 * wall clocks can be off by days, even on all machines at once if they were suspended together. A writer uploads
 * objects first and must register them with the catalog within half of this time.
 */
export const ORPHAN_MS = 6 * 3_600_000

/** Returns the 48 bits by which garbage collection compares objects. A collision only keeps an object unnecessarily. */
export function hashPrefixOf(hash: string): number {
  return Number.parseInt(hash.slice(0, 12), 16)
}

/** The cursor at which a scrub compares a store with the catalog instead of reading its objects. */
export const COMPARE_CURSOR = 'missing:'

const VOLUME = /^[a-z0-9][a-z0-9-]{0,63}$/
const HASH = /^[0-9a-f]{64}$/

function isVolumeId(text: string): boolean {
  return VOLUME.test(text)
}

function isObjectHash(text: string): boolean {
  return HASH.test(text)
}

/**
 * Returns a volume's name: its id without the 12-digit suffix that distinguishes it from earlier volumes with that
 * name.
 */
export function volumeNameOf(id: VolumeId): string {
  return id.replace(/-[0-9a-f]{12}$/, '')
}

/** Returns the name by which a volume is reached while another has its name too; see data/name-clashes.ts. */
export function derivedNameOf(id: VolumeId): string {
  return `${volumeNameOf(id).slice(0, 17)}-${id.slice(-6)}`
}

/** Returns an object name if it is valid, and throws `USAGE` otherwise. Only validated names may reach the disk. */
export function checkObjectName(name: ObjectName): ObjectName {
  if (isVolumeId(name.volume) && isObjectHash(name.hash)) return name
  throw new RoostError('USAGE', `invalid object name: ${`${name.volume}/${name.hash}`.slice(0, 150)}`)
}

/** A store's signed confirmation that it has written an object to disk. */
export interface Acknowledgement extends ObjectName {
  readonly store: PeerId
  readonly bytesCount: number
  /** The store's signature over all other fields. */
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

/** Reports whether an acknowledgement was signed by the store that it names. */
export function isAcknowledged(
  { volume, hash, store, bytesCount, signature }: Acknowledgement,
  crypto: Pick<Crypto, 'verify'>,
): boolean {
  return crypto.verify(store, STORED, { volume, hash, store, bytesCount }, signature)
}
