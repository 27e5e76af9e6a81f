import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findProgram } from '../../aem/execution/system/programs.ts'
import { findFreePort } from './ports.ts'

/**
 * A local cluster of a real batch system, started and stopped by the test. It sets environment variables so that the
 * batch system's commands work in this process and its children.
 */
export interface TestCluster {
  /** The batch system's name in roost's configuration. */
  readonly system: string
  /** The cluster's private directory, which is removed when it stops. */
  readonly directory: string
  start(): Promise<void>
  /** Enables or disables the queue that units are submitted to. No job starts while it is disabled. */
  open(isOpen: boolean): void
  /** Returns the phases of all jobs whose names have the given prefix, including finished jobs. */
  jobsOf(beginning: string): readonly JobPhase[]
  /** Cancels all jobs in the cluster. */
  clear(): void
  /** Starts the batch system's controller. With `forgetful`, it starts without its previous jobs. */
  startController(options?: { readonly forgetful?: boolean }): Promise<void>
  stopController(): Promise<void>
  /** Stops the cluster. Safe to call after a failed start. */
  stop(): Promise<void>
}

export type JobPhase = 'waits' | 'runs' | 'ended'

/** Runs a batch system's daemons as child processes, without an init system, and stops them by process id. */
export class ClusterDaemons {
  readonly #daemons = new Map<string, ChildProcess>()

  run(name: string, words: readonly string[], program = name): void {
    const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` }
    this.#daemons.set(name, spawn(program, words, { env, stdio: 'ignore' }))
  }

  async end(name: string, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const daemon = this.#daemons.get(name)
    if (daemon === undefined || daemon.exitCode !== null || daemon.signalCode !== null) return
    daemon.kill(signal)
    await once(daemon, 'exit')
  }
}

/** Returns a unique path for a cluster's directory, without creating it. */
export function clusterDirectory(system: string): string {
  return join(tmpdir(), `roost-${system}-${randomBytes(4).toString('hex')}`)
}

/** Returns why a batch system that needs root and these programs cannot run here, or undefined if it can. */
export function whyUnavailable(programs: readonly string[]): string | undefined {
  if (process.getuid?.() !== 0) return 'the batch system must run as root'
  const missing = programs.find((program) => findProgram(program) === undefined)
  return missing && `${missing} is not installed`
}

/** Runs a batch system command and returns its standard output. */
export function ask(program: string, ...words: string[]): string {
  return execFileSync(program, words, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
}

/** Returns whether a command succeeds and its output matches `pattern`. */
export function outputMatches(pattern: RegExp, program: string, ...words: string[]): boolean {
  try {
    return pattern.test(ask(program, ...words))
  } catch {
    return false
  }
}

/** Returns unused loopback ports. */
export function freePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, findFreePort))
}
