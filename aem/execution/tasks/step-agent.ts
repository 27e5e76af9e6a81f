import { setMaxListeners } from 'node:events'
import { watch } from 'node:fs'
import { join } from 'node:path'
import type { Log } from '../../../overlay/contract/index.ts'
import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { unitIdOf, type UnitOrder } from '../../protocol/index.ts'
import { savedNumberOf } from '../environment.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import type { SendToUnit, StepMessage } from './messages.ts'
import { gpuCountOf } from './slurm-variables.ts'
import { Spool } from './spool.ts'
import { StepQueue } from './step-queue.ts'
import { restoreSyncState, SandboxReplica } from './sync/index.ts'
import { CALL_BYTES_MAX } from './tool-call.ts'
import { ToolServer } from './tool-server.ts'
import { UnitLink } from './unit-link.ts'

interface AgentDependencies {
  readonly order: UnitOrder
  readonly directory: UnitDirectory
  readonly secrets?: Readonly<Record<string, string>> | undefined
  readonly spoolPath: string
  readonly send: SendToUnit
  /** Stops the unit's job and queues it again. */
  readonly requeue: () => Promise<void>
  readonly log: Log
  /** Aborts when the unit ends or the daemon stops. */
  readonly ended: AbortSignal
}

/** How often the spool is read without a notification. There are none for writes on a batch host. */
const POLL_MS = 1_000
/** The delay that gathers a burst of writes into one scan. */
const SCAN_DELAY_MS = 5
/** How many calls are handled at once, and their total size. Further ones wait in the spool. */
const OPEN_CALLS_COUNT_MAX = 1_024
const OPEN_CALLS_BYTES_MAX = 32 * 1024 ** 2

/**
 * The daemon's side of one unit with tasks. It answers the calls in the unit's spool and copies the streams of steps
 * between nodes. The unit starts all processes itself, so they stay inside its limits and isolation and survive the
 * daemon.
 */
export class StepAgent {
  readonly #dependencies: AgentDependencies
  readonly #spool: Spool
  readonly #queue: StepQueue
  readonly #sandbox: SandboxReplica
  readonly #tools: ToolServer
  readonly #links = new Map<number, UnitLink>()
  /** The size of each call that has no reply yet. */
  readonly #openCalls = new Map<string, number>()
  /** The work in progress by name, and whether it has been requested again since it began. */
  readonly #working = new Map<string, boolean>()
  readonly #inputBytes = new Map<string, number | undefined>()
  #scanTimer: NodeJS.Timeout | undefined

  constructor(dependencies: AgentDependencies) {
    const { order, directory, spoolPath } = dependencies
    this.#dependencies = dependencies
    this.#spool = new Spool(spoolPath)
    this.#queue = new StepQueue(join(directory.path, 'steps'))
    this.#sandbox = new SandboxReplica(directory, { isMovable: order.checkpoint !== undefined })
    this.#tools = new ToolServer({
      order,
      directory,
      secrets: dependencies.secrets,
      spool: this.#spool,
      queue: this.#queue,
      requeue: dependencies.requeue,
      unitAt: (index) => this.#linkTo(index).ask,
    })
  }

  get isCopyingFiles(): boolean {
    return this.#tools.isCopyingFiles
  }

  async start(): Promise<void> {
    const { order, directory, ended } = this.#dependencies
    if (savedNumberOf(order) !== undefined) await restoreSyncState(directory, order.count)
    if (order.count > 1) await this.#sandbox.recordInitial()
    if (ended.aborted) return
    setMaxListeners(0, ended)
    const timer = setInterval(() => this.#scanSoon(), POLL_MS).unref()
    ended.addEventListener('abort', () => clearInterval(timer))
    try {
      // A previous daemon may have died between writing a file and waking its reader.
      this.#spool.ring('')
      watch(this.#spool.path, { signal: ended, persistent: false }, () => this.#scanSoon()).on('error', this.#report)
    } catch (cause) {
      this.#report(cause)
    }
  }

  /** Handles a peer's request. The first unit commands the others, which may only send it their own output. */
  async receive(peer: PeerId | undefined, message: StepMessage): Promise<object> {
    const { peers, index } = this.#dependencies.order
    const from = peer === undefined ? -1 : peers.indexOf(peer)
    const streams = index === 0 ? [...outputsOf(from), `${from}.done`] : ['signals', 'in', 'in.end', 'closed']
    const isAllowed = message.type === 'append' ? streams.includes(message.stream) : index > 0
    if (!isAllowed || (index === 0 ? from < 1 : from !== 0))
      throw new RoostError('DENIED', "only the node of a job's first unit may start its tasks")
    return this.#handle(message)
  }

  async #handle(message: StepMessage): Promise<object> {
    const { order } = this.#dependencies
    const spool = this.#spool
    if (message.type === 'describe') return { cores: order.cores, gpus: gpuCountOf(order) }
    if (message.type === 'start') {
      spool.write(`${message.step}.run`, message.script)
      spool.write(message.step, '')
      spool.ring('steps')
      return {}
    }
    if (message.type !== 'append') return this.#sandbox.answer(message)
    const { step, stream, offset } = message
    const data = Buffer.from(message.data, 'base64')
    if (!spool.stat(step)) return { bytes: offset + data.length }
    const bytes = spool.append(`${step}.${stream}`, offset, data)
    spool.ring(data.length === 0 ? step : `${step}.${stream}`)
    return { bytes }
  }

  #scanSoon(): void {
    if (this.#scanTimer) return
    this.#scanTimer = setTimeout(() => {
      this.#scanTimer = undefined
      try {
        if (!this.#dependencies.ended.aborted) this.#scan()
      } catch (cause) {
        this.#report(cause)
      }
    }, SCAN_DELAY_MS).unref()
  }

  #scan(): void {
    const { index } = this.#dependencies.order
    const names = new Set(this.#spool.names())
    for (const link of this.#links.values()) link.retain(names)
    for (const [id, { shares }] of this.#queue.grants) {
      const others = shares.map(({ node }) => node).filter((node) => node !== index)
      if (names.has(id) && names.has(`${id}.reply`)) this.#forwardInput(id, others)
      else if (!names.has(id) && !this.#openCalls.has(id)) this.#work(`close ${id}`, () => this.#close(id, others))
    }
    const ids = [...names].filter((name) => /^\w{8}$/.test(name))
    for (const id of ids.filter((one) => index > 0 && names.has(`${one}.run`)))
      this.#work(`output ${id}`, () => this.#linkTo(0).forward(this.#spool, id, outputsOf(index), `${index}.done`))
    this.#answerCalls(ids.filter((id) => names.has(`${id}.request`) && !names.has(`${id}.reply`)))
  }

  #answerCalls(ids: readonly string[]): void {
    const calls = ids
      .filter((id) => !this.#openCalls.has(id))
      .map((id) => ({ id, size: 0, mtimeMs: 0, ...this.#spool.stat(`${id}.request`) }))
    let openBytes = [...this.#openCalls.values()].reduce((sum, bytes) => sum + bytes, 0)
    for (const { id, size } of calls.toSorted((one, other) => one.mtimeMs - other.mtimeMs)) {
      if (this.#openCalls.size >= OPEN_CALLS_COUNT_MAX || openBytes >= OPEN_CALLS_BYTES_MAX) return
      openBytes += size
      this.#openCalls.set(id, size)
      this.#answer(id)
        .catch(this.#report)
        .finally(() => this.#openCalls.delete(id))
    }
  }

  async #answer(id: string): Promise<void> {
    const request = this.#spool.read(`${id}.request`, 0, CALL_BYTES_MAX)
    const script = request && (await this.#tools.answer(id, request))
    // If the daemon is stopping, its successor answers the call.
    if (this.#dependencies.ended.aborted || !script || !this.#spool.stat(id)) return
    this.#spool.write(`${id}.reply`, `${script}\n`)
    this.#spool.ring(`${id}.reply`)
  }

  #forwardInput(id: string, nodes: readonly number[]): void {
    const bytes = this.#spool.stat(`${id}.in`)?.size
    if (bytes !== this.#inputBytes.get(id)) this.#spool.ring(`${id}.in`)
    this.#inputBytes.set(id, bytes)
    for (const node of nodes)
      this.#work(`input ${id} ${node}`, () => this.#linkTo(node).forward(this.#spool, id, ['signals', 'in'], 'in.end'))
  }

  async #close(id: string, nodes: readonly number[]): Promise<boolean> {
    if (nodes.length > 0) await Promise.all(nodes.map((node) => this.#linkTo(node).mark(id, 'closed')))
    this.#inputBytes.delete(id)
    this.#queue.release(id)
    return false
  }

  /** Runs work unless it is already running. It returns whether more is left. After a failure, the next poll retries. */
  #work(name: string, run: () => Promise<boolean>): void {
    const isRunning = this.#working.has(name)
    this.#working.set(name, isRunning)
    if (isRunning) return
    run()
      .then((hasMore) => (hasMore || this.#working.get(name) ? this.#scanSoon() : undefined), this.#report)
      .finally(() => this.#working.delete(name))
  }

  #linkTo(index: number): UnitLink {
    const { order, send, ended } = this.#dependencies
    const deliver = (message: StepMessage): Promise<unknown> =>
      index === order.index
        ? this.#handle(message)
        : send(order.peers[index]!, unitIdOf(order.jobId, order.attempt, index), message, ended)
    const link = this.#links.get(index) ?? new UnitLink(deliver, ended)
    this.#links.set(index, link)
    return link
  }

  readonly #report = (cause: unknown): void => {
    const { log, order, ended } = this.#dependencies
    if (!ended.aborted) log.debug({ unit: order.unitId, cause }, 'failed to serve the steps of a unit')
  }
}

function outputsOf(index: number): string[] {
  return ['out', 'err', 'status'].map((name) => `${index}.${name}`)
}
