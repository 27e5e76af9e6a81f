import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { EVENTS_COUNT_MAX, unitIdOf, elementIdOf, HOLD_MS, type UnitExit, type UnitId } from '../base/index.ts'
import type { Assignment, JobReply, UnitOrder, UnitEvent } from '../model/index.ts'
import { inBackground, retryForever, type WorkerPorts, type JobContext, type RemovalDeadline } from '../ports/index.ts'
import { authorizeOrder } from '../policy/index.ts'
import { ControllerRegistry } from './controller-registry.ts'
import { routingInterimUnits } from './interim-units.ts'
import { isWithheld, visibleEvents } from './eviction.ts'
import { NodeResources } from './node-resources.ts'
import { Reclaimer } from './reclaimer.ts'
import { confirmed, refused, type RequestOf } from './replies.ts'
import { steadyMs, UnitRecord, leasedEventsOf } from './unit-record.ts'
import { UnitRetention } from './unit-retention.ts'
import { UnitRunner } from './unit-runner.ts'
import { matchesClaim, verifyOrder } from './verify-order.ts'
import { indexesOf } from '../jobspec/index.ts'
import { RangeSessions } from './range-sessions.ts'
import type { RangeHost } from './range-session.ts'
import { RecoveredJournals } from './recovered-journals.ts'
import type { Slot } from './range-slots.ts'

/** The maximum number of units in memory, including recently finished ones. At the limit, no more are confirmed. */
const UNITS_COUNT_MAX = 10_000

/**
 * The worker: it handles controllers' requests for the units on this node. A unit goes through these phases. All but
 * the first are logged (`model/unit-log.ts`) before they take effect.
 *
 * - *held*: resources are set aside in memory, with a timeout, while the controller assembles the gang. If none are
 *   free, the job can queue (`node-queue.ts`).
 * - *confirmed*: the worker has verified the user's signature and built the order. It keeps the resources until the
 *   controller starts or stops the unit, so that a gang can start in full.
 * - *starting*: the unit counts as having run. A repeated start does nothing, even after a restart.
 * - *exited*, or *released* if it never started: the end is reported until the controller has stored it. The unit's
 *   files are then kept for a while (`unit-retention.ts`).
 *
 * Only the registered controller of a unit's origin may confirm, start, stop or read it (`controller-registry.ts`).
 */
export class UnitHost {
  readonly #context: JobContext
  readonly #ports: WorkerPorts
  readonly resources: NodeResources
  readonly #runner: UnitRunner
  readonly #reclaimer: Reclaimer | undefined
  readonly #registry: ControllerRegistry
  readonly #units = new Map<UnitId, UnitRecord>()
  readonly #ranges: RangeSessions
  readonly #kept: UnitRetention
  /** Confirmations that are being written. Other requests for these units wait for them. */
  readonly #confirming = new Map<UnitId, Promise<JobReply>>()
  readonly #journals: RecoveredJournals

  constructor(direct: JobContext, ports: WorkerPorts) {
    const context = (this.#context = routingInterimUnits(direct, this.#units))
    this.#ports = ports
    this.#kept = new UnitRetention(context, ports, (unitId) => this.#units.delete(unitId))
    this.#journals = new RecoveredJournals(context, ports, this.#kept)
    this.#registry = new ControllerRegistry(ports.registry, context.runtime.crypto, (origin) =>
      this.#hasUnitsOf(origin),
    )
    this.resources = new NodeResources(context, ports, this.#units, {
      controllerOf: (origin) => this.controllerOf(origin),
      ask: (unit) => this.#runner.reporter.ask(unit),
      end: (unit, reason) => this.#runner.end(unit, reason),
      exited: (unit, exit) => this.#runner.noteExit(unit, exit),
    })
    this.#runner = new UnitRunner({
      context,
      ports,
      units: this.#units,
      kept: this.#kept,
      registry: this.#registry,
      resources: this.resources,
      onEnded: (unit) => this.#ranges.ended(unit),
      onFreed: () => this.#ranges.fill(),
    })
    this.#ranges = new RangeSessions(context, ports, {
      controllerOf: (origin) => this.controllerOf(origin),
      shareOf: (owner) => this.resources.shareOf(owner),
      start: this.#startLeased,
      report: (unit) => {
        if (!unit.hasEnded) this.#runner.leases.keep(unit)
        this.#runner.report(unit)
      },
      drop: (unit) => this.#units.delete(unit.id),
      keep: (journal) => this.#kept.add(journal.id),
      grants: this.#runner.grants,
      roomFor: ({ cores, memoryBytes }) => {
        const { free } = this.resources
        return Math.floor(Math.min(free.cores / cores, memoryBytes ? free.memoryBytes / memoryBytes : Infinity))
      },
      fill: () => this.#ranges.fill(),
    })
    if (ports.lending)
      this.#reclaimer = new Reclaimer(context, {
        lending: ports.lending,
        launcher: ports.launcher,
        resources: this.resources,
        controllerOf: (origin) => this.controllerOf(origin),
        end: (unit, reason) => this.#runner.end(unit, reason),
      })
  }

  get(unitId: UnitId): UnitRecord | undefined {
    return this.#units.get(unitId)
  }

  all(): UnitRecord[] {
    return [...this.#units.values()]
  }

  /** Recovers the units of the previous daemon run. Call it before serving requests. */
  async recover(): Promise<void> {
    const { runtime, sleep } = this.#context
    await this.#registry.recover()
    const unitIds = await this.#ports.units.list()
    for (let from = 0; from < unitIds.length; from += READ_AT_ONCE_COUNT) {
      const some = unitIds.slice(from, from + READ_AT_ONCE_COUNT)
      for (const events of await Promise.all(some.map((unitId) => this.#ports.units.read(unitId, 1)))) {
        if (events.length === 0) continue
        const unit = new UnitRecord(events, this.#ports.units, runtime, sleep)
        this.#units.set(unit.id, unit)
        if (unit.status.isSettled) this.#kept.restore(unit.id, steadyMs(this.#context.runtime, lastEventMs(unit)))
      }
    }
    await this.#journals.recover(this.#units)
    this.resources.restoreUsage()
    const recovered = await this.#ports.launcher.recover((unitId) => this.#isUnloaded(unitId))
    const found = new Map(recovered.map((unit) => [unit.order.unitId, unit]))
    this.#kept.resume()
    this.#journals.resume()
    this.#runner.grants?.start()
    for (const unit of this.#units.values()) if (!unit.hasEnded) this.resources.restore(unit.order)
    this.#ports.whenShared((ledger) => this.resources.share(ledger, () => this.#ranges.fill()))
    for (const unit of this.#units.values()) {
      if (!unit.hasEnded) inBackground(this.#context, unit.id, this.#runner.resume(unit, found.get(unit.id)))
      if (!unit.status.isSettled) this.#runner.report(unit)
    }
    this.resources.reserved.stopOrphanedUnits()
    this.#reclaimer?.recover()
    for (const { order, state } of found.values()) {
      if (this.#units.has(order.unitId) || state === 'exited' || order.attached) continue
      this.#context.onError(
        order.unitId,
        new RoostError('INTERNAL', 'found a running process for a unit with no log on this node'),
      )
      inBackground(this.#context, order.unitId, this.#ports.launcher.signal(order.unitId, 'KILL'))
    }
  }

  hold(from: PeerId, asked: RequestOf<'hold'>): JobReply {
    if (this.resources.claims.isHeldByOther(asked.unitId, from)) return refused('another node holds the unit')
    const reason = this.#isOver(asked.unitId) ? 'the unit has ended' : this.resources.claims.holdBlocker(from)
    return reason === undefined ? this.#hold(from, asked) : refused(reason)
  }

  #hold(from: PeerId, asked: RequestOf<'hold'>): JobReply {
    const isConfirmed = this.#units.has(asked.unitId) || this.#confirming.has(asked.unitId)
    // A repeated request must not take anything more, which would go uncharged.
    return isConfirmed ? { type: 'held' } : this.resources.hold(from, asked)
  }

  async confirm(from: PeerId, { room, ...assignment }: RequestOf<'confirm'>): Promise<JobReply> {
    const unitId = unitIdOf(assignment.jobId, assignment.attempt, assignment.index)
    // A new controller may confirm its predecessor's hold, but a failed confirmation must not change or release it.
    if (!room || this.resources.claims.isHeldByOther(unitId, from)) return this.#confirm(from, unitId, assignment)
    if (this.#isOver(unitId)) return { type: 'given-up', reason: 'the unit has ended' }
    const held = this.#hold(from, { type: 'hold', unitId, ...room })
    if (held.type !== 'held') return held
    let reply: JobReply | undefined
    try {
      return (reply = await this.#confirm(from, unitId, assignment))
    } finally {
      // A failed duplicate must not release the resources of a unit that is already confirmed.
      if (reply?.type !== 'confirmed' && !this.#units.has(unitId)) this.resources.release(unitId)
    }
  }

  async #confirm(from: PeerId, unitId: UnitId, assignment: Assignment, isAllowed = false): Promise<JobReply> {
    await this.#confirming.get(unitId)?.catch(() => undefined)
    const known = this.#units.get(unitId)
    if (known) {
      this.#require(known, from)
      return known.status.phase === 'released' ? refused('the unit was stopped') : confirmed(known.order)
    }
    if (this.#isUnloaded(unitId)) return refused('the unit has ended')
    if (!assignment.isInterim || from !== assignment.controller) this.#registry.require(assignment.controller, from)
    const order = verifyOrder(assignment, this.#context.runtime, this.#ports)
    const deciding = isAllowed ? undefined : authorizeOrder(order, this.#context.runtime.self, this.#ports)
    // Anything may change while an authorisation program runs, so repeat the checks afterwards.
    if (deciding) return deciding.then(() => this.#confirm(from, unitId, assignment, true))
    const claim = this.resources.claimOf(unitId)
    if (claim && !matchesClaim(claim, order))
      return refused('the owner, time limit or priority of the queue entry does not match the signed job')
    if (this.#units.size >= UNITS_COUNT_MAX) return refused('the node has reached its limit of units')
    const { uptimeMs } = this.#ports.launcher
    const allocated = this.resources.confirm(order)
    if (typeof allocated === 'string') return refused(allocated)
    const confirming = this.#admitWithinQuota(allocated, uptimeMs)
    this.#confirming.set(unitId, confirming)
    try {
      const reply = await confirming
      const unit = this.#units.get(unitId)
      if (unit && assignment.offersRanges) unit.invitation = assignment
      return reply
    } finally {
      this.#confirming.delete(unitId)
    }
  }

  async start(from: PeerId, { unitId, isActive }: RequestOf<'start'>): Promise<JobReply> {
    await this.#confirming.get(unitId)?.catch(() => undefined)
    const unit = this.#units.get(unitId)
    if (!unit) return refused('the unit is not confirmed on this node')
    this.#require(unit, from)
    if (isActive) unit.isActivated = true
    const isFirst = await unit.append(({ phase }) => (phase === 'confirmed' ? { type: 'starting' } : undefined))
    this.resources.claims.started(unitId)
    if (isFirst) this.#runner.launch(unit)
    this.#reclaimer?.watch()
    return unit.status.phase === 'released' ? refused('the unit was stopped') : { type: 'noted' }
  }

  /** Holds, confirms and starts an element of a range in one step, under the same checks as any other unit. */
  readonly #startLeased: RangeHost['start'] = (order, { askedMs, waitedMs, journal, grant }) => {
    const { unitId, cores, memoryBytes = 0, owner, priority = 0, limits } = order
    const isKnown = this.#units.has(unitId) || this.#confirming.has(unitId) || this.#kept.has(unitId)
    if (isKnown || order.reservation) return Promise.resolve(undefined)
    if (this.#units.size >= UNITS_COUNT_MAX) return 'busy'
    const from = this.controllerOf(order.controller)
    const claim = { owner, priority, waitedMs, ...(limits.timeMs !== undefined && { limitMs: limits.timeMs }) }
    if (this.resources.hold(from, { type: 'hold', unitId, cores, memoryBytes, holdMs: HOLD_MS, claim }).type !== 'held')
      return 'busy'
    const allocated = this.resources.confirm(order)
    if (typeof allocated === 'string') {
      this.resources.release(unitId)
      return Promise.resolve(undefined)
    }
    const restricted = this.#runner.grants?.restrict(allocated) ?? allocated
    const launch = (unit: UnitRecord): void => {
      this.resources.claims.started(unitId)
      this.#runner.launch(unit)
      this.#reclaimer?.watch()
    }
    if (journal) {
      const events = leasedEventsOf(restricted, Math.floor(this.#context.runtime.wallMs))
      const unit = this.#add(events, askedMs, { grant })
      unit.defer(events, journal)
      launch(unit)
      return Promise.resolve(unit)
    }
    const starting = this.#admit(restricted, askedMs, { grant })
      .then((): JobReply => {
        launch(this.#units.get(unitId)!)
        return { type: 'noted' }
      })
      .finally(() => this.#confirming.delete(unitId))
    this.#confirming.set(unitId, starting)
    this.#ports.observe(from, { type: 'start', unitId }, starting, () => allocated)
    inBackground(this.#context, unitId, starting)
    return starting.then(
      () => this.#units.get(unitId),
      () => undefined,
    )
  }

  /** Gives up leased elements. The unit logs show which have started, even if the session is gone. */
  async recall(from: PeerId, request: RequestOf<'range-recall'>): Promise<JobReply> {
    this.#registry.require(request.home, from)
    this.#ranges.recall(request)
    const [started, running] = [[] as number[], [] as number[]]
    const inDoubt = this.#journals.inDoubt(request.jobId, request.range)
    for (const element of indexesOf(request)) {
      const unitId = unitIdOf(elementIdOf(request.jobId, element), 1, 0)
      await this.#confirming.get(unitId)?.catch(() => undefined)
      const phase = this.#units.get(unitId)?.status.phase
      // The controller adopts an element that is in doubt, finds no unit here, and declares it lost.
      if (phase === 'starting' || phase === 'running' || phase === 'exited' || inDoubt.includes(element))
        started.push(element)
      if (phase === 'running') running.push(element)
    }
    return { type: 'recalled', started, running }
  }

  async stop(from: PeerId, { unitId, reason, isOnlyHeld }: RequestOf<'stop'>): Promise<JobReply> {
    // Do not yield unless a confirmation is pending: one could start in the gap and then lose its resources.
    while (this.#confirming.has(unitId)) await this.#confirming.get(unitId)!.catch(() => undefined)
    const unit = this.#units.get(unitId)
    if (!unit) {
      if (!this.resources.claims.isHeldByOther(unitId, from)) this.resources.release(unitId)
      return { type: 'noted' }
    }
    this.#require(unit, from)
    if (!isOnlyHeld && isWithheld(unit)) {
      unit.isGivenUp = true
      unit.reporting.wake()
    }
    if (!isOnlyHeld) await this.#runner.end(unit, reason)
    return { type: 'noted' }
  }

  /** Ends the units of the owners whose deadline, in Unix time, has passed. */
  async endUnitsOf(deadlineOf: RemovalDeadline, reason: string): Promise<void> {
    const { wallMs } = this.#context.runtime
    for (const unit of this.#units.values())
      if (!unit.hasEnded && wallMs >= (deadlineOf(unit.order.owner, unit.order.jobId) ?? Infinity))
        await this.#runner.end(unit, reason)
  }

  /** Applies a change in what the machine's owner lends. */
  async reclaim(): Promise<void> {
    this.resources.reserved.wake()
    await this.#reclaimer?.review()
  }

  /** Deletes a finished unit's files early. Returns false if they may still be needed. */
  async discard(unitId: UnitId): Promise<boolean> {
    const unit = this.#units.get(unitId)
    if (unit && this.#runner.saver.roundOf(unit)?.isOpen) return false
    const saving = unit?.saving
    return (!saving || saving.outcome !== undefined) && this.#kept.discard(unitId)
  }

  async suspend(from: PeerId, { unitId, isOn, asOf = 0 }: RequestOf<'suspend'>): Promise<JobReply> {
    const unit = await this.#find(unitId, from)
    if (unit.hasEnded) return { type: 'noted' }
    if (asOf < unit.suspensionAsOf) return refused('a later request has arrived first')
    unit.suspensionAsOf = asOf
    if (unit.status.phase !== 'running') return refused('the unit has not started yet')
    if (unit.isBeingPacked) return refused('the unit is being checkpointed')
    const { launcher } = this.#ports
    if (this.#reclaimer) await this.#reclaimer.setSuspended(unit, isOn)
    else await (isOn ? launcher.suspend(unitId) : launcher.resume(unitId))
    return { type: 'noted' }
  }

  async retime(from: PeerId, request: RequestOf<'prepare-limit' | 'settle-limit'>): Promise<JobReply> {
    const unit = await this.#find(request.unitId, from)
    const { timeLimits } = this.#runner
    return request.type === 'prepare-limit' ? timeLimits.prepare(unit, request) : timeLimits.settle(unit)
  }

  async regroup(from: PeerId, { unitId, ...peerList }: RequestOf<'regroup'>): Promise<JobReply> {
    const unit = await this.#find(unitId, from)
    if (unit.hasEnded) return { type: 'noted' }
    if (unit.status.phase !== 'running') return refused('the unit has not started yet')
    if (!unit.order.reserved) await this.#ports.launcher.regroup(unitId, peerList)
    return { type: 'noted' }
  }

  async signal(from: PeerId, { unitId, signal, wish: requestId }: RequestOf<'signal'>): Promise<JobReply> {
    const unit = await this.#find(unitId, from)
    if (unit.status.phase !== 'running') return refused('the unit is not running')
    if (signal === 'CONT' && this.#reclaimer?.has(unit)) return refused("the machine's owner has suspended the unit")
    if (signal === 'CONT' && unit.isBeingPacked) return refused('the unit is being checkpointed')
    if (unit.signalled.isNew(requestId)) {
      unit.lastSignal = signal
      await this.#ports.launcher.signal(unitId, signal)
    }
    return { type: 'noted' }
  }

  async save(from: PeerId, request: RequestOf<'save'>): Promise<JobReply> {
    const unit = await this.#find(request.unitId, from)
    // A frozen program cannot write its state, and its attempt may have been abandoned.
    const mustWait = request.step !== 'abort' && this.#ports.launcher.isFrozen?.(unit.id)
    return mustWait ? { type: 'saving' } : this.#runner.saver.save(unit, request)
  }

  async events(from: PeerId, request: RequestOf<'unit-events'>): Promise<JobReply> {
    const unit = await this.#find(request.unitId, from)
    const events = visibleEvents(unit)
      .filter((event) => event.number >= request.from)
      .slice(0, EVENTS_COUNT_MAX)
    return { type: 'events', events }
  }

  async #find(unitId: UnitId, from: PeerId): Promise<UnitRecord> {
    await this.#confirming.get(unitId)?.catch(() => undefined)
    const unit = this.#units.get(unitId)
    if (!unit)
      throw new RoostError(
        'UNIT_NOT_FOUND',
        `${this.#context.nameOf(this.#context.runtime.self)} has no unit ${unitId}`,
      )
    this.#require(unit, from)
    if (unit.journal) await unit.flush()
    return unit
  }

  /** Handles an exit reported by the launcher, which may report it twice. */
  exited(unitId: UnitId, exit: UnitExit): void {
    const unit = this.#units.get(unitId)
    if (unit) inBackground(this.#context, unitId, this.#runner.finish(unit, exit))
  }

  /** Retries pending reports and renewals when a node becomes reachable. */
  nodeIsBack(node: PeerId): void {
    for (const unit of this.#units.values())
      if (this.controllerOf(unit.order.controller) === node) unit.reporting.wake()
    this.#runner.leases.wake()
    this.resources.reserved.wake()
  }

  /** Returns the last known controller of an origin's jobs. */
  controllerOf(origin: PeerId): PeerId {
    return this.#registry.of(origin)
  }

  async register(from: PeerId, request: RequestOf<'govern'>): Promise<JobReply> {
    await this.#registry.register(from, request)
    this.nodeIsBack(from)
    return { type: 'noted' }
  }

  #admitWithinQuota(allocated: UnitOrder, askedMs: number): Promise<JobReply> {
    const { grants } = this.#runner
    const order = grants?.restrict(allocated) ?? allocated
    if (!grants?.applies(order)) return this.#admit(order, askedMs)
    return grants.acquire(order).then((result) => {
      if ('unitId' in result) return this.#admit(result, askedMs)
      this.resources.release(order.unitId)
      return result
    })
  }

  async #admit(order: UnitOrder, askedMs: number, leased?: Slot): Promise<JobReply> {
    const atMs = Math.floor(this.#context.runtime.wallMs)
    const events: UnitEvent[] = leased ? leasedEventsOf(order, atMs) : [{ type: 'confirmed', order, number: 1, atMs }]
    try {
      await this.#ports.units.append(order.unitId, events)
    } catch (thrown) {
      // The write may have succeeded and would claim the cores after a restart, so remove it before releasing them.
      await retryForever(this.#context, order.unitId, () => this.#ports.units.remove(order.unitId))
      this.resources.release(order.unitId)
      this.#runner.grants?.abort(order.unitId)
      throw thrown
    }
    this.#add(events, askedMs, leased)
    return confirmed(order)
  }

  #add(events: readonly UnitEvent[], askedMs: number, leased?: Slot): UnitRecord {
    this.resources.countUse()
    const unit = new UnitRecord(events, this.#ports.units, this.#context.runtime, this.#context.sleep)
    unit.isBatched = leased !== undefined
    unit.leasedUntilMs = askedMs + (unit.order.leaseMs ?? 0)
    unit.slotGrant = leased?.grant
    if (leased?.grant) unit.grantedUntilMs = leased.grant.untilMs
    this.#units.set(unit.id, unit)
    this.#runner.grants?.track(unit)
    this.#runner.report(unit)
    return unit
  }

  #require(unit: UnitRecord, from: PeerId): void {
    if (unit.isInterim && from === unit.order.controller) return
    this.#registry.require(unit.order.controller, from)
    // Another controller can know the unit only if its job has moved into the replicated log.
    unit.isInterim = false
  }

  #hasUnitsOf(origin: PeerId): boolean {
    for (const unit of this.#units.values()) if (unit.order.controller === origin) return true
    return false
  }

  #isUnloaded(unitId: UnitId): boolean {
    return this.#kept.has(unitId) && !this.#units.has(unitId)
  }

  #isOver(unitId: UnitId): boolean {
    return this.#units.get(unitId)?.hasEnded ?? this.#kept.has(unitId)
  }
}

function lastEventMs({ unitEvents }: UnitRecord): number {
  return unitEvents.at(-1)!.atMs
}

/** How many logs recovery reads in parallel. There may be 20,000, and no lease is renewed until it finishes. */
const READ_AT_ONCE_COUNT = 64
