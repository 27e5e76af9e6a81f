import { closeSync, openSync, readSync } from 'node:fs'
import { appendFile, mkdir, open, readdir, rename, rm, stat, statfs } from 'node:fs/promises'
import { SMALL_OBJECT_BYTES_MAX } from '../protocol/index.ts'

/**
 * Small reads are synchronous, because three trips to the thread pool cost ten times as much as reading the page cache.
 * After one that takes over `slowMs`, reads use the pool for `backoffFactor` times as long, so a slow disk blocks the
 * daemon for at most 5% of the time.
 */
const DIRECT_READS = { slowMs: 1, backoffFactor: 20 } as const
let directFromMs = 0

/**
 * All file system operations that a store uses. Tests substitute a disk on which each step fails once or is followed by
 * a crash.
 */
export interface Disk {
  /** Creates a file from the buffers and syncs its contents. The directory entry is not synced. */
  write(path: string, parts: readonly Uint8Array[]): Promise<void>
  /** Appends to a file, creating it if necessary, and syncs its contents. A failure may leave some of the bytes. */
  append(path: string, bytes: Uint8Array): Promise<void>
  /** Renames a file. The change is durable once the directory has been synced. */
  rename(from: string, to: string): Promise<void>
  /** Syncs a directory's entries. */
  sync(path: string): Promise<void>
  /** Creates a directory and its parents unless they exist. */
  makeDirectory(path: string): Promise<void>
  /** Removes a file if it exists. */
  remove(path: string): Promise<void>
  /** Reads from an offset into a buffer and returns the filled part. Returns undefined if the file does not exist. */
  read(path: string, from: number, into: Uint8Array): Promise<Uint8Array | undefined>
  /** Returns the names in a directory, unordered, or none if it does not exist. */
  list(path: string): Promise<readonly string[]>
  sizeOf(path: string): Promise<number>
  /** Returns the total and free space of the file system that contains `path`. */
  statfs(path: string): Promise<{ readonly totalBytes: number; readonly freeBytes: number }>
}

export const nodeDisk: Disk = {
  async write(path, parts) {
    const file = await open(path, 'wx', 0o600)
    try {
      const { bytesWritten } = await file.writev(parts)
      // A full disk causes a short write. Writing the rest produces the actual error.
      const rest = Buffer.concat(bytesWritten < bytesOf(parts) ? parts : []).subarray(bytesWritten)
      if (rest.length > 0) await file.writeFile(rest)
      await file.datasync()
    } finally {
      await file.close()
    }
  },
  append: (path, bytes) => appendFile(path, bytes, { mode: 0o600, flush: true }),
  rename,
  async sync(path) {
    const directory = await open(path, 'r')
    try {
      await directory.sync()
    } finally {
      await directory.close()
    }
  },
  async makeDirectory(path) {
    await mkdir(path, { recursive: true, mode: 0o700 })
  },
  remove: (path) => rm(path, { force: true }),
  read: (path, from, into) => readPart(path, from, into).catch(orNothing(undefined)),
  list: (path) => readdir(path).catch(orNothing([])),
  sizeOf: async (path) => (await stat(path)).size,
  async statfs(path) {
    const { blocks, bavail, bsize } = await statfs(path)
    return { totalBytes: blocks * bsize, freeBytes: bavail * bsize }
  },
}

function bytesOf(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, { length }) => sum + length, 0)
}

async function readPart(path: string, from: number, into: Uint8Array): Promise<Uint8Array> {
  const isDirect = into.length <= SMALL_OBJECT_BYTES_MAX && performance.now() >= directFromMs
  if (isDirect && readDirectly(path, from, into) === into.length) return into
  const file = await open(path, 'r')
  try {
    let length = 0
    for (let count = -1; count !== 0 && length < into.length; length += count)
      count = (await file.read(into, length, into.length - length, from + length)).bytesRead
    return into.subarray(0, length)
  } finally {
    await file.close()
  }
}

function readDirectly(path: string, from: number, into: Uint8Array): number {
  const startMs = performance.now()
  const fd = openSync(path, 'r')
  try {
    return readSync(fd, into, 0, into.length, from)
  } finally {
    closeSync(fd)
    const tookMs = performance.now() - startMs
    if (tookMs > DIRECT_READS.slowMs) directFromMs = startMs + DIRECT_READS.backoffFactor * tookMs
  }
}

function orNothing<Value>(nothing: Value): (thrown: NodeJS.ErrnoException) => Value {
  return (thrown) => {
    if (thrown.code === 'ENOENT') return nothing
    throw thrown
  }
}
