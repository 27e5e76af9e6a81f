import { RoostError } from '../../../../overlay/index.ts'
import type { DirectoryModel } from '../../../protocol/index.ts'
import type { FileMetadata } from '../../trees/index.ts'

/** The metadata that a copy needs. The type `special` covers sockets, pipes and devices. */
export interface SiteEntry {
  readonly type: 'file' | 'directory' | 'link' | 'special'
  /** The permission bits. */
  readonly mode: number
  /** Only volumes report the owner, the group and the ACLs. Listings leave out the ACLs. */
  readonly owner?: string | undefined
  readonly group?: string | undefined
  readonly members?: Record<string, number> | undefined
  readonly defaults?: { readonly mode: number; readonly members: Record<string, number> } | undefined
  readonly modifiedMs?: number | undefined
  readonly sizeBytes?: number | undefined
  /** Equal for all hard links to a file, if the site reveals them. */
  readonly inode?: number | string
  readonly linksCount?: number
  /** In a volume, the version of the contents. */
  readonly version?: number | undefined
}

export type SiteMetadata = FileMetadata & Pick<SiteEntry, 'type'>

export interface OpenedFile {
  /** Absent if the source does not report a size. */
  readonly sizeBytes?: number | undefined
  readonly bytes: AsyncIterable<Uint8Array>
}

export interface WriteOptions {
  readonly mode: number
  readonly sizeBytes?: number | undefined
  /** A hidden path on the same file system, which holds the file until it is complete. */
  readonly temporaryPath: string
  readonly signal: AbortSignal
  readonly onSingleCopy?: (() => void) | undefined
}

/**
 * A storage back end that a transfer reads or writes: a volume, the local disk or a remote host. Paths are specific to
 * the site. Every failure is a `RoostError` that names the location.
 */
export interface Site {
  /** The name of the volume, if the site is one. */
  readonly volume?: string
  readonly isLocal?: boolean
  /** The number of files that can be written concurrently. */
  readonly concurrency: number
  /** Returns undefined if the path does not exist. With `isLink`, does not follow a final symbolic link. */
  lookup(path: string, options?: { readonly isLink: boolean }): Promise<SiteEntry | undefined>
  /** Lists a directory without following links. Names are decoded with `decodeEscaped`, as are link targets. */
  list(path: string): AsyncIterable<SiteEntry & { readonly name: string }>
  open(path: string, signal: AbortSignal): Promise<OpenedFile>
  /** Creates or replaces a file atomically. */
  write(path: string, bytes: AsyncIterable<Uint8Array>, options: WriteOptions): Promise<void>
  makeDirectory(path: string, mode: number, like?: DirectoryModel): Promise<void>
  readLink(path: string): Promise<string>
  makeLink(path: string, target: string): Promise<void>
  /** Renames an entry, replacing anything at `to` except a directory. */
  rename(from: string, to: string): Promise<void>
  /** Removes a file, a link or an empty directory. With `ifVersion`, a volume requires the file to be unchanged and closed. */
  remove(path: string, type: SiteEntry['type'], ifVersion?: number): Promise<void>
  /** Reports whether the site is a volume whose files are immutable. */
  isSealed?(): Promise<boolean>
  makeHardLink?(existing: string, path: string): Promise<void>
  /** Gives a copy as much of its source's metadata as the site can store. */
  setMetadata?(path: string, metadata: SiteMetadata): Promise<void>
  /** Removes the temporary file of an unfinished write. */
  discard(temporaryPath: string): Promise<void>
  close(): void
}

/** Throws `EINVAL` if the source or destination of a copy is a special file. */
export function requireOrdinary(entry: SiteEntry | undefined, displayName: string): void {
  if (entry?.type === 'special') throw new RoostError('EINVAL', `${displayName} is neither a file nor a directory`)
}
