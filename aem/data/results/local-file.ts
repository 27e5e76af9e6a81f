import { createHash } from 'node:crypto'
import * as fs from 'node:fs'
import { chunkingOf, contentIdOf, contentOf, cutChunks, sha256Of, TimeSlice, type Chunk } from '../folders/index.ts'
import type { Base, ResultEntry } from './entries.ts'

/** Times pass through floating-point seconds when they are set, which loses a few microseconds. */
const MTIME_TOLERANCE_MS = 0.01
const DATABASE_HEADER = Buffer.from('SQLite format 3\0')

/** An entry that is already in a destination. */
export interface LocalFile {
  readonly name: string
  readonly stats: fs.Stats
  /** A file's SHA-256, or a link's target after `->`. It is empty for a directory or a special file, which is never replaced. */
  readonly digest: string
  /** Whether it is the base that it was compared with. */
  readonly isBase: boolean
  readonly isDatabase?: boolean
}

/** Reads an entry, and compares it with `base`. */
export async function inspectFile(path: string, name: string, stats: fs.Stats, base?: Base): Promise<LocalFile> {
  if (!stats.isFile()) {
    const target = stats.isSymbolicLink() ? fs.readlinkSync(path) : undefined
    const digest = target === undefined ? '' : linkDigest(target)
    return { name, stats, digest, isBase: target !== undefined && target === base?.target }
  }
  const fd = fs.openSync(path, 'r')
  try {
    const { digest, hasBase, isDatabase } = await hashStart(fd, stats.size, base)
    return { name, stats, digest, isBase: hasBase || looksLikeBase(stats, base), isDatabase }
  } finally {
    fs.closeSync(fd)
  }
}

/** Hashes the first `bytes` of an open file, or all of a shorter one, and compares them with the contents of `base`. */
export async function hashStart(
  fd: number,
  bytes: number,
  base?: { readonly bytes: number; readonly content?: string | undefined },
): Promise<{ readonly digest: string; readonly hasBase: boolean; readonly isDatabase: boolean }> {
  const chunking = base?.content !== undefined && base.bytes === bytes ? chunkingOf(base.content) : undefined
  const [hash, slice, chunks] = [createHash('sha256'), new TimeSlice(), [] as Chunk[]]
  const read = (into: Buffer, position: number): number => fs.readSync(fd, into, { position })
  let isDatabase: boolean | undefined
  for (const data of cutChunks(bytes, chunking ?? 'fixed', read)) {
    isDatabase ??= data.subarray(0, DATABASE_HEADER.length).equals(DATABASE_HEADER)
    hash.update(data)
    if (chunking) chunks.push({ sha256: sha256Of(data), bytes: data.length })
    if (slice.isOver) await slice.next()
  }
  const digest = hash.digest('hex')
  const content = chunking ? contentIdOf(contentOf(chunks, chunking)) : digest
  return { digest, hasBase: content === base?.content, isDatabase: isDatabase ?? false }
}

/** A base without contents has only its size and time to go by. */
function looksLikeBase({ size, mtimeMs }: fs.Stats, base: Base | undefined): boolean {
  if (!base || base.content !== undefined || base.target !== undefined) return false
  return size === base.bytes && Math.abs(mtimeMs - base.mtimeMs) < MTIME_TOLERANCE_MS
}

export function linkDigest(target: string): string {
  return `->${target}`
}

/** Returns the digest that a result will have as a local file, if its list says. */
export function digestOf(entry: ResultEntry): string | undefined {
  if (entry.type === 'link') return linkDigest(entry.target)
  return entry.type === 'file' ? entry.sha256 : undefined
}

/** Returns whether a local file has the time of a result but is shorter. A power cut soon after a download leaves that. */
export function isTornCopy({ stats }: LocalFile, entry: ResultEntry): boolean {
  if (entry.type !== 'file' || !stats.isFile() || stats.size >= entry.bytes) return false
  // A download sets the time. An edit that merely happened at the same moment has it as its change time too.
  return stats.ctimeMs !== stats.mtimeMs && Math.abs(stats.mtimeMs - entry.mtimeMs) < MTIME_TOLERANCE_MS
}
