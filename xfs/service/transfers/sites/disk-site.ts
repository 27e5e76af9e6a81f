import { createReadStream, type Stats } from 'node:fs'
import {
  chmod,
  link,
  lstat,
  lutimes,
  mkdir,
  open,
  readdir,
  readlink,
  rename,
  rm,
  rmdir,
  stat,
  symlink,
  unlink,
} from 'node:fs/promises'
import { dirname } from 'node:path'
import { decodeEscaped, encodeEscaped, nonZeroRuns } from '../../../../lib/common/index.ts'
import { diskFault, RoostError, type ErrorCode } from '../../../../overlay/index.ts'
import { below } from '../../../protocol/index.ts'
import type { OpenedFile, Site, SiteEntry, SiteMetadata, WriteOptions } from './site.ts'

const READ_BYTES = 131_072

/** The local file system, accessed with the permissions of the daemon's user. */
export class DiskSite implements Site {
  /** Files are written one at a time because they share a temporary path. */
  readonly concurrency = 1
  readonly isLocal = true

  async lookup(path: string, { isLink = false } = {}): Promise<SiteEntry | undefined> {
    const found = await (isLink ? lstat : stat)(path).catch(unless('ENOENT', path))
    return found && toSiteEntry(found)
  }

  async *list(path: string): AsyncGenerator<SiteEntry & { readonly name: string }, void, void> {
    for (const raw of await readdir(encodeEscaped(path), 'buffer').catch(failed(path))) {
      const name = decodeEscaped(raw)
      const inner = below(path, name)
      const found = await lstat(encodeEscaped(inner)).catch(unless('ENOENT', inner))
      if (found) yield { name, ...toSiteEntry(found) }
    }
  }

  async open(path: string): Promise<OpenedFile> {
    const { size } = await stat(path).catch(failed(path))
    return { sizeBytes: size, bytes: read(path) }
  }

  async write(
    path: string,
    bytes: AsyncIterable<Uint8Array>,
    { mode, temporaryPath, signal }: WriteOptions,
  ): Promise<void> {
    try {
      await writeSparse(temporaryPath, bytes)
      await chmod(temporaryPath, mode)
      await rename(temporaryPath, path)
      await syncName(path)
    } catch (thrown) {
      throw thrown instanceof RoostError || signal.aborted ? thrown : errorOf(path, thrown)
    }
  }

  async makeDirectory(path: string, mode: number): Promise<void> {
    // Do not accept a link to a directory, which would redirect later writes.
    if ((await lstat(path).catch(unless('ENOENT', path)))?.isDirectory()) return
    await mkdir(path, { mode }).catch(failed(path))
    await syncName(path).catch(failed(path))
  }

  async readLink(path: string): Promise<string> {
    return decodeEscaped(await readlink(path, 'buffer').catch(failed(path)))
  }

  async rename(from: string, to: string): Promise<void> {
    await rename(from, to).catch(failed(to))
    await syncName(to).catch(failed(to))
  }

  async makeLink(path: string, target: string): Promise<void> {
    if ((await readlink(path).catch(() => undefined)) !== target) await symlink(target, path).catch(failed(path))
    await syncName(path).catch(failed(path))
  }

  async makeHardLink(existing: string, path: string): Promise<void> {
    await link(existing, path).catch(failed(path))
    await syncName(path).catch(failed(path))
  }

  async setMetadata(path: string, { type, mode, modifiedMs }: SiteMetadata): Promise<void> {
    if (type === 'directory' && mode !== undefined)
      await chmod(path, (mode & 0o1777) | ((await stat(path)).mode & 0o2000)).catch(failed(path))
    if (modifiedMs !== undefined) await lutimes(path, new Date(), new Date(modifiedMs)).catch(failed(path))
  }

  async remove(path: string, type: SiteEntry['type']): Promise<void> {
    await (type === 'directory' ? rmdir : unlink)(encodeEscaped(path)).catch(failed(path))
  }

  async discard(temporaryPath: string): Promise<void> {
    await rm(temporaryPath, { force: true }).catch(failed(temporaryPath))
  }

  close(): void {}
}

/**
 * Syncs a path's directory, because a move deletes the source right afterwards. Skips a directory that is not readable.
 */
async function syncName(path: string): Promise<void> {
  await using directory = await open(dirname(path)).catch(unless('EACCES', path))
  await directory?.sync()
}

async function writeSparse(path: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  await using file = await open(path, 'w', 0o600)
  let sizeBytes = 0
  for await (const chunk of chunks) {
    for (const [run, position] of nonZeroRuns(chunk, sizeBytes))
      for (let at = 0; at < run.length;) at += (await file.write(run, at, run.length - at, position + at)).bytesWritten
    sizeBytes += chunk.length
  }
  await file.truncate(sizeBytes)
  await file.sync()
}

function toSiteEntry(found: Stats): SiteEntry {
  const entry = { mode: found.mode & 0o777, modifiedMs: Math.max(0, Math.floor(found.mtimeMs)) }
  // A rounded inode number could make two files look like one.
  const links = Number.isSafeInteger(found.ino) && { inode: `${found.dev}:${found.ino}`, linksCount: found.nlink }
  if (found.isFile()) return { type: 'file', sizeBytes: found.size, ...entry, ...links }
  if (found.isDirectory()) return { type: 'directory', ...entry }
  return { type: found.isSymbolicLink() ? 'link' : 'special', ...entry }
}

async function* read(path: string): AsyncGenerator<Uint8Array, void, void> {
  try {
    yield* createReadStream(path, { highWaterMark: READ_BYTES })
  } catch (thrown) {
    throw errorOf(path, thrown)
  }
}

function failed(path: string): (thrown: unknown) => never {
  return (thrown) => {
    throw errorOf(path, thrown)
  }
}

function unless(errno: string, path: string): (thrown: unknown) => undefined {
  return (thrown) => {
    if (diskFault(thrown).errno !== errno) throw errorOf(path, thrown)
    return undefined
  }
}

/** The system errors that have a roost error code with the same name and meaning. */
const SHARED_CODES: readonly string[] = [
  'ENOENT',
  'EEXIST',
  'ENOTDIR',
  'EISDIR',
  'EACCES',
  'EPERM',
  'ELOOP',
  'ENAMETOOLONG',
] satisfies ErrorCode[]

function errorOf(path: string, thrown: unknown): RoostError {
  const { code, errno = '', words } = diskFault(thrown)
  const known = SHARED_CODES.includes(errno) ? (errno as ErrorCode) : undefined
  return new RoostError(known ?? code ?? 'TRANSFER_FAILED', `file://${path}: ${words}`, {
    cause: thrown,
    hint: "file: URLs refer to the daemon's machine and use the permissions of the daemon's user",
  })
}
