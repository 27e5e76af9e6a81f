import { hash } from 'node:crypto'
import { fstatSync, writeFileSync } from 'node:fs'
import { lstat, open, rename, rm, truncate } from 'node:fs/promises'
import { basename, dirname, resolve } from 'node:path'
import { asRoostError, free, RoostError } from '../../overlay/index.ts'
import { OBJECT_BYTES_MAX } from '../protocol/index.ts'
import type { FileEntry } from '../service/index.ts'
import type { GridFiles } from './grid-files.ts'
import { textOf, type GridPath } from './grid-path.ts'
import { unwritten } from './local-file.ts'
import type { Tally } from './tally.ts'

/** From here on the daemon is asked to write a file itself; and so often it is looked how far it is. */
const DELIVERED_BYTES_MIN = 8 * 1_048_576
const LOOK_MS = 200

interface Fetching {
  readonly grid: GridFiles
  readonly tally: Tally
  /** Whether the target is a directory, to be deleted once the download is complete. */
  readonly replacesDirectory: boolean
}

/**
 * One file of the grid onto this machine, under another name until it is whole: half a file looks like a whole one. Where much of it has come when it breaks
 * off, that is left for the next try, under a name that stands for these very bytes.
 */
export async function fetchFile(fetching: Fetching, source: GridPath, entry: FileEntry, target: string): Promise<void> {
  const { sizeBytes, mode, version, modifiedMs } = entry
  const left = leftPathOf(source, entry, target)
  const part = `${left}.${process.pid}`
  const isLarge = sizeBytes >= DELIVERED_BYTES_MIN
  let isAsLookedAt = true
  try {
    const from = isLarge ? await takeUp(left, part) : 0
    fetching.tally.expect(sizeBytes - from)
    await using file = await open(part, from > 0 ? 'a' : 'w', 0o600)
    if (from > 0 || !isLarge || !(await byDaemon(fetching, { ...source, version }, file.fd, part))) {
      const tag = `"${version}"`
      const response = await fetching.grid.read(source, from > 0 ? { range: `bytes=${from}-`, 'if-match': tag } : {})
      isAsLookedAt = response.headers.get('etag') === tag
      await byCommand(fetching, response, file.fd)
    }
    if (isAsLookedAt) await file.utimes(new Date(), new Date(modifiedMs))
    await file.chmod(mode & 0o777)
    await file.close()
    if (fetching.replacesDirectory) await rm(target, { recursive: true })
    await rename(part, target)
  } catch (thrown) {
    if (
      isAsLookedAt &&
      thrown instanceof RoostError &&
      thrown.code !== 'ESTALE' &&
      thrown.code !== 'DISK_FULL' &&
      (await leave(part, left))
    )
      throw new RoostError(thrown.code, thrown.message, {
        cause: thrown,
        hint: `${thrown.hint === undefined ? '' : `${thrown.hint}; `}the same command goes on with what is in ${left}`,
      })
    // Where it could not be made it cannot be looked for either.
    await rm(part).catch(() => {})
    throw thrown instanceof RoostError ? thrown : unwritten(target, thrown)
  }
}

/** Short, whatever the name of the file. */
function leftPathOf(source: GridPath, { inode, version, modifiedMs }: FileEntry, target: string): string {
  const digest = hash('sha256', JSON.stringify([textOf(source), inode, version, modifiedMs, basename(target)]))
  return resolve(dirname(target), `.roost-${digest.slice(0, 16)}.part`)
}

/** False where it is not worth it. What gets that name is on the disk. */
async function leave(part: string, left: string): Promise<boolean> {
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

/** How many bytes an earlier try has left. Its last piece may have gaps: the daemon writes the parts of one at once. */
async function takeUp(left: string, part: string): Promise<number> {
  const found = await lstat(left).catch(() => undefined)
  // In a directory that all may write to anybody could have put it there.
  if (!found?.isFile() || found.uid !== process.getuid?.()) return 0
  await rename(left, part)
  const wholeBytes = Math.max(0, Math.floor(found.size / OBJECT_BYTES_MAX) - 1) * OBJECT_BYTES_MAX
  await truncate(part, wholeBytes)
  return wholeBytes
}

async function byCommand({ tally }: Fetching, { body }: Response, fd: number): Promise<void> {
  for await (const bytes of tally.counting(body ?? [])) {
    // A command has nothing else to do, and another thread would take longer to wake than this to write.
    writeFileSync(fd, bytes)
    free(bytes)
  }
}

/** False where it cannot, or finds another version. */
async function byDaemon(
  { grid, tally }: Fetching,
  { volume, path, version }: GridPath & Pick<FileEntry, 'version'>,
  fd: number,
  file: string,
): Promise<boolean> {
  const { dev, ino } = fstatSync(fd, { bigint: true })
  let seenBytes = 0
  const look = (): void => {
    const { size } = fstatSync(fd)
    tally.bytes(size - seenBytes)
    seenBytes = size
  }
  const looking = setInterval(look, LOOK_MS)
  try {
    const asked = { path, ifVersion: version, file, identity: `${dev}:${ino}` }
    return (await grid.send<{ isDelivered: boolean }>(volume, 'POST', `/volumes/${volume}/deliveries`, asked))
      .isDelivered
  } catch (thrown) {
    // A daemon of an earlier version.
    if (asRoostError(thrown).code === 'ROUTE_NOT_FOUND') return false
    throw thrown
  } finally {
    clearInterval(looking)
    look()
  }
}
