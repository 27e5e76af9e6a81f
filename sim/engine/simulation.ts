import assert from 'node:assert'
import type { PeerId, Rng } from '../../overlay/env/index.ts'
import { asRoostError, RoostError } from '../../overlay/error/index.ts'
import { rngFor } from './rng.ts'
import type { Operation } from './cause.ts'
import { delayError, isDelay, TICKS_PER_MS } from './clock.ts'
import { RpcDispatcher } from './rpc.ts'
import { PauseBuffer, type PausedNetwork } from './pause-buffer.ts'
import { Invariants, type Broken, type Check } from './invariants.ts'
import { type Counts, describeTime, Kernel, type Watch } from './kernel.ts'
import { drawPeerId } from './peer-ids.ts'
import { Network, NODES_MAX, type NetworkOptions } from './network.ts'
import { type Mount, type SharedNodeState, NodeState } from './node.ts'
import { encodingMode, strictMode, type Codec } from './codec-mode.ts'
import { KIND } from './queue/rows.ts'
import type { Traffic } from './traffic.ts'

export interface SimulationOptions extends NetworkOptions {
  /** An integer from 0 to 2^53 that determines the whole run. */
  readonly seed: number
  /**
   * How messages are passed: by reference (`plain`, fastest); measured, frozen and validated (`strict`); or encoded.
   */
  readonly codecMode?: 'plain' | 'strict' | Codec
  /** Unix time in milliseconds at virtual time 0. */
  readonly wallStartMs?: number
  /** The largest error of a node's wall clock, in either direction. Default: 0. */
  readonly wallSkewMsMax?: number
  /** The limit on pending events; exceeding it ends the run with `BUSY`. Each takes about 40 bytes plus its message. */
  readonly eventsPendingMax?: number
  /** The command line that reproduces this run. */
  readonly replay?: string
}

/** A message, request or reply. The nodes are indexes into `ids`; `to` is -1 for an unknown peer. */
export interface SentMessage {
  readonly wireId: string
  readonly from: number
  readonly to: number
  /** The exact size in CBOR. */
  readonly bytes: number
  /** Whether it is part of an operation that was passed to `follow`. */
  readonly isFollowed: boolean
}

/** Options for `addNode`. */
export interface NodeOptions {
  /** The node's id. Default: a random, well-formed peer id. */
  readonly id?: PeerId
  /** Builds the node when it is added and at every restart. */
  readonly mount: Mount
}

/**
 * Runs many nodes on virtual time in one process, with injected failures. It is deterministic: the same seed and the
 * same calls give the same events in the same order, and the same `traceHash`.
 *
 * An exception in a protocol, a violated invariant or a full queue ends the run. Every later `run` rejects too.
 */
export class Simulation {
  readonly seed: number
  readonly network: Network
  /** The scenario's random stream, for example to choose which nodes fail and when. */
  readonly rng: Rng
  readonly #kernel: Kernel
  readonly #shared: SharedNodeState
  readonly #invariants = new Invariants()
  readonly #names: Rng
  readonly #clocks: Rng
  readonly #wallSkewMsMax: number
  readonly #replay: string
  #running = false
  #failure: RoostError | undefined

  constructor(options: SimulationOptions) {
    const { seed, codecMode = 'plain' } = options
    assert(Number.isSafeInteger(seed) && seed >= 0, 'a seed must be a non-negative integer')
    this.seed = seed
    this.#kernel = new Kernel({
      seed,
      eventsPendingMax: options.eventsPendingMax ?? EVENTS_PENDING_MAX,
      codecMode: codecMode === 'plain' ? undefined : codecMode === 'strict' ? strictMode : encodingMode(codecMode),
    })
    this.network = new Network(seed, this.#kernel.roster, options)
    this.#kernel.network = this.network
    this.#kernel.rpc = new RpcDispatcher(this.#kernel)
    this.#shared = { kernel: this.#kernel, seed, wallStartMs: options.wallStartMs ?? WALL_START_MS }
    this.rng = rngFor(seed, 'scenario')
    this.#names = rngFor(seed, 'names')
    this.#clocks = rngFor(seed, 'clocks')
    this.#wallSkewMsMax = options.wallSkewMsMax ?? 0
    this.#replay = options.replay ?? `the same run with seed ${seed}`
  }

  /** Virtual time since the start of the run. */
  get nowMs(): number {
    return this.#kernel.clock.nowMs
  }

  /** Whether messages are passed by reference, without checks. Only then are protocols run in batches. */
  get isPlain(): boolean {
    return this.#kernel.codecMode === undefined
  }

  /** A hash of all events so far, as 16 hexadecimal digits. */
  get traceHash(): string {
    return this.#kernel.trace.hash
  }

  get counts(): Readonly<Counts> {
    const { counts, channels } = this.#kernel
    counts.bytesSent = 0
    for (const { meter } of channels) counts.bytesSent += meter.read().bytes
    return counts
  }

  /** Returns the traffic sent so far, by wire id. In `plain` mode, bytes are estimated from a sample. */
  traffic(): ReadonlyMap<string, Traffic> {
    return new Map(this.#kernel.channels.map(({ wireId, meter }) => [wireId, meter.read()]))
  }

  /** Calls a listener for everything that is sent from now on, even if the network drops it. */
  onSend(listener: (message: SentMessage) => void): void {
    const kernel = this.#kernel
    const earlier = kernel.tap
    kernel.tap = (channel, bytes, from, to) => {
      earlier?.(channel, bytes, from, to)
      listener({ wireId: kernel.channels[channel]!.wireId, from, to, bytes, isFollowed: kernel.isFollowed(channel) })
    }
  }

  /** Sets the listener for each message, request and reply that reaches a node. The nodes are indexes into `ids`. */
  onArrival(listener: (from: number, to: number) => void): void {
    this.#kernel.onArrival = listener
  }

  /** Attributes the rest of the current action, and all that follows from it, to an operation. Call it inside `act`. */
  follow(operation: Operation): void {
    this.#kernel.cause = { operation, askers: undefined, stepCount: 0 }
  }

  /** Runs promise callbacks after every event from now on, for protocols that resolve promises in `receive` or `wake`. */
  drainAfterEveryEvent(): void {
    this.#kernel.answersOpen++
  }

  /** The number of pending events. */
  get pendingCount(): number {
    return this.#kernel.queue.count
  }

  /** A live list of all node ids, in the order in which they were added. */
  get ids(): readonly PeerId[] {
    return this.#kernel.roster.ids
  }

  /** The ids of the nodes that are up now. */
  get upIds(): readonly PeerId[] {
    return this.ids.filter((_, index) => this.isUpAt(index))
  }

  get upCount(): number {
    return this.#kernel.upCount
  }

  /** Picks a running node uniformly at random, or returns undefined if all are down. */
  drawUp(rng: Rng): PeerId | undefined {
    const { ids, upCount } = this
    if (upCount === 0) return undefined
    if (upCount * SPARSE_FACTOR < ids.length) return this.upIds[rng.below(upCount)]
    for (;;) {
      const index = rng.below(ids.length)
      if (this.isUpAt(index)) return ids[index]
    }
  }

  isUp(id: PeerId): boolean {
    return this.#find(id).isUp
  }

  /** Reports whether the node at an index of `ids` is up. Faster than `isUp` for scanning a large grid. */
  isUpAt(index: number): boolean {
    return (this.#kernel.incarnations.at(index) & 1) !== 0
  }

  /** Returns a node's side of the partition, or `AWAY` if it is down or paused. */
  sideAt(index: number): number {
    return this.isUpAt(index) && this.#kernel.nodes[index]!.held === undefined ? this.network.sideAt(index) : AWAY
  }

  /** Returns a node's index in `ids`, or -1. */
  indexOf(id: PeerId): number {
    return this.#kernel.indexOf(id)
  }

  /** Adds a node, starts it and returns its id. */
  addNode({ id, mount }: NodeOptions): PeerId {
    const index = this.#kernel.nodes.length
    assert(index < NODES_MAX, `more than ${NODES_MAX} nodes`)
    const skewMs = this.#wallSkewMsMax === 0 ? 0 : (this.#clocks.real() * 2 - 1) * this.#wallSkewMsMax
    const node = new NodeState(this.#shared, index, id ?? this.drawId(), mount, skewMs)
    this.#kernel.attach(node)
    this.#begin(node)
    return node.id
  }

  /** Draws a new, well-formed peer id. */
  drawId(): PeerId {
    return drawPeerId(this.#names)
  }

  /** Simulates a power cut. Memory, timers, RPCs and messages in flight to the node are lost. The disk survives. */
  crash(id: PeerId): void {
    this.#end(this.#find(id), { inOrder: false })
  }

  /** Stops a node. Unlike a crash, this rejects its pending calls and sleeps with `CANCELLED`. */
  stop(id: PeerId): void {
    this.#end(this.#find(id), { inOrder: true })
  }

  /** Starts a node that is down, with new protocol instances and its old disk. */
  restart(id: PeerId): void {
    const node = this.#find(id)
    assert(!node.isUp, `${id} is already up`)
    this.#begin(node)
  }

  /**
   * Suspends a node, like a sleeping laptop (`lost`) or a stopped process (`held`). Time keeps passing. On resuming,
   * the node receives its overdue timers and any buffered messages.
   */
  pause(id: PeerId, network: PausedNetwork = 'lost'): void {
    const node = this.#find(id)
    assert(node.isUp && node.held === undefined, `${id} is not running`)
    node.pause(new PauseBuffer(this.#kernel, network))
    this.#kernel.noteFault(node, FAULT.pause)
  }

  resume(id: PeerId): void {
    const node = this.#find(id)
    assert(node.held !== undefined, `${id} is not paused`)
    this.#kernel.noteFault(node, FAULT.resume)
    node.resume()
  }

  /** Moves a node's wall clock forwards or backwards. Monotonic time is not affected. */
  jumpWall(id: PeerId, byMs: number): void {
    const node = this.#find(id)
    node.wallSkewMs += byMs
    this.#kernel.noteFault(node, FAULT.jump)
  }

  /** Schedules an action, such as a fault or a user's command. The action may start RPCs. */
  act(afterMs: number, action: () => void): void {
    assert(this.#kernel.nodes.length > 0, 'add a node before scheduling an action')
    this.#kernel.schedule(KIND.act, 0, afterMs, 0, action)
  }

  /**
   * Registers an invariant, checked after every event or every `everyMs`. If the check returns a description, the run
   * ends with `SIMULATION_VIOLATION`, whose data is `{ invariant, seed, timeMs, replay }`.
   */
  invariant(name: string, check: Check, options: { readonly everyMs?: number } = {}): void {
    this.#invariants.add(name, check, this.#kernel.clock.nowTicks, options.everyMs)
  }

  /** Throws `SIMULATION_VIOLATION` unless a condition holds now, for example at the end of a scenario. */
  require(name: string, holds: boolean, reason: string): void {
    if (!holds) this.#refuse({ invariant: name, reason })
  }

  /** Declares that no listener for protocol events resolves a promise, which saves draining microtasks after each. */
  assumeSynchronousListeners(): void {
    this.#kernel.listenersResolve = false
  }

  /** Advances virtual time by `ms`. */
  async run(ms: number): Promise<void> {
    await this.#runUntil(this.#ticksAfter(ms), undefined)
  }

  /** Runs until `done` holds, checking after every event. Returns false if `boundMs` passes first. */
  async until(done: () => boolean, boundMs: number): Promise<boolean> {
    return await this.#runUntil(this.#ticksAfter(boundMs), done)
  }

  /**
   * Starts an asynchronous task, runs until it settles, and returns or throws its outcome. Throws `TIMEOUT` after
   * `boundMs`.
   */
  async runTask<Value>(task: () => Promise<Value>, boundMs: number): Promise<Value> {
    let outcome: { readonly value: Value } | { readonly thrown: unknown } | undefined
    this.act(0, () => {
      task().then(
        (value) => (outcome = { value }),
        (thrown: unknown) => (outcome = { thrown }),
      )
    })
    await this.until(() => outcome !== undefined, boundMs)
    if (outcome === undefined) throw new RoostError('TIMEOUT', `the task did not finish within ${boundMs} ms`)
    if ('thrown' in outcome) throw outcome.thrown
    return outcome.value
  }

  #ticksAfter(ms: number): number {
    if (!isDelay(ms)) throw delayError('the time to run', ms)
    return this.#kernel.clock.nowTicks + Math.ceil(ms * TICKS_PER_MS)
  }

  async #runUntil(untilTicks: number, done: (() => boolean) | undefined): Promise<boolean> {
    assert(!this.#running, 'the simulation is already running')
    if (this.#failure !== undefined) throw this.#failure
    this.#running = true
    const kernel = this.#kernel
    const watch = this.#watch(done)
    try {
      for (let count = 0; ; count++) {
        await (count % SETTLES_PER_TURN === 0 ? nextTurn() : settle())
        kernel.unsettled = false
        if (kernel.misuse !== undefined) throw kernel.misuse
        if (done?.()) return true
        const pace = kernel.run(untilTicks, watch)
        if (pace === 'watched') return true
        if (pace === 'idle') break
      }
      kernel.clock.nowTicks = Math.max(kernel.clock.nowTicks, untilTicks)
      this.#checkPeriodic(untilTicks)
      return false
    } catch (thrown) {
      throw (this.#failure = this.#asFailure(thrown))
    } finally {
      this.#running = false
      kernel.cause = undefined
    }
  }

  /** Returns a watch that checks the invariants and `done` between events. */
  #watch(done: (() => boolean) | undefined): Watch {
    const invariants = this.#invariants
    const kernel = this.#kernel
    return {
      get dueTicks() {
        return done !== undefined || invariants.hasAlways ? -1 : invariants.dueTicks
      },
      check: (nowTicks) => {
        if (nowTicks >= invariants.dueTicks) this.#checkPeriodic(nowTicks)
        if (invariants.hasAlways) this.#refuse(invariants.brokenNow())
        return !kernel.unsettled && done !== undefined && done()
      },
    }
  }

  #checkPeriodic(nowTicks: number): void {
    this.#refuse(this.#invariants.brokenBy(nowTicks))
  }

  #refuse(broken: Broken | undefined): void {
    if (broken !== undefined)
      throw this.#violation(`${broken.invariant}: ${broken.reason}`, { invariant: broken.invariant })
  }

  #asFailure(thrown: unknown): RoostError {
    if (thrown instanceof RoostError && (thrown.code === 'SIMULATION_VIOLATION' || thrown.code === 'BUSY'))
      return thrown
    return this.#violation(`a protocol threw: ${asRoostError(thrown).message}`, {}, thrown)
  }

  #violation(message: string, data: Readonly<Record<string, unknown>>, cause?: unknown): RoostError {
    const { nowTicks } = this.#kernel.clock
    return new RoostError('SIMULATION_VIOLATION', `${message} (seed ${this.seed}, at ${describeTime(nowTicks)})`, {
      data: { ...data, seed: this.seed, timeMs: nowTicks / TICKS_PER_MS, replay: this.#replay },
      hint: `replay: ${this.#replay}`,
      ...(cause !== undefined && { cause }),
    })
  }

  #begin(node: NodeState): void {
    this.#kernel.noteFault(node, FAULT.start)
    node.begin()
    if (node.usesRpc) this.#kernel.unsettled = true
  }

  #end(node: NodeState, how: { readonly inOrder: boolean }): void {
    if (!node.isUp) return
    this.#kernel.noteFault(node, FAULT.end)
    this.#kernel.rpc.leave(node, how)
    this.network.connections?.closeAll(node.index)
    this.network.uplinks?.clear(node.index)
    node.end()
  }

  #find(id: PeerId): NodeState {
    const node = this.#kernel.find(id)
    assert(node !== undefined, `unknown node ${id}`)
    return node
  }
}

export const AWAY = -1

/** If fewer than one node in this many is up, listing them is faster than rejection sampling. */
const SPARSE_FACTOR = 16

/** The default limit on pending events: 2^24, enough for over a million nodes with 10 pending events each. */
const EVENTS_PENDING_MAX = 16_777_216

/** The default Unix time at which a simulation starts: Tuesday, 2030-01-01T00:00Z. */
const WALL_START_MS = 1_893_456_000_000

/** The codes of node faults in trace hashes. */
const FAULT = { start: 1, end: 2, pause: 3, resume: 4, jump: 5 } as const

/** The run yields to the event loop after this many microtask drains, so that Ctrl-C is handled. */
const SETTLES_PER_TURN = 256

/** Resolves on the next turn of the event loop, after all microtasks have run. */
function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/** Resolves after all microtasks have run, without a system call. Must itself be called from a microtask. */
function settle(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve))
}
