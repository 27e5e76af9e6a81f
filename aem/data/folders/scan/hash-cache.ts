import { mkdirSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { writeFileAtomicSync } from '../../../../lib/common/disk/index.ts'
import { isContent, needsSizes, sha256Of, type Chunking, type Content } from '../index.ts'
import { CREDENTIAL_RULES } from './credentials.ts'
import type { LocalInput } from './input-patterns.ts'
import type { LocalFile } from './selection.ts'

/**
 * A file that changed this recently is not cached, because another write within the same tick of the file system's
 * clock would leave its times as they are. Git calls such files racily clean. The coarsest tick is FAT's 2 s.
 */
const RACY_MS = 2_000
/** How many folders have a cache file. The one written longest ago is removed first. */
const FOLDERS_COUNT_MAX = 64
/**
 * How much content is hashed again in each run, if that is less work than writing the cache file. So a small edit of a
 * large folder writes nothing.
 */
const UNSAVED_BYTES_MAX = 1024 ** 2
/** The work of opening a file and of writing a row, as a number of bytes to hash. */
const [FILE_COST_BYTES, ROW_COST_BYTES] = [8 * 1024, 256]

/** Fixed chunks are a list of hashes. Content-defined ones are an object. */
type Row = readonly [
  file: string,
  ino: number,
  size: number,
  mtimeMs: number,
  ctimeMs: number,
  content: readonly string[] | Content,
]

/**
 * Remembers the chunk hashes of a folder's files, so that unchanged files are not read again. It has no files whose
 * contents are credentials, so those that it has need no other look either. Errors only cost time.
 */
export class HashCache {
  readonly #path: string | undefined
  readonly #rows: Map<string, Row>
  readonly #used = new Set<string>()
  /** The work that the changes since the last save would spare the next run, as a number of bytes to hash. */
  #unsavedBytes = 0

  /** Loads the cache named `key` from `directory`. Without a directory, the cache is in memory only. */
  constructor(directory: string | undefined, key: string) {
    this.#path = directory && join(directory, sha256Of(CREDENTIAL_RULES + key))
    this.#rows = readRows(this.#path)
  }

  /** Loads the cache of a job's inputs, whose place follows the XDG Base Directory Specification. */
  static forInputs(inputs: readonly LocalInput[]): HashCache {
    const { XDG_CACHE_HOME: cache } = process.env
    const directory = join(cache?.startsWith('/') ? cache : join(homedir(), '.cache'), 'roost', 'hashes')
    const project = inputs.find(({ name }) => name === '.')
    return new HashCache(directory, project?.file ?? inputs.map(({ file }) => file).join('\0'))
  }

  /** Returns whether a file is unchanged since it was hashed. */
  knows(local: LocalFile): boolean {
    return this.#rowOf(local) !== undefined
  }

  /** Returns whether `get` is likely to succeed, without the cost of validating the hashes. */
  has(local: LocalFile, chunking: Chunking): boolean {
    const row = this.#rowOf(local)
    return row !== undefined && Array.isArray(row[5]) !== needsSizes(local.size, chunking)
  }

  get(local: LocalFile, chunking: Chunking): Content | undefined {
    const [row, { size }] = [this.#rowOf(local), local]
    if (row === undefined) return undefined
    this.#used.add(local.file)
    const content = { ...(Array.isArray(row[5]) ? { size, chunks: row[5] } : row[5]), size } as Content
    return isContent(content, 2) && 'sizes' in content === needsSizes(size, chunking) ? content : undefined
  }

  /** Records the hashes of a file whose reading began at `readAtMs`. */
  set({ file, ino, size, mtimeMs, ctimeMs }: LocalFile, content: Content, readAtMs: number): void {
    if (readAtMs - ctimeMs < RACY_MS) return
    this.#rows.set(file, [file, ino, size, mtimeMs, ctimeMs, content.sizes ? content : content.chunks])
    this.#used.add(file)
    this.#unsavedBytes += FILE_COST_BYTES + size
  }

  delete(file: string): void {
    if (this.#rows.delete(file)) this.#unsavedBytes = Infinity
  }

  /** Writes the rows that were used, if enough have changed. */
  save(): void {
    const isWorthwhile = this.#unsavedBytes > Math.min(UNSAVED_BYTES_MAX, this.#used.size * ROW_COST_BYTES)
    if (this.#path === undefined || !isWorthwhile) return
    const directory = dirname(this.#path)
    try {
      mkdirSync(directory, { recursive: true, mode: 0o700 })
      const rows = [...this.#rows.values()].filter(([file]) => this.#used.has(file))
      writeFileAtomicSync(this.#path, JSON.stringify(rows), { sync: false })
      const paths = readdirSync(directory).map((name) => join(directory, name))
      paths.sort((one, other) => statSync(other).mtimeMs - statSync(one).mtimeMs)
      for (const path of paths.slice(FOLDERS_COUNT_MAX)) rmSync(path)
    } catch {
      // The files are hashed again next time.
    }
  }

  #rowOf({ file, ino, size, mtimeMs, ctimeMs }: LocalFile): Row | undefined {
    const row = this.#rows.get(file)
    return row?.[1] === ino && row[2] === size && row[3] === mtimeMs && row[4] === ctimeMs ? row : undefined
  }
}

function readRows(path: string | undefined): Map<string, Row> {
  try {
    const rows = path === undefined ? [] : (JSON.parse(readFileSync(path, 'utf8')) as Row[])
    return new Map(rows.map((row) => [row[0], row]))
  } catch {
    return new Map()
  }
}
