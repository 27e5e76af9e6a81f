import type { PeerId } from '../env/index.ts'
import type { LentVolume } from '../vo/index.ts'

/** The service `files`: volumes, for plugins that work for their members. */
export interface GridFiles {
  /** A volume as a member uses it, who has lent it: what he may not do in it fails as it does for him, with the codes of POSIX. */
  borrow(member: PeerId, lent: LentVolume): BorrowedVolume
}

export interface BorrowedVolume {
  /**
   * All that is below a path, directories before what is in them, by names from there on; of a file that alone, with an empty name. Symbolic links are
   * followed to files, and left out where they lead to nothing or to directories.
   */
  below(path: string): AsyncIterable<{ readonly name: string; readonly isDirectory: boolean }>
  open(path: string): Promise<BorrowedFile>
  /** The same for writing too; one that is not there is made with this mode, with the first `sync`. */
  edit(path: string, options: { readonly mode?: number; readonly signal: AbortSignal }): Promise<EditedFile>
  /** The same files in a directory that nobody else has: all at once, or nothing. */
  publish(publication: Publishing): Promise<void>
  /** Nodes that have bytes of what is at this path, with how many, by a look at its beginning. */
  storesOf(path: string): Promise<ReadonlyMap<PeerId, number>>
  /** Has a node keep what is at this path too, as far as the volume allows spare copies. */
  bring(path: string, node: PeerId): Promise<void>
}

/** A file as it was when it was opened. */
export interface BorrowedFile {
  readonly sizeBytes: number
  /** The same for the same bytes. */
  readonly tag: string
  read(from: number, signal: AbortSignal): AsyncIterable<Uint8Array>
}

/**
 * A file that is open for reading and writing at any offset. It is read as it was when it was opened, with what was written here; others see that after a `sync`, all of it at once. What others
 * have written meanwhile stays, but for the same bytes.
 */
export interface EditedFile {
  sizeBytes(): Promise<number>
  /** Fewer bytes at the end of the file, none behind it. */
  read(offset: number, length: number): Promise<Uint8Array>
  write(offset: number, bytes: Uint8Array): Promise<void>
  truncate(sizeBytes: number): Promise<void>
  /** On the disks of as many nodes as the volume wants. `ESTALE` where the file is gone, `ENOLCK` where a lock was lost: then nothing has changed. */
  sync(): Promise<unknown>
  /** The same, and then neither it nor its locks are there any more, whether that has failed or not. */
  close(): Promise<unknown>
  /** Up to the byte before `until`, or to the end. `EAGAIN` where others keep it for longer than `waitMs`; without that it does not wait. */
  lock(range: ByteSpan, options: { readonly isExclusive: boolean; readonly waitMs?: number }): Promise<void>
  /** Once others can see what was written. */
  unlock(range: ByteSpan): Promise<void>
}

export interface ByteSpan {
  readonly from: number
  readonly until?: number
}

export interface Publishing {
  /** The directory that is to appear. Those above it are made. */
  readonly directory: string
  /**
   * Who publishes it, and which time that is. What the same one published there before is replaced; where somebody has done so later, or where anything
   * else is, it fails and leaves that as it is. Published again, after a crash, it is there once.
   */
  readonly by: string
  readonly turn: number
  /** Relative paths. */
  readonly files: AsyncIterable<PublishedFile>
  readonly signal: AbortSignal
}

export interface PublishedFile {
  readonly name: string
  readonly mode: number
  readonly bytes: AsyncIterable<Uint8Array>
}
