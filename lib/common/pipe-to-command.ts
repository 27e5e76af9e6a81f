import { runProgram } from './run-program.ts'
import { shellCommand } from './shell/index.ts'
import { DeliveryError } from './webhook.ts'

const TIMEOUT_MS = 60_000

export interface PipeOptions {
  /** What errors call the command, such as "the mail command". They never quote it. */
  readonly name: string
  readonly signal: AbortSignal
  readonly cwd?: string
  /** Added to the daemon's environment. */
  readonly variables?: Readonly<Record<string, string>>
}

/** Runs a shell command with `input` on its stdin. Rejects unless it exits with 0 within a minute. */
export async function pipeToCommand(command: string, input: string, options: PipeOptions): Promise<void> {
  const { name, signal, cwd, variables } = options
  signal.throwIfAborted()
  const env = { ...process.env, ...variables }
  const limits = { timeoutMs: TIMEOUT_MS, outputBytesMax: 0 }
  const [shell = '', ...words] = shellCommand(command)
  const { failure } = await runProgram(shell, words, { ...limits, input, cwd, env, signal })
  if (failure) throw new DeliveryError(`${name} ${failure}`)
}
