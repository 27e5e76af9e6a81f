import { mkdirSync } from 'node:fs'
import { uptime } from 'node:os'
import { setImmediate as turn } from 'node:timers/promises'
import { resolvesWithin } from '../../../lib/common/index.ts'
import type { PluginCheck, Gpus } from '../../../overlay/contract/index.ts'
import { RoostError, type Attributes, type PeerId } from '../../../overlay/index.ts'
import { diskError } from '../../data/disk/index.ts'
import type {
  Capacity,
  PeerList,
  RecoveredUnit,
  UnitExit,
  UnitId,
  UnitOrder,
  UnitUsage,
  UnitWait,
} from '../../protocol/index.ts'
import type { BackEnd } from '../back-end.ts'
import { unitEnvironment } from '../environment.ts'
import { warnOfStrayFiles, withStrayFilesWarning } from '../stray-files.ts'
import { consolePrefix, type RunningUnit } from '../exec/index.ts'
import { endPacking, resume, suspend, type Freezer } from '../suspension.ts'
import { Remover } from '../system/index.ts'
import { supervise } from '../tasks/index.ts'
import { UnloadedUnits } from '../unloaded-units.ts'
import { UnitDirectory } from '../unit-directory.ts'
import { runOf } from '../command-line.ts'
import { leftoversWarningIn } from '../leftovers.ts'
import { UnitSetup, type SetupDependencies } from '../unit-setup.ts'
import { requireNotCancelled, hasEnded, unitNotFound, requireRunning } from '../unit.ts'
import type { BatchQueue, Listing } from './batch-queue.ts'
import type { BatchJob } from './batch-system.ts'
import {
  hasScript,
  newBatchUnit,
  readLabel,
  controlRequestsOf,
  wasInterrupted,
  writeScript,
  type BatchUnit,
} from './batch-unit.ts'
import { ClusterView } from './cluster-view.ts'
import { explainExit, fateOf } from './exit-reason.ts'
import { ImpossibleArrays } from './impossible-arrays.ts'
import { joinable } from './joining.ts'
import { pause } from './pause.ts'
import { batchScript } from './script.ts'
import { Submitter } from './submitter.ts'
import { maskSecrets } from './masked-secrets.ts'

export interface BatchDependencies extends Omit<SetupDependencies, 'serveJob'> {
  readonly queue: BatchQueue
  readonly gpus?: Gpus | undefined
  /**
   * Called once for each unit that ends while the launcher is open, but not for those that `recover` returns as ended.
   */
  readonly onExit: (unitId: UnitId, exit: UnitExit) => void
}

interface BatchOptions {
  /** How often to poll the batch system. A shorter interval finds free cores sooner but adds load for all its users. */
  readonly pollMs: number
  /** The delay between TERM and KILL at the time limit. */
  readonly graceMs: number
  /**
   * How many listings in a row must say that a queued job cannot start before it is cancelled. Such reasons also appear
   * for a while after an outage or a change of configuration.
   */
  readonly stuckCountMax: number
}

const BATCH_OPTIONS: BatchOptions = { pollMs: 10_000, graceMs: 5_000, stuckCountMax: 30 }

/** How long start-up waits for the batch system before the node advertises no capacity. */
const FIRST_ANSWER_MS_MAX = 5_000
/** How long a stop waits for the batch system. The whole plugin has 10 s. */
const CLOSE_MS_MAX = 5_000
const NO_ATTACHING = 'cannot attach a process: this node runs units through a batch system'
/** How often to check unit directories for starts and exits. */
const POLL_MS = 500
/** How many times to resubmit a batch job that disappears before its unit starts. */
const SUBMISSIONS_MAX = 5
/**
 * How many listings must lack a batch job before it counts as gone. Its exit record may arrive late on a network file
 * system.
 */
const MISSED_MAX = 2

/**
 * Runs units as batch jobs. The cluster's hosts must see the unit directories at the same path. These directories are
 * the source of unit state; the batch system is only asked whether and why a job vanished. An unreachable batch system
 * changes no unit's state.
 */
export class BatchLauncher implements BackEnd {
  readonly #dependencies: BatchDependencies
  readonly #options: BatchOptions
  readonly #setup: UnitSetup
  readonly #cluster: ClusterView
  readonly #submitter: Submitter
  readonly #impossible: ImpossibleArrays
  readonly #remover = new Remover()
  readonly #unloaded = new UnloadedUnits()
  readonly #units = new Map<UnitId, BatchUnit>()
  readonly #closing = new AbortController()
  readonly #firstRefresh: Promise<void>

  constructor(dependencies: BatchDependencies, options: BatchOptions = BATCH_OPTIONS) {
    this.#dependencies = dependencies
    this.#options = options
    this.#setup = new UnitSetup(dependencies, options.graceMs)
    this.#cluster = new ClusterView(dependencies.queue, dependencies.log, dependencies.gpus)
    const { signal: closing } = this.#closing
    this.#submitter = new Submitter(dependencies.queue, this.#cluster, { pollMs: options.pollMs, closing })
    this.#impossible = new ImpossibleArrays(options.stuckCountMax * options.pollMs)
    mkdirSync(dependencies.root, { recursive: true, mode: 0o700 })
    void this.#repeat(POLL_MS, () => this.#pollDirectories())
    this.#firstRefresh = this.#cluster.refresh()
    void this.#repeat(options.pollMs, () => this.#pollBatchSystem())
  }

  /** Resolves when the cluster's resources are known, or after `FIRST_ANSWER_MS_MAX`. */
  async ready(): Promise<void> {
    await Promise.race([this.#firstRefresh, pause(FIRST_ANSWER_MS_MAX, this.#closing.signal)])
  }

  /** Leases cannot be enforced: batch hosts have their own clocks and keep running without this machine. */
  readonly holdsLeases = false

  get uptimeMs(): number {
    return uptime() * 1_000
  }

  async lease(): Promise<void> {}

  refusalFor(order: UnitOrder): string | undefined {
    if (order.attached) return NO_ATTACHING
    const { queue } = this.#dependencies
    if (order.tasks && queue.spreads(order.cores) && !(queue.name === 'slurm' && order.tasks.count === order.cores))
      return 'the tasks do not fit on one batch host, and only Slurm can spread them, with one core each'
    if (order.tasks && order.count > 1 && order.checkpoint?.signal)
      return `the checkpoint signal cannot reach ranks in ${queue.name}`
    if (order.console && !queue.join) return `${queue.name} cannot run interactive jobs`
    return this.#setup.refusalFor(order)
  }

  /** Resolves when the batch system has started the unit, which may take days. */
  async start(order: UnitOrder): Promise<void> {
    const known = this.#units.get(order.unitId)
    if (known || this.#unloaded.directoryOf(order.unitId)) return known?.begun.promise
    const unit = newBatchUnit(order)
    this.#units.set(order.unitId, unit)
    try {
      const reason = this.#impossible.reasonFor(order)
      if (reason !== undefined) throw new RoostError('UNIT_FAILED', foreverText(reason))
      const cwd = await this.#setup.prepare(unit)
      this.#setup.writePeerFiles(unit)
      await writeScript(unit.directory!, this.#scriptFor(unit, cwd))
      await this.#dependencies.steps?.serve(unit)
      requireNotCancelled(unit)
      void this.#runLogged(this.#submit(unit, { isNew: true }))
    } catch (thrown) {
      this.#failUnstarted(unit, diskError(thrown, 'the unit could not be prepared', 'UNIT_FAILED'))
    }
    return unit.begun.promise
  }

  /** Also removes the batch jobs of cancelled units, which the next daemon would not know. */
  async close(): Promise<void> {
    if (this.#closing.signal.aborted) return
    this.#closing.abort()
    for (const unit of this.#units.values()) unit.preparation.abort()
    const isFinished = await resolvesWithin(this.#runLogged(this.#submitter.finish()), CLOSE_MS_MAX)
    if (!isFinished)
      this.#dependencies.log.warn({}, 'the batch system is slow, so cancelled jobs may stay in its queue')
  }

  async signal(unitId: UnitId, signal: string): Promise<void> {
    const unit = this.#units.get(unitId)
    if (unit === undefined || hasEnded(unit)) return
    if (unit.state === 'preparing' && this.#abandon(unit)) return
    if (signal === 'TERM' || signal === 'KILL') unit.isStopRequested = true
    try {
      await controlRequestsOf(unit).send(`signal ${signal}`, () => hasEnded(unit))
    } catch (thrown) {
      if (signal !== 'KILL') throw thrown
      this.#submitter.withdraw(unit)
    }
    // A suspended unit must be resumed before it can exit.
    if (signal === 'KILL') await this.resume(unitId)
  }

  async suspend(unitId: UnitId): Promise<void> {
    const unit = this.#units.get(unitId)
    if (unit?.state === 'running') await suspend(unit.directory!, freezerOf(unit))
  }

  async resume(unitId: UnitId): Promise<void> {
    const unit = this.#units.get(unitId)
    if (unit?.state === 'running') await resume(unit.directory!, freezerOf(unit))
  }

  async recover(isUnloaded?: (unitId: UnitId) => boolean): Promise<readonly RecoveredUnit[]> {
    const recovered: RecoveredUnit[] = []
    for (const { unitId, directory } of await UnitDirectory.list(this.#dependencies.root)) {
      this.#unloaded.merged.recover(unitId, directory.path)
      if (isUnloaded?.(unitId)) {
        this.#unloaded.add(unitId, directory)
        continue
      }
      const record = directory.readOrder()
      if (record && hasScript(directory)) recovered.push(this.#recoverUnit(record.order, directory))
      else directory.remove()
    }
    return recovered
  }

  unload(unitId: UnitId): void {
    const unit = this.#units.get(unitId)
    if (unit?.directory === undefined || !hasEnded(unit)) return
    this.#unloaded.add(unitId, unit.directory)
    this.#units.delete(unitId)
  }

  merge(unitId: UnitId, intoId: UnitId): boolean {
    return this.#unloaded.merge(unitId, intoId, this.#remover)
  }

  async forget(unitId: UnitId): Promise<void> {
    const unit = this.#units.get(unitId)
    if (unit === undefined) return this.#unloaded.forget(unitId, this.#remover)
    if (!hasEnded(unit)) return
    this.#units.delete(unitId)
    await unit.directory?.removeInBackground(this.#remover)
  }

  get capacity(): Capacity {
    return this.#cluster.capacity
  }

  attributes(): Attributes {
    return { ...this.#cluster.attributes(), ...this.#dependencies.modules?.attributes() }
  }

  checks(): readonly PluginCheck[] {
    return [this.#cluster.check()]
  }

  directoryOf(unitId: UnitId): UnitDirectory {
    const directory = this.#units.get(unitId)?.directory ?? this.#unloaded.directoryOf(unitId)
    if (directory === undefined) throw unitNotFound(unitId)
    return directory
  }

  orderOf(unitId: UnitId): UnitOrder | undefined {
    return this.#units.get(unitId)?.order ?? this.#unloaded.orderOf(unitId)
  }

  async waitOf(unitId: UnitId): Promise<UnitWait | undefined> {
    const unit = this.#units.get(unitId)
    if (unit?.state === 'preparing' && unit.activity !== undefined) return { activity: unit.activity }
    if (unit?.staging) return unit.staging.progress()
    return unit?.state === 'preparing' ? this.#cluster.waitOf(unit.label) : undefined
  }

  /** Returns no readings, because units run on other hosts. */
  readings(): ReadonlyMap<UnitId, never> {
    return new Map<UnitId, never>()
  }

  warningOf(unitId: UnitId, wasKilled = false): string | undefined {
    const directory = this.#units.get(unitId)?.directory
    if (!directory) return undefined
    return withStrayFilesWarning(
      unitId,
      directory,
      wasKilled ? undefined : leftoversWarningIn(directory.stream('stderr')),
    )
  }

  /** Returns the usage that the shim recorded when the unit ended. */
  usageOf(unitId: UnitId): UnitUsage | undefined {
    const unit = this.#units.get(unitId)
    return unit && hasEnded(unit) ? unit.directory?.readUsage() : undefined
  }

  async whenEnded(unitId: UnitId): Promise<void> {
    await this.#units.get(unitId)?.ended.promise
  }

  attachable(): never {
    throw new RoostError('CONFLICT', NO_ATTACHING)
  }

  runningUnit(unitId: UnitId): RunningUnit {
    const unit = requireRunning(this.#units, unitId)
    return joinable(unit, this.#environmentOf(unit), this.#dependencies.queue)
  }

  async regroup(unitId: UnitId, peerList: PeerList): Promise<void> {
    const unit = this.#units.get(unitId)
    if (unit?.state === 'running') await this.#setup.regroup(unit, peerList)
  }

  nodeChanged(node: PeerId): void {
    for (const unit of this.#units.values())
      if (unit.state === 'running' && unit.order.peers.includes(node)) this.#setup.writePeerFiles(unit)
  }

  #environmentOf({ order, directory, secrets }: BatchUnit): Record<string, string> {
    const { self } = this.#dependencies
    return unitEnvironment(order, {
      node: self,
      directory: directory!,
      socketPath: undefined,
      confinement: undefined,
      secrets,
    })
  }

  #scriptFor(unit: BatchUnit, cwd: string): string {
    const { order, directory } = unit
    const env = this.#environmentOf(unit)
    const isSecret = ([name]: [string, string]): boolean => Object.hasOwn(unit.secrets?.variables ?? {}, name)
    const launch = { run: runOf(order), timeMs: order.limits.timeMs, graceMs: this.#options.graceMs }
    const batch = this.#dependencies.queue.spreads(order.cores) ? 'slurm' : 'one-host'
    return batchScript({
      order,
      console: consolePrefix(order, directory!),
      idVariable: this.#dependencies.queue.join?.idVariable,
      forwardsTerm: !this.#dependencies.queue.signalsAllProcesses,
      cwd,
      env: Object.fromEntries(Object.entries(env).filter((entry) => !isSecret(entry))),
      exportSecrets: maskSecrets(directory!.path, Object.fromEntries(Object.entries(env).filter(isSecret))),
      dir: directory!.path,
      path: env['PATH']!,
      // The batch system enforces the memory limit across all hosts.
      ...launch,
      ...supervise(unit, launch, { batch }),
    })
  }

  #recoverUnit(order: UnitOrder, directory: UnitDirectory): RecoveredUnit {
    const unit = newBatchUnit(order)
    unit.directory = directory
    readLabel(unit)
    this.#setup.recoverVariables(unit)
    this.#units.set(order.unitId, unit)
    const exit = directory.readVerdict()
    const { steps } = this.#dependencies
    if (exit === undefined && steps) void this.#runLogged(steps.serve(unit))
    if (exit === undefined && !hasBegun(directory)) {
      void this.#runLogged(this.#submit(unit, { isNew: false }))
      return { order, state: 'never-started' }
    }
    unit.begun.resolve()
    unit.submittedMs = performance.now()
    unit.state = exit === undefined ? 'running' : 'ended'
    if (exit === undefined) {
      void this.#runLogged(endPacking(directory, freezerOf(unit)))
      return { order, state: 'running' }
    }
    unit.ended.resolve()
    return { order, state: 'exited', exit }
  }

  async #submit(unit: BatchUnit, { isNew }: { readonly isNew: boolean }): Promise<void> {
    try {
      await this.#submitter.submit(unit, { isNew })
      unit.submittedMs = performance.now()
    } catch (thrown) {
      this.#failUnstarted(unit, thrown)
    }
  }

  /** Updates unit states from their directories. */
  async #pollDirectories(): Promise<void> {
    for (const unit of this.#units.values()) {
      if (hasEnded(unit) || unit.directory === undefined) continue
      // Yield to the event loop: there may be thousands of units on a slow network disk.
      await turn()
      if (unit.state === 'preparing' && hasBegun(unit.directory)) {
        unit.state = 'running'
        unit.begun.resolve()
      }
      const exit = unit.state === 'running' ? unit.directory.readExit() : undefined
      if (exit !== undefined) void this.#runLogged(this.#settle(unit, exit))
    }
  }

  /** Reconciles units with the batch system's job list. */
  async #pollBatchSystem(): Promise<void> {
    const listing = await this.#cluster.list()
    if (listing === undefined) return
    await this.#cluster.refresh()
    await this.#submitter.clear(listing)
    for (const unit of this.#units.values()) {
      if (hasEnded(unit) || unit.submittedMs >= listing.requestedMs) continue
      const job = listing.jobs.get(unit.label)
      const isWaiting = job?.state === 'queued' && unit.state === 'preparing'
      unit.stuckCount = isWaiting && job.reason !== undefined ? unit.stuckCount + 1 : 0
      if (unit.stuckCount >= this.#options.stuckCountMax) this.#giveUp(unit, job!.reason!, listing)
      else if (isWaiting || job?.state === 'running') unit.missedCount = 0
      else if (++unit.missedCount >= MISSED_MAX) void this.#runLogged(this.#handleMissing(unit, job))
    }
  }

  /** Fails a unit whose batch job cannot start, and the like elements of its array unless the batch system says otherwise. */
  #giveUp(stuck: BatchUnit, reason: string, { jobs }: Listing): void {
    if (!this.#cancelQueued(stuck, foreverText(reason)) || !this.#impossible.note(stuck.order, reason)) return
    for (const unit of this.#units.values()) {
      if (unit.state !== 'preparing' || !unit.directory || this.#impossible.reasonFor(unit.order) !== reason) continue
      const job = jobs.get(unit.label)
      if (hasScript(unit.directory) && (!job || job.reason === reason)) this.#cancelQueued(unit, foreverText(reason))
    }
  }

  /** Handles a unit whose batch job ended, vanished or returned to the queue without an exit record. */
  async #handleMissing(unit: BatchUnit, listed: BatchJob | undefined): Promise<void> {
    const directory = unit.directory!
    unit.missedCount = 0
    unit.submittedMs = Infinity
    const job = listed ?? (await this.#dependencies.queue.findInHistory(unit.label))
    if (job === undefined && !directory.isClaimed && unit.submissionsCount < SUBMISSIONS_MAX) {
      unit.submissionsCount++
      return this.#submit(unit, { isNew: false })
    }
    const exit = directory.readExit()
    if (exit !== undefined) return this.#settle(unit, exit)
    const how = fateOf(job)
    if (directory.claim())
      return this.#failUnstarted(
        unit,
        new RoostError('UNIT_FAILED', `${how}; check that the batch host can access ${directory.path}`),
      )
    // The batch system may have lost track of a job that is still running.
    if (job?.state !== 'ended' && (await this.#isResponding(unit))) {
      unit.submittedMs = performance.now()
      return
    }
    directory.declareDead()
    await this.#settle(unit, job?.end ? { kind: job.end } : { kind: 'vanished', reason: how })
  }

  async #isResponding(unit: BatchUnit): Promise<boolean> {
    try {
      await controlRequestsOf(unit).send('signal 0', () => hasEnded(unit))
      return true
    } catch {
      return false
    }
  }

  async #settle(unit: BatchUnit, seen: UnitExit): Promise<void> {
    if (hasEnded(unit)) return
    unit.state = 'ended'
    unit.begun.resolve()
    const { queue } = this.#dependencies
    const exit = await explainExit(unit, seen, { queue, cluster: this.#cluster, closing: this.#closing.signal })
    // A held or requeued batch job cannot run the unit again, and would stay in the queue.
    if (wasInterrupted(unit.directory!) || exit.kind === 'vanished') this.#submitter.withdraw(unit)
    // The daemon asks again after its restart.
    if (this.#closing.signal.aborted) return
    await unit.directory!.writeExit(exit).catch((cause: unknown) => {
      this.#dependencies.log.warn({ unit: unit.order.unitId, cause }, 'failed to record the exit status of a unit')
    })
    warnOfStrayFiles(unit)
    unit.ended.resolve()
    this.#dependencies.onExit(unit.order.unitId, exit)
  }

  /** Prevents a unit from starting. Returns false if it already has. */
  #abandon(unit: BatchUnit): boolean {
    unit.preparation.abort()
    const { directory } = unit
    // If the unit is still being prepared, the abort is enough.
    return (
      directory === undefined ||
      !hasScript(directory) ||
      this.#cancelQueued(unit, 'the unit was stopped before it started')
    )
  }

  /** Cancels a unit whose batch job is queued. Returns false if its shim claimed it first. */
  #cancelQueued(unit: BatchUnit, why: string): boolean {
    if (!unit.directory!.claim()) return false
    this.#submitter.withdraw(unit)
    this.#failUnstarted(unit, new RoostError('UNIT_FAILED', why))
    return true
  }

  /** Fails and removes a unit that has not started and never will. */
  #failUnstarted(unit: BatchUnit, why: unknown): void {
    if (hasEnded(unit)) return
    this.#units.delete(unit.order.unitId)
    unit.state = 'ended'
    unit.directory?.remove()
    unit.ended.resolve()
    unit.begun.reject(why)
  }

  async #repeat(everyMs: number, action: () => Promise<void>): Promise<void> {
    while (!this.#closing.signal.aborted) {
      await this.#runLogged(action())
      await pause(everyMs, this.#closing.signal)
    }
  }

  /** Runs background work and logs its failure, so that a disk error does not affect other units. */
  async #runLogged(work: Promise<void>): Promise<void> {
    try {
      await work
    } catch (cause) {
      this.#dependencies.log.error({ cause }, 'failed to update units in the batch system')
    }
  }
}

function foreverText(reason: string): string {
  return `the batch job would wait forever: ${reason}`
}

/** Checks whether the unit's first process has started. */
function hasBegun(directory: UnitDirectory): boolean {
  return directory.group !== undefined || directory.readExit() !== undefined
}

function freezerOf(unit: BatchUnit): Freezer {
  const isOver = (): boolean => hasEnded(unit)
  return {
    freeze: () => controlRequestsOf(unit).send('suspend', isOver),
    thaw: () => controlRequestsOf(unit).send('resume', isOver),
  }
}
