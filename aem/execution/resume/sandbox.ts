import { chmodSync, closeSync, constants, existsSync, fstatSync, lchownSync, linkSync, lstatSync } from 'node:fs'
import { openSync, readSync, unlinkSync, type BigIntStats } from 'node:fs'
import { basename } from 'node:path'
import { encodeEscaped, runProgram } from '../../../lib/common/index.ts'
import { bytesText, RoostError } from '../../../overlay/index.ts'
import { contentOf, cutChunks, diskPath, ENTRIES_COUNT_MAX, parentOf, sha256Of } from '../../data/folders/index.ts'
import { TimeSlice, type Chunk, type Content, type Entry, type Manifest } from '../../data/folders/index.ts'
import { WorkingCopy } from '../folders/index.ts'
import type { UnitUser } from '../isolation/index.ts'
import { openDirectoryWithin, walk, type Found } from '../results/index.ts'
import { SCRIPTS } from '../scripts/index.ts'
import { perlConstants } from '../shim/index.ts'
import { findProgram, helperPath, systemCall } from '../system/index.ts'

/**
 * Turns the whole sandbox of a frozen unit into the entries of a snapshot, and back. Sockets are left out. Every file is
 * read each time, because a write through a memory map need not change its times.
 */

/** An entry with the fields for what a folder's snapshot lacks. A hard link and a named pipe are empty files. */
export type SandboxEntry = Entry & {
  /** The path of an earlier file with the same inode. */
  readonly sameAs?: string
  readonly isPipe?: true
  /** The set-user-ID, set-group-ID and sticky bits. */
  readonly specialBits?: number
  /** The exact modification time in nanoseconds, from 1970 on. Baselines and tasks recognise files by it. */
  readonly mtimeNs?: string
}

const SANDBOX_BYTES_MAX = 64 * 1024 ** 3
const SPECIAL_BITS = 0o7000
const READ = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK
const EMPTY = { type: 'file', size: 0, chunks: [] } as const

interface CaptureOptions {
  /** The unit's user, if it is not the daemon's. The capture has only what that user may read. */
  readonly user: UnitUser | undefined
  /** Stores a chunk, whose buffer is reused afterwards. */
  readonly write: (chunk: Uint8Array, sha256: string) => Promise<void>
}

/** Stores the chunks of a sandbox. Throws `UNIT_FAILED` if it is too large, or an entry cannot be saved as it is. */
export async function captureSandbox(work: string, options: CaptureOptions): Promise<SandboxEntry[]> {
  const entries: SandboxEntry[] = []
  const firstNames = new Map<string, string>()
  const slice = new TimeSlice()
  let bytes = 0
  if (!existsSync(work)) throw new RoostError('UNIT_FAILED', 'the sandbox has been deleted')
  for (const found of walk(work, { start: '', prunes: () => false })) {
    if (slice.isOver) await slice.next()
    const { name } = found
    if ('problem' in found) throw unsaved(name, found.problem)
    if (found.stats.isSocket()) continue
    if (entries.length === ENTRIES_COUNT_MAX) throw tooLarge(`${ENTRIES_COUNT_MAX} files`)
    using parent = openDirectoryWithin(work, parentOf(name))
    const path = diskPath(`${parent.path}/${basename(name)}`)
    const stats = lstatSync(path, { bigint: true })
    const inode = `${stats.dev} ${stats.ino}`
    const sameAs = firstNames.get(inode)
    const metadata = metadataOf(found, stats)
    if (found.target !== undefined) entries.push({ ...metadata, type: 'link', target: found.target })
    else if (stats.isDirectory()) entries.push({ ...metadata, type: 'directory' })
    else if (stats.isFIFO()) entries.push({ ...metadata, ...EMPTY, isPipe: true })
    else if (!stats.isFile()) throw unsaved(name, 'it is a device')
    else if (sameAs !== undefined) entries.push({ ...metadata, ...EMPTY, sameAs })
    else {
      bytes += Number(stats.size)
      if (bytes > SANDBOX_BYTES_MAX) throw tooLarge(bytesText(SANDBOX_BYTES_MAX))
      if (stats.nlink > 1) firstNames.set(inode, name)
      entries.push({ ...metadata, type: 'file', ...(await storeFile({ name, path, stats }, options, slice)) })
    }
  }
  return entries
}

function metadataOf(
  { name, stats: { mode, mtimeMs } }: Found,
  { mtimeNs }: BigIntStats,
): Pick<SandboxEntry, 'path' | 'mode' | 'mtimeMs' | 'mtimeNs' | 'specialBits'> {
  const specialBits = mode & SPECIAL_BITS
  return {
    path: name,
    mode: mode & 0o777,
    mtimeMs,
    ...(mtimeNs >= 0 && { mtimeNs: String(mtimeNs) }),
    ...(specialBits > 0 && { specialBits }),
  }
}

async function storeFile(
  { name, path, stats }: { readonly name: string; readonly path: string | Buffer; readonly stats: BigIntStats },
  { user, write }: CaptureOptions,
  slice: TimeSlice,
): Promise<Content> {
  if (user && !mayRead(user, stats)) throw unsaved(name, "the unit's user may not read it")
  const fd = openFile(name, path)
  const requireUnchanged = (): void => {
    const { dev, ino, size, mtimeNs } = fstatSync(fd, { bigint: true })
    if (dev !== stats.dev || ino !== stats.ino || size !== stats.size || mtimeNs !== stats.mtimeNs)
      throw unsaved(name, 'it changed while it was read')
  }
  try {
    requireUnchanged()
    const chunks: Chunk[] = []
    const read = (into: Buffer, position: number): number => readSync(fd, into, { position })
    for (const data of cutChunks(Number(stats.size), 'content-defined', read)) {
      const sha256 = sha256Of(data)
      chunks.push({ sha256, bytes: data.length })
      await write(data, sha256)
      if (slice.isOver) await slice.next()
    }
    requireUnchanged()
    return contentOf(chunks, 'content-defined')
  } finally {
    closeSync(fd)
  }
}

function openFile(name: string, path: string | Buffer): number {
  try {
    return openSync(path, READ)
  } catch (thrown) {
    throw unsaved(name, `it cannot be read (${(thrown as NodeJS.ErrnoException).code})`)
  }
}

function mayRead(user: UnitUser, { uid, gid, mode }: BigIntStats): boolean {
  return Number(uid) === user.uid || (Number(mode) & (Number(gid) === user.gid ? 0o040 : 0o004)) !== 0
}

function unsaved(name: string, why: string): RoostError {
  return new RoostError('UNIT_FAILED', `cannot save ${name}: ${why}`)
}

function tooLarge(limit: string): RoostError {
  return new RoostError('UNIT_FAILED', `the sandbox has more than ${limit}; write scratch files to $TMPDIR`)
}

interface RestoreOptions {
  readonly user: UnitUser | undefined
  readonly read: (sha256: string) => Uint8Array
  readonly signal: AbortSignal
}

/** Fills an empty sandbox that has no process yet. The manifest comes from another machine, so no link is followed. */
export async function restoreSandbox(work: string, manifest: Manifest, options: RestoreOptions): Promise<void> {
  const { user, signal } = options
  const entries: readonly SandboxEntry[] = manifest.entries
  const slice = new TimeSlice(signal)
  const pathOf = ({ path }: Entry): string | Buffer => diskPath(`${work}/${path}`)
  await WorkingCopy.checkOut(work, manifest, { ...options, keepsFutureTimes: true })
  const pipes = entries.filter(({ type, isPipe }) => type === 'file' && isPipe)
  for (const entry of entries) {
    if (entry.type !== 'file' || !(entry.isPipe || entry.sameAs !== undefined)) continue
    unlinkSync(pathOf(entry))
    if (!entry.isPipe) linkSync(pathOf(originalOf(entry, manifest)), pathOf(entry))
    if (slice.isOver) await slice.next()
  }
  const pipePaths = pipes.map(({ path }) => `${work}/${path}`)
  await runWithList(['xargs', '-0', 'mkfifo', '--'], pipePaths, signal)
  for (const pipe of pipes) if (user) lchownSync(pathOf(pipe), user.uid, user.gid)
  const times = entries.flatMap(({ path, mtimeNs }) => (mtimeNs ? [secondsOf(mtimeNs), `${work}/${path}`] : []))
  await runWithList(timeSetter(), times, signal)
  // In reverse, a directory is closed after its contents are complete.
  for (const entry of entries.toReversed()) {
    const { type, mode, isPipe, specialBits = 0 } = entry
    if (type === 'directory' || (type === 'file' && (isPipe || specialBits)))
      chmodSync(pathOf(entry), mode | (specialBits & SPECIAL_BITS))
    if (slice.isOver) await slice.next()
  }
}

function originalOf({ sameAs }: SandboxEntry, { entries, positions }: Manifest): Entry {
  const original: SandboxEntry | undefined = entries[positions.get(sameAs!) ?? -1]
  if (original?.type === 'file' && original.sameAs === undefined && !original.isPipe) return original
  throw new RoostError('MESSAGE_MALFORMED', 'a hard link in the checkpoint names no regular file')
}

function secondsOf(mtimeNs: string): string {
  if (!/^\d{1,22}$/.test(mtimeNs)) throw new RoostError('MESSAGE_MALFORMED', 'a time in the checkpoint is invalid')
  const digits = String(mtimeNs).padStart(10, '0')
  return `@${digits.slice(0, -9)}.${digits.slice(-9)}`
}

/** Returns a command that sets times to the nanosecond, which Node.js cannot. Without Perl, each costs a process. */
function timeSetter(): string[] {
  const [perl, number] = [findProgram('perl'), systemCall('utimensat')]
  if (perl === undefined || number === undefined) return ['xargs', '-0', '-n', '2', 'touch', '-c', '-h', '-m', '-d']
  return [perl, '-e', perlConstants({ SYS_utimensat: number }) + SCRIPTS['set-times.pl']]
}

/** Runs a command that reads words from its input, each ended by a zero byte. */
async function runWithList(command: readonly string[], words: readonly string[], signal: AbortSignal): Promise<void> {
  if (words.length === 0) return
  const [program = '', ...args] = command
  const input = Buffer.concat(words.map((word) => encodeEscaped(`${word}\0`)))
  const env = { PATH: helperPath(), LC_ALL: 'C' }
  const { failure, stderr } = await runProgram(program, args, { input, env, signal, timeoutMs: Infinity })
  if (failure === undefined) return
  throw new RoostError(
    'UNIT_FAILED',
    `cannot restore the checkpoint: ${basename(program)} ${failure}: ${stderr.trim()}`,
  )
}
