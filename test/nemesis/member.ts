import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { socketFetch } from '../../node/client/index.ts'
import { LOG_NAME, SOCKET_NAME } from '../../node/data/index.ts'
import type { Fetch } from '../../overlay/contract/index.ts'
import { Machine } from '../support/machine.ts'
import { addressOf, type TestHost } from '../support/namespaces.ts'
import { quote, ShellPool, type ShellResult } from './shell.ts'

/** The loopback ports of a machine that the test can reach. */
export const PORTS = { s3: 7690, tunnel: 9000 } as const
/** Longer than the daemon's own timeouts, so that its errors are recorded. */
export const REQUEST_MS = 40_000
export const VOLUME = 'lab'
/** Makes room for all workloads on any host. */
const CONFIG = 'plugins:\n  aem: { cores: 4 }\n'

/** A member of the grid and their machine, which has its own network and mount table. */
export class Member {
  readonly name: string
  readonly host: TestHost
  readonly machine: Machine
  readonly fetch: Fetch
  /** The top of a built checkout. */
  readonly build: string
  /** False while a fault has stopped or paused the daemon. */
  isUp = false
  /** Where the shared volume is mounted, if it is. */
  mountPoint: string | undefined
  readonly #relay: ChildProcess
  readonly #shells: ShellPool
  #pid: number | undefined

  constructor(number: number, host: TestHost, build: string) {
    this.name = `m${number}`
    this.host = host
    this.build = build
    this.machine = new Machine({
      ROOST_NAME: this.name,
      ROOST_USER_NAME: `user${number}`,
      ROOST_LISTEN: addressOf(host),
      ROOST_BUILT: '1',
      ROOST_SOFTWARE: 'sh',
    })
    const { home, dataDir, env } = this.machine
    this.fetch = socketFetch(join(dataDir, SOCKET_NAME), { signal: new AbortController().signal, unreachableHint: '' })
    // `ip netns exec` would hide the cgroups.
    const enter = [`--net=/run/netns/${host.through.at(-1)}`, 'unshare', '--mount']
    const relay = [process.execPath, join(import.meta.dirname, 'relay.ts'), home, ...Object.values(PORTS).map(String)]
    this.#relay = spawn('nsenter', [...enter, ...relay], { stdio: ['pipe', 'pipe', 'inherit'] })
    this.#shells = new ShellPool(['nsenter', `--target=${this.#relay.pid}`, '--net', '--mount', 'env', '-C', home], env)
  }

  /** The process of the latest daemon. */
  get pid(): number {
    return this.#pid!
  }

  /** Waits until commands can run. */
  async boot(): Promise<void> {
    await once(this.#relay.stdout!, 'readable')
  }

  /** Starts the daemon. With a `typo` in its fleet profile's settings of a plugin, it runs although the command fails. */
  async start({ ticket, typo }: { readonly ticket?: string; readonly typo?: object } = {}): Promise<void> {
    this.machine.configure(CONFIG)
    const profile = join(this.machine.dataDir, 'plugins/fleet/resources/managed.json')
    if (typo) {
      mkdirSync(dirname(profile), { recursive: true })
      writeFileSync(profile, JSON.stringify({ settings: { plugins: typo } }))
    } else rmSync(profile, { force: true })
    const { status, text } = await this.trySh(ticket ? this.command('join', ticket) : this.command('up', '--detach'))
    if (typo ? !text.includes('PLUGIN_FAILED') : status !== 0)
      throw new Error(`${this.name} started with status ${status}: ${text}`)
    this.#pid = (await this.call('GET', '/status')).pid
    this.isUp = true
  }

  async stop(): Promise<void> {
    // Unlike `roost down`, this fails if the daemon has died.
    await this.call('GET', '/status')
    await this.roost('down')
    this.isUp = false
  }

  /** Signals the daemon. Throws if it has died. */
  signal(name: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT'): void {
    process.kill(this.#pid!, name)
    this.isUp = name === 'SIGCONT'
  }

  readLog(): string {
    const file = join(this.machine.dataDir, LOG_NAME)
    return existsSync(file) ? readFileSync(file, 'utf8') : ''
  }

  /** Mounts the shared volume. */
  async mount(): Promise<void> {
    const directory = join(this.machine.home, 'mount')
    await this.roost('fs', 'mount', VOLUME, directory)
    this.mountPoint = directory
  }

  /** Calls the JSON API, with a body of bytes, text or JSON. Throws the daemon's error. */
  async request(method: string, path: string, content?: unknown, more: Record<string, string> = {}): Promise<Buffer> {
    const isJson = typeof content === 'object' && !Buffer.isBuffer(content)
    const headers = { ...more, ...(isJson && { 'content-type': 'application/json' }) }
    const body = content === undefined ? null : Buffer.from(isJson ? JSON.stringify(content) : (content as string))
    const response = await this.fetch(`/v1${path}`, { method, headers, body, signal: AbortSignal.timeout(REQUEST_MS) })
    return Buffer.from(await response.arrayBuffer())
  }

  async call(method: string, path: string, content?: unknown): Promise<any> {
    return JSON.parse(String(await this.request(method, path, content)) || '{}')
  }

  /** Returns the options for an HTTP request to a loopback port of this machine. */
  connectionTo(port: number): { socketPath: string; agent: false; signal: AbortSignal } {
    return {
      socketPath: join(this.machine.home, `${port}.sock`),
      agent: false,
      signal: AbortSignal.timeout(REQUEST_MS),
    }
  }

  /** Returns a command line for the installed CLI. */
  command(...args: string[]): string {
    return [join(this.build, 'roost'), ...args].map(quote).join(' ')
  }

  roost(...args: string[]): Promise<string> {
    return this.sh(this.command(...args))
  }

  /** Runs a script in the mount, where it creates files that every member may write. */
  inMount(script: string): Promise<string> {
    return this.sh(`umask 0; cd ${this.mountPoint!}\n${script}`)
  }

  /** Runs a script in the home directory and returns its output. Throws if it fails. */
  async sh(script: string): Promise<string> {
    const { status, text } = await this.trySh(script)
    if (status !== 0) throw new Error(`exit ${status}: ${text.trim().slice(-500)}`)
    return text
  }

  trySh(script: string): Promise<ShellResult> {
    return this.#shells.run(script)
  }
}
