import type { ObjectName, VolumeId } from '../objects.ts'

/** Gives memory for so many bytes; what it held may be there still. */
export type MakeRoom = (bytesCount: number) => Uint8Array

export interface GetOptions {
  /** Whoever reads many gives room for them. */
  readonly makeRoom?: MakeRoom | undefined
  /** The bytes may be given as the disk has them: who asks checks them himself, and asks again without this where they are wrong. */
  readonly isUnchecked?: boolean | undefined
}

/** What a node keeps of the files of the grid: write-once objects in a directory of its own. */
export interface ObjectStore {
  /**
   * On the disk when it resolves; the same again is no error. Rejects with `OBJECT_CORRUPT` where the bytes are not those of the name,
   * `STORE_FULL`, `DISK_FULL`, `BUSY`, `STORE_FAILED`; the object may then be there all the same.
   */
  put(name: ObjectName, bytes: Uint8Array): Promise<void>
  /**
   * Checked against the name. `OBJECT_NOT_FOUND`; `OBJECT_CORRUPT` where the disk has changed it, and then it is set aside and `onDamaged` is told;
   * `STORE_FAILED` where it cannot be read now.
   */
  get(name: ObjectName, options?: GetOptions): Promise<Uint8Array>
  has(name: ObjectName): Promise<boolean>
  /** Of what is not there too. After a crash it may be there again. */
  delete(name: ObjectName): Promise<void>
  /**
   * The same, unless it was put since `beforeMs` (Unix time), be it that it was there already: what a writer was told to be here is not taken from
   * under it. Says whether it is gone.
   */
  deleteOlder(name: ObjectName, options: { readonly beforeMs: number }): Promise<boolean>
  /** Those of which something is here. */
  volumes(): Promise<readonly VolumeId[]>
  /** In the order of their hashes, from behind `after`. */
  names(volume: VolumeId, after?: string): AsyncIterable<ObjectName>
  readonly usage: StoreUsage
  close(): Promise<void>
}

export interface StoreUsage {
  readonly usedBytes: number
  /** How much more can be kept: of what was offered, or of the disk where that has less. */
  readonly freeBytes: number
  readonly objectsCount: number
}

export interface StoreOptions {
  readonly directory: string
  /** What the node offers for files. */
  readonly capacityBytes: number
  /** Told of an object that was here and is damaged or gone, so that it can be mended from elsewhere. */
  readonly onDamaged?: (name: ObjectName) => void
}
