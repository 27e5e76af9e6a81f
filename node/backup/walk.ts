import { isUtf8 } from 'node:buffer'
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  lstatSync,
  openSync,
  read,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  type Stats,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import type { DataLayout, Plugin } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import type { Entry } from './archive.ts'
import { isLevelDirectory, snapshotLevel, snapshotSqlite, type PinnedFile } from './snapshots.ts'

/** Logs, caches, temporary files and leftovers, which a node does not need. */
const SKIPPED = [
  /^data\/(?:daemon\.(?:log.*|pid)|api\.(?:token|log)|(?:launch|last-backup)\.json|groups\.damaged-.*|lost\+found)$/,
  /^data\/(?:roost\.sock\.version|upgrade|trial\.json)$/,
  // Recovered files can be huge and sparse, and hold the plaintext of encrypted volumes.
  /^data\/recovered$/,
  // A restore would bring back revoked tokens.
  /^data\/(?:left\/[^/]+\/)?api-tokens\.json$/,
  /^(?:data|user)\/(?:replaced|\.restore-\w+)$/,
]
/** Captures a plugin's name and a path in its directory, which may be that of a grid that the node has left. */
const IN_PLUGIN = /^data\/(?:left\/[^/]+\/)?plugins\/([^/]+)\/(.*)$/s
/** How often the packs are listed again, because compaction moves chunks into new ones. */
const PACK_PASSES_MAX = 8
const CHUNK_BYTES = 1_048_576

const readAt = promisify(read)

export interface WalkOptions {
  readonly userDir: string
  readonly dataDir: string
  /** The built-in plugins, which describe their data. */
  readonly plugins: readonly Plugin[]
  readonly hasNode: boolean
  readonly hasFiles: boolean
  /** A private directory for temporary copies. */
  readonly scratch: string
  readonly onSkipped: (path: string, reason: string) => void
}

/** Returns the paths that the plugins declare for one purpose, relative to the data directory. */
export function declaredPaths(
  plugins: readonly Plugin[],
  select: (data: DataLayout) => string | readonly string[] | undefined,
): string[] {
  return plugins.flatMap(({ name, data = {} }) => [select(data) ?? []].flat().map((path) => `plugins/${name}/${path}`))
}

/** Returns whether a plugin keeps the file at `path` out of backups. `name` is its name there. */
export function isSkippedByPlugin(plugins: readonly Plugin[], name: string, path: string): boolean {
  const [, plugin, inside = ''] = IN_PLUGIN.exec(name) ?? []
  return plugins.find((one) => one.name === plugin)?.data?.isSkipped?.(inside, path) === true
}

/** Lists what a backup holds, while the daemon may be changing it. */
export class Walk {
  readonly #options: WalkOptions
  /** Trees that jobs or npm have filled. Their links are stored as links, and their files are not taken for databases. */
  readonly #foreign: readonly string[]
  readonly #stores: readonly string[]
  readonly #pinned = new Map<string, PinnedFile[]>()
  readonly #storedPacks = new Set<string>()
  #vanishedCount = 0

  constructor(options: WalkOptions) {
    this.#options = options
    this.#foreign = ['node_modules', ...declaredPaths(options.plugins, ({ foreign }) => foreign)]
    this.#stores = declaredPaths(options.plugins, ({ store }) => store?.path).map((path) => `data/${path}`)
  }

  async *entries(): AsyncGenerator<Entry> {
    const { userDir, dataDir, plugins, hasNode, hasFiles } = this.#options
    try {
      if (existsSync(userDir)) yield* this.#children(userDir, 'user')
      if (!hasNode) return
      for (const { name, data } of hasFiles ? plugins : [])
        for (const path of (await data?.listExternal?.(join(dataDir, 'plugins', name))) ?? [])
          this.#options.onSkipped(path, 'this file data is outside the data directory; copy it separately')
      // These databases refer to other files. Pinning them first lets the walk find everything that they mention.
      const first = [
        ...declaredPaths(plugins, ({ databases }) => databases),
        'groups',
        'db',
        ...declaredPaths(plugins, ({ store }) => store?.index),
      ]
      for (const path of first.map((name) => join(dataDir, name)))
        if (existsSync(path)) this.#pinned.set(path, snapshotLevel(path))
      yield* this.#children(dataDir, 'data')
      if (hasFiles) for (const name of declaredPaths(plugins, ({ store }) => store?.packs)) yield* this.#newPacks(name)
    } finally {
      for (const { fd } of [...this.#pinned.values()].flat()) closeSync(fd)
    }
  }

  *#newPacks(name: string): Generator<Entry> {
    const packs = join(this.#options.dataDir, name)
    for (let pass = 0; existsSync(packs) && (pass === 0 || this.#vanishedCount > 0); pass++) {
      if (pass === PACK_PASSES_MAX) throw new RoostError('BUSY', `${packs} changes too fast to be copied`)
      this.#vanishedCount = 0
      yield* this.#children(packs, `data/${name}`)
    }
  }

  #isSkipped(path: string, name: string): boolean {
    const { dataDir, userDir, scratch, hasFiles, plugins } = this.#options
    if ([dataDir, userDir, scratch].includes(path) || SKIPPED.some((one) => one.test(name))) return true
    if (!hasFiles && this.#stores.includes(name)) return true
    return isSkippedByPlugin(plugins, name, path)
  }

  *#children(directory: string, prefix: string): Generator<Entry> {
    const { onSkipped } = this.#options
    const isForeign = this.#foreign.some((tree) => `${prefix}/`.includes(`/${tree}/`))
    const listed = readdirSync(directory, 'buffer')
    if (!isForeign && isLevelDirectory(listed.map(String)))
      return yield* this.#database(directory, prefix, () => snapshotLevel(directory))
    for (const base of listed) {
      const [path, name] = [join(directory, String(base)), `${prefix}/${String(base)}`]
      try {
        if (this.#isSkipped(path, name)) continue
        if (isUtf8(base)) yield* this.#entry(path, name, isForeign)
        else onSkipped(path, 'its name is not UTF-8')
      } catch (error) {
        const { code } = error as NodeJS.ErrnoException
        if (code === 'ENOENT' && !isForeign && isBrokenLink(path)) this.#reportBrokenLink(path, name)
        else if (code === 'ENOENT') this.#vanishedCount++
        else if (isForeign && (code === 'EACCES' || code === 'ENAMETOOLONG'))
          onSkipped(path, `it cannot be read (${code})`)
        else throw error
      }
    }
  }

  /** Throws for a link in the data directory, because the node would be incomplete. Editors leave others behind. */
  #reportBrokenLink(path: string, name: string): void {
    const reason = `it links to ${readlinkSync(path)}, which is missing`
    if (name.startsWith('user/')) return this.#options.onSkipped(path, reason)
    throw new RoostError('STORE_FAILED', `cannot back up ${path}: ${reason}`, {
      hint: 'mount its disk, or remove the link',
    })
  }

  *#entry(path: string, name: string, isForeign: boolean): Generator<Entry> {
    const stats = isForeign ? lstatSync(path) : statSync(path)
    const isStored = this.#storedPacks.has(name)
    if (this.#stores.some((store) => name.startsWith(store))) this.#storedPacks.add(name)
    if (stats.isDirectory()) {
      if (!isStored) yield { header: { ...headerOf(name, stats), type: 'directory' } }
      yield* this.#children(path, name)
    } else if (stats.isSymbolicLink())
      yield { header: { ...headerOf(name, stats), type: 'symlink', linkname: readlinkSync(path) } }
    else if (!stats.isFile() || isStored) return
    else if (isForeign || !/\.(?:db|sqlite)(?:-wal|-shm|-journal)?$/.test(name)) yield* plainFile(path, name, isForeign)
    else if (/\.\w+$/.test(name))
      yield* this.#database(path, dirname(name), () => snapshotSqlite(path, this.#options.scratch))
  }

  *#database(path: string, prefix: string, snapshot: () => PinnedFile[]): Generator<Entry> {
    const files = this.#pinned.get(path) ?? snapshot()
    this.#pinned.set(path, files)
    for (const file of files)
      yield {
        header: { name: `${prefix}/${file.name}`, type: 'file', size: file.size, mode: 0o600 },
        chunks: chunksOf(file),
      }
  }
}

function isBrokenLink(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true && !existsSync(path)
}

function* plainFile(path: string, name: string, isForeign: boolean): Generator<Entry> {
  const fd = openSync(path, constants.O_RDONLY | (isForeign ? constants.O_NOFOLLOW : 0))
  try {
    const stats = fstatSync(fd)
    // The audit journal is truncated every second, so read it and other small files in one step.
    const whole = stats.size <= CHUNK_BYTES ? readFileSync(fd) : undefined
    const size = whole?.length ?? stats.size
    yield {
      header: { ...headerOf(name, stats), type: 'file', size },
      chunks: whole ? [whole] : chunksOf({ name: path, fd, size }),
    }
  } finally {
    closeSync(fd)
  }
}

function headerOf(name: string, { mode, mtime }: Stats): Entry['header'] {
  // tar-stream stores times in 31 bits.
  const time = new Date(Math.min(Math.max(0, mtime.getTime()), (2 ** 31 - 1) * 1_000))
  return { name, mode: mode & (name.startsWith('user/') ? 0o700 : 0o755), mtime: time }
}

async function* chunksOf({ name, fd, size }: PinnedFile): AsyncGenerator<Uint8Array> {
  for (let position = 0; position < size;) {
    const buffer = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, size - position))
    const { bytesRead } = await readAt(fd, buffer, 0, buffer.length, position)
    if (bytesRead === 0) throw new RoostError('BUSY', `${name} shrank while it was being copied`, { hint: 'try again' })
    position += bytesRead
    yield buffer.subarray(0, bytesRead)
  }
}
