import { spawnSync, type ChildProcess } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { listVolumeMounts } from '../../lib/common/index.ts'
import { Machine, until } from '../support/machine.ts'
import { findFreePort } from '../support/ports.ts'
import type { Build } from './release.ts'

const WAIT_MS_MAX = 120_000
/** The daemon's configuration, in the directory where commands run. */
export const CONFIG_FILE = 'node.yaml'

/** Uses every released plugin setting except `aem.batch`, which needs a cluster and has its own test. */
const configuration = ({ home, name, store }: GridNode, port: number): string => `
name: ${name}
user-name: user-${name}
listen: 127.0.0.1
port: ${port}
plugins:
  aem:
    { checkpoints: 1GiB, copies: 3, cores: 8, disk: 1GiB, images: ${home}/images, keep: 7d, lease: 10m,
      mail: 'cat >>${home}/mail', memoryBytes: 8000000000, preempt: false, users: false }
  xfs: { http: '127.0.0.1:0', port: 0, store: ${store} }
software: [sh]
`

/** A machine whose daemon can be restarted as another version, with the same data directory and port. */
export class GridNode extends Machine {
  readonly name: string
  /** The capacity of its object store. */
  readonly store: string
  #daemon: ChildProcess | undefined

  constructor(name: string, store = '1GiB') {
    // Only the daemon gets settings. Commands start much faster if they have none to validate.
    super({ ROOST_LISTEN: '', ROOST_PORT: '', ROOST_API_PORT: '' })
    this.env['ROOST_SHARED_DIR'] = this.home
    this.name = name
    this.store = store
  }

  async start(build: Build, ...flags: string[]): Promise<void> {
    this.install(build.entry)
    if (!this.#daemon) this.write(CONFIG_FILE, configuration(this, await findFreePort()))
    this.#daemon = await this.up('--config', CONFIG_FILE, '--listen', '127.0.0.1', ...flags)
  }

  stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    return this.kill(this.#daemon!, signal)
  }

  /** Runs a command line whose arguments contain no spaces, and returns its output. Throws if it fails. */
  async text(line: string, stdin = ''): Promise<string> {
    const { status, stdout, stderr } = await this.runWith({ stdin }, ...line.split(' '))
    if (status !== 0) throw new Error(`\`roost ${line}\` on ${this.name} exited with ${status}: ${stderr || stdout}`)
    return stdout
  }

  /** Runs command lines in turn, as `text` does but with `--json`, and returns what the last one prints. */
  async runAll(...lines: string[]): Promise<any> {
    let output = ''
    for (const line of lines) output = await this.text(`--json ${line}`)
    return output === '' ? undefined : JSON.parse(output)
  }

  /** Mounts a volume on a new directory. Disposing of the mount kills its process, unless that has ended. */
  async mount(volume: string): Promise<Disposable & { readonly directory: string }> {
    const directory = mkdtempSync(join(this.home, 'mount-'))
    const { pid } = await this.runAll(`fs mount ${volume} ${directory} --timeout 2min`)
    const remove = (): void => {
      if (!listVolumeMounts().some((mount) => mount.directory === directory)) return
      if (existsSync(`/proc/${pid}`)) process.kill(pid, 'SIGKILL')
      spawnSync('fusermount3', ['-uz', directory])
    }
    return { directory, [Symbol.dispose]: remove }
  }

  /** Writes a file into the directory where commands run. */
  write(name: string, content: string): void {
    mkdirSync(dirname(join(this.home, name)), { recursive: true })
    writeFileSync(join(this.home, name), content)
  }

  /** Reads a file from the directory where commands run. A missing file reads as empty. */
  read(name: string): string {
    return existsSync(join(this.home, name)) ? readFileSync(join(this.home, name), 'utf8') : ''
  }

  /** Returns a shell loop that ends when the test writes the file `name`, or removes this machine. */
  loopUntil(name: string): string {
    return `while [ -d ${this.home} ] && [ ! -e ${this.home}/${name} ]; do sleep 0.3; done`
  }

  /** Writes a job description to a file, submits it and returns the job's id. */
  async submit(description: object, file: string = `${crypto.randomUUID()}.yaml`): Promise<string> {
    this.write(file, JSON.stringify(description))
    return (await this.json('submit', file)).id
  }

  /** Waits until a job is in a state, or satisfies a predicate. */
  async waitForJob(id: string, wanted: string | ((job: any) => boolean)): Promise<void> {
    let job: any
    const isReached = async (): Promise<boolean> => {
      job = await this.ask(`/aem/jobs/${id}`).catch(String)
      return job.id === id && (typeof wanted === 'string' ? job.state === wanted : wanted(job))
    }
    await until(String(wanted), isReached, WAIT_MS_MAX).catch((cause: unknown) => {
      throw new Error(`on ${this.name}, a job did not reach ${String(wanted)}: ${JSON.stringify(job)}`, { cause })
    })
  }
}

export type Grid = readonly [GridNode, GridNode, GridNode]

/** Creates the machines n1, n2 and n3, without starting their daemons. */
export function createGrid(): Grid {
  return [new GridNode('n1'), new GridNode('n2'), new GridNode('n3')]
}

/** Starts a new grid on the first machine and joins the others to it. */
export async function startGrid(grid: Grid, build: Build): Promise<void> {
  const [first, ...others] = grid
  await first.start(build)
  await Promise.all(others.map(async (node) => node.start(build, '--join', (await first.json('invite')).ticket)))
  await waitForMembers(grid)
}

/**
 * Waits until every node sees all nodes alive and finds their stores. A node announces itself before its plugins start,
 * and its store only in a later descriptor.
 */
export async function waitForMembers(grid: Grid): Promise<void> {
  const count = grid.length
  for (const node of grid)
    await until(
      `${node.name} sees all nodes and their stores`,
      async () =>
        (await node.ask('/status')).nodes.alive === count &&
        (await node.ask('/find', { where: 'FreeStore > 0', count })).nodes.length === count,
      WAIT_MS_MAX,
    )
}

/** Kills the daemons and removes their directories. */
export async function removeGrid(grid: Grid): Promise<void> {
  await Promise.all(grid.map((node) => node.end()))
}

/** A fleet profile with a label, a value, a file, an action, and a rule that runs it while `Broken` is set. */
export const PROFILE = JSON.stringify({
  labels: { Rack: 4 },
  values: { server: 'files-1' },
  files: { '~/motd': { content: 'welcome' } },
  actions: { greet: { command: 'echo hello' } },
  rules: { mend: { when: 'Broken == true', for: '0s', run: 'greet', drain: false, cooldown: '1h' } },
})

/** A policy that forbids only volumes named `forbidden`. */
export const POLICY = 'forbid (principal, action == Action::"fs.make", resource == Volume::"forbidden");\n'

/**
 * Waits until a node reaches a volume's write quorum. Daemons cache the list of stores, so
 * they take some seconds to use a restarted one again.
 */
export function waitForStores(node: GridNode, volume: string): Promise<void> {
  const probe = { stdin: String(performance.now()).repeat(20_000) }
  const canWrite = async (): Promise<boolean> =>
    (await node.runWith(probe, 'fs', 'put', '-', `${volume}:/probe-${node.name}`)).status === 0
  return until(`${node.name} reaches the write quorum`, canWrite, WAIT_MS_MAX)
}

/** Returns a predicate for `waitForJob` that holds once the given attempt runs. */
export function isRunningAttempt(attempt: number): (job: { state: string; attempt: number }) => boolean {
  return (job) => job.state === 'running' && job.attempt >= attempt
}
