import { existsSync, lstatSync, realpathSync, statSync, type Stats } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { isPartName } from '../../../../lib/common/disk/index.ts'
import { mainFileOf, RoostError } from '../../../../overlay/index.ts'
import { isWithin } from '../../disk/index.ts'
import {
  decodePath,
  diskPath,
  ENTRIES_COUNT_MAX,
  listNames,
  parentOf,
  readTarget,
  TimeSlice,
  type Entry,
  type FileEntry,
  PROVENANCE_NAME,
} from '../index.ts'
import { hasCredentialContent, hasCredentialName } from './credentials.ts'
import { IgnoreRules } from './ignore-rules.ts'
import type { LocalInput } from './input-patterns.ts'
import type { Repository } from './repository.ts'

/** A selected file that has not been hashed yet. */
export interface LocalFile extends Omit<FileEntry, 'chunks'> {
  /** The absolute local path. */
  readonly file: string
  readonly ino: number
  readonly ctimeMs: number
  /** Replaces the modification time in the snapshot. */
  readonly laterMtimeMs?: number
  /** Set if its contents are a credential, which is sent because the user named it. */
  readonly isSecret?: true
}

type LocalEntry = LocalFile | Exclude<Entry, FileEntry>

export interface Selection {
  /** Parents come before their contents. */
  readonly entries: readonly LocalEntry[]
  /** Paths that ignore rules excluded. A directory is listed once, with a trailing slash. */
  readonly ignored: readonly string[]
  /** The entries that Git ignores, and that are sent because earlier jobs wrote them. */
  readonly results: readonly LocalEntry[]
  /** Sockets, named pipes and devices, which cannot be sent. */
  readonly special: readonly string[]
  /** Directories with roost's own keys or data, which are never sent. */
  readonly withheld: readonly string[]
  /** Credential files and private keys that the user has not named. */
  readonly credentials: readonly string[]
  /** Repositories whose tracked files may be among the ignored ones, because Git could not be started. */
  readonly unreadRepositories: readonly string[]
  /** The results of the runs that the job repeats, which stay behind. A directory has a trailing slash. */
  readonly undone?: readonly string[] | undefined
  /** Links that are sent although they point out of the folder. */
  readonly outwardLinks: readonly string[]
}

/** What earlier jobs wrote in a project folder. */
export interface EarlierResults {
  /** Returns whether an entry is a result, even an edited or renamed one, or a directory that may hold some. */
  includes(path: string, stats: Stats): boolean
  /** Returns whether a file is still the result that was fetched under its name. */
  isUntouched(path: string, stats: Stats): boolean
  /** Returns whether a file is an old version that was kept beside a newer result. */
  isSetAside(path: string): boolean
  /** Returns the times that a file must have at least, so that build tools notice that it was edited. */
  laterTimesOf(path: string, stats: Stats): readonly number[]
}

export interface SelectOptions {
  readonly earlier?: EarlierResults | undefined
  /** Returns whether a file's first bytes need not be searched for credentials. Default: every file's are. */
  readonly isCleared?: (file: LocalFile) => boolean
  readonly signal?: AbortSignal | undefined
  readonly onProgress?: (entriesCount: number) => void
}

/**
 * Lists what to send. The input named `.` is a project folder, in which Git's rules apply. Other inputs are sent
 * even if that folder ignores them, and are followed if they are links. Links inside directories are never followed.
 * A credential is sent only if an input or a `.roostignore` names that very file.
 */
export async function selectFiles(inputs: readonly LocalInput[], options: SelectOptions = {}): Promise<Selection> {
  const selector = new Selector(options)
  for (const input of inputs.toSorted((one, other) => Number(other.name === '.') - Number(one.name === '.')))
    await selector.addInput(input).catch((thrown: unknown) => {
      throw unsendable(thrown, input.file)
    })
  return selector.finish()
}

/** Converts a file system error into one that tells the user what to do. Returns other errors unchanged. */
export function unsendable(thrown: unknown, file: string): unknown {
  const { code, syscall, path = file } = thrown as NodeJS.ErrnoException
  if (syscall === undefined) return thrown
  return new RoostError('FILE_UNREADABLE', `cannot send ${path}: ${code === 'EACCES' ? 'permission denied' : code}`, {
    cause: thrown,
    hint: 'make it readable, or list it in .roostignore',
  })
}

export function localFile(path: string, file: string, { mode, mtimeMs, size, ino, ctimeMs }: Stats): LocalFile {
  return { type: 'file', path, mode: mode & 0o777, mtimeMs, size, file, ino, ctimeMs }
}

class Selector {
  readonly #options: SelectOptions
  readonly #slice: TimeSlice
  readonly #entries = new Map<string, LocalEntry>()
  readonly #ignored = new Set<string>()
  readonly #results = new Set<string>()
  readonly #special = new Set<string>()
  readonly #withheld = new Set<string>()
  readonly #credentials = new Set<string>()
  /** The paths that the user has named. */
  readonly #named = new Set<string>()
  /** The links that lead to each real path. A credential's well-known name may be that of a link. */
  readonly #aliases = new Map<string, string[]>()
  readonly #repositories = new Set<Repository>()

  constructor(options: SelectOptions) {
    this.#options = options
    this.#slice = new TimeSlice(options.signal)
  }

  finish(): Selection {
    for (const entry of this.#aliases.size > 0 ? this.#entries.values() : [])
      if (entry.type === 'file' && !this.#named.has(entry.path) && this.#hasCredentialAlias(entry.file)) {
        this.#entries.delete(entry.path)
        this.#credentials.add(entry.path)
      }
    const entries = [...this.#entries.values()]
    return {
      entries,
      ignored: [...this.#ignored].filter((path) => !this.#entries.has(path.replace(/\/$/, ''))),
      credentials: [...this.#credentials].filter((path) => !this.#entries.has(path)),
      unreadRepositories: [...this.#repositories].filter(({ isUnreadable }) => isUnreadable).map(({ top }) => top),
      results: [...this.#results].flatMap((path) => this.#entries.get(path) ?? []),
      special: [...this.#special],
      withheld: [...this.#withheld],
      outwardLinks: entries.filter(pointsOutward).map(({ path }) => path),
    }
  }

  async addInput({ name, file: given, isImplied }: LocalInput): Promise<void> {
    const stats = statSync(given)
    if (!stats.isFile() && !stats.isDirectory())
      throw new RoostError('FILE_UNREADABLE', `the input ${given} is neither a file nor a directory`)
    const file = realpathSync.native(given)
    if (isPrivate(stats.isFile() ? dirname(file) : file))
      throw new RoostError('USAGE', `cannot send ${given}: the directory holds roost's own keys or data`, {
        hint: "keep the job's files in another directory",
      })
    if (name === '.') return this.#walk({ name: '', file }, IgnoreRules.forProject(file), file, this.#options.earlier)
    this.#addParents(name)
    if (!isImplied) this.#named.add(name)
    if (isImplied && stats.isFile() && [given, file].some(hasCredentialName)) return void this.#credentials.add(name)
    this.#add(name, file, stats, file)
    if (!stats.isDirectory()) return
    if (file !== given) this.#addAlias(given)
    await this.#walk({ name: `${name}/`, file }, IgnoreRules.forInput(), file)
  }

  async #walk(directory: LocalInput, inherited: IgnoreRules, top: string, earlier?: EarlierResults): Promise<void> {
    const names = listNames(directory.file)
    const hasRules = names.some((name) => name.endsWith('ignore') || name === '.git')
    const rules = hasRules ? inherited.withFilesIn(directory.file) : inherited
    if (rules.repository) this.#repositories.add(rules.repository)
    for (const name of names) {
      if (this.#slice.isOver) {
        this.#options.onProgress?.(this.#entries.size)
        await this.#slice.next()
      }
      const [path, file] = [directory.name + name, `${directory.file === '/' ? '' : directory.file}/${name}`]
      const stats = lstatSync(diskPath(file), { throwIfNoEntry: false })
      if (stats === undefined || isPartName(name) || path === PROVENANCE_NAME) continue
      const isDirectory = stats.isDirectory()
      const isLink = stats.isSymbolicLink()
      if (rules.names(name)) this.#named.add(path)
      else if (isLink) this.#addAlias(file)
      const isIgnored = rules.ignores(name, isDirectory) && (isDirectory || !isPartOfSentDatabase(name, names, rules))
      // A virtual environment may be called `.env`.
      const isCredential = !isDirectory && hasCredentialName(file) && !(isLink && leadsToDirectory(file))
      if (isCredential && !this.#named.has(path) && !rules.ignoresWithoutGit(name, false)) {
        this.#credentials.add(path)
        continue
      }
      const isResult = isIgnored && earlier?.includes(path, stats) && !rules.ignoresWithoutGit(name, isDirectory)
      if ((isIgnored && !isResult) || earlier?.isSetAside(path)) this.#ignored.add(isDirectory ? `${path}/` : path)
      else if (isDirectory && isPrivate(file)) this.#withheld.add(`${path}/`)
      else {
        this.#add(path, file, stats, top)
        if (isResult) this.#results.add(path)
        if (isDirectory) await this.#walk({ name: `${path}/`, file }, rules.below(name), top, earlier)
      }
    }
  }

  #add(path: string, file: string, stats: Stats, top: string): void {
    if (stats.isFile()) {
      const times = this.#options.earlier?.laterTimesOf(path, stats) ?? []
      const local = localFile(path, file, stats)
      const isSecret = !this.#options.isCleared?.(local) && hasCredentialContent(file)
      if (isSecret && !this.#named.has(path)) return void this.#credentials.add(path)
      const dated = times.length === 0 ? local : { ...local, laterMtimeMs: Math.max(...times) }
      return this.#set(isSecret ? { ...dated, isSecret } : dated)
    }
    const metadata = { path, mode: stats.mode & 0o777, mtimeMs: stats.mtimeMs }
    if (stats.isDirectory()) return this.#set({ type: 'directory', ...metadata })
    if (!stats.isSymbolicLink()) return void this.#special.add(path)
    const written = readTarget(file)
    // An absolute link into the folder would dangle on other nodes, and reach the original files on this one.
    const target = isWithin(written, top) ? relative(dirname(file), written) || '.' : written
    if (!this.#entries.has(path)) this.#set({ type: 'link', ...metadata, target })
  }

  /** Notes a link whose name could make a credential of its target, or of a file in it. */
  #addAlias(link: string): void {
    if (!(basename(link).startsWith('.') || hasCredentialName(link)) || !existsSync(diskPath(link))) return
    const target = decodePath(realpathSync.native(diskPath(link), 'buffer'))
    this.#aliases.set(target, [...(this.#aliases.get(target) ?? []), link])
  }

  #hasCredentialAlias(file: string): boolean {
    for (let above = file; above !== ''; above = parentOf(above))
      if (this.#aliases.get(above)?.some((link) => hasCredentialName(link + file.slice(above.length)))) return true
    return false
  }

  /** Adds the directories above a named input. They have no time of their own, so that the snapshot stays the same. */
  #addParents(name: string): void {
    const path = parentOf(name)
    if (path === '' || this.#entries.get(path)?.type === 'directory') return
    this.#addParents(path)
    this.#set({ type: 'directory', path, mode: 0o755, mtimeMs: 0 })
  }

  #set(entry: LocalEntry): void {
    const before = this.#entries.get(entry.path)
    const isClash = before && before.type !== 'link' && sourceOf(before) !== sourceOf(entry)
    // If a job changes an input from outside the folder, its version comes back into the folder under the same name.
    if (isClash && this.#isFetchedCopy(before)) this.#results.delete(entry.path)
    else if (isClash)
      throw new RoostError('USAGE', `two inputs are named ${entry.path}: ${sourceOf(before)} and ${sourceOf(entry)}`, {
        hint: 'rename one, or send the directory that contains both',
      })
    if (this.#entries.set(entry.path, entry).size > ENTRIES_COUNT_MAX)
      throw new RoostError('MESSAGE_TOO_LARGE', `cannot send more than ${ENTRIES_COUNT_MAX} files and directories`, {
        hint: 'list unneeded directories in .roostignore, or pack small files into an archive',
      })
  }

  #isFetchedCopy(entry: LocalEntry): boolean {
    if (entry.type !== 'file') return false
    return this.#options.earlier?.isUntouched(entry.path, lstatSync(diskPath(entry.file))) ?? false
  }
}

/** Names that occur together only in a daemon's data directory or a user's key directory. */
const PRIVATE_MARKERS: readonly (readonly string[])[] = [
  ['node.key', 'vo'],
  ['node.key', 'api.token'],
  ['authority.key', '../node.key'],
  ['user.key', 'certificates'],
]

/** Recognises roost's directories by their contents, which also finds backups and those of development grids. */
export function isPrivate(directory: string): boolean {
  const has = (name: string): boolean => existsSync(`${directory}/${name}`)
  return PRIVATE_MARKERS.some((names) => names.every(has)) || (directory.endsWith('/roost') && has('user.key'))
}

function leadsToDirectory(link: string): boolean {
  return existsSync(diskPath(link)) && statSync(diskPath(link)).isDirectory()
}

function sourceOf(entry: LocalEntry): string {
  return entry.type === 'file' ? entry.file : `a ${entry.type}`
}

function pointsOutward(entry: LocalEntry): boolean {
  return (
    entry.type === 'link' && (entry.target.startsWith('/') || isWithin(join(parentOf(entry.path), entry.target), '..'))
  )
}

/** Returns whether a file that only Git ignores may hold the latest commits of a database that is sent. */
function isPartOfSentDatabase(name: string, names: readonly string[], rules: IgnoreRules): boolean {
  const main = mainFileOf(name)
  return main !== name && !rules.ignores(main, false) && names.includes(main) && !rules.ignoresWithoutGit(name, false)
}
