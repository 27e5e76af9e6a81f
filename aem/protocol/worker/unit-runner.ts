import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { FOLLOW_MS, KILL_AFTER_MS, shorten, type UnitExit, type UnitId } from '../base/index.ts'
import {
  inBackground,
  isStopping,
  reasonOf,
  retryForever,
  unlessStopping,
  type WorkerPorts,
  type JobContext,
  type Launcher,
  type RecoveredUnit,
  type KeptResults,
} from '../ports/index.ts'
import { DISPLACED_REASON } from '../model/index.ts'
import { watchAlerts } from './alert-watching.ts'
import type { ControllerRegistry } from './controller-registry.ts'
import type { RegisterController } from './controller-search.ts'
import { EVICTED, evictionOf } from './eviction.ts'
import { leaseBatchOf, UnitLeases } from './leases.ts'
import type { NodeResources } from './node-resources.ts'
import { UnitGrants } from './unit-grants.ts'
import { afterBackup } from './required-backup.ts'
import { publishOutputs } from './unit-publisher.ts'
import type { UnitRecord } from './unit-record.ts'
import { UnitReporter } from './unit-reporter.ts'
import type { UnitRetention } from './unit-retention.ts'
import { UnitSaver } from './unit-saver.ts'
import { explainStop } from './stop-reasons.ts'
import { TimeLimits } from './time-limits.ts'
import { CopyWatcher, UNHEALTHY } from './copy-watcher.ts'
import { COPIES_KEPT_COUNT } from './retention-limits.ts'

interface UnitRunnerDependencies {
  readonly context: JobContext
  readonly ports: WorkerPorts
  readonly units: ReadonlyMap<UnitId, UnitRecord>
  readonly kept: UnitRetention
  readonly registry: ControllerRegistry
  readonly resources: NodeResources
  /** Called when a unit's resources have been released, possibly more than once. */
  readonly onEnded: (unit: UnitRecord) => void
  /** Called when a leased element's resources have been released ahead of `onEnded`. */
  readonly onFreed: () => void
}

/** Starts and stops the processes of confirmed units, logs each step, and reports it to the controller. */
export class UnitRunner {
  readonly #context: JobContext
  readonly #ports: WorkerPorts
  readonly #units: ReadonlyMap<UnitId, UnitRecord>
  readonly #kept: UnitRetention
  readonly #registry: ControllerRegistry
  readonly #resources: NodeResources
  readonly #onEnded: (unit: UnitRecord) => void
  readonly #onFreed: () => void
  #isPolling = false
  readonly reporter: UnitReporter
  readonly leases: UnitLeases
  readonly saver: UnitSaver
  readonly timeLimits: TimeLimits
  readonly grants: UnitGrants | undefined

  constructor({ context, ports, units, kept, registry, resources, onEnded, onFreed }: UnitRunnerDependencies) {
    this.#onEnded = onEnded
    this.#onFreed = onFreed
    this.#context = context
    this.#ports = ports
    this.#units = units
    this.#kept = kept
    this.#registry = registry
    this.#resources = resources
    const registerController: RegisterController = (from, origin, right) =>
      this.#registry.register(from, { home: origin, ...right })
    const giveUp = (unit: UnitRecord, reason: string): Promise<void> => this.end(unit, reason)
    const controllerOf = (origin: PeerId): PeerId => this.#registry.of(origin)
    const lookup = { controllerOf, registerController, nodes: ports.nodes }
    this.reporter = new UnitReporter(context, { ...lookup, giveUp, ledger: ports.ledger })
    this.timeLimits = new TimeLimits(context, ports, resources, lookup)
    this.leases = new UnitLeases(context, ports.launcher, {
      ...lookup,
      giveUp,
      leasedOf: (batch) =>
        this.#resources.allocated().filter((unit) => leaseBatchOf(unit.order) === batch && isLeased(unit)),
    })
    this.grants = ports.quotas && new UnitGrants({ context, ports, quotas: ports.quotas, units, end: giveUp })
    this.saver = new UnitSaver(context, {
      saver: ports.saver,
      units: () => this.#units.values(),
      controllerOf,
      movesOut: () => this.#resources.maintenance.movesOut,
    })
  }

  launch(unit: UnitRecord): void {
    if (unit.order.reserved) {
      const keeping = this.#noteStart(unit).then(() => this.#resources.reserved.keep(unit))
      return inBackground(this.#context, unit.id, keeping)
    }
    this.#watchCopy(unit)
    const launching = this.#startProcess(unit).then(
      () => this.#noteStart(unit),
      (thrown: unknown) => {
        // The daemon stopped while preparing the unit. The next run will start it.
        if (isStopping(thrown) && unit.status.stopping === undefined) return undefined
        return this.noteExit(unit, { kind: 'unstartable', reason: shorten(reasonOf(thrown)) })
      },
    )
    inBackground(this.#context, unit.id, launching)
  }

  async #startProcess(unit: UnitRecord): Promise<void> {
    if (this.grants) await this.grants.ready(unit)
    await this.leases.ready(unit)
    const { stopping } = unit.status
    if (stopping !== undefined) throw new RoostError('UNIT_FAILED', `stopped before it started: ${stopping}`)
    if (unit.journal) return unit.journal.start(unit.order, unit.deadlineMs)
    this.leases.keep(unit)
    await this.#ports.launcher.start(
      unit.order,
      unit.deadlineMs,
      unit.order.service?.standby ? () => unit.isActivated : undefined,
    )
  }

  #watchCopy(unit: UnitRecord): void {
    const { service } = unit.order
    const { launcher } = this.#ports
    if (!service || !launcher.copies) return
    const watcher = new CopyWatcher(unit, {
      context: this.#context,
      launcher,
      copies: launcher.copies,
      controllerOf: (origin) => this.#registry.of(origin),
      movesOut: () => Boolean(this.#resources.maintenance.movesOut),
      end: (reason) => this.end(unit, reason),
    })
    inBackground(this.#context, unit.id, watcher.run(service.health))
  }

  async #noteStart(unit: UnitRecord): Promise<void> {
    await retryForever(this.#context, unit.id, () =>
      unit.append(({ phase }) => (phase === 'starting' ? { type: 'started' } : undefined)),
    )
    this.report(unit)
    if (unit.order.isAwaited) inBackground(this.#context, unit.id, this.#pollAwaited())
    if (unit.order.checkpoint || unit.order.savesProgress) this.saver.watch()
    const controllerOf = (origin: PeerId): PeerId => this.#registry.of(origin)
    const watching = { launcher: this.#ports.launcher, controllerOf }
    inBackground(this.#context, unit.id, sampleUnit(this.#context, unit, watching))
    inBackground(this.#context, unit.id, watchAlerts(this.#context, unit, watching))
    if (unit.order.reservation !== undefined) this.#resources.reserved.stopOrphanedUnits()
    // A stop that arrived during the launch had no process to signal.
    if (unit.status.stopping !== undefined && !unit.hasEnded) await this.#ports.launcher.signal(unit.id, 'TERM')
    this.timeLimits.resume(unit)
  }

  /** Keeps asking whether awaited units are wanted. No renewal would reveal a cancellation that this node has missed. */
  async #pollAwaited(): Promise<void> {
    if (this.#isPolling) return
    this.#isPolling = true
    const awaited = (): UnitRecord[] =>
      this.#resources.running.filter(({ order, status }) => order.isAwaited && status.phase === 'running')
    do {
      await this.#context.sleep(FOLLOW_MS)
      await Promise.all(awaited().map((unit) => this.reporter.ask(unit)))
    } while (awaited().length > 0)
    this.#isPolling = false
  }

  /** Handles a process exit, ignoring duplicates. */
  async finish(unit: UnitRecord, exit: UnitExit): Promise<void> {
    if (unit.isEnding) return
    unit.isEnding = true
    exit = explainStop(unit, this.grants?.explain(unit, exit) ?? exit)
    this.grants?.release(unit)
    const cause = this.#ports.lending?.noteExit?.(unit.id, exit)
    if (cause !== undefined) await this.#noteEviction(unit, cause)
    if (unit.order.publishTo !== undefined || unit.order.uploads || this.#ports.secureResults) this.leases.keep(unit)
    let outcome = await publishOutputs(this.#context, unit, exit, this.#ports)
    const kept = this.#ports.keepResults && (await this.#ports.keepResults(unit.order))
    if (this.#ports.secureResults) outcome = await afterBackup(this.#context, unit, outcome, this.#ports.secureResults)
    const journaled = unit.journal?.outcomeOf(unit.id)
    if (journaled) await unit.endAs(journaled)
    if (journaled && unit.hasEnded) this.#cleanUp(unit)
    else await this.noteExit(unit, outcome, kept)
  }

  /** Logs the eviction of a unit whose processes are already gone, unless it was stopped for another reason. */
  async #noteEviction(unit: UnitRecord, cause: string): Promise<void> {
    const reason = shorten(`${EVICTED}${this.#context.nameOf(this.#context.runtime.self)} ${cause}`)
    await retryForever(this.#context, unit.id, () =>
      unit.append(({ stopping }) =>
        unit.hasEnded || stopping !== undefined ? undefined : { type: 'stopping', reason },
      ),
    )
  }

  async noteExit(unit: UnitRecord, exit: UnitExit, kept?: KeptResults): Promise<void> {
    const { launcher } = this.#ports
    const [usage, empty = []] = [launcher.usageOf?.(unit.id), launcher.emptyStreamsOf?.(unit.id)]
    const { stopping } = unit.status
    if (unit.order.service && stopping?.startsWith(UNHEALTHY))
      exit = { kind: 'signalled', signal: exit.kind === 'signalled' ? exit.signal : 'TERM', reason: stopping }
    // Whatever an evicted program returns, it has neither finished nor failed.
    const reason = evictionOf(unit)
    const outcome: UnitExit = reason === undefined ? exit : { kind: 'vanished', reason }
    const hasRun = outcome.kind !== 'vanished' && outcome.kind !== 'unstartable'
    const warning = hasRun && !empty.includes('stderr') && launcher.warningOf?.(unit.id, outcome.kind !== 'exited')
    const end = {
      exit: outcome,
      ...(usage && { usage }),
      ...(empty.length > 0 && { empty }),
      ...kept,
      ...(warning && { warning }),
    }
    const logged = retryForever(this.#context, unit.id, () =>
      unit.append((status) => (unit.hasEnded || status.phase === 'confirmed' ? undefined : { type: 'exited', ...end })),
    )
    if (unit.isBatched && outcome.kind === 'exited' && outcome.code === 0) this.#freeEarly(unit)
    await logged
    this.#cleanUp(unit)
  }

  /**
   * Releases the resources of a leased element whose processes are gone, so that the next element's start shares a
   * disk sync with this exit. The result is still reported only once it is durable.
   */
  #freeEarly(unit: UnitRecord): void {
    this.#resources.countUse(unit)
    this.#resources.release(unit.id)
    this.#onFreed()
  }

  /** Stops a unit in any phase. The request is durable when the promise resolves, but the unit may end later. */
  async end(unit: UnitRecord, reason: string): Promise<void> {
    await unit.append(({ phase, stopping }) => {
      if (phase === 'confirmed') return { type: 'released', reason: shorten(reason) }
      return unit.hasEnded || stopping !== undefined ? undefined : { type: 'stopping', reason: shorten(reason) }
    })
    if (unit.hasEnded) this.#cleanUp(unit)
    else if (unit.order.reserved) await this.noteExit(unit, { kind: 'signalled', signal: 'TERM' })
    else inBackground(this.#context, unit.id, this.#kill(unit))
  }

  async #kill(unit: UnitRecord): Promise<void> {
    if (unit.isKilling) return
    unit.isKilling = true
    this.#ports.publisher?.stop(unit.id)
    const round = this.saver.roundOf(unit)
    const skipsGrace = round?.mustStayFrozen
    if (!skipsGrace) round?.noteStop()
    for (let signal = skipsGrace ? 'KILL' : 'TERM'; !unit.hasEnded; signal = 'KILL') {
      inBackground(this.#context, unit.id, this.#signalAndResume(unit.id, signal))
      let leftMs = signal === 'TERM' ? (unit.order.graceMs ?? KILL_AFTER_MS) : KILL_AFTER_MS
      do {
        await this.#context.sleep(Math.min(leftMs, KILL_AFTER_MS))
        leftMs = Math.min(leftMs - KILL_AFTER_MS, (unit.killByMs ?? Infinity) - this.#context.runtime.nowMs)
      } while (leftMs > 0 && !unit.hasEnded && !unit.isEvicted)
    }
  }

  /** Signals a unit and resumes it, because a suspended process cannot handle signals. Kills a frozen unit. */
  async #signalAndResume(unitId: UnitId, signal: string): Promise<void> {
    const { launcher } = this.#ports
    await launcher.signal(unitId, launcher.isFrozen?.(unitId) ? 'KILL' : signal)
    await launcher.resume(unitId)
  }

  #cleanUp(unit: UnitRecord): void {
    this.#resources.countUse(unit)
    this.#resources.release(unit.id)
    this.grants?.release(unit)
    this.report(unit)
    if (unit.order.reserved) this.#resources.reserved.stopOrphanedUnits()
    this.#onEnded(unit)
  }

  report(unit: UnitRecord): void {
    if (unit.isBatched) return
    inBackground(
      this.#context,
      unit.id,
      this.reporter.report(unit).then(() => this.#keep(unit)),
    )
  }

  /** Reconciles a unit's log with its processes after a restart. */
  async resume(unit: UnitRecord, found: RecoveredUnit | undefined): Promise<void> {
    const { phase, stopping } = unit.status
    if (phase === 'confirmed') return this.#resources.isDisplaced(unit) ? this.end(unit, DISPLACED_REASON) : undefined
    if (unit.order.reserved) return this.launch(unit)
    if (found?.state === 'exited' && found.exit) return this.finish(unit, found.exit)
    if (found?.state === 'running') {
      if (stopping !== undefined) inBackground(this.#context, unit.id, this.#kill(unit))
      this.leases.keep(unit)
      this.#watchCopy(unit)
      return this.#noteStart(unit)
    }
    if (phase === 'running')
      return this.noteExit(unit, { kind: 'vanished', reason: 'its process was not found after a restart' })
    if (stopping === undefined && this.#resources.isDisplaced(unit))
      return this.noteExit(unit, { kind: 'vanished', reason: DISPLACED_REASON })
    if (stopping === undefined) return this.launch(unit)
    // The unit may still be queued in a batch system.
    await this.#ports.launcher.signal(unit.id, 'KILL')
    return this.noteExit(unit, { kind: 'unstartable', reason: `stopped: ${stopping}` })
  }

  /** Deletes a service's oldest ended copies, which would otherwise displace the results of other jobs. */
  #discardOldCopies({ order: { jobId } }: UnitRecord): void {
    const ended = [...this.#units.values()].filter(({ order, status }) => order.jobId === jobId && status.isSettled)
    for (const { id } of ended.sort((one, other) => other.order.attempt - one.order.attempt).slice(COPIES_KEPT_COUNT))
      inBackground(this.#context, id, this.#kept.discard(id))
  }

  #keep(unit: UnitRecord): void {
    if (unit.order.service) this.#discardOldCopies(unit)
    if (unit.status.isSettled && this.#units.has(unit.id)) this.#kept.add(unit.id, unit.order.array?.count)
  }
}

/** Returns whether a unit's lease needs renewing. A renewal would make the controller adopt a journaled element. */
function isLeased({ order, status, isEvicted, isBatched, journal }: UnitRecord): boolean {
  if (isBatched && journal) return false
  const { phase, stopping } = status
  const needsTime = stopping === undefined || (order.graceMs !== undefined && !isEvicted)
  return order.leaseMs !== undefined && needsTime && (phase === 'starting' || phase === 'running')
}

/**
 * Sends periodic usage samples to the controller, if the job requested them. Lost samples are not resent, because the
 * values are cumulative.
 */
async function sampleUnit(
  context: JobContext,
  unit: UnitRecord,
  { launcher, controllerOf }: { readonly launcher: Launcher; readonly controllerOf: (origin: PeerId) => PeerId },
): Promise<void> {
  const { sampleMs, controller: origin } = unit.order
  if (sampleMs === undefined || unit.isSampled) return
  unit.isSampled = true
  for (;;) {
    await context.sleep(sampleMs)
    if (unit.hasEnded) return
    const usage = launcher.usageOf?.(unit.id)
    if (usage !== undefined)
      await context
        .ask(controllerOf(origin), { type: 'unit-sample', unitId: unit.id, home: origin, usage })
        .catch(unlessStopping)
  }
}
