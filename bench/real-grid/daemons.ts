import type { ChildProcess } from 'node:child_process'
import { join } from 'node:path'
import { socketFetch } from '../../node/client/index.ts'
import { SOCKET_NAME } from '../../node/data/index.ts'
import type { FindReply, NodeReport } from '../../node/api/index.ts'
import type { Attributes } from '../../overlay/index.ts'
import { Machine } from '../../test/support/machine.ts'
import { metricsOf } from '../support/grid.ts'
import { DelayedNetwork } from './delayed-network.ts'
import { FIND_TIMEOUT_MS, whereOf, type Answer, type Trace, type TracedNode, type TracedQuery } from './trace.ts'

export interface Daemon {
  readonly index: number
  readonly node: TracedNode
  readonly machine: Machine
  readonly child: ChildProcess
}

const SLOW_TIME = import.meta.resolve('./slow-time.js')
const ENTRY = join(import.meta.dirname, '../../dist/roost.js')
/** Dozens of daemons share a few cores for a few minutes, which is too short for optimising compilers to pay off. */
const NODE = [
  process.execPath,
  '--no-opt',
  '--no-maglev',
  '--single-threaded-gc',
  '--max-semi-space-size=8',
  `--import=${SLOW_TIME}`,
]

/**
 * Real daemons, each in its own network namespace. Plugins are off, because they run searches of their own. Records
 * what is done to the daemons in a trace.
 */
export class Daemons {
  readonly up: Daemon[] = []
  readonly network: DelayedNetwork
  readonly #trace: Trace
  readonly #env: Readonly<Record<string, string>>
  readonly #machines: Machine[] = []
  readonly #startedMs = performance.now()
  /** The last metrics of the daemons that were killed. */
  readonly #lastMetrics: ReadonlyMap<string, number>[] = []
  #ticket: string | undefined

  private constructor(trace: Trace, slowdown: number, env: Readonly<Record<string, string>>) {
    this.#trace = trace
    this.#env = env
    this.network = new DelayedNetwork(trace.delayMs * slowdown)
  }

  /** Sets up the network. Time passes `slowdown` times as slowly for the daemons, and from now on for this process. */
  static async create(trace: Trace, slowdown: number): Promise<Daemons> {
    const env = { ROOST_SLOWDOWN: String(slowdown), ROOST_SLOWDOWN_SINCE: String(Date.now()) }
    Object.assign(process.env, env)
    await import(SLOW_TIME)
    return new Daemons(trace, slowdown, env)
  }

  get nowMs(): number {
    return performance.now() - this.#startedMs
  }

  /** Starts a daemon. The first one creates the grid, and the others join through it. */
  async add(labels: Attributes): Promise<void> {
    const index = this.#machines.length
    const { address, through } = this.network.add(index)
    const name = `n${index + 1}`
    const machine = new Machine({ ...this.#env, ROOST_NAME: name, ROOST_LISTEN: address }, [...through, ...NODE], ENTRY)
    this.#machines.push(machine)
    const { cellSize, layoutIntervalMs } = this.#trace.settings
    const discovery = { 'cell-size': cellSize, 'layout-interval': `${layoutIntervalMs}ms` }
    machine.configure(
      JSON.stringify({ labels, discovery, software: [], plugins: { aem: false, xfs: false, monitor: false } }),
    )
    const child = await machine.up(...(this.#ticket ? ['--join', this.#ticket] : []))
    const { nodes } = (await machine.ask('/nodes?scope=cell')) as { nodes: [NodeReport] }
    const [{ id, addresses, attributes, sinceMs }] = nodes
    const node = { id, name, addresses, attributes, joinedMs: this.nowMs - sinceMs }
    this.#trace.nodes.push(node)
    this.up.push({ index, node, machine, child })
    this.#ticket ??= (await machine.json('invite', '--uses', '250', '--role', 'node')).ticket
  }

  /** Kills a daemon as a power cut would, so that its peers' connections stay open. */
  async kill(daemon: Daemon): Promise<void> {
    this.up.splice(this.up.indexOf(daemon), 1)
    this.#lastMetrics.push(await this.metricsOf(daemon))
    this.network.unplug(daemon.index)
    daemon.node.diedMs = this.nowMs
    await daemon.machine.kill(daemon.child)
  }

  /** Runs a query. Returns undefined if the daemon was killed meanwhile. */
  async find({ node, machine }: Daemon, terms: Pick<TracedQuery, 'ranges' | 'count'>): Promise<Answer | undefined> {
    const query = { ...terms, atMs: this.nowMs, asker: node.id }
    this.#trace.queries.push(query)
    try {
      const request = { where: whereOf(query), count: query.count, timeoutMs: FIND_TIMEOUT_MS }
      const { nodes, explanation } = (await machine.ask('/find', request)) as FindReply
      const { contactCount, elapsedMs } = explanation
      return { query, found: nodes.map(({ id }) => id), contactCount, elapsedMs }
    } catch (thrown) {
      if (node.diedMs === undefined) throw thrown
      return undefined
    }
  }

  metricsOf({ machine }: Daemon): Promise<ReadonlyMap<string, number>> {
    const signal = AbortSignal.timeout(60_000)
    return metricsOf(socketFetch(join(machine.dataDir, SOCKET_NAME), { signal, unreachableHint: '' }))
  }

  /** Returns each metric's sum over all daemons, including those that were killed. */
  async totals(): Promise<Map<string, number>> {
    const totals = new Map<string, number>()
    for (const metrics of [...this.#lastMetrics, ...(await Promise.all(this.up.map((one) => this.metricsOf(one))))])
      for (const [name, value] of metrics) totals.set(name, (totals.get(name) ?? 0) + value)
    return totals
  }

  async end(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.end()))
    this.network.end()
  }
}
