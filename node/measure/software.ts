import { access, constants, stat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { run } from './run.ts'

/** The time budget for all programs. Those that have not answered by then are listed without a version. */
export const SOFTWARE_MS_MAX = 3_000

/** The timeout for one program. Most answer within 50 ms. */
const PROGRAM_MS_MAX = 1_500

/** How many programs run concurrently. More would slow down start-up on a small machine. */
const CONCURRENCY = 2

/**
 * Arguments for programs that do not use `--version`. Undefined skips the version because the program is slow to start.
 */
const VERSION_ARGUMENTS: Readonly<Record<string, readonly string[] | undefined>> = {
  java: ['-version'],
  go: ['version'],
  ffmpeg: ['-version'],
  blender: undefined,
  docker: undefined,
  podman: undefined,
  apptainer: undefined,
}

/** Aliases, so that a query does not need the executable's exact name. */
const ALIASES: Readonly<Record<string, string>> = { python3: 'python', rustc: 'rust', mpirun: 'mpi' }

/**
 * Returns the `Software` attribute: each installed program as `name`, and as `name/version` if it reports a version.
 * `wanted` holds paths, or names to find on the colon-separated `path`.
 */
export async function measureSoftware(wanted: readonly string[], path: string): Promise<readonly string[]> {
  const deadlineMs = performance.now() + SOFTWARE_MS_MAX
  const found: string[] = []
  const queue = [...new Set(wanted)]
  const work = async (): Promise<void> => {
    for (let name = queue.shift(); name !== undefined; name = queue.shift())
      found.push(...(await describeProgram(name, path, deadlineMs)))
  }
  await Promise.all(Array.from({ length: CONCURRENCY }, work))
  return [...new Set(found)].toSorted()
}

async function describeProgram(wanted: string, path: string, deadlineMs: number): Promise<string[]> {
  const file = await findProgram(wanted, path)
  if (file === undefined) return []
  const program = basename(wanted)
  const names = [program, ...(Object.hasOwn(ALIASES, program) ? [ALIASES[program]!] : [])]
  const timeoutMs = Math.min(PROGRAM_MS_MAX, Math.floor(deadlineMs - performance.now()))
  const args = Object.hasOwn(VERSION_ARGUMENTS, program) ? VERSION_ARGUMENTS[program] : ['--version']
  const output = args && timeoutMs > 0 ? await run(file, args, { timeoutMs }) : undefined
  const version = output === undefined ? undefined : versionIn(output)
  return version === undefined ? names : names.flatMap((name) => [name, `${name}/${version}`])
}

/** Returns the first dotted version number in a program's output. */
function versionIn(output: string): string | undefined {
  return /(?<![\w.])[vV]?(?:go)?(\d+(?:\.\d+)+)/.exec(output)?.[1]?.slice(0, 32)
}

async function findProgram(wanted: string, path: string): Promise<string | undefined> {
  const candidates = wanted.includes('/')
    ? [wanted]
    : path
        .split(':')
        .filter((dir) => dir.startsWith('/'))
        .map((dir) => join(dir, wanted))
  for (const file of candidates) if (await isExecutable(file)) return file
  return undefined
}

async function isExecutable(file: string): Promise<boolean> {
  try {
    await access(file, constants.X_OK)
    return (await stat(file)).isFile()
  } catch {
    return false
  }
}
