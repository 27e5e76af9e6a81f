import { readFileSync, statSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { decodeText } from '../../lib/terminal/index.ts'
import { RoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import {
  decodeScript,
  JOB_TEXT_BYTES_MAX,
  jobTextTooLong,
  parseJobText,
  parseJobTexts,
  SCRIPT_BYTES_MAX,
  type JobText,
  type ReadIncluded,
  type ReadOptions,
} from '../description/index.ts'
import { unreadable, withMappings } from '../client/index.ts'
import { withInvocation } from './invocation.ts'

/** Reads a file that contains one job. `-` is standard input. */
export async function readJob(file: string, context: CommandContext): Promise<JobText> {
  const text = await readText(file)
  return withInvocation(context, (invocation) => parseJobText(text, nameOf(file), readerBeside(file), invocation))
}

/** Reads a file that contains one or more jobs. `-` is standard input. */
export async function readJobs(
  file: string,
  context: CommandContext,
  options?: ReadOptions,
): Promise<readonly JobText[]> {
  const text = await readText(file)
  return withMappings(context, (mappings) =>
    parseJobTexts(text, nameOf(file), readerBeside(file), { ...mappings, ...options }),
  )
}

/** Reads the jobs that `submit` is given: those in a file, or a command to `wrap` in a Slurm script. */
export async function readSubmittedJobs(
  context: CommandContext,
  file: string,
  options: ReadOptions,
): Promise<readonly JobText[]> {
  const text =
    options.wrap === undefined ? await readText(file) : `#!/bin/sh\n#SBATCH --job-name=wrap\n:\n${options.wrap}\n`
  return withInvocation(context, (invocation) =>
    parseJobTexts(text, nameOf(file), readerBeside(file), { ...invocation, ...options }),
  )
}

/** Returns a reader for paths relative to a job file, or to the current directory for standard input. */
function readerBeside(jobFile: string): ReadIncluded {
  return (path) => {
    const file = join(dirname(jobFile), path)
    try {
      const stats = statSync(file)
      if (!stats.isFile()) throw new RoostError('FILE_UNREADABLE', `${file} is not a regular file`, { file })
      if (stats.size > JOB_TEXT_BYTES_MAX) throw jobTextTooLong(file)
      return { file, text: decodeJobFile(readFileSync(file), file) }
    } catch (thrown) {
      if (thrown instanceof RoostError) throw thrown
      return unreadable(file)(thrown as NodeJS.ErrnoException)
    }
  }
}

function readText(file: string): Promise<string> {
  return file === '-' ? readBounded(process.stdin, nameOf(file)) : readJobFile(file)
}

function nameOf(file: string): string {
  return file === '-' ? 'standard input' : file
}

async function readJobFile(file: string): Promise<string> {
  const handle = await open(file).catch(unreadable(file))
  try {
    return await readBounded(handle.createReadStream({ autoClose: false }), file)
  } catch (thrown) {
    if (thrown instanceof RoostError) throw thrown
    return unreadable(file)(thrown as NodeJS.ErrnoException)
  } finally {
    await handle.close()
  }
}

/** Reads a stream as text, and throws as soon as it exceeds the size limit for job files. */
async function readBounded(chunks: AsyncIterable<Uint8Array>, file: string): Promise<string> {
  const parts: Uint8Array[] = []
  let bytesCount = 0
  for await (const chunk of chunks) {
    parts.push(chunk)
    bytesCount += chunk.length
    const bytesMax = hasInterpreterLine(Buffer.concat(parts, 2)) ? SCRIPT_BYTES_MAX : JOB_TEXT_BYTES_MAX
    if (bytesCount > bytesMax) throw jobTextTooLong(file, bytesMax)
  }
  return decodeJobFile(Buffer.concat(parts), file)
}

function hasInterpreterLine(bytes: Uint8Array): boolean {
  return Buffer.from(bytes.subarray(0, 2)).toString() === '#!'
}

/** Decodes a job file as UTF-8 or UTF-16, or a script byte for byte. */
export function decodeJobFile(bytes: Uint8Array, file: string): string {
  return hasInterpreterLine(bytes) ? decodeScript(bytes) : decodeText(bytes, file, 'JOB_MALFORMED')
}
