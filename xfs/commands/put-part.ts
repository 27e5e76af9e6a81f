import { stat } from 'node:fs/promises'
import type { Readable } from 'node:stream'
import { RoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { BandwidthLimit, type LimitOptions } from './bandwidth-limit.ts'
import { GridFiles } from './grid-files.ts'
import { gridPath } from './grid-path.ts'
import { openLocalFile, openStandardInput, readLocal, STDIN } from './local-file.ts'
import { Tally } from './tally.ts'

/** Implements `roost fs put --append`. Appends each source atomically, even if there are concurrent writers. */
export async function append(
  context: CommandContext,
  sources: readonly string[],
  target: string,
  options: LimitOptions = {},
): Promise<void> {
  const grid = new GridFiles(context)
  const tally = new Tally(context.output, BandwidthLimit.of(options, context))
  for (const source of sources) {
    const bytes = source === STDIN ? openStandardInput() : (await openSource(source)).bytes
    tally.written(await grid.write(gridPath(target), tally.counting(bytes), { method: 'POST' }))
    tally.file()
  }
  tally.end()
}

/** Implements `roost fs put --at`: overwrites part of a file. */
export async function overwrite(
  context: CommandContext,
  sources: readonly string[],
  { target, offset, ...options }: LimitOptions & { readonly target: string; readonly offset: number },
): Promise<void> {
  const [source] = sources
  if (sources.length !== 1 || source === undefined || source === STDIN || !Number.isSafeInteger(offset))
    throw new RoostError('USAGE', '--at needs a byte offset and exactly one local file')
  const stats = await readLocal(source, () => stat(source))
  if (!stats.isFile() && !stats.isDirectory())
    throw new RoostError('USAGE', `--at needs a regular file, but ${source} is a socket, pipe or device`, {
      hint: 'save the data to a file first',
    })
  const grid = new GridFiles(context)
  const tally = new Tally(context.output, BandwidthLimit.of(options, context))
  const { bytes, sizeBytes } = await openSource(source)
  tally.expect(sizeBytes)
  if (sizeBytes > 0) {
    const headers = { 'content-range': `bytes ${offset}-${offset + sizeBytes - 1}/*` }
    tally.written(await grid.write(gridPath(target), tally.counting(bytes), { method: 'PATCH', headers }))
  }
  tally.file()
  tally.end()
}

async function openSource(path: string): Promise<{ readonly bytes: Readable; readonly sizeBytes: number }> {
  const found = await readLocal(path, () => stat(path))
  if (found.isDirectory())
    throw new RoostError('EISDIR', `${path} is a directory`, { hint: '--append and --at only accept files' })
  return { bytes: await openLocalFile(path), sizeBytes: found.size }
}
