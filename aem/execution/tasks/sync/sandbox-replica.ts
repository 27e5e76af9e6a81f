import { createHash } from 'node:crypto'
import * as fs from 'node:fs'
import { join, posix } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import { RoostError } from '../../../../overlay/index.ts'
import { CHUNK_BYTES, type Change, type Entry, type StepMessage } from '../messages.ts'
import { OpenDirectory, unlessGone } from '../open-directory.ts'
import { asBytes } from '../shell-text.ts'
import { unitStateFile } from '../state-file.ts'

type FileMessage = Extract<StepMessage, { type: 'changes' | 'hash' | 'read' | 'upload' | 'commit' }>

const { O_APPEND, O_CREAT, O_WRONLY } = fs.constants
export const ABSENT: Entry = { kind: 'absent', version: 'absent', bytes: 0, mode: 0, mtimeMs: 0 }
const CHANGED = 'changed'
const ENTRIES_COUNT_MAX = 1_000_000
const DEPTH_MAX = 200
/** How many entries are examined before other work gets a turn. */
const SLICE_COUNT = 500
/** How many commits are remembered, so that one whose reply was lost is not applied twice. */
const COMMITS_COUNT_MAX = 64
/** The prefix of files that are being received. They are in the sandbox, so that they count towards its quota. */
const UPLOAD = '.roost-upload-'
/** The list of the files that a unit started with, in its directory. */
export const INITIAL_NAME = 'initial-files'
/** The file that is in the sandbox while it is archived (`carried-state.ts`). */
export const CARRIED_NAME = '.roost-sync'

/** Reads and changes a running unit's sandbox for `SandboxSync`. No path can lead out of the sandbox. */
export class SandboxReplica {
  readonly #root: string
  /** The paths by which the unit's links may name the sandbox. */
  readonly #prefixes: readonly string[]
  readonly #initialPath: string
  /** Lists the versions of files that have been sent or received, one per line. */
  readonly #exchangedPath: string
  readonly #commits = new Map<string, Promise<string>>()
  /** Whether versions must survive a checkpoint, which changes every inode. */
  readonly #isMovable: boolean

  constructor(
    { path, work, visibleWork = work }: { readonly path: string; readonly work: string; readonly visibleWork?: string },
    { isMovable = false } = {},
  ) {
    this.#isMovable = isMovable
    this.#root = work
    this.#prefixes = [work, visibleWork].map((root) => `${asBytes(root)}/`)
    this.#initialPath = join(path, INITIAL_NAME)
    this.#exchangedPath = join(path, 'exchanged-files')
  }

  /** Records the files that the unit starts with, which are the same on every node. */
  async recordInitial(): Promise<void> {
    if (!fs.existsSync(this.#initialPath)) unitStateFile(this.#initialPath).writeSync([...(await this.#list())])
  }

  /** Lists the files that tasks have written here and that the first node has not fetched. */
  async listUncollected(): Promise<Set<string>> {
    const known = new Set(unlessGone(() => fs.readFileSync(this.#exchangedPath, 'utf8'))?.split('\n'))
    for (const [, { version }] of unitStateFile<[string, Entry][]>(this.#initialPath).read() ?? []) known.add(version)
    const files = [...(await this.#list())].filter(([, { kind, version }]) => kind === 'file' && !known.has(version))
    return new Set(files.map(([path]) => Buffer.from(path, 'latin1').toString()))
  }

  async answer(message: FileMessage): Promise<object> {
    switch (message.type) {
      case 'changes':
        return { changes: await this.#changes() }
      case 'hash':
        return { sha256: await this.#hash(message.path, message.bytes) }
      case 'read':
        this.#noteSent(message)
        return { data: this.#read(message.path, message.offset, message.bytes).toString('base64') }
      case 'upload':
        this.#upload(UPLOAD + message.upload, message.offset, Buffer.from(message.data, 'base64'))
        return {}
      case 'commit': {
        const version = this.#commits.get(message.upload) ?? this.#commit(message)
        this.#commits.set(message.upload, version)
        for (const old of [...this.#commits.keys()].slice(0, -COMMITS_COUNT_MAX)) this.#commits.delete(old)
        return { version: await version }
      }
    }
  }

  #noteSent({ path, offset, bytes }: FileMessage & { type: 'read' }): void {
    using parent = unlessGone(() => this.#parentOf(path))
    const entry = parent && this.#entryOf(parent, path)
    if (entry && offset + bytes >= entry.bytes) this.#noteExchanged(entry.version)
  }

  #noteExchanged(version: string): void {
    fs.appendFileSync(this.#exchangedPath, `${version}\n`, { mode: 0o600 })
  }

  async #changes(): Promise<Change[]> {
    const current = await this.#list()
    const initial = new Map(unitStateFile<[string, Entry][]>(this.#initialPath).read())
    let hasNewChanges = false
    const changes = [...new Set([...initial.keys(), ...current.keys()])].flatMap((path) => {
      const [before, now = ABSENT] = [initial.get(path), current.get(path)]
      if (before?.version === now.version) return []
      // Keep reporting a path that returns to its first state, such as a directory that is removed and made again.
      if (before && before.version !== CHANGED) {
        initial.set(path, { ...before, version: CHANGED })
        hasNewChanges = true
      }
      return [{ ...now, path, ...(before?.kind === 'file' && { initialBytes: before.bytes }) }]
    })
    if (hasNewChanges) unitStateFile(this.#initialPath).writeSync([...initial])
    return changes
  }

  async #list(): Promise<Map<string, Entry>> {
    const entries = new Map<string, Entry>()
    const visit = async (directory: OpenDirectory, prefix: string, depth: number): Promise<void> => {
      for (const name of (await fs.promises.readdir(directory.path, 'latin1')).filter(isShared)) {
        const entry = this.#entryOf(directory, prefix + name)
        if (entry.kind === 'absent') continue
        entries.set(prefix + name, entry)
        if (entries.size > ENTRIES_COUNT_MAX || depth > DEPTH_MAX)
          throw new RoostError('UNIT_FAILED', `the sandbox exceeds ${ENTRIES_COUNT_MAX} files or ${DEPTH_MAX} levels`)
        if (entries.size % SLICE_COUNT === 0) await turn()
        using child = entry.kind === 'directory' ? unlessGone(() => directory.child(name)) : undefined
        if (child) await visit(child, `${prefix}${name}/`, depth + 1)
      }
    }
    using root = OpenDirectory.open(this.#root)
    await visit(root, '', 0)
    return entries
  }

  #entryOf(parent: OpenDirectory, path: string): Entry {
    const location = parent.pathOf(posix.basename(path))
    const stats = fs.lstatSync(location, { throwIfNoEntry: false })
    if (stats === undefined) return ABSENT
    if (stats.isDirectory()) return { ...ABSENT, kind: 'directory', version: 'directory' }
    const { ino, size, mtimeMs, mode } = stats
    const common = {
      version: `${this.#isMovable ? 0 : ino} ${size} ${mtimeMs} ${mode}`,
      bytes: size,
      mode: mode & 0o777,
      mtimeMs,
    }
    if (stats.isFile()) return { ...common, kind: 'file' }
    const target = stats.isSymbolicLink() ? unlessGone(() => fs.readlinkSync(location, 'latin1')) : undefined
    if (target === undefined) return ABSENT
    // The sandbox has another path on each node.
    const root = this.#prefixes.find((prefix) => `${target}/`.startsWith(prefix))
    const relative = root && (posix.relative(posix.dirname(root + path), target) || '.')
    return { ...common, kind: 'link', target: relative || target }
  }

  #parentOf(path: string, options?: { creates: boolean }): OpenDirectory {
    let directory = OpenDirectory.open(this.#root)
    for (const name of path.split('/').slice(0, -1)) {
      using above = directory
      directory = above.child(name, options)
    }
    return directory
  }

  #read(path: string, offset: number, bytes: number): Buffer {
    using parent = unlessGone(() => this.#parentOf(path))
    return unlessGone(() => parent?.read(posix.basename(path), offset, bytes)) ?? Buffer.alloc(0)
  }

  /** Hashes the start of a file. Returns undefined if the file is shorter. */
  async #hash(path: string, bytes: number): Promise<string | undefined> {
    const hash = createHash('sha256')
    for (let offset = 0; offset < bytes; await turn()) {
      const chunk = this.#read(path, offset, Math.min(CHUNK_BYTES, bytes - offset))
      if (chunk.length === 0) return undefined
      hash.update(chunk)
      offset += chunk.length
    }
    return hash.digest('hex')
  }

  #upload(name: string, offset: number, data: Buffer): void {
    using root = OpenDirectory.open(this.#root)
    using file = root.file(name, O_WRONLY | O_CREAT | O_APPEND)
    fs.ftruncateSync(file.descriptor, Math.min(offset, file.bytes))
    fs.writeFileSync(file.descriptor, data)
  }

  /** Gives a path the state of `entry`, with the uploaded contents for a file. Returns its new version. */
  async #commit({ upload, path, entry, appends }: FileMessage & { type: 'commit' }): Promise<string> {
    using root = OpenDirectory.open(this.#root)
    const [name, uploaded] = [posix.basename(path), UPLOAD + upload]
    try {
      using parent =
        entry.kind === 'absent' ? unlessGone(() => this.#parentOf(path)) : this.#parentOf(path, { creates: true })
      if (parent === undefined) return ABSENT.version
      const { kind } = this.#entryOf(parent, path)
      if (kind !== entry.kind || kind === 'link') remove(parent.pathOf(name), kind)
      if (entry.kind === 'directory') parent.child(name, { creates: true })[Symbol.dispose]()
      else if (entry.kind === 'link') {
        fs.symlinkSync(Buffer.from(entry.target ?? '', 'latin1'), parent.pathOf(name))
        parent.adopt(name)
      } else if (entry.kind === 'file') {
        using file = appends ? parent.file(name, O_WRONLY | O_APPEND) : root.file(uploaded, O_WRONLY)
        if (appends) await this.#copy(uploaded, file.descriptor)
        fs.fchmodSync(file.descriptor, entry.mode)
        fs.futimesSync(file.descriptor, entry.mtimeMs / 1_000, entry.mtimeMs / 1_000)
        if (!appends) fs.renameSync(root.pathOf(uploaded), parent.pathOf(name))
      }
      const { version } = this.#entryOf(parent, path)
      if (entry.kind === 'file') this.#noteExchanged(version)
      return version
    } finally {
      unlessGone(() => fs.unlinkSync(root.pathOf(uploaded)))
    }
  }

  async #copy(path: string, descriptor: number): Promise<void> {
    for (let offset = 0; ; offset += CHUNK_BYTES) {
      const chunk = this.#read(path, offset, CHUNK_BYTES)
      fs.writeFileSync(descriptor, chunk)
      if (chunk.length < CHUNK_BYTES) return
      await turn()
    }
  }
}

/** Python's caches contain the sandbox's path, so they would conflict on every node. */
function isShared(name: string): boolean {
  return name !== '__pycache__' && name !== CARRIED_NAME && !name.startsWith(UPLOAD)
}

/** Removes an entry. A directory stays if it has files that the other node never saw. */
function remove(path: Buffer, kind: Entry['kind']): void {
  try {
    if (kind === 'directory') fs.rmdirSync(path)
    else if (kind !== 'absent') fs.unlinkSync(path)
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code !== 'ENOTEMPTY') throw thrown
  }
}
