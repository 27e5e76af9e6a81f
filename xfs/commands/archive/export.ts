import { createWriteStream } from 'node:fs'
import { posix } from 'node:path'
import { pipeline } from 'node:stream/promises'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { Failures, type TreeEntry } from '../../copy/index.ts'
import { HardLinks, OBJECT_BYTES_MAX } from '../../protocol/index.ts'
import { parseGridPath, volumeOrPath, type GridPath } from '../grid-path.ts'
import { writeError } from '../local-file.ts'
import { Tally } from '../tally.ts'
import { LocalTree, VolumeTree } from '../trees/index.ts'
import { compressFor } from './compression.ts'
import { groupRecords, recordsOf } from './pax-metadata.ts'
import { paddingOf, type DataRange } from './tar-format.ts'
import { encodeHeader, encodeRecords, END_OF_ARCHIVE } from './tar-writer.ts'

/** The number of entries read ahead. Only files of less than one chunk are, which bounds the memory in MiB. */
const AHEAD_COUNT = 32

/** Implements `roost fs export`. */
export async function exportArchive(
  context: CommandContext,
  source: string,
  file = '-',
  { force }: { readonly force?: true } = {},
): Promise<void> {
  if (file === '-' && (process.stdout.isTTY || context.output.json))
    throw new RoostError('USAGE', `cannot write an archive to ${context.output.json ? 'JSON output' : 'a terminal'}`, {
      hint: `name a file, as in \`roost fs export ${source} backup.tar\``,
    })
  if (parseGridPath(file)?.path === file.slice(file.indexOf(':') + 1))
    throw new RoostError('USAGE', `${file} is not a local path`, {
      hint: `pipe the archive into \`roost fs put - ${file}\``,
    })
  const { volume, path } = volumeOrPath(source)
  const [tree, tally] = [new VolumeTree(context, volume), new Tally(context.output)]
  const failures = new Failures(tally)
  const bytes = new Export(tree, tally, failures).bytesOf(await tree.require(path))
  if (file === '-')
    await pipeline(bytes, process.stdout, { end: false }).catch((thrown: unknown) => {
      throw thrown instanceof RoostError ? thrown : writeError('standard output', thrown)
    })
  else await save(file, () => compressFor(file, bytes), force === true)
  tally.end()
  failures.requireNone()
}

/** Streams an archive that unpacks into one directory. Entries that cannot be read are left out, with a warning. */
export async function streamArchive(
  context: CommandContext,
  { volume, path }: GridPath,
): Promise<AsyncIterable<Uint8Array>> {
  const [tree, tally] = [new VolumeTree(context, volume), new Tally(context.output)]
  // Warnings are held in memory, so one summary stands for all failures.
  const failures = new Failures({ warn: () => {} })
  const top = await tree.require(path)
  async function* bytes(): AsyncGenerator<Uint8Array, void, void> {
    yield* new Export(tree, tally, failures).bytesOf(top, posix.basename(posix.resolve('/', path)) || volume)
    try {
      failures.requireNone()
    } catch (thrown) {
      tally.warn(asRoostError(thrown).message)
    }
  }
  return bytes()
}

/** Writes an archive, which gets its name only once it is complete. It is private, because some of its files may be. */
async function save(file: string, bytes: () => AsyncIterable<Uint8Array>, isForced: boolean): Promise<void> {
  const local = new LocalTree()
  const existing = await local.find(file)
  if (existing?.type === 'directory' || file.endsWith('/'))
    throw new RoostError('EISDIR', `${file} is a directory`, { hint: 'add a name for the archive' })
  if (existing?.type === 'file' && !isForced)
    throw new RoostError('CONFLICT', `${file} already exists`, { hint: 'use --force to replace it' })
  await local.parts.scanBeside(file)
  local.parts.removeFor(file)
  const path = local.parts.pathFor(file)
  try {
    // A tape, a pipe or a link such as /dev/stdout must not be replaced.
    if (existing && (await local.find(file, { isLink: true }))?.type !== 'file')
      return await pipeline(bytes(), createWriteStream(file))
    await pipeline(bytes(), createWriteStream(path, { flags: 'wx', mode: 0o600, flush: true }))
    await local.rename(path, file)
  } catch (thrown) {
    await local.remove({ path, type: 'file' }).catch(() => {})
    throw thrown instanceof RoostError ? thrown : writeError(file, thrown)
  }
}

interface Queued {
  readonly entry: TreeEntry
  /** The path in the archive. */
  readonly path: string
  readonly contents?: Promise<Buffer> | undefined
}

class Export {
  readonly #tree: VolumeTree
  readonly #tally: Tally
  readonly #failures: Failures
  readonly #hardLinks: HardLinks<string>

  constructor(tree: VolumeTree, tally: Tally, failures: Failures) {
    this.#tree = tree
    this.#tally = tally
    this.#failures = failures
    this.#hardLinks = new HardLinks((error) => failures.add('', error))
  }

  async *bytesOf(
    top: TreeEntry,
    topPath: string = top.type === 'directory' ? '.' : top.name,
  ): AsyncGenerator<Uint8Array, void, void> {
    const { grid, volume } = this.#tree
    for (const name of (await grid.get<{ groups: string[] }>(`/volumes/${volume}/groups`)).groups) {
      const { members } = await grid.get<{ members: string[] }>(`/volumes/${volume}/groups/${name}`)
      yield encodeRecords('g', groupRecords(name, members))
    }
    const queue: Queued[] = []
    for await (const queued of this.#walk(top, topPath)) {
      const first = queue.push(queued) > AHEAD_COUNT && queue.shift()
      if (first) yield* this.#encode(first)
    }
    for (const queued of queue) yield* this.#encode(queued)
    yield END_OF_ARCHIVE
  }

  async *#walk(entry: TreeEntry, path: string): AsyncGenerator<Queued, void, void> {
    const isSmall = entry.type === 'file' && entry.sizeBytes < OBJECT_BYTES_MAX
    const contents = isSmall ? this.#tree.readChunk(entry, 0, entry.sizeBytes) : undefined
    contents?.catch(() => {})
    yield { entry, path: entry.type === 'directory' ? `${path}/` : path, contents }
    if (entry.type !== 'directory') return
    try {
      for await (const child of this.#tree.list(entry)) yield* this.#walk(child, `${path}/${child.name}`)
    } catch (thrown) {
      this.#failures.add(this.#tree.describe(entry.path), thrown)
    }
  }

  async *#encode(queued: Queued, mayRetry = true): AsyncGenerator<Uint8Array, void, void> {
    const { entry, path } = queued
    if (entry.type === 'special') return this.#tally.skip(this.#tree.describe(entry.path))
    const header = { ...entry, type: entry.type, path, sizeBytes: 0, records: recordsOf(entry) }
    if (entry.type === 'directory') return yield encodeHeader(header)
    const target = this.#hardLinks.take(entry)
    if (target !== undefined) yield encodeHeader({ ...header, type: 'hard-link', target })
    else if (entry.type === 'link') yield encodeHeader(header)
    else {
      // Open the file before its header is written, so that it can still be left out.
      const opened = await this.#open(queued).catch(asRoostError)
      if (opened instanceof RoostError) {
        const current = mayRetry && opened.code === 'ESTALE' && (await this.#tree.find(entry.path, { isLink: true }))
        if (current && current.type === 'file') return yield* this.#encode({ entry: current, path }, false)
        return this.#failures.add(this.#tree.describe(entry.path), opened)
      }
      const dataBytes = opened.ranges.reduce((sum, [, length]) => sum + length, 0)
      yield encodeHeader(
        { ...header, sizeBytes: entry.sizeBytes },
        dataBytes < entry.sizeBytes ? opened.ranges : undefined,
      )
      yield* this.#tally.counting(opened.first)
      for (const [from, length] of opened.ranges.slice(1))
        yield* this.#tally.counting(await this.#tree.read(entry, from, from + length))
      yield Buffer.alloc(paddingOf(dataBytes))
    }
    if (target === undefined) this.#hardLinks.add(entry, path)
    this.#tally.file()
  }

  /** Returns the ranges of a file that hold data, and the bytes of the first. */
  async #open({
    entry,
    contents,
  }: Queued): Promise<{ ranges: readonly DataRange[]; first: AsyncIterable<Uint8Array> | Iterable<Uint8Array> }> {
    if (contents) return { ranges: [[0, entry.sizeBytes]], first: [await contents] }
    const ranges: [from: number, length: number][] = []
    for (const from of (await this.#tree.chunksOf(entry)).keys()) {
      const [last, length] = [ranges.at(-1), Math.min(OBJECT_BYTES_MAX, entry.sizeBytes - from)]
      if (length <= 0) break
      if (last && last[0] + last[1] === from) last[1] += length
      else ranges.push([from, length])
    }
    const [from, length] = ranges[0] ?? [0, 0]
    return { ranges, first: await this.#tree.read(entry, from, from + length) }
  }
}
