import { access, constants, stat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { Mutex } from '../../overlay/index.ts'
import { run } from './run.ts'

/** The time budget for all programs. Those that have not answered by then keep their last version. */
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

/** The timeout for the second attempt at a slow program, which delays nothing. */
const RETRY_MS_MAX = 30_000

/** Remembers the versions of programs, so that a busy machine does not lose them. */
export class SoftwareVersions {
  /** The last version that each file reported, and the file's identity at that time. */
  readonly #known = new Map<string, { readonly stamp: string; readonly version: string | undefined }>()
  readonly #retries = new Mutex()
  readonly #retrying = new Set<string>()
  readonly #stopping = new AbortController()
  readonly #onLate: (() => void) | undefined

  /** If `onLate` is given, a program that has never answered gets more time in the background, and calls it on success. */
  constructor(onLate?: () => void) {
    this.#onLate = onLate
  }

  /** Asks a program for its version. If it does not answer in time, returns its last answer, unless it was replaced. */
  async versionOf(file: string, args: readonly string[], timeoutMs: number): Promise<string | undefined> {
    const stamp = await stat(file).then(
      ({ ino, size, mtimeMs }) => `${ino} ${size} ${mtimeMs}`,
      () => '',
    )
    const ask = async (limitMs: number): Promise<boolean> => {
      const { signal } = this.#stopping
      const output = limitMs > 0 && !signal.aborted ? await run(file, args, { timeoutMs: limitMs, signal }) : undefined
      if (output !== undefined) this.#known.set(file, { stamp, version: versionIn(output) })
      return output !== undefined
    }
    await ask(timeoutMs)
    const known = this.#known.get(file)
    if (known?.stamp === stamp) return known.version
    if (this.#onLate === undefined || this.#retrying.has(file)) return undefined
    this.#retrying.add(file)
    void this.#retries.run(async () => {
      const hasAnswered = await ask(RETRY_MS_MAX)
      this.#retrying.delete(file)
      if (hasAnswered) this.#onLate?.()
    })
    return undefined
  }

  stop(): void {
    this.#stopping.abort()
  }
}

/**
 * Returns the `Software` attribute: each installed program as `name`, and as `name/version` if it reports a version.
 * `wanted` holds paths, or names to find on the colon-separated `path`.
 */
export async function measureSoftware(
  wanted: readonly string[],
  path: string,
  versions = new SoftwareVersions(),
): Promise<readonly string[]> {
  const deadlineMs = performance.now() + SOFTWARE_MS_MAX
  const found: string[] = []
  const queue = [...new Set(wanted)]
  const work = async (): Promise<void> => {
    for (let name = queue.shift(); name !== undefined; name = queue.shift())
      found.push(...(await describeProgram(name, path, deadlineMs, versions)))
  }
  await Promise.all(Array.from({ length: CONCURRENCY }, work))
  return [...new Set(found)].toSorted()
}

async function describeProgram(
  wanted: string,
  path: string,
  deadlineMs: number,
  versions: SoftwareVersions,
): Promise<string[]> {
  const file = await findProgram(wanted, path)
  if (file === undefined) return []
  const program = basename(wanted)
  const names = [program, ...(Object.hasOwn(ALIASES, program) ? [ALIASES[program]!] : [])]
  const timeoutMs = Math.min(PROGRAM_MS_MAX, Math.floor(deadlineMs - performance.now()))
  const args = Object.hasOwn(VERSION_ARGUMENTS, program) ? VERSION_ARGUMENTS[program] : ['--version']
  const version = args && (await versions.versionOf(file, args, timeoutMs))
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
