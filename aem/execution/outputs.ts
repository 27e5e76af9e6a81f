import { constants } from 'node:fs'
import { open, readlink, stat, type FileHandle } from 'node:fs/promises'
import { RoostError } from '../../overlay/index.ts'
import { diskError, resolveWithin } from '../disk/index.ts'
import { Patterns } from './patterns.ts'

/** Waits for nobody, where it is a pipe. */
const READ = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK

/** Files of one unit that can be named at once; the rest is not listed, and `isWhole` says so. */
export const OUTPUT_FILES_MAX = 1_000

export interface OutputFile {
  readonly name: string
  readonly bytes: number
}

/** The files in the sandbox that the job's `stage.out` names. Links that lead out of it are left out. */
export async function listOutputs(
  sandbox: string,
  patterns: readonly string[],
): Promise<{ files: OutputFile[]; isWhole: boolean }> {
  const files = new Map<string, OutputFile>()
  if (patterns.length === 0) return { files: [], isWhole: true }
  for await (const name of Patterns.of(patterns).within(sandbox)) {
    const file = await resolveWithin(sandbox, name)
    if (file === undefined) continue
    const { size, isFile } = await stat(file).then((found) => ({ size: found.size, isFile: found.isFile() }))
    if (!isFile) continue
    if (files.size === OUTPUT_FILES_MAX) return { files: sorted(files), isWhole: false }
    files.set(name, { name, bytes: size })
  }
  return { files: sorted(files), isWhole: true }
}

/** Opens one of them; `RECORD_NOT_FOUND` where there is none of this name, or the job does not give it out. */
export async function openOutput(sandbox: string, patterns: readonly string[], name: string): Promise<FileHandle> {
  const handle = Patterns.of(patterns).matches(name) ? await openFile(sandbox, name) : undefined
  if (handle) return handle
  throw new RoostError('RECORD_NOT_FOUND', `the unit has no output file ${JSON.stringify(name)}`, {
    hint: 'only files that `stage: { out: [...] }` of the job names can be fetched; `roost get JOB` takes all of them',
  })
}

/** Opens any file of a sandbox; nothing where there is none of this name. */
export async function openFile(sandbox: string, name: string): Promise<FileHandle | undefined> {
  const file = await resolveWithin(sandbox, name)
  if (file === undefined) return undefined
  const handle = await open(file, READ).catch((thrown: unknown) => {
    throw diskError(thrown, `file ${JSON.stringify(name)} could not be opened`, 'RECORD_NOT_FOUND')
  })
  if ((await handle.stat()).isFile() && (await isStill(file, handle))) return handle
  await handle.close()
  return undefined
}

/** A unit that still runs may have put a link in the way meanwhile, to what we may read and it may not. Where there is no /proc it is the daemon's user. */
async function isStill(file: string, { fd }: FileHandle): Promise<boolean> {
  return (await readlink(`/proc/self/fd/${fd}`).catch(() => file)) === file
}

function sorted(files: ReadonlyMap<string, OutputFile>): OutputFile[] {
  return [...files.values()].toSorted((one, other) => (one.name < other.name ? -1 : 1))
}
