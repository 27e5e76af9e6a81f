import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Writable } from 'node:stream'
import { metricsOf } from '../../bench/support/grid.ts'
import type { Plain } from '../../overlay/index.ts'
import type { CommandContext, Fetch } from '../../overlay/contract/index.ts'
import { encodeStatement } from '../../aem/client/statement.ts'
import { SUBMISSION_FORMAT } from '../../aem/protocol/index.ts'
import { createOutput } from '../../node/cli/output.ts'
import { keyringOf, signAsUser, socketFetch } from '../../node/client/index.ts'
import { SOCKET_NAME } from '../../node/data/index.ts'
import {
  killDaemon,
  readGrid,
  replaceDaemon,
  restartDaemon,
  startGrid,
  stopGrid,
  type DevDaemon,
  type DevTools,
} from '../../node/dev/index.ts'
import { ENTRY } from './entry.ts'
import { installNotes, NOTES_PACKAGE } from './notes-grid.ts'
import type { FindReply, NodeReport, Status } from '../../node/api/index.ts'
import { until } from './machine.ts'

/** Timeout for one request to a daemon. */
const ASK_MS_MAX = 30_000
/** Timeout for a job. Allows for a restart after its node is killed and its lease expires. */
const JOB_MS_MAX = 120_000
const COMMAND_MS_MAX = 60_000

/** A grid of real daemons on loopback, for fault injection scripts and their tests. Daemons are numbered from 1. */
export class LiveGrid {
  readonly dir: string
  readonly #home: string
  readonly #tools: DevTools

  /** Starts `count` daemons, by default of two members. `options.notes` adds the notes plugin. */
  static async start(
    count: number,
    say: (line: string) => void,
    options: {
      readonly notes?: boolean
      readonly copies?: number
      readonly members?: number
      readonly discovery?: object
    } = {},
  ): Promise<LiveGrid> {
    const home = mkdtempSync(join(tmpdir(), 'roost-live-'))
    if (options.notes) installNotes(home)
    const plugins = {
      ...(options.notes && { [NOTES_PACKAGE]: {} }),
      ...(options.copies !== undefined && { aem: { copies: options.copies } }),
    }
    const grid = new LiveGrid(home, {
      settings: { plugins, ...(options.discovery && { discovery: options.discovery }) },
      progress: say,
    })
    try {
      await startGrid(grid.dir, count, grid.#tools, Math.min(count, options.members ?? 2))
      return grid
    } catch (thrown) {
      rmSync(home, { recursive: true, force: true })
      throw thrown
    }
  }

  private constructor(home: string, tools: Pick<DevTools, 'settings' | 'progress'>) {
    this.#home = home
    this.dir = join(home, 'grid')
    this.#tools = {
      entry: ENTRY,
      env: { ...process.env, ROOST_DEDICATED: 'true' },
      signal: new AbortController().signal,
      ...tools,
    }
  }

  /** Waits until the running daemons (default: all) find each other's stores. An earlier write may get too few replicas. */
  async waitForStores(running?: readonly number[]): Promise<void> {
    const daemons = (await this.daemons()).filter(({ number }) => running?.includes(number) ?? true)
    for (const { number } of daemons)
      await until(`daemon ${number} finds all stores`, async () => {
        const { nodes } = await this.find(number, 'FreeStore > 0', daemons.length)
        return nodes.length === daemons.length
      })
  }

  async daemons(): Promise<readonly DevDaemon[]> {
    return (await readGrid(this.dir))!.daemons
  }

  /** Returns an HTTP client for a daemon's Unix socket. */
  fetchOf(number: number): Fetch {
    const options = { signal: AbortSignal.timeout(ASK_MS_MAX), unreachableHint: '' }
    return socketFetch(join(this.dir, String(number), SOCKET_NAME), options)
  }

  /** Runs a command in this process against a daemon, as the grid's user. Returns its JSON output, if any. */
  async command(
    number: number,
    run: (context: CommandContext) => Promise<unknown>,
    signal = AbortSignal.timeout(COMMAND_MS_MAX),
  ): Promise<any> {
    let text = ''
    const stdout = new Writable({ write: (bytes, _encoding, done) => done(void (text += bytes)) })
    const fetch = this.fetchOf(number)
    await run({
      fetch,
      node: async () => (await this.status(number)).id,
      sign: (action, body) => signAsUser(join(this.dir, 'user'), fetch, { action, body }),
      keys: keyringOf(join(this.dir, 'user'), fetch),
      output: createOutput({ stdout, stderr: stdout }, { json: true }),
      last: { get: () => undefined, set: () => {} },
      signal,
      exit: (status) => {
        throw new Error(`exit ${status}`)
      },
    })
    return text === '' ? undefined : JSON.parse(text)
  }

  async status(number: number): Promise<Status> {
    return (await (await this.fetchOf(number)('/status')).json()) as Status
  }

  async nodes(number: number): Promise<readonly NodeReport[]> {
    return ((await (await this.fetchOf(number)('/nodes')).json()) as { nodes: NodeReport[] }).nodes
  }

  async find(number: number, where: string, count: number, timeoutMs = 10_000): Promise<FindReply> {
    const body = JSON.stringify({ where, count, timeoutMs })
    const headers = { 'content-type': 'application/json' }
    return (await (await this.fetchOf(number)('/find', { method: 'POST', headers, body })).json()) as FindReply
  }

  /** Submits a job (default: one unit of `true`) and resolves with its id once it is acknowledged. */
  async submit(number: number, description: Plain = { name: 'nothing', run: ['true'], nodes: 1 }): Promise<string> {
    const fetch = this.fetchOf(number)
    const { id: controller } = await this.status(number)
    const statement = await signAsUser(join(this.dir, 'user'), fetch, {
      action: 'job.submit',
      body: { format: SUBMISSION_FORMAT, controller, description, inputs: [] },
    })
    const form = new FormData()
    form.set('statement', new Blob([encodeStatement(statement)]))
    return ((await (await fetch('/aem/jobs', { method: 'POST', body: form })).json()) as { id: string }).id
  }

  /** Resolves with a job's last event, once it has ended. */
  async ended(number: number, job: string): Promise<{ readonly state: string; readonly reason: string }> {
    const events = await (
      await this.fetchOf(number)(`/aem/jobs/${job}/events?from=1&follow=true`, {
        signal: AbortSignal.timeout(JOB_MS_MAX),
      })
    ).text()
    return JSON.parse(events.trim().split('\n').at(-1)!) as { state: string; reason: string }
  }

  /** Returns a daemon's unlabelled metrics by name. */
  async metrics(number: number): Promise<ReadonlyMap<string, number>> {
    return metricsOf(this.fetchOf(number))
  }

  kill(number: number): Promise<DevDaemon> {
    return killDaemon(this.dir, number)
  }

  /** Restarts a daemon with its existing data, stopping it gracefully first if it is running. */
  restart(number: number): Promise<DevDaemon> {
    return restartDaemon(this.dir, number, this.#tools)
  }

  /** Replaces a daemon with a new one that has a different key. */
  replace(number: number): Promise<DevDaemon> {
    return replaceDaemon(this.dir, number, this.#tools)
  }

  async end(): Promise<void> {
    try {
      await stopGrid(this.dir, this.#tools)
    } finally {
      rmSync(this.#home, { recursive: true, force: true })
    }
  }
}
