import * as fs from 'node:fs'
import { join, posix } from 'node:path'
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import type { StateFile } from '../../../../lib/common/disk/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { hashStart, linkDigest } from '../../../data/results/index.ts'
import { CLOCK_TICK_MS, loadBaseline } from '../../results/index.ts'
import { CHUNK_BYTES, INITIAL, type Base, type Change, type Status, type StepMessage } from '../messages.ts'
import { OpenDirectory, unlessGone } from '../open-directory.ts'
import { asBytes } from '../shell-text.ts'
import { unitStateFile } from '../state-file.ts'

type FileMessage = Extract<StepMessage, { type: 'changes' | 'inspect' | 'hash' | 'read' | 'upload' | 'commit' }>

/** A path when the unit started. `content` is a file's `contentIdOf`, if the baseline has it. */
export type Initial = Status & { readonly content?: string | undefined }

const { O_APPEND, O_CREAT, O_RDONLY, O_WRONLY } = fs.constants
const ABSENT: Status = { kind: 'absent', version: 'absent', bytes: 0, mode: 0, mtimeMs: 0 }
/** A version that no path has. */
const CHANGED = 'changed'
const ENTRIES_COUNT_MAX = 1_000_000
const DEPTH_MAX = 200
/** How many entries are examined before other work gets a turn. */
const SLICE_COUNT = 500
/** How many commits are remembered, so that one whose reply was lost is not applied twice. */
const COMMITS_COUNT_MAX = 64
/** The prefix of files that are being received. They are in the sandbox, so that they count towards its quota. */
const UPLOAD = '.roost-upload-'
/** The file that is in the sandbox while it is archived (`carried-state.ts`). */
export const CARRIED_NAME = '.roost-sync'

/** Reads and changes a running unit's sandbox for `SandboxSync`. No path can lead out of the sandbox. */
export class SandboxReplica {
  readonly #root: string
  /** The paths by which the unit's links may name the sandbox. */
  readonly #prefixes: readonly string[]
  readonly #path: string
  readonly #initialFile: StateFile<[string, Initial][]>
  /** Lists the versions of files that have been sent or received, one per line. */
  readonly #exchangedPath: string
  readonly #commits = new Map<string, Promise<boolean>>()
  /** The contents of the files that have been touched. A request that is repeated waits for the same hash. */
  readonly #digests = new Map<string, { readonly status: Status; readonly digest: Promise<string> }>()
  #initial: ReadonlyMap<string, Initial> | undefined
  /** Whether versions must survive a checkpoint, which changes every inode. */
  readonly #isMovable: boolean

  constructor(
    { path, work, visibleWork = work }: { readonly path: string; readonly work: string; readonly visibleWork?: string },
    { isMovable = false } = {},
  ) {
    this.#isMovable = isMovable
    this.#root = work
    this.#prefixes = [work, visibleWork].map((root) => `${asBytes(root)}/`)
    this.#path = path
    this.#initialFile = unitStateFile(join(path, 'initial-files'))
    this.#exchangedPath = join(path, 'exchanged-files')
  }

  get hasStarted(): boolean {
    return fs.existsSync(this.#initialFile.path)
  }

  /** Records the files that the unit starts with, which are the same on every node. */
  async recordInitial(): Promise<void> {
    if (this.hasStarted) return
    const [baseline, statuses] = [await loadBaseline(this.#path), await this.#list()]
    const rows = [...statuses].map(([path, status]): [string, Initial] => {
      const [bytes, mtimeMs, , , content] = baseline.get(Buffer.from(path, 'latin1').toString()) ?? []
      const isInput = status.kind === 'file' && bytes === status.bytes && mtimeMs === status.mtimeMs
      return [path, isInput ? { ...status, content } : status]
    })
    this.#initialFile.writeSync(rows)
    await outlastTick(statuses.values())
  }

  /** Returns the initial files for a checkpoint. That keeps no change times, so those that have been touched are marked. */
  async exportInitial(): Promise<[string, Initial][]> {
    const statuses = await this.#list()
    return (this.#initialFile.read() ?? []).map(([path, initial]) => {
      const version = isUntouched(initial, statuses.get(path) ?? ABSENT) ? initial.version : CHANGED
      return [path, { ...initial, version, ctimeMs: undefined }]
    })
  }

  /** Takes the place of `recordInitial` in a sandbox that was restored from a checkpoint. */
  async importInitial(rows: readonly [string, Initial][]): Promise<void> {
    const statuses = await this.#list()
    this.#initialFile.writeSync(rows.map(([path, one]) => [path, { ...one, ctimeMs: statuses.get(path)?.ctimeMs }]))
    await outlastTick(statuses.values())
  }

  /** Lists the files that tasks have written here and that the first node has not fetched. */
  async listUncollected(): Promise<Set<string>> {
    const known = new Set(unlessGone(() => fs.readFileSync(this.#exchangedPath, 'utf8'))?.split('\n'))
    for (const [, { version }] of this.#initialFile.read() ?? []) known.add(version)
    const files = [...(await this.#list())].filter(([, { kind, version }]) => kind === 'file' && !known.has(version))
    return new Set(files.map(([path]) => Buffer.from(path, 'latin1').toString()))
  }

  async answer(message: FileMessage): Promise<object> {
    switch (message.type) {
      case 'changes':
        return { changes: await this.#describe(await this.#listTouched()) }
      case 'inspect':
        return { changes: await this.#describe(new Map(message.paths.map((path) => [path, this.#statusAt(path)]))) }
      case 'hash':
        return { digest: await this.#hash(message.path, message.bytes) }
      case 'read':
        this.#noteSent(message)
        return { data: this.#read(message.path, message.offset, message.bytes).toString('base64') }
      case 'upload':
        this.#upload(UPLOAD + message.upload, message.offset, Buffer.from(message.data, 'base64'))
        return {}
      case 'commit': {
        const isApplied = this.#commits.get(message.upload) ?? this.#commit(message)
        this.#commits.set(message.upload, isApplied)
        for (const old of [...this.#commits.keys()].slice(0, -COMMITS_COUNT_MAX)) this.#commits.delete(old)
        return { isApplied: await isApplied }
      }
    }
  }

  #noteSent({ path, offset, bytes }: FileMessage & { type: 'read' }): void {
    const status = this.#statusAt(path)
    if (offset + bytes >= status.bytes) this.#noteExchanged(status.version)
  }

  #noteExchanged(version: string): void {
    fs.appendFileSync(this.#exchangedPath, `${version}\n`, { mode: 0o600 })
  }

  #initialFiles(): ReadonlyMap<string, Initial> {
    this.#initial ??= new Map(this.#initialFile.read())
    return this.#initial
  }

  async #listTouched(): Promise<Map<string, Status>> {
    const statuses = await this.#list()
    for (const path of this.#digests.keys()) if (!statuses.has(path)) this.#digests.delete(path)
    for (const [path, initial] of this.#initialFiles()) {
      const status = statuses.get(path)
      if (!status) statuses.set(path, ABSENT)
      else if (isUntouched(initial, status)) statuses.delete(path)
    }
    return statuses
  }

  async #describe(statuses: ReadonlyMap<string, Status>): Promise<Change[]> {
    await outlastTick(statuses.values())
    const changes: Change[] = []
    for (const [path, status] of statuses) {
      const initial = this.#initialFiles().get(path)
      const isInitial = status.kind !== 'file' || (initial && isUntouched(initial, status))
      const digest = isInitial ? initialDigestOf(status) : await this.#digestOf(path, status)
      changes.push({ ...status, path, digest, initial: initial && baseOf(initial) })
      if (changes.length % SLICE_COUNT === 0) await turn()
    }
    return changes
  }

  #digestOf(path: string, status: Status): Promise<string> {
    const known = this.#digests.get(path)
    if (known && isUntouched(known.status, status)) return known.digest
    // A file that cannot be read equals no other. Copying it reports the error, after the other files have been copied.
    const unread = (): string => `unread ${status.ctimeMs}`
    const digest = this.#hash(path, status.bytes).then((found) => found ?? unread(), unread)
    this.#digests.set(path, { status, digest })
    return digest
  }

  async #list(): Promise<Map<string, Status>> {
    const entries = new Map<string, Status>()
    const visit = async (directory: OpenDirectory, prefix: string, depth: number): Promise<void> => {
      for (const name of (await fs.promises.readdir(directory.path, 'latin1')).filter(isShared)) {
        const entry = this.#statusOf(directory, prefix + name)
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

  #statusAt(path: string): Status {
    using parent = unlessGone(() => this.#parentOf(path))
    return parent ? this.#statusOf(parent, path) : ABSENT
  }

  #statusOf(parent: OpenDirectory, path: string): Status {
    const location = parent.pathOf(posix.basename(path))
    const stats = fs.lstatSync(location, { throwIfNoEntry: false })
    if (stats === undefined) return ABSENT
    if (stats.isDirectory()) return { ...ABSENT, kind: 'directory', version: 'directory' }
    const { ino, size, mtimeMs, ctimeMs, mode } = stats
    const common = {
      version: `${this.#isMovable ? 0 : ino} ${size} ${mtimeMs} ${mode}`,
      ctimeMs,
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

  /** Names the contents of the start of a file. Returns undefined if the file is shorter. */
  async #hash(path: string, bytes: number): Promise<string | undefined> {
    using parent = unlessGone(() => this.#parentOf(path))
    using file = unlessGone(() => parent?.file(posix.basename(path), O_RDONLY))
    if (!file || file.bytes < bytes) return undefined
    const { digest, hasBase } = await hashStart(file.descriptor, bytes, this.#initialFiles().get(path))
    return hasBase ? INITIAL : digest
  }

  #upload(name: string, offset: number, data: Buffer): void {
    using root = OpenDirectory.open(this.#root)
    using file = root.file(name, O_WRONLY | O_CREAT | O_APPEND)
    fs.ftruncateSync(file.descriptor, Math.min(offset, file.bytes))
    fs.writeFileSync(file.descriptor, data)
  }

  /** Gives a path the state of `entry`. Returns false if a task has changed it since it was inspected. */
  async #commit({ upload, path, entry, contents, expected }: FileMessage & { type: 'commit' }): Promise<boolean> {
    using root = OpenDirectory.open(this.#root)
    const [name, uploaded] = [posix.basename(path), UPLOAD + upload]
    try {
      const before = this.#statusAt(path)
      if (expected && !isUntouched(expected, before)) return false
      if (before.kind === 'absent' && entry.kind === 'absent') return true
      using parent = this.#parentOf(path, { creates: true })
      if (before.kind !== entry.kind || before.kind === 'link') remove(parent.pathOf(name), before.kind)
      if (entry.kind === 'directory') parent.child(name, { creates: true })[Symbol.dispose]()
      else if (entry.kind === 'link') {
        fs.symlinkSync(Buffer.from(entry.target ?? '', 'latin1'), parent.pathOf(name))
        parent.adopt(name)
      } else if (entry.kind === 'file') {
        const flags = contents === 'append' ? O_WRONLY | O_APPEND : O_RDONLY
        using file = contents === 'replace' ? root.file(uploaded, flags) : parent.file(name, flags)
        if (contents === 'append') await this.#copy(uploaded, file.descriptor)
        fs.fchmodSync(file.descriptor, entry.mode)
        fs.futimesSync(file.descriptor, entry.mtimeMs / 1_000, entry.mtimeMs / 1_000)
        if (contents === 'replace') fs.renameSync(root.pathOf(uploaded), parent.pathOf(name))
        this.#noteExchanged(this.#statusOf(parent, path).version)
      }
      return true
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

/** Returns whether a path still has the contents that it had at `before`. The lists of 0.4 have no change times. */
function isUntouched(before: Status, now: Status): boolean {
  return before.version === now.version && (before.ctimeMs ?? now.ctimeMs) === now.ctimeMs
}

/** Waits until any further write to these paths would give them a new change time. */
async function outlastTick(statuses: Iterable<Status>): Promise<void> {
  const nowMs = Date.now()
  if ([...statuses].some(({ ctimeMs = 0 }) => Math.abs(nowMs - ctimeMs) < CLOCK_TICK_MS)) await sleep(CLOCK_TICK_MS)
}

/** Names the contents of an entry, provided that it is not a file which has been touched. */
function initialDigestOf({ kind, target = '' }: Status): string | undefined {
  return { absent: undefined, directory: kind, link: linkDigest(target), file: INITIAL }[kind]
}

function baseOf(initial: Initial): Base {
  const { kind, bytes, mode, mtimeMs, content } = initial
  const digest = initialDigestOf(initial)
  return kind === 'file' ? { digest, bytes, mode, mtimeMs, isUnhashed: content === undefined } : { digest }
}

/** Python's caches contain the sandbox's path, so they would conflict on every node. */
function isShared(name: string): boolean {
  return name !== '__pycache__' && name !== CARRIED_NAME && !name.startsWith(UPLOAD)
}

/** Removes an entry. A directory stays if it has files that the other node never saw. */
function remove(path: Buffer, kind: Status['kind']): void {
  try {
    if (kind === 'directory') fs.rmdirSync(path)
    else if (kind !== 'absent') fs.unlinkSync(path)
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code !== 'ENOTEMPTY') throw thrown
  }
}
