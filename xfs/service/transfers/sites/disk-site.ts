import { isUtf8 } from 'node:buffer'
import { createReadStream, createWriteStream, type Stats } from 'node:fs'
import {
  chmod,
  lstat,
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
import { pipeline } from 'node:stream/promises'
import { diskFault, RoostError, type ErrorCode } from '../../../../overlay/index.ts'
import { below, escapeName } from '../../../protocol/index.ts'
import type { OpenedFile, Site, SiteEntry, WriteOptions } from './site.ts'

const READ_BYTES = 131_072

/** The local file system, accessed with the permissions of the daemon's user. */
export class DiskSite implements Site {
  /** Files are written one at a time because they share a temporary path. */
  readonly concurrency = 1

  async lookup(path: string, { isLink = false } = {}): Promise<SiteEntry | undefined> {
    const found = await (isLink ? lstat : stat)(path).catch(unless('ENOENT', path))
    return found && toSiteEntry(found)
  }

  async *list(path: string): AsyncGenerator<SiteEntry & { readonly name: string }, void, void> {
    for (const raw of await readdir(path, 'buffer').catch(failed(path))) {
      if (!isUtf8(raw)) {
        yield { name: escapeName(raw), type: 'special', mode: 0, isUndecodable: true }
        continue
      }
      const name = raw.toString()
      const inner = below(path, name)
      const found = await lstat(inner).catch(unless('ENOENT', inner))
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
      await pipeline(bytes, createWriteStream(temporaryPath, { mode: 0o600, flush: true }), { signal })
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

  async readLink(path: string): Promise<string | undefined> {
    const target = await readlink(path, 'buffer').catch(failed(path))
    return isUtf8(target) ? target.toString() : undefined
  }

  async rename(from: string, to: string): Promise<void> {
    await rename(from, to).catch(failed(to))
    await syncName(to).catch(failed(to))
  }

  async makeLink(path: string, target: string): Promise<void> {
    if ((await readlink(path).catch(() => undefined)) === target) return
    await symlink(target, path).catch(failed(path))
  }

  async remove(path: string, type: SiteEntry['type']): Promise<void> {
    await (type === 'directory' ? rmdir : unlink)(path).catch(failed(path))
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

function toSiteEntry(found: Stats): SiteEntry {
  const mode = found.mode & 0o777
  if (found.isFile()) return { type: 'file', mode }
  if (found.isDirectory()) return { type: 'directory', mode }
  if (found.isSymbolicLink()) return { type: 'link', mode }
  return { type: 'special', mode }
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
