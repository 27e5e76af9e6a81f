import { randomUUID } from 'node:crypto'
import * as fs from 'node:fs'
import { basename } from 'node:path'
import { decodeEscaped, encodeEscaped } from '../../../lib/common/index.ts'
import { diskFault } from '../../../overlay/index.ts'
import { displayName, type Tree, type TreeEntry } from '../../copy/index.ts'
import { below } from '../../protocol/index.ts'
import type { FileMetadata } from '../../service/index.ts'
import { readError, writeError } from '../local-file.ts'
import { sortedNames } from './local-names.ts'
import { PartFiles } from './part-files.ts'

const SET_ID_BITS = 0o6000
/** Times pass through floating point, so a time that was set to a whole millisecond can be read as slightly less. */
const ROUNDING_MS = 0.002

/** The local file system. Calls are synchronous, because waking a worker thread takes longer than most of them. */
export class LocalTree implements Tree {
  readonly isLocal = true
  readonly parts = new PartFiles()

  describe(path: string): string {
    return displayName(path)
  }

  /** Returns the entry at a path, and throws `FILE_UNREADABLE` if there is none. */
  require(path: string, { isLink = false } = {}): TreeEntry {
    try {
      return entryAt(path, basename(path), isLink)
    } catch (thrown) {
      throw readError(path, thrown)
    }
  }

  async find(path: string, { isLink = false } = {}): Promise<TreeEntry | undefined> {
    try {
      return entryAt(path, basename(path), isLink)
    } catch {
      // If the path is unusable, writing to it reports why.
      return undefined
    }
  }

  async *list({ path }: TreeEntry): AsyncGenerator<TreeEntry, void, void> {
    const prefix = below(path, '')
    try {
      for await (const names of sortedNames(path, (name) => !this.parts.observe(path, name)))
        for (const name of names)
          try {
            yield entryAt(prefix + name, name, true)
          } catch (thrown) {
            if (diskFault(thrown).errno !== 'ENOENT') throw thrown
          }
    } catch (thrown) {
      throw readError(displayName(path), thrown)
    }
  }

  async makeDirectory(path: string, mode: number): Promise<TreeEntry> {
    change(path, () => {
      try {
        fs.mkdirSync(path, mode)
      } catch (thrown) {
        // Another download may have created it in the meantime.
        if (diskFault(thrown).errno !== 'EEXIST' || !fs.lstatSync(path).isDirectory()) throw thrown
      }
    })
    return this.require(path)
  }

  async makeLink(path: string, target: string): Promise<TreeEntry> {
    change(path, () => fs.symlinkSync(target, path))
    return this.require(path, { isLink: true })
  }

  async makeHardLink(existing: string, path: string): Promise<void> {
    change(path, () => fs.linkSync(existing, path))
  }

  async rename(from: string, to: string): Promise<void> {
    change(to, () => fs.renameSync(from, to))
  }

  async remove({ path, type }: Pick<TreeEntry, 'path' | 'type'>): Promise<void> {
    change(path, () => (type === 'directory' ? fs.rmdirSync : fs.unlinkSync)(encodeEscaped(path)))
  }

  async setMetadata(
    { path, type }: Pick<TreeEntry, 'path' | 'type'>,
    { mode, modifiedMs }: FileMetadata,
  ): Promise<void> {
    const setTimes = type === 'link' ? fs.lutimesSync : fs.utimesSync
    change(path, () => {
      if (modifiedMs !== undefined) setTimes(encodeEscaped(path), new Date(), secondsOf(modifiedMs))
      if (mode !== undefined && type !== 'link') fs.chmodSync(encodeEscaped(path), mode)
    })
  }

  /** A downloaded file belongs to the local user, so it must not become a set-user-id or set-group-id program. */
  modeFor({ type, mode, members }: Pick<TreeEntry, 'type' | 'mode' | 'members'>, existing?: TreeEntry): number {
    // A directory keeps the set-group-id bit that it inherits in a shared project folder.
    if (type === 'directory') return mode | ((existing?.mode ?? 0) & SET_ID_BITS)
    // The mask of an inherited ACL does not make a file a program.
    return mode & ~SET_ID_BITS & ~(members && !(mode & 0o100) ? 0o010 : 0)
  }

  hasTime(entry: TreeEntry, modifiedMs: number): boolean {
    // Some file systems store only whole seconds.
    return entry.modifiedMs === modifiedMs || entry.modifiedMs === modifiedMs - (modifiedMs % 1_000)
  }

  /** A download is renamed over its target. */
  async canOverwrite({ type }: TreeEntry): Promise<boolean> {
    return type !== 'directory'
  }

  temporaryFor(path: string): string {
    return this.parts.pathFor(`${path}${randomUUID()}`)
  }

  removeLeftovers(directory: string): boolean {
    return this.parts.removeIn(directory)
  }
}

/** Converts a time for `utimes`, which rounds down to microseconds. */
export function secondsOf(atMs: number): number {
  return (atMs % 1_000 === 0 ? atMs : atMs + ROUNDING_MS / 4) / 1_000
}

function entryAt(path: string, name: string, isLink: boolean): TreeEntry {
  const raw = path.isWellFormed() ? path : encodeEscaped(path)
  const stat = isLink ? fs.lstatSync : fs.statSync
  const stats = stat(raw)
  const type = stats.isFile() ? 'file' : stats.isDirectory() ? 'directory' : stats.isSymbolicLink() ? 'link' : 'special'
  return {
    path,
    name,
    type,
    // Lustre and some FUSE file systems use all 64 bits of an inode number.
    inode: `${stats.dev}:${Number.isSafeInteger(stats.ino) ? stats.ino : stat(raw, { bigint: true }).ino}`,
    mode: stats.mode & 0o7777,
    linksCount: stats.nlink,
    sizeBytes: stats.size,
    modifiedMs: Math.max(0, Math.floor(stats.mtimeMs + ROUNDING_MS)),
    target: type === 'link' ? decodeEscaped(fs.readlinkSync(raw, 'buffer')) : undefined,
  }
}

function change(path: string, step: () => void): void {
  try {
    step()
  } catch (thrown) {
    throw writeError(displayName(path), thrown)
  }
}
