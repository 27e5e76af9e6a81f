import { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { RoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { expand, expandOne } from './expand.ts'
import { GridFiles, type Part } from './grid-files.ts'
import { parsePhysicalName, textOf, type GridPath } from './grid-path.ts'

export interface EndOptions {
  readonly lines: number
  readonly bytes?: number
}

/** How much `tail` reads at first. The amount doubles until it contains enough lines. */
const TAIL_BYTES = 65_536
/** How often `tail --follow` polls for new data. */
const FOLLOW_MS = 1_000
const NEWLINE = 0x0a

/** Implements `roost fs cat`: prints files, or individual chunk replicas given by physical name. */
export async function cat(context: CommandContext, paths: readonly string[]): Promise<void> {
  const grid = new GridFiles(context)
  for (const text of paths) {
    const copy = parsePhysicalName(text)
    if (copy) await write(context, (await grid.readCopy(copy)).body)
    else for (const path of await expand(grid, [text])) await write(context, grid.bodyOf(path, await grid.read(path)))
  }
}

/** Implements `roost fs head`. */
export async function head(context: CommandContext, path: string, { lines, bytes }: EndOptions): Promise<void> {
  requireCounts({ lines, bytes })
  const grid = new GridFiles(context)
  const location = await expandOne(grid, path)
  if (bytes !== undefined)
    return write(context, grid.bodyOf(location, await grid.readPart(location, { from: 0, until: bytes })))
  await write(context, firstLines(grid.bodyOf(location, await grid.read(location)), lines))
}

/** Implements `roost fs tail`. Reads only the end of the file. */
export async function tail(
  context: CommandContext,
  path: string,
  { follow, ...options }: EndOptions & { readonly follow?: true },
): Promise<void> {
  requireCounts(options)
  const grid = new GridFiles(context)
  const location = await expandOne(grid, path)
  const { sizeBytes, version } = await grid.lookup(location)
  await writeEnd(context, { grid, location, sizeBytes }, options)
  if (follow) await followFile(context, { grid, location, sizeBytes, version })
}

interface Seen {
  readonly grid: GridFiles
  readonly location: GridPath
  readonly sizeBytes: number
}

/** Prints appended data until the command is interrupted. If the file shrinks, prints it again from the start. */
async function followFile(
  context: CommandContext,
  { grid, location, sizeBytes, version }: Seen & { readonly version: number },
): Promise<void> {
  let seen = { sizeBytes, version }
  const { signal, output } = context
  for (;;) {
    await sleep(FOLLOW_MS, undefined, { signal })
    const found = await grid.find(location)
    if (!found || found.version === seen.version) continue
    if (found.sizeBytes < seen.sizeBytes)
      output.progress(`${textOf(location)} was truncated; printing it from the start`, 'warning')
    const from = found.sizeBytes < seen.sizeBytes ? 0 : seen.sizeBytes
    if (found.sizeBytes > from)
      await write(context, grid.bodyOf(location, await grid.readPart(location, { from, until: found.sizeBytes })), from)
    seen = found
  }
}

async function writeEnd(
  context: CommandContext,
  { grid, location, sizeBytes }: Seen,
  { lines, bytes }: EndOptions,
): Promise<void> {
  if (bytes !== undefined)
    return write(context, grid.bodyOf(location, await grid.readPart(location, lastOf(sizeBytes, bytes))))
  await write(context, [await lastLines(grid, location, { lines, sizeBytes })])
}

async function lastLines(
  grid: GridFiles,
  location: GridPath,
  { lines, sizeBytes }: { readonly lines: number; readonly sizeBytes: number },
): Promise<Uint8Array> {
  for (let length = TAIL_BYTES; ; length *= 2) {
    const end = new Uint8Array(await (await grid.readPart(location, lastOf(sizeBytes, length))).arrayBuffer())
    // A trailing newline belongs to the last line and does not start a new one.
    let at = end.length - 1
    for (let left = lines; left > 0 && at >= 0; left--) at = at === 0 ? -1 : end.lastIndexOf(NEWLINE, at - 1)
    if (at >= 0 || length >= sizeBytes) return end.subarray(at + 1)
  }
}

/** Returns the last `count` bytes of a file of the given size as a range. Data appended since is left to `--follow`. */
function lastOf(sizeBytes: number, count: number): Part {
  return { from: Math.max(0, sizeBytes - count), until: sizeBytes }
}

async function* firstLines(
  body: AsyncIterable<Uint8Array> | null,
  lines: number,
): AsyncGenerator<Uint8Array, void, void> {
  let left = lines
  for await (const bytes of body ?? [])
    for (let at = 0; ;) {
      if (left === 0) return
      const newline = bytes.indexOf(NEWLINE, at)
      if (newline === -1) {
        yield bytes.subarray(at)
        break
      }
      yield bytes.subarray(at, newline + 1)
      at = newline + 1
      left--
    }
}

/** Writes to standard output with backpressure. With `--json`, writes a series of `{ offset, base64 }` records. */
async function write(
  { output }: CommandContext,
  bytes: AsyncIterable<Uint8Array> | Iterable<Uint8Array> | null,
  from = 0,
): Promise<void> {
  let offset = from
  for await (const chunk of Readable.from(bytes ?? [])) {
    if (output.json) output.record({ offset, base64: Buffer.from(chunk as Uint8Array).toString('base64') })
    offset += (chunk as Uint8Array).length
    if (output.json || process.stdout.write(chunk as Uint8Array)) continue
    await new Promise((resolve) => process.stdout.once('drain', resolve))
  }
}

function requireCounts({ lines, bytes = 0 }: { lines: number; bytes?: number | undefined }): void {
  if (Number.isNaN(lines) || Number.isNaN(bytes)) throw new RoostError('USAGE', '-n and -c must be whole numbers')
}
