import { statSync } from 'node:fs'
import { readdir, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { runProgram } from '../run-program.ts'

/** Free space needed to reopen a database, on top of the size of its log, which is rewritten as a table. */
const REOPEN_BYTES = 256 * 1024
/** How much is allocated past the end of a log. A small database starts a new log at about this size. */
const RESERVE_BYTES = 1024 ** 2
/** With less free space, nothing is reserved. */
const SPARE_BYTES_MIN = 32 * 1024 ** 2
const BLOCK_BYTES = 512
const FALLOCATE_MS = 10_000

/** The schedule of `reserveLogSpace`. */
export const LOG_RESERVE = { intervalMs: 10_000, firstDelayMs: 0 }

let canReserve = process.platform === 'linux'

/** Throws `DISK_FULL` unless there is space to reopen a LevelDB. It would stay closed and could not even be read. */
export async function requireSpaceToReopen(path: string): Promise<void> {
  let neededBytes = REOPEN_BYTES
  for (const name of await readdir(path)) if (name.endsWith('.log')) neededBytes += (await stat(join(path, name))).size
  const { bavail, bsize } = await statfs(path)
  if (bavail * bsize < neededBytes) throw new RoostError('DISK_FULL', `no space left on the disk of ${path}`)
}

/**
 * Allocates blocks past the end of a LevelDB's log, so that it can record the end of a job that has filled the disk.
 * Unlike a spare file that is deleted on demand, they cannot go to that job. They last until the next log starts, and
 * need util-linux's `fallocate` and a file system that overwrites in place.
 */
export async function reserveLogSpace(path: string): Promise<void> {
  const name = (await readdir(path))
    .filter((one) => one.endsWith('.log'))
    .sort()
    .at(-1)
  if (!canReserve || name === undefined) return
  const log = join(path, name)
  const stats = statSync(log, { throwIfNoEntry: false })
  if (!stats || stats.blocks * BLOCK_BYTES - stats.size >= RESERVE_BYTES / 2) return
  const { bavail, bsize } = await statfs(path)
  if (bavail * bsize < SPARE_BYTES_MIN) return
  const args = ['--keep-size', '--length', String(stats.size + RESERVE_BYTES), '--', log]
  const { startError, stderr } = await runProgram('fallocate', args, {
    timeoutMs: FALLOCATE_MS,
    env: { PATH: process.env['PATH'], LC_ALL: 'C' },
  })
  // Any other failure, such as a log that has just been replaced, is made up for in the next round.
  if (startError?.code === 'ENOENT' || /unsupported|not supported|unrecognized/.test(stderr)) canReserve = false
}
