import type { ChildProcess } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { ENTRY } from './entry.ts'
import { Machine, until } from './machine.ts'
import { findFreePort } from './ports.ts'

const WAIT_MS_MAX = 120_000
/** The daemon's configuration, in the directory where commands run. */
export const CONFIG_FILE = 'node.yaml'

const configuration = ({ home, name }: GridNode, port: number): string => `
name: ${name}
user-name: user-${name}
listen: 127.0.0.1
port: ${port}
plugins:
  aem:
    { checkpoints: 1GiB, copies: 3, cores: 8, disk: 1GiB, images: ${home}/images, keep: 7d, lease: 10m,
      mail: 'cat >>${home}/mail', memoryBytes: 8000000000, preempt: false, users: false }
  xfs: { http: '127.0.0.1:0', port: 0, store: 1GiB }
software: [sh]
`

/** A machine whose daemon can be restarted with the same data directory and port. */
export class GridNode extends Machine {
  readonly name: string
  #daemon: ChildProcess | undefined

  constructor(name: string) {
    // Only the daemon gets settings. Commands start much faster if they have none to validate.
    super({ ROOST_LISTEN: '', ROOST_PORT: '', ROOST_API_PORT: '' })
    this.env['ROOST_SHARED_DIR'] = this.home
    this.name = name
    this.install(ENTRY)
  }

  async start(...flags: string[]): Promise<void> {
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
export async function startGrid(grid: Grid): Promise<void> {
  const [first, ...others] = grid
  await first.start()
  await Promise.all(others.map(async (node) => node.start('--join', (await first.json('invite')).ticket)))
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
