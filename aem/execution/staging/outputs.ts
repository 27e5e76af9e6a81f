import { constants } from 'node:fs'
import { access, lstat, open, readlink, realpath, stat, type FileHandle } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { diskError } from '../../data/disk/index.ts'
import { resolveOutput } from './resolve-output.ts'
import { Patterns } from './patterns.ts'

/** The flags for opening a sandbox file. O_NONBLOCK keeps a named pipe from blocking the open. */
const READ = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK

/** Maximum number of files listed for one unit. */
export const OUTPUT_FILES_MAX = 1_000

interface OutputFile {
  readonly name: string
  readonly bytes: number
}

/** Maximum number of skipped entries listed for one unit. */
const SKIPPED_COUNT_MAX = 100

/** An entry that matches `stage.out` but cannot be fetched. */
interface SkippedOutput {
  readonly name: string
  readonly reason: string
  /** True if the entry was named or its data is left behind; false if it is just not a regular file in the sandbox. */
  readonly isError: boolean
}

interface OutputListing {
  readonly files: OutputFile[]
  /** False if more than `OUTPUT_FILES_MAX` files match. The name is part of the HTTP API. */
  readonly isWhole: boolean
  /** Errors come first. Absent if nothing was skipped. */
  readonly skipped?: SkippedOutput[]
}

/** Lists the files in a sandbox that match `stage.out`, and the matching entries that cannot be fetched. */
export async function listOutputs(
  sandbox: string,
  patterns: readonly string[],
  countMax = OUTPUT_FILES_MAX,
): Promise<OutputListing> {
  if (patterns.length === 0) return { files: [], isWhole: true }
  const files: OutputFile[] = []
  const skipped: SkippedOutput[] = []
  for await (const { name, problem } of Patterns.of(patterns).within(sandbox)) {
    const found =
      problem === undefined ? await inspect(sandbox, name, patterns) : { name, reason: problem, isError: true }
    if ('bytes' in found) files.push(found)
    else if (found.isError) skipped.unshift(found)
    else skipped.push(found)
    skipped.splice(SKIPPED_COUNT_MAX)
    if (files.length > countMax) break
  }
  return {
    files: files.slice(0, countMax).toSorted((one, other) => (one.name < other.name ? -1 : 1)),
    isWhole: files.length <= countMax,
    ...(skipped.length > 0 && { skipped }),
  }
}

async function inspect(
  sandbox: string,
  name: string,
  patterns: readonly string[],
): Promise<OutputFile | SkippedOutput> {
  const skip = (reason: string, isError = patterns.includes(name)): SkippedOutput => ({ name, reason, isError })
  try {
    const file = await resolveOutput(sandbox, name)
    const found = await (file === undefined ? lstat(join(sandbox, name)) : stat(file))
    if (file === undefined) return skip('the link does not point to a file in the sandbox')
    if (found.isDirectory()) {
      const target = relative(await realpath(sandbox), file)
      if (target === name || patterns.includes(name)) return skip('it is an empty directory', false)
      return skip(`it is a link to the directory ${target}`, !Patterns.of(patterns).matches(target))
    }
    if (!found.isFile()) return skip('it is not a regular file')
    await access(file, constants.R_OK)
    return { name, bytes: found.size }
  } catch (thrown) {
    return { name, reason: `the file cannot be read (${(thrown as NodeJS.ErrnoException).code})`, isError: true }
  }
}

/** Opens an output file. Throws `RECORD_NOT_FOUND` if it is missing or does not match `stage.out`. */
export async function openOutput(sandbox: string, patterns: readonly string[], name: string): Promise<FileHandle> {
  const handle = Patterns.of(patterns).matches(name) ? await openFile(sandbox, name) : undefined
  if (handle) return handle
  throw new RoostError('RECORD_NOT_FOUND', `the unit has no output file ${JSON.stringify(name)}`, {
    hint: "this route serves only the job's `stage.out`; `roost get JOB PATH` fetches any file that it wrote",
  })
}

/** Opens any regular file in a sandbox. Returns undefined if there is none. */
export async function openFile(sandbox: string, name: string): Promise<FileHandle | undefined> {
  const file = await resolveOutput(sandbox, name)
  if (file === undefined) return undefined
  const handle = await open(file, READ).catch((thrown: unknown) => {
    throw diskError(thrown, `file ${JSON.stringify(name)} could not be opened`, 'RECORD_NOT_FOUND')
  })
  if ((await handle.stat()).isFile() && (await isSameFile(file, handle))) return handle
  await handle.close()
  return undefined
}

/**
 * Returns the modes for a copy of an output and of the directories in its name. Not every destination has directory
 * modes, so the file also loses the rights of those who cannot enter them.
 */
export async function copiedModes(
  sandbox: string,
  name: string,
  handle: FileHandle,
): Promise<{ readonly mode: number; readonly directoryModes: number[] }> {
  const steps = name.split('/').slice(0, -1)
  const directories = await Promise.all(steps.map((_, depth) => stat(join(sandbox, ...steps.slice(0, depth + 1)))))
  const directoryModes = directories.map(({ mode }) => (mode & 0o755) | 0o700)
  const entering = directoryModes.reduce((bits, mode) => bits & mode, 0o111)
  return { mode: ((await handle.stat()).mode & 0o755 & (entering * 7)) | 0o600, directoryModes }
}

/**
 * Checks that the open file is the resolved one. A running unit could have swapped in a link to a file that only the
 * daemon may read. Without /proc, units run as the daemon's user anyway.
 */
async function isSameFile(file: string, { fd }: FileHandle): Promise<boolean> {
  return (await readlink(`/proc/self/fd/${fd}`).catch(() => file)) === file
}
