import { hash } from 'node:crypto'
import { RoostError } from '../../../overlay/index.ts'
import { CHUNK_BYTES, cutChunks, needsSizes, type Chunking } from './chunking.ts'
import { parentOf } from './file-names.ts'
import { TimeSlice } from './time-slice.ts'

/**
 * A snapshot of a folder is a hash tree with three levels. Files are cut into chunks, each named by its SHA-256. The
 * manifest has one line of JSON per entry, parents first, and is cut into chunks too. The root chunk lists those as
 * `{ size, chunks }`, and its hash identifies the snapshot.
 *
 * In version 2, a file or the root may also list `sizes`, and the root has `version: 2`. A snapshot without any `sizes`
 * is written as version 1.
 */

/** Limits on a manifest, which is held in memory. */
export const ENTRIES_COUNT_MAX = 1_000_000
const MANIFEST_BYTES_MAX = 256 * 1024 ** 2
const NEWLINE = 0x0a
/** The longest partial lines at the ends of a page that stay in memory. A page with longer ones is read again. */
const EDGES_BYTES_MAX = 16 * 1024

export interface Chunk {
  readonly sha256: string
  readonly bytes: number
}

export interface Content {
  readonly size: number
  readonly chunks: readonly string[]
  /** The length of each chunk. Default: `CHUNK_BYTES` for all but the last. */
  readonly sizes?: readonly number[]
}

interface Metadata {
  /** The path relative to the folder. */
  readonly path: string
  /** The permission bits. */
  readonly mode: number
  readonly mtimeMs: number
}

export interface FileEntry extends Metadata, Content {
  readonly type: 'file'
}

export type Entry =
  | FileEntry
  | (Metadata & { readonly type: 'directory' })
  | (Metadata & { readonly type: 'link'; readonly target: string })

export interface Manifest {
  readonly version: 1 | 2
  readonly entries: readonly Entry[]
  /** The position of each path in `entries`. */
  readonly positions: ReadonlyMap<string, number>
  /** The total size of the files. */
  readonly bytes: number
}

/** Some entries of a snapshot, which a node fetches without the rest. */
export interface SnapshotPart {
  /** Fetches of the same part take turns. */
  readonly name: string
  select(manifest: Manifest): readonly Entry[]
}

export function sha256Of(data: Uint8Array | string): string {
  return hash('sha256', data)
}

export function isSha256(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{64}$/.test(value)
}

export function chunksOf({ size, chunks, sizes }: Content): (Chunk & { readonly offset: number })[] {
  let end = 0
  return chunks.map((sha256, at) => {
    const [offset, bytes] = [end, sizes?.[at] ?? Math.min(CHUNK_BYTES, size - end)]
    end += bytes
    return { sha256, bytes, offset }
  })
}

/** Describes the content that `cutChunks` has cut into these chunks. */
export function contentOf(chunks: readonly Chunk[], chunking: Chunking): Content {
  const size = sizeOfChunks(chunks)
  const content = { size, chunks: chunks.map(({ sha256 }) => sha256) }
  return needsSizes(size, chunking) ? { ...content, sizes: chunks.map(({ bytes }) => bytes) } : content
}

/**
 * Names a content without reading it: by its SHA-256 if it is at most one chunk, and otherwise by the chunking and the hash
 * of its chunks' hashes, as in `fixed:1f3a…`.
 */
export function contentIdOf({ chunks, sizes }: Content): string {
  if (chunks.length <= 1) return chunks[0] ?? sha256Of('')
  const chunking: Chunking = sizes ? 'content-defined' : 'fixed'
  return `${chunking}:${sha256Of(chunks.join(''))}`
}

/** Returns the chunking that a content's id depends on, unless it is a plain SHA-256. */
export function chunkingOf(contentId: string): Chunking | undefined {
  return (['fixed', 'content-defined'] as const).find((chunking) => contentId.startsWith(`${chunking}:`))
}

export function sizeOfChunks(chunks: readonly Chunk[]): number {
  return chunks.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** Returns the position in `other` of each path of a manifest, or -1. */
export function positionsIn(other: Manifest, { entries }: Manifest): Int32Array {
  const positions = new Int32Array(entries.length)
  // Similar manifests share runs of entries, which need no look-up.
  for (let [at, from] = [0, -1]; at < entries.length; at++) {
    const entry = entries[at]!
    from = other.entries[from + 1] === entry ? from + 1 : (other.positions.get(entry.path) ?? -1)
    positions[at] = from
  }
  return positions
}

/** Returns a snapshot's hash and version, and its root and manifest chunks by hash. */
export function encodeManifest(
  entries: readonly Entry[],
  chunking: Chunking = 'fixed',
): { sha256: string; version: 1 | 2; chunks: Map<string, Uint8Array> } {
  let chars = 0
  const lines = entries.map((entry) => {
    const line = `${JSON.stringify(entry)}\n`
    requireManifestSize((chars += line.length))
    return line
  })
  const text = Buffer.from(lines.join(''))
  const pages = Array.from(
    cutChunks(text.length, chunking, (into, position) => text.copy(into, 0, position)),
    (page) => ({ sha256: sha256Of(page), bytes: page.length }),
  )
  const content = contentOf(pages, chunking)
  const version = content.sizes || entries.some((entry) => 'sizes' in entry) ? 2 : 1
  const root = Buffer.from(JSON.stringify(version === 1 ? content : { version, ...content }))
  const chunks = new Map<string, Uint8Array>()
  for (const { sha256, bytes, offset } of chunksOf(content)) chunks.set(sha256, text.subarray(offset, offset + bytes))
  const sha256 = sha256Of(root)
  return { sha256, version, chunks: chunks.set(sha256, root) }
}

/** Returns the manifest's version and chunks, given an untrusted root chunk. */
export function decodeRoot(root: Uint8Array): { version: 1 | 2; pages: Chunk[] } {
  const { version = 1, ...content } = parseObject(new TextDecoder().decode(root)) as Content & { version?: unknown }
  if (version !== 1 && version !== 2) throw malformed('it needs a newer version of roost')
  if (!isContent(content, version)) throw malformed('the root is not `{ size, chunks }`')
  requireManifestSize(content.size)
  return { version, pages: chunksOf(content).map(({ sha256, bytes }) => ({ sha256, bytes })) }
}

/** A manifest that was read from its pages. */
export interface DecodedManifest extends Manifest {
  /** By the page's hash. */
  readonly pages: ReadonlyMap<string, DecodedPage>
}

interface DecodedPage {
  /** The positions of the entries that the page holds after its first newline. */
  readonly from: number
  readonly to: number
  /** Its bytes up to the first newline and after the last, which belong to lines that may span pages. */
  readonly edges: readonly [first: Uint8Array, last: Uint8Array] | undefined
}

/** Returns whether `decodeManifest` needs only the hash of a page. */
export function knowsPage(earlier: DecodedManifest | undefined, version: 1 | 2 | undefined, sha256: string): boolean {
  return earlier?.version === version && earlier?.pages.get(sha256)?.edges !== undefined
}

/**
 * Parses an untrusted manifest. Every path in the result is unique and has only directories above it, never a link.
 * The entries in the pages that `earlier` has too are shared with it, and are not parsed again. A page for which
 * `knowsPage` is true may be given as its hash.
 */
export async function decodeManifest(
  pages: Iterable<Uint8Array | string>,
  version: 1 | 2 = 1,
  earlier?: DecodedManifest,
): Promise<DecodedManifest> {
  const entries: Entry[] = []
  const positions = new Map<string, number>()
  const ranges = new Map<string, DecodedPage>()
  const [decoder, slice] = [new TextDecoder(), new TimeSlice()]
  const textOf = (part: Uint8Array): string => decoder.decode(part, { stream: true })
  let [rest, bytes, checkedParent] = ['', 0, '']
  const add = (entry: Entry): void => {
    if (positions.has(entry.path)) throw malformed(`entry ${entries.length + 1} is invalid`)
    const parent = parentOf(entry.path)
    if (parent !== checkedParent && parent !== '' && entries[positions.get(parent) ?? -1]?.type !== 'directory')
      throw malformed(`entry ${entries.length + 1} is not in a directory that is listed before it`)
    checkedParent = parent
    if (entries.length === ENTRIES_COUNT_MAX) throw malformed(`it has more than ${ENTRIES_COUNT_MAX} entries`)
    positions.set(entry.path, entries.push(entry) - 1)
    if (entry.type === 'file') bytes += entry.size
  }
  const addLine = (line: string): void => {
    const entry = parseObject(line) as Entry
    if (!isEntry(entry, version)) throw malformed(`entry ${entries.length + 1} is invalid`)
    add(entry)
  }
  for (const page of pages) {
    const sha256 = typeof page === 'string' ? page : sha256Of(page)
    const known = earlier?.version === version ? earlier.pages.get(sha256) : undefined
    const [first, last, lines] = typeof page === 'string' ? known!.edges! : splitPage(page)
    if (first.length > 0) {
      addLine(rest + textOf(first))
      rest = ''
    }
    const from = entries.length
    if (earlier && known) earlier.entries.slice(known.from, known.to).forEach(add)
    else
      for (const line of textOf(lines!).split('\n').slice(0, -1)) {
        addLine(line)
        if (slice.isOver) await slice.next()
      }
    const isKept = first.length + last.length <= EDGES_BYTES_MAX
    const edges = isKept ? ([new Uint8Array(first), new Uint8Array(last)] as const) : undefined
    ranges.set(sha256, { from, to: entries.length, edges })
    rest += textOf(last)
    if (slice.isOver) await slice.next()
  }
  if (rest !== '') throw malformed('the last line is incomplete')
  return { version, entries, positions, bytes, pages: ranges }
}

function splitPage(page: Uint8Array): readonly [first: Uint8Array, last: Uint8Array, lines: Uint8Array] {
  const [start, end] = [page.indexOf(NEWLINE) + 1, page.lastIndexOf(NEWLINE) + 1]
  return [page.subarray(0, start), page.subarray(end), page.subarray(start, end)]
}

function isEntry(entry: Entry, version: number): boolean {
  const { path, mode, mtimeMs } = entry
  if (!isPath(path) || /(^|\/)\.{0,2}(\/|$)/.test(path)) return false
  if (!Number.isInteger(mode) || mode < 0 || mode > 0o777 || !Number.isFinite(mtimeMs)) return false
  if (entry.type === 'file') return isContent(entry, version)
  return entry.type === 'link' ? isPath(entry.target) : entry.type === 'directory'
}

function isPath(path: unknown): boolean {
  return typeof path === 'string' && path !== '' && !path.includes('\0')
}

/** Checks untrusted content against the rules of a manifest version. */
export function isContent({ size, chunks, sizes }: Content, version: number): boolean {
  if (!Number.isSafeInteger(size) || size < 0 || !Array.isArray(chunks)) return false
  if (!chunks.every(isSha256)) return false
  if (sizes === undefined) return chunks.length === Math.ceil(size / CHUNK_BYTES)
  if (version === 1 || !Array.isArray(sizes) || sizes.length !== chunks.length) return false
  const isInRange = (bytes: number): boolean => Number.isInteger(bytes) && bytes > 0 && bytes <= CHUNK_BYTES
  return sizes.every(isInRange) && sizes.reduce((sum, bytes) => sum + bytes, 0) === size
}

function parseObject(text: string): unknown {
  try {
    return Object(JSON.parse(text))
  } catch {
    throw malformed('it is not JSON')
  }
}

function requireManifestSize(bytes: number): void {
  if (bytes <= MANIFEST_BYTES_MAX) return
  throw new RoostError('MESSAGE_TOO_LARGE', `the list of files exceeds ${MANIFEST_BYTES_MAX} bytes`, {
    hint: 'list unneeded directories in .roostignore, or pack small files into an archive',
  })
}

function malformed(why: string): RoostError {
  return new RoostError('MESSAGE_MALFORMED', `cannot read the folder's manifest: ${why}`)
}
