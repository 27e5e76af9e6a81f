import type { ObjectName, VolumeId } from '../objects.ts'

/** Allocates a buffer of the given size, which need not be zeroed. */
export type Allocate = (bytesCount: number) => Uint8Array

export interface GetOptions {
  /** Lets a caller that reads many objects supply the buffers. */
  readonly allocate?: Allocate | undefined
  /**
   * Skips hash verification. The caller must verify the data, and repeat the request without this flag on a mismatch.
   */
  readonly isUnchecked?: boolean | undefined
  /** Accepts data that matches the CRC taken when it was stored, instead of hashing it. */
  readonly isQuick?: boolean
}

export interface StorePutOptions {
  /** Skips hash verification, for a caller in this process that has derived or verified the name itself. */
  readonly isHashed?: boolean
  /** The hash of a stored object with which this one begins. The two may then share those bytes on disk. */
  readonly base?: string | undefined
}

/** A node's local storage for volumes: immutable objects in a dedicated directory. */
export interface ObjectStore {
  /**
   * Stores an object durably. Idempotent. Rejects with `OBJECT_CORRUPT` if the data does not match the hash, or with
   * `STORE_FULL`, `DISK_FULL`, `BUSY` or `STORE_FAILED`. The object may have been stored despite an error.
   */
  put(name: ObjectName, bytes: Uint8Array, options?: StorePutOptions): Promise<void>
  /**
   * Reads an object and verifies its hash. Rejects with `OBJECT_NOT_FOUND`, `STORE_FAILED` if it is currently
   * unreadable, or `OBJECT_CORRUPT`. A corrupt object is quarantined and reported to `onDamaged`.
   */
  get(name: ObjectName, options?: GetOptions): Promise<Uint8Array>
  has(name: ObjectName): Promise<boolean>
  /** Deletes an object if it exists. The object may reappear after a crash. */
  delete(name: ObjectName): Promise<void>
  /**
   * Deletes an object unless it has been put, or put again, since `beforeMs` (Unix time). This protects an object that
   * was just acknowledged to a writer. Returns whether the object is gone.
   */
  deleteOlder(name: ObjectName, options: { readonly beforeMs: number }): Promise<boolean>
  /** Frees the space that deleted objects still take up next to live ones. */
  compact?(): Promise<void>
  /** Lists the volumes that have objects in this store. */
  volumes(): Promise<readonly VolumeId[]>
  /** Lists a volume's objects in hash order, starting after `after`. */
  names(volume: VolumeId, after?: string): AsyncIterable<ObjectName>
  readonly usage: StoreUsage
  /** How much must be deleted before any space is free. It is infinite without a writable disk. */
  readonly deficitBytes?: number
  close(): Promise<void>
}

export interface StoreUsage {
  readonly usedBytes: number
  /** The unused capacity, or the disk's free space if that is less. */
  readonly freeBytes: number
  readonly objectsCount: number
}

export interface StoreOptions {
  readonly directory: string
  /** The space that the node offers for volumes. */
  readonly capacityBytes: number
  /** Returns a further limit, which can change while the store is open. */
  readonly lentBytes?: () => number
  /** Called when a stored object turns out to be corrupt or missing, so that it can be restored from another node. */
  readonly onDamaged?: (name: ObjectName) => void
}
