import { closeSync, openSync } from 'node:fs'
import type { JobSocket, Log } from '../../../overlay/contract/index.ts'
import { OUTPUT_STREAMS, type UnitExit, type UnitId, type UnitOrder } from '../../protocol/index.ts'
import type { ShimOptions, StartedShim } from '../shim/index.ts'
import type { Takeover } from '../unit-directory.ts'
import type { UnitSetup } from '../unit-setup.ts'
import { newUnit, type Unit, type RunnerHooks } from '../unit.ts'
import { listenDeferred } from './deferred-socket.ts'
import type { ExitRecord } from './journal-file.ts'
import { ReusedSandbox } from './reused-sandbox.ts'
import { runnerCommand, shouldWatch } from './runner-command.ts'
import { RunnerLink } from './runner-link.ts'
import { RunnerMeter } from './runner-meter.ts'

const FRESH_MS = 200
const CONFINEMENT_CHECK_MS = 500

/** What runners need from the launcher. */
export interface RunnerHost {
  readonly log: Log
  readonly setup: UnitSetup
  /** The launcher's units. A runner is among them, under the id of its element, unless it is idle. */
  readonly units: Map<UnitId, Unit>
  /** Prepares a unit and starts its shim, or cleans up and throws. */
  launch(unit: Unit): Promise<StartedShim>
  /** Reports a unit's exit when its shim ends. */
  follow(unit: Unit, shim: StartedShim): void
  /** Starts the periodic checks of running units. */
  watch(): void
  /** Releases and deletes a runner whose shim has ended without an element. */
  remove(unit: Unit): Promise<void>
  onExit(unitId: UnitId, exit: UnitExit): void
}

/** The journal that a runner works for. */
export interface RunnerOwner {
  readonly id: UnitId
  record(unitId: UnitId, record: ExitRecord, data: readonly Uint8Array[]): void
  /** Returns true the first time that it is called. */
  claimWarning(): boolean
  onIdle(runner: Runner): void
  /** Is called once, when the runner will take no further element. */
  onSpent(runner: Runner): void
}

/**
 * A unit whose command, scripts/runner.pl, runs one array element after another, so that they share the cost of a
 * sandbox, a cgroup and a shim. The daemon writes each element to the file `request` and sends a byte; the runner replies
 * with the exit code. The daemon then copies the output and results to the journal, and resets the sandbox.
 *
 * When the connection closes, the runner still carries out the last request, and exits as that element did. The element
 * has then *taken over* the runner, and is an ordinary unit. This one step covers a dead daemon, a long element, a signal,
 * large results and every failure in this class.
 */
export class Runner implements RunnerHooks {
  readonly unit: Unit
  /** How many elements have ended here and left a clean sandbox. */
  #reusedCount = 0
  readonly #host: RunnerHost
  readonly #owner: RunnerOwner
  #link: RunnerLink | undefined
  #parts: { readonly sandbox: ReusedSandbox; readonly meter: RunnerMeter } | undefined
  /** The element that is running, or is not in the journal yet. */
  #current: Takeover | undefined
  /** The handling of the last element, which uses `#parts`. */
  #serving: Promise<void> = Promise.resolve()
  #beganMs = 0
  #checkedMs = 0
  #isSpent = false

  constructor(order: UnitOrder, host: RunnerHost, owner: RunnerOwner) {
    this.unit = { ...newUnit(order, 'preparing'), runner: this }
    this.#host = host
    this.#owner = owner
    this.#current = { unitId: order.unitId, journal: owner.id, earlier: {} }
  }

  /** Whether the current element is so young that sampling it is not worth the time. */
  get isFresh(): boolean {
    return performance.now() - this.#beganMs - (this.#current?.earlier.wallMs ?? 0) < FRESH_MS
  }

  /** Returns whether this idle runner can take an element. The machine's owner may have changed how it is confined. */
  canRun(order: UnitOrder): boolean {
    if (this.#link?.isClosed !== false) return false
    if (performance.now() - this.#checkedMs < CONFINEMENT_CHECK_MS) return true
    this.#checkedMs = performance.now()
    return this.#host.setup.isConfinedAs(this.unit, order)
  }

  /** Prepares the sandbox and starts the first element. */
  async start(leasedUntilMs: number | undefined): Promise<void> {
    this.unit.leasedUntilMs = leasedUntilMs
    let shim: StartedShim
    try {
      shim = await this.#host.launch(this.unit)
    } catch (thrown) {
      this.retire()
      throw thrown
    }
    this.unit.state = 'running'
    this.unit.isExitReported = true
    this.#host.watch()
    const scanning = this.#scan()
    this.#serve(scanning.then(() => this.#runElement()))
    shim.ended
      .then(() => this.#end(shim))
      .catch((cause: unknown) => this.#host.log.warn({ cause }, 'failed to remove a runner'))
    await scanning.catch(() => {})
  }

  /** Gives an idle runner the own inputs of its next element. If that fails, the runner retires. */
  stage(next: Unit): Promise<void> {
    this.#serve(this.#parts!.sandbox.replaceOwnInputs(next))
    return this.#serving
  }

  /** Starts an element, whose item is filled in, in an idle runner. If this throws, the element does not start. */
  next(order: UnitOrder, leasedUntilMs: number | undefined): void {
    const { unit } = this
    const wallMs = Math.floor(performance.now() - this.#beganMs)
    const current = { unitId: order.unitId, journal: this.#owner.id, earlier: { ...this.#parts?.meter.total, wallMs } }
    if (leasedUntilMs !== undefined && leasedUntilMs !== unit.leasedUntilMs)
      unit.directory!.lease(leasedUntilMs, order.frozenMsMax)
    // The shim's time limit must not count the earlier elements.
    if (order.limits.timeMs !== undefined) unit.directory!.setPaused(wallMs)
    this.#link!.request(order, current)
    this.#current = current
    Object.assign(unit, { order, leasedUntilMs, meter: undefined, earlierUsage: current.earlier })
    this.#host.units.set(order.unitId, unit)
    this.#host.watch()
    this.#serve(this.#runElement())
  }

  /** Takes no further element. The current one, if any, takes over the runner. */
  retire(): void {
    this.#link?.close()
    const { directory, order } = this.unit
    try {
      if (this.#current && directory && !directory.readTakeover()) {
        directory.writeTakeover(this.#current)
        directory.writeOrderSync(order)
      }
    } catch (cause) {
      // Recovery finds the element in the request.
      this.#host.log.debug({ unit: order.unitId, cause }, 'failed to record the takeover of a runner')
    }
    if (!this.#isSpent) this.#owner.onSpent(this)
    this.#isSpent = true
  }

  /** Writes the first request, and returns the options that make the shim start the runner. */
  async shimOptions(cwd: string): Promise<Partial<ShimOptions>> {
    const link = (this.#link = new RunnerLink(this.unit.directory!))
    link.request(this.unit.order, this.#current!)
    if (this.#isSpent) this.retire()
    else await link.listen()
    this.#beganMs = performance.now()
    return runnerCommand(this.unit, cwd)
  }

  /** Opens the unit's socket. The first element that connects takes over the runner, and is then served by `serve`. */
  openSocket(path: string, serve: (path: string) => Promise<JobSocket>): Promise<JobSocket> {
    return listenDeferred(path, async () => {
      this.retire()
      if (!this.#current) throw new Error('no element is running')
      // This path is short enough for a socket, and out of the element's reach.
      const directory = openSync(this.unit.directory!.path, 'r')
      const inner = `/proc/self/fd/${directory}/api`
      const served = await serve(inner)
      return { path: inner, end: () => served.end().finally(() => closeSync(directory)) }
    })
  }

  #serve(work: Promise<void>): void {
    this.#serving = work.catch((cause: unknown) => {
      this.#host.log.debug({ unit: this.unit.order.unitId, cause }, 'a runner cannot be reused')
      this.retire()
    })
  }

  async #scan(): Promise<void> {
    await this.#link!.ready()
    const meter = new RunnerMeter(this.unit)
    try {
      this.#parts = { meter, sandbox: await ReusedSandbox.scan(this.unit, this.#host.setup.folders) }
    } finally {
      if (!this.#parts) meter.close()
    }
  }

  async #runElement(): Promise<void> {
    const { sandbox, meter } = this.#parts!
    const { unitId, array, items } = this.unit.order
    const [startedAtMs, beganMs] = [Date.now(), performance.now()]
    // The runner would not watch inputs that arrive later.
    const startsWatching = this.#reusedCount === 0 && !items?.ownInput && shouldWatch(sandbox.work.size)
    const { code, usage: reported, touched } = await this.#link!.run({ startsWatching })
    const wallMs = Math.round(performance.now() - beganMs)
    const usage = { wallMs, ...meter.measure(reported) }
    const { data, reset, ...collected } = await sandbox.collect(touched, () => this.#owner.claimWarning())
    if (this.#isSpent || meter.hasOomKill) return this.retire()
    const empty = OUTPUT_STREAMS.filter((_, at) => collected.logBytes[at] === 0)
    const outcome = { code, startedAtMs, endedAtMs: startedAtMs + wallMs, usage, empty }
    this.#owner.record(unitId, { type: 'exit', element: array!.index, outcome, ...collected }, data)
    this.#current = undefined
    this.#host.units.delete(unitId)
    try {
      await reset()
      this.#reusedCount++
      if (!this.#isSpent) this.#owner.onIdle(this)
    } finally {
      this.#host.onExit(unitId, { kind: 'exited', code })
    }
  }

  async #end(shim: StartedShim): Promise<void> {
    this.retire()
    await this.#serving
    this.#parts?.sandbox.close()
    this.#parts?.meter.close()
    this.unit.runner = undefined
    if (this.#current) this.#host.follow(this.unit, shim)
    else await this.#host.remove(this.unit)
  }
}
