import { createHash, randomUUID } from 'node:crypto'
import * as fs from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { isAbandonedPart, isPartName, partNameFor } from '../../../lib/common/disk/index.ts'
import { BoundedMap, RoostError } from '../../../overlay/index.ts'
import { isSafeName, isWithin } from '../disk/index.ts'
import type { Base, FileEntry, LinkEntry } from './entries.ts'
import { ignoringErrors } from './journal-file.ts'
import { hashStart, inspectFile, linkDigest, type LocalFile } from './local-file.ts'

/** Results are always readable by their owner, and never writable by everyone. */
const safeMode = (mode: number): number => (mode & 0o775) | 0o400
const NAME_BYTES_MAX = 255
/** How many inspected files a daemon can afford to remember. A merge looks at each up to three times. */
const INSPECTED_COUNT_MAX = 10_000

/**
 * `keep` leaves the local file and drops the result. `conflict` gives the result another name, if the destination has a
 * suffix, and `set-aside` gives the local file one.
 */
export type Decision = 'take' | 'keep' | 'conflict' | 'set-aside'

/** Decides which local files may be replaced. */
export interface ReplacePolicy {
  decide(local: LocalFile, entry: FileEntry | LinkEntry, digest: string): Decision
  /** Called when a local file has the contents of a result. `previous` is what had the name before. */
  record?(name: string, digest: string, entry: FileEntry | LinkEntry, previous: LocalFile | undefined): void
  /** Returns a result's modification time. Default: its own, unless that is in the future. */
  timeOf?(entry: FileEntry): number
  /** Returns another name for a result that must not take its own, even if that is free. */
  divert?(name: string): string | undefined
  /** Renames a local file, once the result that takes its name has arrived. */
  setAside?(local: LocalFile): void
  /** Called just before a result replaces a local file that has other contents. */
  displace?(local: LocalFile, entry: FileEntry | LinkEntry): void
}

export interface DestinationOptions {
  readonly policy: ReplacePolicy
  /** Appended to the name of a result that conflicts with a local file. Without it, such a result is refused. */
  readonly suffix?: string | undefined
  /** Follows local links to directories. Only safe if the user chose the names. */
  readonly followsLinks?: boolean
  /** Writes through a link that would give a directory the suffix, if that is safe; see `#isSafeLink`. */
  readonly force?: boolean | undefined
  /** The umask for new directories, if this process writes for another. */
  readonly umask?: number | undefined
  /** How many files are read only once. Default: `INSPECTED_COUNT_MAX`. */
  readonly inspectedCountMax?: number
}

export interface Placement {
  /** Where the result is. It differs from the requested name after a conflict. */
  readonly name: string
  readonly outcome: 'written' | 'unchanged' | 'refused'
}

/** Receives a file's contents. Errors are held back until `finish`, so that the stream can go on to the next file. */
export interface IncomingFile {
  write(chunk: Uint8Array): void
  /** Closes the temporary file, which then waits for `Destination.commit`. */
  finish(): StagedFile
  /** Removes the temporary file instead. */
  discard(): void
}

export interface StagedFile {
  readonly path: string
  readonly digest: string
}

/**
 * A directory that receives untrusted results. Files appear atomically, by a rename. By default, nothing is written through a link.
 */
export class Destination {
  readonly root: string
  readonly #options: DestinationOptions
  /** The directories that are known to exist, each with its actual name. */
  readonly #directories = new Map<string, string>()
  readonly #created: string[] = []
  readonly #inspected: BoundedMap<string, { readonly local: LocalFile; readonly base: Base | undefined }>

  constructor(root: string, options: DestinationOptions) {
    this.root = root
    this.#options = options
    this.#inspected = new BoundedMap(options.inspectedCountMax ?? INSPECTED_COUNT_MAX)
  }

  static forReading(root: string): Destination {
    return new Destination(root, { policy: { decide: () => 'keep' } })
  }

  /** Returns the name that the policy gives to a result. */
  nameFor(wanted: string): string {
    return this.#options.policy.divert?.(wanted) ?? wanted
  }

  /** Creates a directory and its parents. Returns its actual name, which differs if a file or link is in the way. */
  makeDirectory(name: string, mode = 0o777): string {
    const known = this.#directories.get(name)
    if (known !== undefined) return known
    if (name === '.') this.#mkdir(this.root, 0o777)
    for (const candidate of name === '.' ? [name] : this.#candidates(name)) {
      const path = join(this.root, candidate)
      const stats = (this.#options.followsLinks || name === '.' ? fs.statSync : fs.lstatSync)(path, OPTIONAL)
      const { force, suffix } = this.#options
      const isFollowed = force && suffix !== undefined && stats?.isSymbolicLink() && this.#isSafeLink(candidate)
      if (stats && !stats.isDirectory() && !isFollowed) continue
      if (!stats) this.#mkdir(path, safeMode(mode) | 0o700)
      else removeAbandonedParts(path)
      this.#directories.set(name, candidate)
      return candidate
    }
    throw new RoostError('CONFLICT', `${join(this.root, name)} exists and is not a directory`)
  }

  #mkdir(path: string, mode: number): void {
    const { umask } = this.#options
    // Unlike a later chmod, this covers the parents, and respects setgid bits and default ACLs.
    const own = umask === undefined ? undefined : process.umask(umask)
    try {
      if (fs.mkdirSync(path, { mode, recursive: true }) !== undefined) this.#created.push(path)
    } finally {
      if (own !== undefined) process.umask(own)
    }
  }

  /** Settles a file without its contents if possible, for example because it is already here. */
  async placeIfKnown(name: string, entry: FileEntry): Promise<Placement | undefined> {
    if (entry.sha256 === undefined) return undefined
    const placement = await this.#place(name, entry, entry.sha256)
    return placement.outcome === 'written' ? undefined : placement
  }

  receive(name: string, entry: FileEntry): IncomingFile {
    const hash = createHash('sha256')
    let [path, fd] = [undefined, undefined] as [string | undefined, number | undefined]
    let failure: unknown
    const open = (): number => (fd ??= fs.openSync((path = this.#temporaryFor(name)), 'wx', 0o600))
    const close = (): void => {
      const closing = fd
      fd = undefined
      if (closing !== undefined) fs.closeSync(closing)
    }
    return {
      write: (chunk) => {
        try {
          if (failure === undefined) fs.writeFileSync(open(), chunk)
          hash.update(chunk)
        } catch (thrown) {
          failure = thrown
        }
      },
      finish: () => {
        if (failure !== undefined) throw failure
        this.#setAttributes(open(), entry)
        close()
        return { path: path!, digest: hash.digest('hex') }
      },
      discard: () => {
        if (path !== undefined) fs.rmSync(path, { force: true })
        close()
      },
    }
  }

  /** Gives a file that has arrived its name, or removes it. */
  async commit(name: string, entry: FileEntry, { path, digest }: StagedFile): Promise<Placement> {
    let placement: Placement | undefined
    try {
      placement = await this.#place(name, entry, digest, path)
      return placement
    } finally {
      if (placement?.outcome !== 'written') fs.rmSync(path, { force: true })
    }
  }

  /** Removes the links that were created under free names, and the new directories that are then empty. */
  removeCreated(): void {
    for (const path of this.#created.splice(0).reverse())
      ignoringErrors(() => (fs.lstatSync(path).isSymbolicLink() ? fs.unlinkSync(path) : fs.rmdirSync(path)))
    this.#directories.clear()
  }

  /** Creates a link. Its target is not checked; see `staysInside`. */
  async link(name: string, entry: LinkEntry): Promise<Placement> {
    const temporary = this.#temporaryFor(name)
    fs.symlinkSync(entry.target, temporary)
    try {
      return await this.#place(name, entry, linkDigest(entry.target), temporary)
    } finally {
      if (fs.lstatSync(temporary, OPTIONAL)) fs.unlinkSync(temporary)
    }
  }

  /** Looks up an untrusted name. Returns undefined unless it exists and has only real directories above it. */
  statsOf(name: string): fs.Stats | undefined {
    if (!isSafeName(name)) return undefined
    const isReachable = !name.includes('/') || this.statsOf(dirname(name))?.isDirectory()
    return isReachable ? fs.lstatSync(join(this.root, name), OPTIONAL) : undefined
  }

  /** Returns whether a file is still as it was when it was inspected. */
  isCurrent({ name, stats }: LocalFile): boolean {
    return this.statsOf(name)?.ctimeMs === stats.ctimeMs
  }

  /** Returns an unused name that consists of `name`, the suffix and, if necessary, a number. */
  freeName(name: string, suffix: string): string {
    const names = alternativesTo(name, suffix)
    for (;;) {
      const other = names.next().value
      if (!fs.lstatSync(join(this.root, other), OPTIONAL)) return other
    }
  }

  rename(name: string, to: string): void {
    fs.renameSync(join(this.root, name), join(this.root, to))
  }

  unlink(name: string): void {
    fs.unlinkSync(join(this.root, name))
  }

  removeIfEmpty(name: string): void {
    const path = join(this.root, name)
    if (fs.readdirSync(path).length > 0) return
    fs.rmdirSync(path)
    this.#directories.delete(name)
  }

  /** Finds the name for a result, and moves `temporary` there if it is given. */
  async #place(wanted: string, entry: FileEntry | LinkEntry, digest: string, temporary?: string): Promise<Placement> {
    const { policy } = this.#options
    for (const name of this.#candidates(this.nameFor(wanted))) {
      const path = join(this.root, name)
      const local = fs.lstatSync(path, OPTIONAL) && (await this.inspect(name, entry.base))
      if (local?.digest === '') continue
      // A job that has left the mode alone does not undo a chmod here.
      const ownMode =
        entry.type === 'file' && entry.base?.mode === entry.mode && local?.stats.isFile() && local.stats.mode
      const decision = local ? policy.decide(local, entry, digest) : 'take'
      if (local?.digest === digest) {
        const isSuperseded = decision === 'take' || decision === 'set-aside'
        if (isSuperseded && entry.type === 'file' && local.stats.isFile())
          this.#setAttributes(path, entry, ownMode || entry.mode)
        policy.record?.(name, digest, entry, local)
        return { name, outcome: 'unchanged' }
      }
      if (decision === 'keep') return { name, outcome: 'unchanged' }
      // Hashing takes time, during which the user may have saved the file.
      if (decision === 'conflict' || (local && fs.lstatSync(path, OPTIONAL)?.ctimeMs !== local.stats.ctimeMs)) continue
      if (temporary !== undefined) {
        if (local && decision === 'set-aside') policy.setAside?.(local)
        else if (local) policy.displace?.(local, entry)
        if (ownMode && (ownMode & 0o777) !== entry.mode) this.#setAttributes(temporary, entry, ownMode)
        fs.renameSync(temporary, path)
        if (!local && entry.type === 'link') this.#created.push(path)
        this.#inspected.delete(name)
        policy.record?.(name, digest, entry, local)
      }
      return { name, outcome: 'written' }
    }
    return { name: wanted, outcome: 'refused' }
  }

  #setAttributes(file: string | number, entry: FileEntry, mode = entry.mode): void {
    setAttributes(file, mode, this.#options.policy.timeOf?.(entry) ?? Math.min(entry.mtimeMs, Date.now()))
  }

  /** Yields the name itself and then its alternatives, after creating their directory. */
  *#candidates(name: string): Generator<string, void, void> {
    const first = posix.join(this.#parentOf(name), posix.basename(name))
    yield first
    const { suffix } = this.#options
    if (suffix !== undefined) yield* alternativesTo(first, suffix)
  }

  /**
   * Returns whether a link leads to a directory that the user has chosen or that a job may write to anyway. Results never
   * include a link that points outside, but one that seems to stay inside could lead to a repository or through another link.
   */
  #isSafeLink(name: string): boolean {
    const path = join(this.root, name)
    if (!ignoringErrors(() => fs.statSync(path).isDirectory())) return false
    if (!staysInside({ type: 'link', name, target: fs.readlinkSync(path) })) return true
    const [real, root] = [fs.realpathSync.native(path), fs.realpathSync.native(this.root)]
    return isWithin(real, root) && !/\/\.git(\/|$)/i.test(real.slice(root.length))
  }

  #parentOf(name: string): string {
    if (!name.split('/').every(isSafeName))
      throw new RoostError('MESSAGE_MALFORMED', `${JSON.stringify(name)} is not a valid file name`)
    return this.makeDirectory(dirname(name))
  }

  #temporaryFor(name: string): string {
    return join(this.root, this.#parentOf(name), partNameFor(randomUUID()))
  }

  /** Names the contents of as much of a file as `base` has, in the way that `base` does if they are the same. */
  async startOf(name: string, base: Base): Promise<string | undefined> {
    if (!this.statsOf(name)?.isFile()) return undefined
    await using file = await fs.promises.open(join(this.root, name))
    const { digest, hasBase } = await hashStart(file.fd, base.bytes, base)
    return hasBase ? base.content : digest
  }

  /** Describes a local entry, and compares it with `base`. */
  async inspect(name: string, base?: Base): Promise<LocalFile | undefined> {
    const path = join(this.root, name)
    const stats = fs.lstatSync(path, OPTIONAL)
    if (!stats) return undefined
    const known = this.#inspected.get(name)
    const isSameFile = known?.local.stats.ino === stats.ino && known.local.stats.ctimeMs === stats.ctimeMs
    if (isSameFile && JSON.stringify(known.base) === JSON.stringify(base)) return known.local
    const local = await inspectFile(path, name, stats, base)
    this.#inspected.set(name, { local, base })
    return local
  }
}

const OPTIONAL = { throwIfNoEntry: false } as const

/** Removes what killed downloads have left in a directory. One that cannot be listed may still be writable. */
function removeAbandonedParts(directory: string): void {
  for (const name of ignoringErrors(() => fs.readdirSync(directory)) ?? []) {
    const path = join(directory, name)
    if (isPartName(name)) ignoringErrors(() => isAbandonedPart(path) && fs.unlinkSync(path))
  }
}

function* alternativesTo(name: string, suffix: string): Generator<string, never, void> {
  for (let count = 1; ; count++) yield withSuffix(name, count === 1 ? suffix : `${suffix}-${count}`)
}

function setAttributes(file: string | number, mode: number, mtimeMs: number): void {
  const [accessS, modificationS] = [Date.now() / 1_000, mtimeMs / 1_000]
  try {
    if (typeof file === 'number') {
      fs.fchmodSync(file, safeMode(mode))
      fs.futimesSync(file, accessS, modificationS)
    } else {
      fs.chmodSync(file, safeMode(mode))
      fs.utimesSync(file, accessS, modificationS)
    }
  } catch (thrown) {
    // Some file systems, such as FAT and many network shares, have no modes.
    if (!['EPERM', 'ENOTSUP'].includes((thrown as NodeJS.ErrnoException).code ?? '')) throw thrown
  }
}

/** Returns whether a link points into its tree. `..` may only come first, because it could follow another link. */
export function staysInside({ name, target }: LinkEntry): boolean {
  const parts = target.split('/').filter((part) => part !== '' && part !== '.')
  const upCount = parts.lastIndexOf('..') + 1
  return (
    !target.startsWith('/') &&
    upCount < name.split('/').length &&
    parts.slice(0, upCount).every((part) => part === '..')
  )
}

/** Appends a suffix to a path, shortening its last component if that would be too long. */
export function withSuffix(name: string, suffix: string): string {
  const base = posix.basename(name)
  if (Buffer.byteLength(base + suffix) <= NAME_BYTES_MAX) return name + suffix
  const tag = createHash('sha256').update(base).digest('hex').slice(0, 16)
  return posix.join(dirname(name), `${base.slice(0, 50).toWellFormed()}-${tag}${suffix}`)
}
