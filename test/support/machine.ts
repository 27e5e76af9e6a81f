import { spawn, type ChildProcess } from 'node:child_process'
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { socketFetch } from '../../node/client/index.ts'
import { SOCKET_NAME } from '../../node/data/index.ts'

/** Command timeout, so that a hung command fails its test instead of blocking the whole run. */
const COMMAND_MS_MAX = 90_000
/** A daemon normally starts in 1 to 2 s, but concurrent starts on a busy machine take much longer. */
const START_MS_MAX = 90_000

export interface Outcome {
  readonly status: number | null
  readonly stdout: string
  readonly stderr: string
}

/** The configuration for a machine on which other members' jobs must reach the test's own files, processes or ports. */
export const NO_ISOLATION = 'plugins:\n  aem: { users: false }\n'

export const LAUNCHER = join(import.meta.dirname, '../../roost')

/**
 * A test machine: a temporary home with its own data, user and configuration directories, in which the real CLI and
 * daemon run on loopback.
 */
export class Machine {
  readonly home: string
  readonly env: NodeJS.ProcessEnv
  /** Daemon log lines that report uncaught errors. Each one indicates a bug. */
  readonly uncaught: string[] = []
  readonly #daemons = new Set<ChildProcess>()

  #command: readonly string[]

  /** `through` is a command prefix, such as `ip netns exec NAME`, under which all commands run. */
  constructor(settings: Readonly<Record<string, string>> = {}, through: readonly string[] = [], launcher = LAUNCHER) {
    this.#command = [...through, launcher]
    this.home = mkdtempSync(join(tmpdir(), 'roost-test-'))
    this.env = {
      PATH: process.env['PATH'],
      HOME: this.home,
      ROOST_BUILT: process.env['ROOST_BUILT'],
      ROOST_DATA: join(this.home, 'data'),
      ROOST_LISTEN: '127.0.0.1',
      ROOST_PORT: '0',
      DBUS_SYSTEM_BUS_ADDRESS: '',
      // Nothing is guessed from this host's hardware or uptime.
      ROOST_SIGNS_DIR: '/dev/null',
      ROOST_NAT64: 'off',
      ROOST_API_PORT: '0',
      // Tests keep all cores busy, which would starve jobs of low priority.
      ROOST_DEDICATED: 'true',
      ...(process.env['ROOST_TEST_DELAY_MS'] && { NODE_OPTIONS: process.env['NODE_OPTIONS'] }),
      ...(process.env['ROOST_TEST_SOFTWARE'] && { ROOST_SOFTWARE: process.env['ROOST_TEST_SOFTWARE'] }),
      ...settings,
    }
  }

  /** Runs later commands and daemons with another version of roost. A running daemon is not affected. */
  install(entry: string): void {
    this.#command = [process.execPath, entry]
  }

  get dataDir(): string {
    return this.env['ROOST_DATA']!
  }

  /** The directory that holds the user's key and certificates. */
  get userDir(): string {
    return join(this.home, '.config', 'roost')
  }

  /** Writes the configuration file. */
  configure(yaml: string): void {
    mkdirSync(this.userDir, { recursive: true })
    writeFileSync(join(this.userDir, 'config.yaml'), yaml)
  }

  /** Runs a roost command and waits for it to exit. */
  run(...args: string[]): Promise<Outcome> {
    return this.runWith({}, ...args)
  }

  runWith(
    options: { cwd?: string; stdin?: string; onSpawn?: (child: ChildProcess) => void },
    ...args: string[]
  ): Promise<Outcome> {
    return new Promise((resolve, reject) => {
      const [program, ...before] = this.#command
      const child = spawn(program!, [...before, ...args], {
        env: this.env,
        cwd: options.cwd ?? this.home,
        stdio: 'pipe',
        timeout: COMMAND_MS_MAX,
        killSignal: 'SIGKILL',
      })
      let stdout = ''
      let stderr = ''
      child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text))
      child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text))
      child.once('error', reject)
      child.once('close', (status) => resolve({ status, stdout, stderr }))
      child.stdin.on('error', () => {})
      child.stdin.end(options.stdin ?? '')
      options.onSpawn?.(child)
    })
  }

  /** Runs a command with `--json` and parses its output. Throws with the command's stderr if it fails. */
  async json(...args: string[]): Promise<any> {
    const { status, stdout, stderr } = await this.run('--json', ...args)
    if (status !== 0) throw new Error(`roost ${args.join(' ')} exited with status ${status}: ${stderr}`)
    return JSON.parse(stdout)
  }

  /** Calls a JSON route over the daemon's socket, with POST if there is a body. Cheap enough for polling. */
  async ask(path: string, body?: unknown): Promise<any> {
    const fetch = socketFetch(join(this.dataDir, SOCKET_NAME), {
      signal: AbortSignal.timeout(COMMAND_MS_MAX),
      unreachableHint: '',
    })
    const headers = { 'content-type': 'application/json' }
    const init = body === undefined ? undefined : { method: 'POST', headers, body: JSON.stringify(body) }
    return (await fetch(path, init)).json()
  }

  /** Waits until the daemon counts exactly this many live nodes, and suspects none. */
  untilAlive(count: number): Promise<void> {
    return until(`exactly ${count} nodes are alive`, async () => {
      const { alive, suspect } = (await this.ask('/status')).nodes
      return alive === count && suspect === 0
    })
  }

  /** Waits until a job's log has three replicas. A node stores its first jobs alone if creating the log is slow. */
  untilReplicated(id: string): Promise<void> {
    return until(`job ${id} has three replicas`, async () => (await this.ask(`/aem/jobs/${id}`)).copies === 3)
  }

  /** Starts the daemon as a child process and waits until it is ready. */
  async up(...args: string[]): Promise<ChildProcess> {
    const [program, ...before] = this.#command
    const child = spawn(program!, [...before, 'up', ...args], {
      env: this.env,
      cwd: this.home,
      stdio: ['ignore', 'ignore', 'pipe'],
    })
    this.#daemons.add(child)
    let log = ''
    createInterface(child.stderr!).on('line', (line) => {
      if (line.includes('uncaught error')) this.uncaught.push(line)
      log = `${log}${line}\n`.slice(-20_000)
    })
    const ended = new Promise<never>((_, reject) =>
      child.once('close', (status) => reject(new Error(`the daemon exited with status ${status}:\n${log}`))),
    )
    ended.catch(() => {})
    await Promise.race([this.#ready(), ended])
    return child
  }

  /** Signals a daemon started by `up` and waits for it to exit. */
  async kill(daemon: ChildProcess, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    if (daemon.exitCode !== null || daemon.signalCode !== null) return
    const gone = new Promise((resolve) => daemon.once('exit', resolve))
    daemon.kill(signal)
    await gone
    this.#daemons.delete(daemon)
  }

  async end(): Promise<void> {
    for (const daemon of this.#daemons) await this.kill(daemon)
    // A job that outlives its daemon may still be writing there.
    await rm(this.home, { recursive: true, force: true, maxRetries: 10 })
  }

  async #ready(): Promise<void> {
    await until(
      'the daemon responds',
      async () => {
        try {
          await this.ask('/status')
          return true
        } catch {
          return false
        }
      },
      START_MS_MAX,
    )
  }
}

/** Matches the codes of errors that a grid returns while it starts or recovers. */
const TRANSIENT = /\b(\w+_UNREACHABLE|CALL_TIMEOUT|CONNECTION_LOST|BUSY)\b/

/**
 * Polls a condition every 100 ms, for cases with no event to wait for. Throws after `limitMs`. A condition that cannot
 * reach part of the grid does not hold yet; any other error ends the wait.
 */
export async function until(what: string, holds: () => Promise<boolean> | boolean, limitMs = 60_000): Promise<void> {
  const deadlineMs = performance.now() + limitMs
  for (;;) {
    let cause: unknown
    try {
      if (await holds()) return
    } catch (thrown) {
      const { name, code, message } = thrown as NodeJS.ErrnoException
      if (name === 'AssertionError' || !TRANSIENT.test(code ?? message)) throw thrown
      cause = thrown
    }
    if (performance.now() > deadlineMs)
      throw new Error(`timed out after ${limitMs / 1000} s waiting until ${what}`, { cause })
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
}
