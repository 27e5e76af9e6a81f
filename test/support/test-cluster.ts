import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findProgram } from '../../aem/execution/system/programs.ts'

/** A cluster on this machine, run by a real batch system that the test starts and ends. Its programs find it from this process on, and what it starts. */
export interface TestCluster {
  /** As the configuration calls it. */
  readonly system: string
  /** What belongs to it alone, and goes with it. */
  readonly directory: string
  start(): Promise<void>
  /** While it is closed no job begins where units go. */
  open(isOpen: boolean): void
  /** How its jobs stand whose names begin so, ended ones included. */
  jobsOf(beginning: string): readonly JobPhase[]
  /** Cancels all its jobs. */
  clear(): void
  /** `forgetful`: it has lost all jobs. */
  startController(options?: { readonly forgetful?: boolean }): Promise<void>
  stopController(): Promise<void>
  /** Also after a start that failed halfway. */
  stop(): Promise<void>
}

export type JobPhase = 'waits' | 'runs' | 'ended'

/** The daemons of a batch system, without whatever starts them on other machines. Each ends by its own process id. */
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

/** Where a cluster is to lie, once it is started. */
export function placeFor(system: string): string {
  return join(tmpdir(), `roost-${system}-${randomBytes(4).toString('hex')}`)
}

/** What is missing for a batch system that needs these programs, and to be started by root; undefined where nothing is. */
export function lackOf(programs: readonly string[]): string | undefined {
  if (process.getuid?.() !== 0) return 'its daemons run units as root alone'
  const missing = programs.find((program) => findProgram(program) === undefined)
  return missing && `${missing} is missing`
}

/** What one of the programs of a batch system prints. */
export function ask(program: string, ...words: string[]): string {
  return execFileSync(program, words, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
}

/** Whether a program prints such a thing; those that fail have nothing to tell. */
export function says(pattern: RegExp, program: string, ...words: string[]): boolean {
  try {
    return pattern.test(ask(program, ...words))
  } catch {
    return false
  }
}

/** Of loopback. Somebody else may take one before it is used, but the system gives them out in turn. */
export async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const ports = servers.map((server) => (server.address() as AddressInfo).port)
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))))
  return ports
}
