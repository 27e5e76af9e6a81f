import { hash } from 'node:crypto'
import { fstatSync, writeFileSync } from 'node:fs'
import { lstat, open, rename, rm, truncate } from 'node:fs/promises'
import { basename, dirname, resolve } from 'node:path'
import { asRoostError, free, RoostError } from '../../overlay/index.ts'
import { OBJECT_BYTES_MAX } from '../protocol/index.ts'
import type { FileEntry } from '../service/index.ts'
import type { GridFiles } from './grid-files.ts'
import { textOf, type GridPath } from './grid-path.ts'
import { writeError } from './local-file.ts'
import type { Tally } from './tally.ts'

/** Files of at least this size are written by the daemon directly, and their downloads can be resumed. */
const DELIVERED_BYTES_MIN = 8 * 1_048_576
const POLL_MS = 200

interface FetchContext {
  readonly grid: GridFiles
  readonly tally: Tally
  /** Whether the target is a directory, to be deleted once the download is complete. */
  readonly replacesDirectory: boolean
}

/**
 * Downloads one file under a temporary name, so that a partial file is never mistaken for a complete one. If a large
 * download is interrupted, the partial file is kept for the next attempt, under a name that identifies this version.
 */
export async function fetchFile(
  context: FetchContext,
  source: GridPath,
  entry: FileEntry,
  target: string,
): Promise<void> {
  const { sizeBytes, mode, version, modifiedMs } = entry
  const left = partialPathOf(source, entry, target)
  const part = `${left}.${process.pid}`
  const isLarge = sizeBytes >= DELIVERED_BYTES_MIN
  let isExpectedVersion = true
  try {
    const from = isLarge ? await resumePartial(left, part) : 0
    context.tally.expect(sizeBytes - from)
    await using file = await open(part, from > 0 ? 'a' : 'w', 0o600)
    if (from > 0 || !isLarge || !(await requestDelivery(context, { ...source, version }, file.fd, part))) {
      const tag = `"${version}"`
      const response = await context.grid.read(source, from > 0 ? { range: `bytes=${from}-`, 'if-match': tag } : {})
      isExpectedVersion = response.headers.get('etag') === tag
      await writeResponse(context, response, file.fd)
    }
    if (isExpectedVersion) await file.utimes(new Date(), new Date(modifiedMs))
    await file.chmod(mode & 0o777)
    await file.close()
    if (context.replacesDirectory) await rm(target, { recursive: true })
    await rename(part, target)
  } catch (thrown) {
    if (
      isExpectedVersion &&
      thrown instanceof RoostError &&
      thrown.code !== 'ESTALE' &&
      thrown.code !== 'DISK_FULL' &&
      (await keepPartial(part, left))
    )
      throw new RoostError(thrown.code, thrown.message, {
        cause: thrown,
        hint: `${thrown.hint === undefined ? '' : `${thrown.hint}; `}run the same command again to resume from ${left}`,
      })
    // If the file could not be created, removing it fails too.
    await rm(part).catch(() => {})
    throw thrown instanceof RoostError ? thrown : writeError(target, thrown)
  }
}

/** Returns the path for a resumable partial download. Hashing keeps it short however long the file's name is. */
function partialPathOf(source: GridPath, { inode, version, modifiedMs }: FileEntry, target: string): string {
  const digest = hash('sha256', JSON.stringify([textOf(source), inode, version, modifiedMs, basename(target)]))
  return resolve(dirname(target), `.roost-${digest.slice(0, 16)}.part`)
}

/** Syncs a partial download and renames it for a later attempt. Returns false if it is too small or cannot be kept. */
async function keepPartial(part: string, left: string): Promise<boolean> {
  try {
    await using file = await open(part, 'r+')
    if ((await file.stat()).size < DELIVERED_BYTES_MIN) return false
    await file.datasync()
    await rename(part, left)
    return true
  } catch {
    return false
  }
}

/**
 * Takes over a partial download and returns the offset to resume from. Discards the last chunk, which may have gaps
 * because the daemon writes the parts of a chunk concurrently.
 */
async function resumePartial(left: string, part: string): Promise<number> {
  const found = await lstat(left).catch(() => undefined)
  // In a world-writable directory, another user could have planted the file.
  if (!found?.isFile() || found.uid !== process.getuid?.()) return 0
  await rename(left, part)
  const wholeBytes = Math.max(0, Math.floor(found.size / OBJECT_BYTES_MAX) - 1) * OBJECT_BYTES_MAX
  await truncate(part, wholeBytes)
  return wholeBytes
}

async function writeResponse({ tally }: FetchContext, { body }: Response, fd: number): Promise<void> {
  for await (const bytes of tally.counting(body ?? [])) {
    // The command has no other work, and waking a worker thread would take longer than the write itself.
    writeFileSync(fd, bytes)
    free(bytes)
  }
}

/** Asks the daemon to write the file directly. Returns false if it cannot, or if the file's version has changed. */
async function requestDelivery(
  { grid, tally }: FetchContext,
  { volume, path, version }: GridPath & Pick<FileEntry, 'version'>,
  fd: number,
  file: string,
): Promise<boolean> {
  const { dev, ino } = fstatSync(fd, { bigint: true })
  let seenBytes = 0
  const pollSize = (): void => {
    const { size } = fstatSync(fd)
    tally.bytes(size - seenBytes)
    seenBytes = size
  }
  const poller = setInterval(pollSize, POLL_MS)
  try {
    const asked = { path, ifVersion: version, file, identity: `${dev}:${ino}` }
    return (await grid.send<{ isDelivered: boolean }>(volume, 'POST', `/volumes/${volume}/deliveries`, asked))
      .isDelivered
  } catch (thrown) {
    // Older daemons do not have this route.
    if (asRoostError(thrown).code === 'ROUTE_NOT_FOUND') return false
    throw thrown
  } finally {
    clearInterval(poller)
    pollSize()
  }
}
