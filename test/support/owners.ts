import { execFileSync, spawnSync, type ChildProcess } from 'node:child_process'
import { readdirSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { packageDirectories } from '../../scripts/build/vendor.ts'
import { isBuilt } from './entry.ts'
import { Machine, until } from './machine.ts'
import { stablePort } from './machines.ts'

const ROOT = join(import.meta.dirname, '../..')
const USERS_MAX = 32
/** Far above real accounts and the uids that root daemons give to jobs, and different for each test process. */
const FIRST_UID = 1_500_000_000 + process.pid * USERS_MAX

/** Whether this process is unable to run an `OwnersGrid`, which needs root, mount namespaces and the bundle. */
export const NO_OWNERS = !isBuilt || process.getuid?.() !== 0 || spawnSync('unshare', ['-m', 'true']).status !== 0

export interface OwnerOptions {
  /** The node's name. Default: `USER-pc`. */
  readonly node?: string
  /** Environment variables. */
  readonly settings?: Readonly<Record<string, string>>
  /** The configuration file. Default: none of the settings that other tests' machines get. */
  readonly config?: string
  /** A command prefix that runs as root, such as `ip netns exec NAME`. */
  readonly through?: readonly string[]
}

/** An ordinary Unix user with a private home, in which the installed CLI and daemon run. */
export class Owner extends Machine {
  readonly name: string
  readonly uid: number
  /** A command prefix that runs any program as this user. */
  readonly asUser: readonly string[]
  /** The node's id and process, once `OwnersGrid.start` has started its daemon. */
  id = ''
  daemon?: ChildProcess

  constructor(name: string, uid: number, installed: string, options: OwnerOptions) {
    // The accounts exist only in a private mount namespace, so the host's /etc/passwd stays unchanged.
    const asUser = [
      ...(options.through ?? []),
      ...['unshare', '-m', 'sh', '-c', 'mount --bind "$0" /etc/passwd && exec "$@"', join(installed, 'passwd')],
      ...['setpriv', `--reuid=${uid}`, `--regid=${uid}`, '--clear-groups'],
    ]
    const settings = {
      PATH: `${installed}:/usr/local/bin:/usr/bin:/bin:/usr/sbin`,
      USER: name,
      ROOST_NAME: options.node ?? `${name}-pc`,
      ...options.settings,
    }
    super(settings, asUser, join(installed, 'roost'))
    this.name = name
    this.uid = uid
    this.asUser = asUser
    this.configure(options.config ?? '{}\n')
  }

  override configure(yaml: string): void {
    this.write('.config/roost/config.yaml', yaml)
  }

  /** Writes a file below the home directory as this user, and returns its absolute path. */
  write(path: string, content: string | Uint8Array, mode = 0o644): string {
    const file = join(this.home, path)
    const created = mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, content, { mode })
    execFileSync('chown', [`${this.uid}:${this.uid}`, this.home])
    execFileSync('chown', ['-R', `${this.uid}:${this.uid}`, created ?? file])
    return file
  }
}

/** A grid of real daemons with default settings, each under its own Unix user. */
export class OwnersGrid {
  readonly owners: Owner[] = []
  /** A copy of the package that every user can read, which a checkout need not be. */
  readonly installed: string

  /** `checkout` must have been built. */
  constructor(checkout = ROOT) {
    this.installed = installPackage(checkout)
  }

  /** Creates a Unix user without a daemon. */
  async user(name: string, options: OwnerOptions = {}): Promise<Owner> {
    const settings = { ...(await stablePort()), ...options.settings }
    const owner = new Owner(name, FIRST_UID + this.owners.length, this.installed, { ...options, settings })
    this.owners.push(owner)
    const entry = `${name}:x:${owner.uid}:${owner.uid}::${owner.home}:/bin/sh\n`
    writeFileSync(join(this.installed, 'passwd'), entry, { flag: 'a' })
    return owner
  }

  /** Creates a user and starts their daemon. The first founds the grid, and a running one invites each later one. */
  async add(name: string, options: OwnerOptions & { readonly invite?: readonly string[] } = {}): Promise<Owner> {
    const ticket = (await this.running()[0]?.json('invite', ...(options.invite ?? [])))?.ticket
    const owner = await this.user(name, options)
    await this.start(owner, ...(ticket ? ['--join', ticket] : []))
    return owner
  }

  /** Starts or restarts a daemon with `roost up ARGS`, and waits until it and all running daemons see each other. */
  async start(owner: Owner, ...args: string[]): Promise<void> {
    owner.daemon = await owner.up(...args)
    owner.id = (await owner.ask('/status')).id
    await this.untilAll('all daemons see each other', async (each) => {
      const { nodes } = await each.ask('/nodes')
      return this.running().every(({ id }) => nodes.some((node: any) => node.id === id && node.state === 'alive'))
    })
  }

  running(): Owner[] {
    return this.owners.filter(({ daemon }) => daemon?.exitCode === null && daemon.signalCode === null)
  }

  /** Waits until a condition holds on every running daemon. Use it after each change that spreads by gossip. */
  async untilAll(what: string, holds: (owner: Owner) => Promise<boolean>): Promise<void> {
    for (const owner of this.running()) await until(`${what} (asking ${owner.name})`, () => holds(owner))
  }

  /** Kills an owner's daemon and all of its jobs. */
  async cutPower(owner: Owner): Promise<void> {
    // A process can fork between the scan and the signal.
    await until(`${owner.name} has no processes`, () => killProcessesOf(owner.uid) === 0)
  }

  async end(): Promise<void> {
    for (const owner of this.owners) {
      await this.cutPower(owner)
      await owner.end()
    }
    rmSync(this.installed, { recursive: true, force: true })
  }
}

/** Copies the built package and its runtime dependencies to a new directory. */
function installPackage(cwd: string): string {
  const dir = mkdtempSync(join(tmpdir(), 'roost-installed-'))
  execFileSync('cp', ['-R', '--parents', 'roost', 'package.json', 'dist', ...packageDirectories(), dir], { cwd })
  execFileSync('cp', [process.execPath, '/etc/passwd', dir])
  mkdirSync(join(dir, 'node_modules/.bin'))
  symlinkSync('../../node', join(dir, 'node_modules/.bin/node'))
  execFileSync('chmod', ['-R', 'a+rX', dir])
  return dir
}

/**
 * Kills the jobs and detached daemons that a test user left, and returns their number. Only its grid has started
 * processes under that uid.
 */
function killProcessesOf(uid: number): number {
  let count = 0
  for (const pid of readdirSync('/proc').map(Number).filter(Number.isInteger)) {
    try {
      const status = readFileSync(`/proc/${pid}/status`, 'utf8')
      if (!status.includes(`\nUid:\t${uid}\t`)) continue
      process.kill(pid, 'SIGKILL')
      // A container's first process may never reap zombies.
      if (!status.includes('\nState:\tZ')) count++
    } catch {
      // The process has already exited.
    }
  }
  return count
}
