import { fstatSync, writeFileSync } from 'node:fs'
import { open, rename, rm } from 'node:fs/promises'
import { basename, dirname, resolve } from 'node:path'
import { asRoostError, diskFault, free, RoostError } from '../../overlay/index.ts'
import type { FileEntry } from '../service/index.ts'
import type { GridFiles } from './grid-files.ts'
import type { GridPath } from './grid-path.ts'
import type { Tally } from './tally.ts'

/** From here on the daemon is asked to write a file itself; and so often it is looked how far it is. */
const DELIVERED_BYTES_MIN = 8 * 1_048_576
const LOOK_MS = 200

interface Fetching {
  readonly grid: GridFiles
  readonly tally: Tally
}

/** One file of the grid onto this machine, under another name until it is whole: half a file looks like a whole one. */
export async function fetchFile(
  fetching: Fetching,
  source: GridPath,
  { sizeBytes, mode }: FileEntry,
  target: string,
): Promise<void> {
  const part = resolve(dirname(target), `.${basename(target)}.${process.pid}.part`)
  fetching.tally.expect(sizeBytes)
  try {
    await using file = await open(part, 'w', 0o600)
    const isDelivered = sizeBytes >= DELIVERED_BYTES_MIN && (await byDaemon(fetching, source, file.fd, part))
    if (!isDelivered) await byCommand(fetching, source, file.fd)
    await file.chmod(mode & 0o777)
    await file.close()
    await rename(part, target)
  } catch (thrown) {
    await rm(part, { force: true })
    if (thrown instanceof RoostError) throw thrown
    const { code, words } = diskFault(thrown)
    throw new RoostError(code ?? 'DIRECTORY_UNWRITABLE', `${target} could not be written: ${words}`, { cause: thrown })
  }
}

async function byCommand({ grid, tally }: Fetching, source: GridPath, fd: number): Promise<void> {
  for await (const bytes of tally.counting((await grid.read(source)).body ?? [])) {
    // A command has nothing else to do, and another thread would take longer to wake than this to write.
    writeFileSync(fd, bytes)
    free(bytes)
  }
}

/** False where it cannot. */
async function byDaemon(
  { grid, tally }: Fetching,
  { volume, path }: GridPath,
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
    const asked = { path, file, identity: `${dev}:${ino}` }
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
