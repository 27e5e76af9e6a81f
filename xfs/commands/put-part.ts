import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import type { Readable } from 'node:stream'
import { diskFault, RoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { GridFiles } from './grid-files.ts'
import { gridPath } from './grid-path.ts'
import { Tally } from './tally.ts'

/** What stands for what is piped in. */
const STDIN = '-'
const READ_BYTES = 1_048_576
/** Of a file that is made on the way. */
const MODE = 0o644

/** `roost fs put --append`: files one after another, each at the end of a file on the grid, whoever else writes there. */
export async function append(context: CommandContext, sources: readonly string[], target: string): Promise<void> {
  const grid = new GridFiles(context)
  const tally = new Tally(context.output)
  for (const source of sources) {
    const bytes = source === STDIN ? process.stdin : (await opened(source)).bytes
    await grid.write(gridPath(target), tally.counting(bytes), { method: 'POST', mode: MODE })
    tally.file()
  }
  tally.end()
}

/** `roost fs put --at OFFSET`: over what a file on the grid has there. */
export async function overwrite(
  context: CommandContext,
  sources: readonly string[],
  { target, offset }: { readonly target: string; readonly offset: number },
): Promise<void> {
  const [source] = sources
  if (sources.length !== 1 || source === undefined || source === STDIN || !Number.isSafeInteger(offset))
    throw new RoostError('USAGE', '--at takes the number of the first byte, and one file to write there')
  const grid = new GridFiles(context)
  const tally = new Tally(context.output)
  const { bytes, sizeBytes } = await opened(source)
  tally.expect(sizeBytes)
  if (sizeBytes > 0) {
    const headers = { 'content-range': `bytes ${offset}-${offset + sizeBytes - 1}/*` }
    await grid.write(gridPath(target), tally.counting(bytes), { method: 'PATCH', mode: MODE, headers })
  }
  tally.file()
  tally.end()
}

async function opened(path: string): Promise<{ readonly bytes: Readable; readonly sizeBytes: number }> {
  const found = await stat(path).catch((thrown: unknown) => {
    throw new RoostError('FILE_UNREADABLE', `${path} cannot be read: ${diskFault(thrown).words}`, { cause: thrown })
  })
  if (found.isDirectory()) throw new RoostError('EISDIR', `${path} is a directory`, { hint: 'a part of a file is one' })
  return { bytes: createReadStream(path, { highWaterMark: READ_BYTES }), sizeBytes: found.size }
}
