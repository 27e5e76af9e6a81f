import { spawn } from 'node:child_process'
import { setPriority } from 'node:os'

const OUTPUT_BYTES_MAX = 1_048_576

export interface ProgramOptions {
  /** `Infinity` means no limit. */
  readonly timeoutMs: number
  /** The limit for each of stdout and stderr. With 0 they are discarded. Default: 1 MiB. */
  readonly outputBytesMax?: number
  /** Whether to drop the output beyond the limit. Default: the program is killed. */
  readonly truncates?: boolean
  /** Whether to kill the background processes that the program leaves behind when it exits. */
  readonly killsLeftovers?: boolean
  /** Whether to wait until a killed program has gone, so that programs that are stuck in a driver do not pile up. */
  readonly awaitsKill?: boolean
  readonly input?: string | Uint8Array
  readonly niceness?: number
  readonly cwd?: string | undefined
  readonly env?: NodeJS.ProcessEnv
  readonly signal?: AbortSignal | undefined
}

export interface ProgramResult {
  /** Undefined after exit status 0. Otherwise a phrase to follow the program's name, such as "timed out after 3 s". */
  readonly failure: string | undefined
  /** The exit status, if the program ended by itself. */
  readonly status?: number
  readonly startError?: NodeJS.ErrnoException
  readonly stdout: string
  readonly stderr: string
}

type Ending = Omit<ProgramResult, 'stdout' | 'stderr'>

/**
 * Runs a helper program in its own process group and collects its output. The whole group is killed if the program
 * exceeds a limit or `signal` aborts. Never rejects.
 */
export async function runProgram(
  program: string,
  args: readonly string[],
  options: ProgramOptions,
): Promise<ProgramResult> {
  const output: Record<'stdout' | 'stderr', Buffer[]> = { stdout: [], stderr: [] }
  const ending = await supervise(program, args, options, output).catch((startError: NodeJS.ErrnoException) => ({
    failure: `failed to start: ${startError.message}`,
    startError,
  }))
  return { ...ending, stdout: Buffer.concat(output.stdout).toString(), stderr: Buffer.concat(output.stderr).toString() }
}

/** Appends the program's output to `output` until it ends. Rejects if it cannot start. */
async function supervise(
  program: string,
  args: readonly string[],
  options: ProgramOptions,
  output: Record<'stdout' | 'stderr', Buffer[]>,
): Promise<Ending> {
  const { timeoutMs, outputBytesMax = OUTPUT_BYTES_MAX, input, niceness, cwd, env, signal } = options
  if (signal?.aborted) return { failure: 'was cancelled' }
  const { promise, resolve, reject } = Promise.withResolvers<Ending>()
  const sink = outputBytesMax === 0 ? 'ignore' : 'pipe'
  const child = spawn(program, args, {
    cwd,
    env,
    detached: true,
    stdio: [input === undefined ? 'ignore' : 'pipe', sink, sink],
  })
  const { pid } = child.once('error', reject)
  if (pid === undefined) return promise

  let killed: Ending | undefined
  const killGroup = (): void => unlessGone(() => process.kill(-pid, 'SIGKILL'))
  const kill = (failure: string): void => {
    killed ??= { failure }
    killGroup()
    // A process that has left the group may still hold the pipes.
    for (const stream of child.stdio) stream?.destroy()
    if (!options.awaitsKill) resolve(killed)
  }
  const cancel = (): void => kill('was cancelled')
  const timer =
    timeoutMs === Infinity ? undefined : setTimeout(kill, timeoutMs, `timed out after ${timeoutMs / 1_000} s`)
  signal?.addEventListener('abort', cancel)
  if (niceness !== undefined) unlessGone(() => setPriority(pid, niceness))
  if (options.killsLeftovers) child.once('exit', killGroup)

  // The program need not read its input.
  child.stdin?.on('error', () => {}).end(input)
  for (const name of ['stdout', 'stderr'] as const) {
    let leftBytes = outputBytesMax
    child[name]?.on('data', (chunk: Buffer) => {
      if (leftBytes > 0) output[name].push(chunk.subarray(0, leftBytes))
      leftBytes -= chunk.length
      if (leftBytes < 0 && !options.truncates) kill(`printed more than ${outputBytesMax} bytes`)
    })
  }
  child.once('close', (status, signalName) => resolve(killed ?? endingOf(status, signalName)))
  return promise.finally(() => {
    clearTimeout(timer)
    signal?.removeEventListener('abort', cancel)
  })
}

function endingOf(status: number | null, signalName: string | null): Ending {
  if (status === null) return { failure: `was killed by ${signalName}` }
  return { status, failure: status === 0 ? undefined : `exited with ${status}` }
}

function unlessGone(act: () => void): void {
  try {
    act()
  } catch {
    // The process has already exited.
  }
}
