/**
 * Takes consistent snapshots of databases that another process is writing, without a lock. Each snapshot is a state
 * that a crash could have left, so the database's own recovery completes it.
 */
import { randomUUID } from 'node:crypto'
import {
  closeSync,
  copyFileSync,
  existsSync,
  fstatSync,
  openSync,
  readdirSync,
  readSync,
  rmSync,
  statSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import { RoostError } from '../../overlay/index.ts'

const ATTEMPTS_MAX = 50
const WAL_HEADER_BYTES = 32
const LEVEL_FILE = /^(?:CURRENT|MANIFEST-\d+|\d+\.(?:log|ldb|sst))$/

/** An open file whose first `size` bytes will not change, even if it is deleted. The caller closes it. */
export interface PinnedFile {
  readonly name: string
  readonly fd: number
  readonly size: number
}

export function isLevelDirectory(names: readonly string[]): boolean {
  return names.includes('CURRENT') && names.some((name) => name.startsWith('MANIFEST-'))
}

/** LevelDB only appends to files and deletes them. While the names and the manifest stay the same, only the log grows. */
export function snapshotLevel(directory: string): PinnedFile[] {
  const list = (): string[] => readdirSync(directory).filter((name) => LEVEL_FILE.test(name))
  const version = (): string =>
    list()
      .map((name) => (/^\d/.test(name) ? name : stampOf(join(directory, name))))
      .join()
  return whileUnchanged(directory, version, (files) => {
    for (const name of list()) files.push(pin(join(directory, name), name))
  })
}

/**
 * Copies a SQLite database and then its write-ahead log, through `scratch`. The log repeats every page that a checkpoint
 * wrote meanwhile, unless it was restarted, which changes its header.
 */
export function snapshotSqlite(path: string, scratch: string): PinnedFile[] {
  const version = (): string => walHeaderOf(`${path}-wal`) || stampOf(path)
  return whileUnchanged(path, version, (files) => {
    for (const source of [path, `${path}-wal`, `${path}-journal`].filter((one) => existsSync(one))) {
      const copy = join(scratch, randomUUID())
      copyFileSync(source, copy)
      files.push(pin(copy, basename(source)))
      rmSync(copy)
    }
  })
}

function whileUnchanged(path: string, version: () => string, take: (files: PinnedFile[]) => void): PinnedFile[] {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const files: PinnedFile[] = []
    try {
      const before = version()
      take(files)
      if (version() === before) return files.splice(0)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    } finally {
      for (const { fd } of files) closeSync(fd)
    }
  }
  throw new RoostError('BUSY', `${path} changes too fast to be copied`, { hint: 'try again, or stop the daemon first' })
}

function pin(path: string, name: string): PinnedFile {
  const fd = openSync(path, 'r')
  return { name, fd, size: fstatSync(fd).size }
}

function stampOf(path: string): string {
  const { ino, size, mtimeMs } = statSync(path)
  return `${ino} ${size} ${mtimeMs}`
}

function walHeaderOf(path: string): string {
  if (!existsSync(path)) return ''
  const fd = openSync(path, 'r')
  try {
    const header = Buffer.alloc(WAL_HEADER_BYTES)
    return header.toString('hex', 0, readSync(fd, header))
  } finally {
    closeSync(fd)
  }
}
