import type { PeerId } from '../env/index.ts'
import type { GrantEnd, GrantRenewer, KeyedVolumeGrant } from '../vo/index.ts'

/** The `files` service, which lets plugins access volumes on behalf of members. */
export interface GridFiles {
  /** Opens a volume with a member's grant. The member's permissions apply, and errors use POSIX codes. */
  borrow(member: PeerId, grant: KeyedVolumeGrant): BorrowedVolume
  /** Ends a job's grant on all nodes. It is idempotent, and resolves once the volume has stored it. */
  endGrant?(member: PeerId, end: GrantEnd): Promise<void>
  /**
   * Connects to the server of an `sftp:`, `ftp:`, `https:` or `http:` URL. Uses only the credentials in `access`, and
   * never the daemon's SSH keys, agent or configuration.
   */
  connect?(url: string, access: ServerAccess): Promise<FileServer>
  /** Writes the file of a `file:` URL as the daemon's user. The caller must check that this user asked for it. */
  writeLocal?(url: string, file: SentFile): Promise<void>
  readonly mounts?: GrantedMounts
  /** Merges this node's offline changes to a volume, if it has any. Throws if other nodes cannot see them yet. */
  mergeOffline?(volume: string): Promise<unknown>
  /** Lets the job plugin renew expired grants. */
  renewGrantsWith?(renewer: GrantRenewer): void
}

/**
 * Mounts volumes for jobs. Each mount is a separate process that outlives the daemon, and both operations are
 * idempotent. A mount calls the daemon, so the daemon must never access one synchronously.
 */
export interface GrantedMounts {
  /** Returns why this node cannot mount volumes, if it cannot. */
  problem(): string | undefined
  mount(request: MountRequest): Promise<void>
  /** Saves all writes and unmounts. Throws, after unmounting, if any write was lost. */
  release(directory: string): Promise<void>
}

export interface MountRequest {
  readonly member: PeerId
  readonly grant: KeyedVolumeGrant
  /** The directory of the volume that becomes the mount's root. */
  readonly path: string
  /** An empty local directory. It is created if it is missing. */
  readonly directory: string
  readonly isReadOnly?: boolean | undefined
  /** Makes `directory` look empty. The files are in its unlisted entry `.roost-files`. */
  readonly isCovered?: boolean | undefined
  /**
   * Suspends the mount whenever the time in `leaseFile`, in seconds since boot, has passed. If one of `endFiles` exists
   * then, its unsaved writes are discarded.
   */
  readonly fence?: { readonly leaseFile: string; readonly endFiles: readonly string[] } | undefined
  /** The owner of the files, if not the daemon's user. Any user who can reach `directory` can then enter the mount. */
  readonly account?: { readonly uid: number; readonly gid: number } | undefined
}

export interface ServerAccess {
  /** The account name, unless the URL contains one. */
  readonly user?: string | undefined
  /** A password, or an SSH private key. */
  readonly secret?: string | undefined
  /** The accepted SSH host keys, each as `TYPE BASE64`. */
  readonly hostKeys?: readonly string[] | undefined
  /** Refuse a server on this machine. */
  readonly isOutsideOnly: boolean
  /** With `isOutsideOnly`, also refuse private networks other than these, each as `ADDRESS[/BITS][:PORT]`. */
  readonly allowedPrivate?: readonly string[] | undefined
}

/** A connection to a server outside the grid. */
export interface FileServer extends Pick<BorrowedVolume, 'below' | 'open'> {
  /** Converts a URL on this server to a path for the other methods. */
  pathOf(url: string): string
  /** Creates or replaces a file atomically. Missing directories are created too. */
  write(path: string, file: SentFile): Promise<void>
  close(): void
}

export interface SentFile extends Omit<PublishedFile, 'name'> {
  readonly sizeBytes: number
  readonly signal: AbortSignal
}

export interface BorrowedVolume {
  /**
   * Lists a path recursively, with relative names and each directory before its contents. A file yields one entry with
   * an empty name. Follows symbolic links to files; skips dangling links and links to directories, and calls
   * `onSkipped` for each of them. `isOpen` says that its mode, and those of the listed directories, let others read it.
   */
  below(
    path: string,
    onSkipped?: (name: string, reason: string) => void,
  ): AsyncIterable<{ readonly name: string; readonly isDirectory: boolean; readonly isOpen?: boolean }>
  open(path: string): Promise<BorrowedFile>
  /** Opens a file for reading and writing. A missing file is created with `mode` on the first `sync`. */
  edit(path: string, options: { readonly mode?: number; readonly signal: AbortSignal }): Promise<EditedFile>
  /** Creates or replaces a file atomically. Missing directories are created too. */
  write?(path: string, file: SentFile): Promise<void>
  /** Atomically creates a directory containing the given files. */
  publish(publication: Publishing): Promise<void>
  /** Estimates how many bytes of `path` each node stores, by sampling the start of the data. */
  storesOf(path: string): Promise<ReadonlyMap<PeerId, number>>
  /** Copies the data at `path` to `node`, as far as the volume allows extra replicas. */
  bring(path: string, node: PeerId): Promise<void>
  /**
   * Asks for the files at and below `path` that are only in an archive, and does not wait. Call it again for news. With
   * `only`, asks just for those at and below these paths, which lie in `path` and need not exist.
   */
  recall?(path: string, only?: readonly string[]): Promise<RecallProgress>
}

export interface RecallProgress {
  /** The number of files that are not back yet. */
  readonly filesCount: number
  /** Why the recall is not advancing, if that is known. */
  readonly problem?: string | undefined
}

/** A snapshot of a file, taken when it was opened. */
export interface BorrowedFile {
  readonly sizeBytes: number
  /** A content tag: equal contents have equal tags. */
  readonly tag: string
  read(from: number, signal: AbortSignal): AsyncIterable<Uint8Array>
}

/**
 * A file open for random access. Reads see the contents at open time plus this handle's writes. `sync` makes those
 * writes visible atomically. Concurrent writes by other clients are preserved unless they overlap.
 */
export interface EditedFile {
  sizeBytes(): Promise<number>
  /** Reads up to `length` bytes. The result is short at the end of the file and empty past it. */
  read(offset: number, length: number): Promise<Uint8Array>
  write(offset: number, bytes: Uint8Array): Promise<void>
  truncate(sizeBytes: number): Promise<void>
  /**
   * Commits the writes to the volume's write quorum. Throws `ESTALE` if the file was deleted and `ENOLCK` if a lock was
   * lost; in both cases the file is unchanged.
   */
  sync(): Promise<unknown>
  /** Syncs, then releases the handle and its locks even if the sync failed. */
  close(): Promise<unknown>
  /**
   * Locks a byte range. `until` is exclusive and defaults to the end of the file. Throws `EAGAIN` if the range is still
   * locked after `waitMs` (default: do not wait).
   */
  lock(range: ByteSpan, options: { readonly isExclusive: boolean; readonly waitMs?: number }): Promise<void>
  /** Makes this handle's writes visible, then unlocks the range. */
  unlock(range: ByteSpan): Promise<void>
}

export interface ByteSpan {
  readonly from: number
  readonly until?: number
}

export interface Publishing {
  /** The directory to create. Missing parents are created too. */
  readonly directory: string
  /**
   * The publisher's id; `turn` is its attempt number. Publishing replaces an earlier attempt by the same publisher and
   * is idempotent. It fails without changes if the path holds a later attempt or anything else.
   */
  readonly by: string
  readonly turn: number
  /** The files, named relative to `directory`. */
  readonly files: AsyncIterable<PublishedFile>
  readonly signal: AbortSignal
}

export interface PublishedFile {
  readonly name: string
  readonly mode: number
  /** The modes of the directories in `name`, from the top down. */
  readonly directoryModes?: readonly number[]
  readonly bytes: AsyncIterable<Uint8Array>
}
