import { spawn, type ChildProcess } from 'node:child_process'
import { closeSync, existsSync, mkdirSync, openSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorFromRecord, RoostError } from '../../overlay/index.ts'
import type { Status } from '../api/index.ts'
import { LOG_NAME, SOCKET_NAME } from '../data/index.ts'
import { socketFetch } from './socket-fetch.ts'

export interface StartOptions {
  /** The path of roost's entry script. */
  readonly entry: string
  /** The flags for `roost up`, except `--data` and `--detach`. */
  readonly args: readonly string[]
  readonly env: NodeJS.ProcessEnv
  readonly dataDir: string
  /** Aborts the wait and terminates the daemon. */
  readonly signal: AbortSignal
}

export interface StartedDaemon {
  readonly pid: number
  readonly status: Status
  /** Set if the daemon did not have to be started. */
  readonly wasRunning?: boolean
}

/**
 * How long a daemon may take to create keys, join and listen. This usually takes under 2 s, but up to a minute with 40
 * daemons on a busy machine.
 */
const READY_MS_MAX = 180_000

/** The interval between readiness checks. */
const POLL_MS = 25

/**
 * The size of each semi-space of V8's young generation, in MiB. By default they grow to 32 during start-up and stay
 * resident. Smaller ones are collected more often: at 4, a saturated daemon needs 25% more CPU.
 */
const SEMI_SPACE_MIB_MAX = 8

/**
 * How far the heap may grow beyond live data before a collection. V8 allows 300% on a large machine, whose memory is
 * meant for jobs.
 */
const HEAP_GROWTH_PERCENT = 30

/**
 * The V8 flags of a detached daemon. Keep them in sync with the `roost` script, which sets them for a foreground
 * daemon.
 */
export const DAEMON_NODE_FLAGS = [
  `--max-semi-space-size=${SEMI_SPACE_MIB_MAX}`,
  `--heap-growing-percent=${HEAP_GROWTH_PERCENT}`,
  // Parallel scavenging does not help a small young generation, and stalls if many processes share few cores. Marking
  // stays parallel, because a busy daemon accumulates 100 MB of young garbage while it marks on one thread.
  '--no-parallel-scavenge',
]

/** Limits glibc's per-thread arenas, which otherwise retain about 25 MB of freed memory after a burst. */
const DAEMON_ENV = { MALLOC_ARENA_MAX: '2' }

/**
 * Starts a daemon in a new session, so that it outlives this process and its terminal, and resolves once it is ready.
 * Rethrows the daemon's start-up error, or throws `DAEMON_START_FAILED` if it reported none.
 */
export async function startDaemon(options: StartOptions): Promise<StartedDaemon> {
  const logFile = join(options.dataDir, LOG_NAME)
  const log = openLog(options.dataDir, logFile)
  // The larger young generation that the `roost` script gives commands would stay resident in a daemon.
  const inherited = process.execArgv.filter((flag) => !flag.startsWith('--min-semi-space-size'))
  const child = spawn(
    process.execPath,
    [...inherited, ...DAEMON_NODE_FLAGS, options.entry, 'up', '--data', options.dataDir, ...options.args],
    { detached: true, stdio: ['ignore', log, log, 'ipc'], env: { ...DAEMON_ENV, ...options.env }, cwd: '/' },
  )
  closeSync(log)
  try {
    return await ready(child, options, logFile)
  } catch (error) {
    if (child.exitCode === null) child.kill('SIGTERM')
    throw error
  } finally {
    child.removeAllListeners()
    if (child.connected) child.disconnect()
    child.unref()
  }
}

/** Returns one message for each plugin that failed to start. */
export function describeFailedPlugins({ plugins }: Status): string[] {
  return plugins
    .filter(({ state }) => state === 'failed')
    .map(({ name, error, hint }) => `plugin ${name} failed to start: ${error}${hint ? `; ${hint}` : ''}`)
}

/** Polls until the daemon responds. If it fails to start, `roost up` sends the error over the IPC channel. */
async function ready(child: ChildProcess, options: StartOptions, logFile: string): Promise<StartedDaemon> {
  let failure: RoostError | undefined
  let hasEnded = false
  child.on('message', (message) => (failure ??= errorFromRecord(message)))
  child.on('error', (cause) => {
    failure ??= new RoostError('DAEMON_START_FAILED', `cannot run ${process.execPath}: ${cause.message}`, { cause })
    hasEnded = true
  })
  // Unlike `exit`, `close` fires after all IPC messages have been delivered.
  child.on('close', () => (hasEnded = true))

  const hint = `see the daemon's log: ${logFile}`
  const deadlineMs = performance.now() + READY_MS_MAX
  while (!hasEnded) {
    const status = await fetchStatus(options)
    if (status?.pid === child.pid && status) return { pid: status.pid, status }
    if (options.signal.aborted) throw new RoostError('CANCELLED', 'interrupted before the daemon was ready')
    if (performance.now() > deadlineMs)
      throw new RoostError('DAEMON_START_FAILED', `the daemon was not ready after ${READY_MS_MAX / 1000} s`, { hint })
    await sleep(POLL_MS)
  }
  throw failure ?? new RoostError('DAEMON_START_FAILED', 'the daemon exited before it was ready', { hint })
}

async function fetchStatus({ dataDir, signal }: StartOptions): Promise<Status | undefined> {
  try {
    const response = await socketFetch(join(dataDir, SOCKET_NAME), { signal, unreachableHint: '' })('/status')
    return (await response.json()) as Status
  } catch {
    return undefined
  }
}

function openLog(dataDir: string, logFile: string): number {
  makeDataDir(dataDir)
  try {
    return openSync(logFile, 'a', 0o600)
  } catch (cause) {
    throw unwritable(dataDir, cause)
  }
}

/** Creates the data directory with mode 0700 if it is missing. Throws `DIRECTORY_UNWRITABLE`. */
export function makeDataDir(dataDir: string): void {
  try {
    makeDirectory(dataDir)
  } catch (cause) {
    throw unwritable(dataDir, cause)
  }
}

/** Creates a directory and its parents. The recursive `mkdir` of Node.js hangs on file systems such as /proc. */
function makeDirectory(dir: string): void {
  if (existsSync(dir)) return
  if (!existsSync(dirname(dir))) makeDirectory(dirname(dir))
  try {
    mkdirSync(dir, { mode: 0o700 })
  } catch (error) {
    // A concurrent command may have created it.
    if (!existsSync(dir)) throw error
  }
}

function unwritable(dataDir: string, cause: unknown): RoostError {
  return new RoostError('DIRECTORY_UNWRITABLE', `cannot write to ${dataDir}: ${(cause as Error).message}`, { cause })
}
