import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Fetch } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { socketFetch } from '../client/index.ts'
import { SOCKET_NAME } from '../data/index.ts'
import { compileCacheVariable } from './compile-cache.ts'
import type { DevTools } from './grid.ts'

/** The timeout for each command of the demo. */
const COMMAND_MS_MAX = 30_000

const POLL_MS = 100

/** Runs CLI commands against a dev grid and echoes their output. */
export class DemoShell {
  readonly line: (text: string) => void
  /** The directory in which commands run. */
  readonly cwd: string
  readonly #tools: DevTools
  readonly #dir: string
  readonly #fetch: Fetch
  readonly #startedAtMs = performance.now()

  constructor(
    { dir, cwd }: { readonly dir: string; readonly cwd: string },
    tools: DevTools,
    line: (text: string) => void,
  ) {
    this.#dir = dir
    this.cwd = cwd
    this.#tools = tools
    this.line = line
    this.#fetch = socketFetch(join(dir, '1', SOCKET_NAME), {
      signal: tools.signal,
      unreachableHint: 'daemon 1 has exited; run the demo again',
    })
  }

  /** Prints a progress line with the elapsed time. */
  step(text: string): void {
    const seconds = (performance.now() - this.#startedAtMs) / 1000
    this.line(`[${seconds.toFixed(1).padStart(5)} s] ${text}`)
  }

  /** Runs `roost`, echoes the command and its output, and returns the output. */
  async roost(...args: readonly string[]): Promise<string> {
    this.line(`$ roost ${args.map((arg) => (/[^\w@./:{}-]/.test(arg) ? `'${arg}'` : arg)).join(' ')}`)
    return this.#run(args, (text) => this.line(`  ${text}`))
  }

  /** Runs `roost` silently with `--json` and returns the parsed output. */
  async roostJson<Reply>(...args: readonly string[]): Promise<Reply> {
    return JSON.parse(await this.#run([...args, '--json'], () => {})) as Reply
  }

  async get<Reply>(path: string): Promise<Reply> {
    return (await (await this.#fetch(path)).json()) as Reply
  }

  check(condition: boolean, what: string): void {
    if (!condition) throw new RoostError('INTERNAL', `demo check failed: ${what}`)
  }

  /** Polls until a condition holds, or throws after `deadlineMs`. */
  async until(deadlineMs: number, what: string, condition: () => Promise<boolean>): Promise<void> {
    const endMs = performance.now() + deadlineMs
    while (!(await condition())) {
      this.check(performance.now() < endMs, `${what} within ${deadlineMs / 1000} s`)
      await sleep(POLL_MS, undefined, { signal: this.#tools.signal })
    }
  }

  #run(args: readonly string[], show: (line: string) => void): Promise<string> {
    const signal = AbortSignal.any([this.#tools.signal, AbortSignal.timeout(COMMAND_MS_MAX)])
    const child = spawn(process.execPath, [...process.execArgv, this.#tools.entry, ...args], {
      env: { ...this.#tools.env, ...compileCacheVariable(), ROOST_DEV_DIR: this.#dir },
      cwd: this.cwd,
      stdio: ['ignore', 'pipe', 'pipe'],
      signal,
    })
    let printed = ''
    let errors = ''
    let unfinished = ''
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      printed += text
      const lines = (unfinished + text).split('\n')
      unfinished = lines.pop()!
      for (const line of lines) show(line)
    })
    child.stderr.setEncoding('utf8').on('data', (text: string) => (errors += text))
    return new Promise((resolve, reject) => {
      child.on('error', (cause) => {
        if (this.#tools.signal.aborted) reject(new RoostError('CANCELLED', 'interrupted', { cause }))
        else if (!signal.aborted) reject(cause)
        else
          reject(
            new RoostError('TIMEOUT', `\`roost ${args.join(' ')}\` took more than ${COMMAND_MS_MAX} ms`, { cause }),
          )
      })
      child.on('close', (status) => {
        if (unfinished) show(unfinished)
        if (status === 0) resolve(printed)
        else
          reject(
            new RoostError(
              'INTERNAL',
              `\`roost ${args.join(' ')}\` exited with status ${status}: ${errors.trim() || 'no error message'}`,
            ),
          )
      })
    })
  }
}
