import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { modifiedSpan, MODIFY_ACTION } from '../actions/index.ts'
import {
  EVENTS_COUNT_MAX,
  jobIdOf,
  KILL_AFTER_MS,
  parseUnitId,
  shorten,
  submittedIdOf,
  unitIdOf,
  type JobId,
  type UnitExit,
  type UnitId,
} from '../base/index.ts'
import {
  HOLD_MS_MAX,
  orderOf,
  readSubmission,
  SUBMIT_ACTION,
  type Assignment,
  type Claim,
  type JobReply,
  type JobRequest,
  type UnitOrder,
} from '../model/index.ts'
import {
  inBackground,
  isStopping,
  reasonOf,
  surely,
  type Capacity,
  type JobPorts,
  type JobWorld,
  type RecoveredUnit,
} from '../ports/index.ts'
import { RESERVED_COUNT_MAX, type Present } from '../reservations/index.ts'
import { fits, type NodeState } from '../scheduling/index.ts'
import { promiseOf, ROOM_PROMISES_MAX, type CapacityReport } from '../why/index.ts'
import { watchAlerts } from './alert-watching.ts'
import { Calendar } from './allocations.ts'
import { Governors } from './controller-registry.ts'
import type { Governed } from './controller-search.ts'
import { UnitLeases } from './leases.ts'
import { Maintenance } from './maintenance.ts'
import { NodeQueue } from './node-queue.ts'
import { Preemptor } from './preemptor.ts'
import { Usage, type PastUse } from './recent-usage.ts'
import { reservedBy, ReservedUnits } from './reserved-units.ts'
import { sampleUnit } from './sampler.ts'
import { publishOutputs } from './unit-publisher.ts'
import { UnitRecord } from './unit-record.ts'
import { UnitReporter } from './unit-reporter.ts'
import { KeptUnits } from './unit-retention.ts'
import { UnitSaver } from './unit-saver.ts'

type Asked<Type extends JobRequest['type']> = Extract<JobRequest, { type: Type }>

/** The most units that a node has in memory at once, those that ended last included; beyond it none is confirmed. */
export const UNITS_COUNT_MAX = 10_000

/**
 * The node's side of jobs. A unit lives here in the steps of its log (`unit-log.ts`), each on disk before anything is done about it:
 *
 * - *held*, in memory and for a time, while its controller gathers the gang. Where there is no room its job waits for its turn (`node-queue.ts`);
 * - *confirmed*: its cores are promised until the controller says start or stop. The node may not go back on that by itself, which is what
 *   lets a gang start whole. Here the user's signature is checked, and the order made from what was signed;
 * - *starting*: from here on it counts as run. A start that comes again, before or after a restart, finds this in the log;
 * - *exited*, or *released* if it never started: reported to the controller until that has it on disk, and then kept for a time (`kept-units.ts`).
 *
 * Only who controls the jobs of the unit's home may confirm, start, stop or read it (`governors.ts`).
 */
export class UnitHost {
  readonly #world: JobWorld
  readonly #ports: JobPorts
  readonly #calendar: Calendar
  readonly #maintenance: Maintenance
  /** What is promised for times to come. */
  readonly #reserved: ReservedUnits
  readonly #queue: NodeQueue
  /** Only where the node's owner wants that. */
  readonly #preemptor: Preemptor | undefined
  #usage: Usage
  readonly #governors: Governors
  readonly #reporter: UnitReporter
  readonly #leases: UnitLeases
  readonly #saver: UnitSaver
  readonly #units = new Map<UnitId, UnitRecord>()
  readonly #kept: KeptUnits
  /** Confirmations whose log is being written; all else about these units waits for it. */
  readonly #confirming = new Map<UnitId, Promise<JobReply>>()
  #isDraining = false

  constructor(world: JobWorld, ports: JobPorts) {
    this.#world = world
    this.#ports = ports
    this.#calendar = new Calendar(ports.capacity)
    this.#maintenance = new Maintenance(world.runtime, ports.maintenance)
    this.#reserved = new ReservedUnits(world, {
      capacity: ports.capacity,
      present: () => this.#present(),
      closures: () => this.#maintenance.closures,
      closedDuring: (span) => this.#maintenance.closedDuring(span),
      units: () => this.#units.values(),
      ask: (unit) => this.#reporter.ask(unit),
      end: (unit, reason) => this.#end(unit, reason),
      exited: (unit, exit) => this.#noteExit(unit, exit),
    })
    this.#kept = new KeptUnits(world, ports, (unitId) => this.#units.delete(unitId))
    this.#usage = new Usage(world.runtime.nowMs)
    this.#queue = new NodeQueue(world, {
      capacity: ports.capacity,
      state: () => this.#nodeState(),
      factorOf: (owner, nowMs) => this.#usage.factorOf(owner, nowMs),
      keepsFromWaiting: (request) => this.#maintenance.keepsFromWaiting(request),
      onWaiting: () => this.#preemptor?.look(),
    })
    this.#governors = new Governors(ports.governors, world.runtime.crypto, (home) => this.#isOf(home))
    const governed: Governed = (from, home, right) => this.#governors.govern(from, { home, ...right })
    const giveUp = (unit: UnitRecord, reason: string): Promise<void> => this.#end(unit, reason)
    const controllerOf = (home: PeerId): PeerId => this.#governors.of(home)
    this.#reporter = new UnitReporter(world, { controllerOf, governed, giveUp, ledger: ports.ledger })
    this.#leases = new UnitLeases(world, ports.launcher, {
      controllerOf,
      governed,
      giveUp,
      leasedOf: (home) => this.#promised().filter((unit) => unit.order.controller === home && isLeased(unit)),
    })
    this.#saver = new UnitSaver(world, {
      launcher: ports.launcher,
      saver: ports.saver,
      units: () => this.#units.values(),
      controllerOf,
      movesOut: () => this.#maintenance.movesOut,
    })
    if (ports.preempts)
      this.#preemptor = new Preemptor(world, {
        present: () => this.#present(),
        unit: (unitId) => this.#units.get(unitId),
        plan: (preemptible) => this.#queue.preemptions(preemptible),
        controllerOf,
      })
  }

  /** What a newcomer may have: neither promised, nor reserved, nor somebody's whose turn it is. Nothing while the node drains. */
  get free(): Capacity {
    if (this.#maintenance.isOn) return { cores: 0, memoryBytes: 0 }
    const { cores, memoryBytes } = this.#queue.beside(this.#calendar.free(this.#world.runtime.nowMs))
    const spare = this.#reserved.room.spareAt(this.#world.runtime.wallMs) ?? { cores, memoryBytes }
    return {
      cores: Math.max(0, Math.min(cores, spare.cores)),
      memoryBytes: Math.max(0, Math.min(memoryBytes, spare.memoryBytes)),
    }
  }

  /** How long a unit may run that starts now. */
  get freeMs(): number {
    return this.#maintenance.freeMs
  }

  /** Units of a higher priority than this can have room made here. */
  get preemptsAbove(): number | undefined {
    return this.#preemptor?.lowestPriority
  }

  /** What is promised to whom, and until when. */
  get room(): CapacityReport {
    const isPromise = ({ hasEnded, order }: UnitRecord): boolean => !hasEnded && order.reserved === undefined
    const promises = [...this.#units.values()].filter(isPromise).slice(0, ROOM_PROMISES_MAX)
    const reserved = this.#reserved.room.list.slice(0, RESERVED_COUNT_MAX)
    const { next } = this.#queue
    return {
      capacity: this.#ports.capacity,
      free: this.free,
      ...(next && { next }),
      promises: promises.map((unit) => promiseOf(unit.order, startOf(unit))),
      ...(reserved.length > 0 && {
        reserved: reserved.map(({ span, jobId: _jobId, ...one }) => ({ ...one, ...span })),
      }),
    }
  }

  /** What runs here, or is being started; not what is only reserved. */
  get running(): readonly UnitRecord[] {
    return this.#promised().filter(({ status }) => status.phase === 'starting' || status.phase === 'running')
  }

  /** Holds nothing more: this node is about to go down. Gangs that it is held for still start. */
  drain(): void {
    this.#isDraining = true
    this.#queue.clear()
  }

  get(unitId: UnitId): UnitRecord | undefined {
    return this.#units.get(unitId)
  }

  /** Takes up the units of an earlier life, before anything is answered. */
  async recover(): Promise<void> {
    const { runtime, sleep } = this.#world
    await this.#governors.recover()
    const unitIds = await this.#ports.units.list()
    for (let from = 0; from < unitIds.length; from += READ_AT_ONCE_COUNT) {
      const some = unitIds.slice(from, from + READ_AT_ONCE_COUNT)
      for (const events of await Promise.all(some.map((unitId) => this.#ports.units.read(unitId, 1)))) {
        if (events.length === 0) continue
        const unit = new UnitRecord(events, this.#ports.units, runtime, sleep)
        this.#units.set(unit.id, unit)
        if (unit.status.isSettled) this.#kept.restore(unit.id, this.#steadyMs(lastNewsMs(unit)))
      }
    }
    this.#usage = new Usage(runtime.nowMs, this.#pastUse())
    const recovered = await this.#ports.launcher.recover((unitId) => this.#isShelved(unitId))
    const found = new Map(recovered.map((unit) => [unit.order.unitId, unit]))
    this.#kept.resume()
    for (const unit of this.#units.values()) {
      if (!unit.hasEnded) this.#promise(unit.order)
      if (!unit.hasEnded) inBackground(this.#world, unit.id, this.#resume(unit, found.get(unit.id)))
      if (!unit.status.isSettled) this.#report(unit)
    }
    this.#reserved.endGuests()
    for (const { order, state } of found.values()) {
      if (this.#units.has(order.unitId) || state === 'exited' || order.attached) continue
      this.#world.trouble(order.unitId, new RoostError('INTERNAL', 'a process runs for a unit that has no log here'))
      inBackground(this.#world, order.unitId, this.#ports.launcher.signal(order.unitId, 'KILL'))
    }
  }

  /** Who waits has the room before who comes. CapacityReport that is reserved is for its owner alone, who waits for nobody there. */
  hold(from: PeerId, asked: Asked<'hold'>): JobReply {
    const { unitId, cores, memoryBytes, holdMs, claim, reservation } = asked
    const need = { cores, memoryBytes }
    if (this.#isOver(unitId)) return refused('the unit is over')
    if (this.#isDraining) return refused('the node is going down')
    const { nowMs } = this.#world.runtime
    const untilMs = nowMs + Math.min(holdMs, HOLD_MS_MAX)
    const { jobId } = parseUnitId(unitId)!
    if (asked.reserved) {
      const reserved = { ...need, jobId, owner: claim?.owner ?? from, span: asked.reserved }
      return this.#held(this.#reserved.room.hold(unitId, reserved, untilMs))
    }
    const isNew = !this.#calendar.has(unitId, nowMs)
    const closed = isNew ? this.#keepsFromStarting({ ...need, limitMs: claim?.limitMs, reservation }) : undefined
    if (closed !== undefined) return refused(closed)
    if (isNew && reservation === undefined && fits(need, this.#calendar.free(nowMs))) {
      const reason = this.#queue.admit(from, { ...need, jobId }, claim)
      if (reason !== undefined) return refused(reason)
    }
    return this.#held(this.#calendar.hold(unitId, need, { nowMs, untilMs, claim, within: reservation }))
  }

  #held(reason: string | undefined): JobReply {
    if (reason !== undefined) return refused(reason)
    this.#queue.settle()
    return { type: 'held' }
  }

  whenFree({ jobId, cores, memoryBytes, owner, reserved: span }: Asked<'when-free'>): JobReply {
    const { atMs, reason } = this.#reserved.room.freeFrom({ jobId, cores, memoryBytes, owner, span })
    return {
      type: 'free-from',
      ...(atMs !== undefined && { atMs }),
      ...(reason !== undefined && { reason: shorten(reason) }),
    }
  }

  wait(from: PeerId, asked: Asked<'wait'>): JobReply {
    return this.#isDraining ? refused('the node is going down') : this.#queue.wait(from, asked)
  }

  leave(from: PeerId, { jobId }: Asked<'leave'>): JobReply {
    this.#queue.leave(from, jobId)
    return { type: 'noted' }
  }

  async confirm(from: PeerId, { room, ...assignment }: Asked<'confirm'>): Promise<JobReply> {
    const unitId = unitIdOf(assignment.jobId, assignment.attempt, assignment.index)
    if (!room) return this.#confirm(from, unitId, assignment)
    if (this.#isOver(unitId)) return { type: 'given-up', reason: 'the unit is over' }
    const held = this.hold(from, { type: 'hold', unitId, ...room })
    if (held.type !== 'held') return held
    let reply: JobReply | undefined
    try {
      return (reply = await this.#confirm(from, unitId, assignment))
    } finally {
      // What is confirmed already keeps its room, whoever asks for it once more.
      if (reply?.type !== 'confirmed' && !this.#units.has(unitId)) this.#release(unitId)
    }
  }

  async #confirm(from: PeerId, unitId: UnitId, assignment: Assignment): Promise<JobReply> {
    await this.#confirming.get(unitId)?.catch(() => undefined)
    const known = this.#units.get(unitId)
    if (known) {
      this.#require(known, from)
      return known.status.phase === 'released' ? refused('it was stopped') : confirmed(known.order)
    }
    if (this.#isShelved(unitId)) return refused('the unit is over')
    const order = this.#orderFor(from, assignment)
    const claim = this.#calendar.claimOf(unitId)
    if (claim && !isTrue(claim, order)) return refused('it did not wait here as what was signed')
    if (this.#units.size >= UNITS_COUNT_MAX) return refused('the node keeps too many units already')
    const { uptimeMs } = this.#ports.launcher
    const reason = order.reserved
      ? this.#reserved.room.confirm(unitId, reservedBy(order))
      : (this.#ports.launcher.objectionTo?.(order) ??
        this.#keepsFromConfirming(order) ??
        this.#calendar.confirm(unitId, needOf(order), this.#world.runtime.nowMs, order.reservation))
    if (reason !== undefined) return refused(reason)
    const confirming = this.#admit(order, uptimeMs)
    this.#confirming.set(unitId, confirming)
    try {
      return await confirming
    } finally {
      this.#confirming.delete(unitId)
    }
  }

  async start(from: PeerId, { unitId }: Asked<'start'>): Promise<JobReply> {
    await this.#confirming.get(unitId)?.catch(() => undefined)
    const unit = this.#units.get(unitId)
    if (!unit) return refused('nothing is confirmed for it')
    this.#require(unit, from)
    const isFirst = await unit.append(({ phase }) => (phase === 'confirmed' ? { type: 'starting' } : undefined))
    if (isFirst) this.#launch(unit)
    return unit.status.phase === 'released' ? refused('it was stopped') : { type: 'noted' }
  }

  async stop(from: PeerId, { unitId, reason, isOnlyHeld }: Asked<'stop'>): Promise<JobReply> {
    // Not even a moment where there is nothing to wait for: a confirmation could begin in it, and would lose its room.
    while (this.#confirming.has(unitId)) await this.#confirming.get(unitId)!.catch(() => undefined)
    const unit = this.#units.get(unitId)
    if (!unit) {
      this.#release(unitId)
      return { type: 'noted' }
    }
    this.#require(unit, from)
    if (!isOnlyHeld) await this.#end(unit, reason)
    return { type: 'noted' }
  }

  async suspend(from: PeerId, { unitId, isOn }: Asked<'suspend'>): Promise<JobReply> {
    const unit = await this.#find(unitId, from)
    if (unit.hasEnded) return { type: 'noted' }
    if (unit.status.phase !== 'running') return refused('it has not begun yet')
    if (unit.isBeingPacked) return refused('it is being saved')
    const { launcher } = this.#ports
    await (isOn ? launcher.suspend(unitId) : launcher.resume(unitId))
    return { type: 'noted' }
  }

  async regroup(from: PeerId, { unitId, ...lineup }: Asked<'regroup'>): Promise<JobReply> {
    const unit = await this.#find(unitId, from)
    if (unit.hasEnded) return { type: 'noted' }
    if (unit.status.phase !== 'running') return refused('it has not begun yet')
    if (!unit.order.reserved) await this.#ports.launcher.regroup(unitId, lineup)
    return { type: 'noted' }
  }

  async signal(from: PeerId, { unitId, signal, wish }: Asked<'signal'>): Promise<JobReply> {
    const unit = await this.#find(unitId, from)
    if (unit.status.phase !== 'running') return refused('it does not run')
    if (unit.signalled.isNew(wish)) await this.#ports.launcher.signal(unitId, signal)
    return { type: 'noted' }
  }

  async save(from: PeerId, request: Asked<'save'>): Promise<JobReply> {
    return this.#saver.save(await this.#find(request.unitId, from), request)
  }

  async events(from: PeerId, request: Asked<'unit-events'>): Promise<JobReply> {
    const unit = await this.#find(request.unitId, from)
    const events = unit.news.filter((event) => event.number >= request.from).slice(0, EVENTS_COUNT_MAX)
    return { type: 'events', events }
  }

  async #find(unitId: UnitId, from: PeerId): Promise<UnitRecord> {
    await this.#confirming.get(unitId)?.catch(() => undefined)
    const unit = this.#units.get(unitId)
    if (!unit) throw new RoostError('UNIT_NOT_FOUND', `${this.#world.runtime.self} has no unit ${unitId}`)
    this.#require(unit, from)
    return unit
  }

  /** The launcher says that a unit's process is over; it may say so twice. */
  exited(unitId: UnitId, exit: UnitExit): void {
    const unit = this.#units.get(unitId)
    if (unit) inBackground(this.#world, unitId, this.#finish(unit, exit))
  }

  /** A node is back: what it has not been told yet, it is told now. */
  nodeIsBack(node: PeerId): void {
    for (const unit of this.#units.values())
      if (this.controllerOf(unit.order.controller) === node) unit.reporting.poke()
    this.#leases.poke()
    this.#reserved.poke()
  }

  /** Who controls the jobs of a home, as far as this node was told. */
  controllerOf(home: PeerId): PeerId {
    return this.#governors.of(home)
  }

  async govern(from: PeerId, word: Asked<'govern'>): Promise<JobReply> {
    await this.#governors.govern(from, word)
    this.nodeIsBack(from)
    return { type: 'noted' }
  }

  /** What the user signed, made into an order; every refusal is an error that says why. */
  #orderFor(from: PeerId, assignment: Assignment): UnitOrder {
    const { self, crypto } = this.#world.runtime
    const { index, peers, absent, controller, jobId, statement } = assignment
    this.#governors.require(controller, from)
    if (peers[index] !== self) throw new RoostError('DENIED', `unit ${index} is not meant for ${self}`)
    if (jobIdOf(statement, crypto) !== submittedIdOf(jobId))
      throw new RoostError('DENIED', 'the job id is not that of the statement')
    const { owner, body } = this.#ports.check(statement, SUBMIT_ACTION, { fresh: false })
    const submission = readSubmission(body)
    if (submission.controller !== controller)
      throw new RoostError('DENIED', `the user signed this job for ${submission.controller} to control`)
    if (absent === undefined && submission.description.nodes !== peers.length)
      throw new RoostError('DENIED', `the user asked for ${submission.description.nodes} units, not ${peers.length}`)
    const { leaseMs, modified, ...unleased } = assignment
    const isLeased = leaseMs !== undefined && this.#ports.launcher.holdsLeases
    const order = orderOf(submission, owner, isLeased ? assignment : unleased)
    if (modified === undefined || !order.reserved) return order
    const reserved = modifiedSpan(this.#ports.check(modified, MODIFY_ACTION, { fresh: false }), order)
    return { ...order, reserved }
  }

  async #admit(order: UnitOrder, askedMs: number): Promise<JobReply> {
    const { runtime, sleep } = this.#world
    const event = { type: 'confirmed', order, number: 1, atMs: Math.floor(runtime.wallMs) } as const
    try {
      await this.#ports.units.append(order.unitId, [event])
    } catch (thrown) {
      // It may be on the disk all the same, and would claim its cores after a restart: they are free once it surely is not.
      await surely(this.#world, order.unitId, () => this.#ports.units.remove(order.unitId))
      this.#release(order.unitId)
      throw thrown
    }
    this.#countUse()
    const unit = new UnitRecord([event], this.#ports.units, runtime, sleep)
    unit.leasedUntilMs = askedMs + (order.leaseMs ?? 0)
    this.#units.set(order.unitId, unit)
    this.#report(unit)
    return confirmed(order)
  }

  #launch(unit: UnitRecord): void {
    if (unit.order.reserved) {
      const keeping = this.#noteStart(unit).then(() => this.#reserved.keep(unit))
      return inBackground(this.#world, unit.id, keeping)
    }
    const launching = this.#startProcess(unit).then(
      () => this.#noteStart(unit),
      (thrown: unknown) => {
        // The daemon stops while it prepares the unit: the next life starts it.
        if (isStopping(thrown) && unit.status.stopping === undefined) return undefined
        return this.#noteExit(unit, { kind: 'unstartable', reason: shorten(reasonOf(thrown)) })
      },
    )
    inBackground(this.#world, unit.id, launching)
  }

  async #startProcess(unit: UnitRecord): Promise<void> {
    await this.#leases.ready(unit)
    const { stopping } = unit.status
    if (stopping !== undefined) throw new RoostError('UNIT_FAILED', `stopped before it began: ${stopping}`)
    this.#leases.keep(unit)
    await this.#ports.launcher.start(unit.order, unit.order.leaseMs === undefined ? undefined : unit.leasedUntilMs)
  }

  async #noteStart(unit: UnitRecord): Promise<void> {
    await surely(this.#world, unit.id, () =>
      unit.append(({ phase }) => (phase === 'starting' ? { type: 'started' } : undefined)),
    )
    this.#report(unit)
    if (unit.order.checkpoint) this.#saver.watch()
    const controllerOf = (home: PeerId): PeerId => this.controllerOf(home)
    const watching = { launcher: this.#ports.launcher, controllerOf }
    inBackground(this.#world, unit.id, sampleUnit(this.#world, unit, watching))
    inBackground(this.#world, unit.id, watchAlerts(this.#world, unit, watching))
    if (unit.order.reservation !== undefined) this.#reserved.endGuests()
    // Told to end while it was being started: there was no process yet that could have heard it.
    if (unit.status.stopping !== undefined && !unit.hasEnded) await this.#ports.launcher.signal(unit.id, 'TERM')
  }

  /** Its process is over; that may be told twice. */
  async #finish(unit: UnitRecord, exit: UnitExit): Promise<void> {
    if (unit.isEnding) return
    unit.isEnding = true
    if (unit.order.publishTo !== undefined) this.#leases.keep(unit)
    await this.#noteExit(unit, await publishOutputs(this.#world, unit, exit, this.#ports))
  }

  async #noteExit(unit: UnitRecord, exit: UnitExit): Promise<void> {
    const { launcher } = this.#ports
    const [usage, empty = []] = [launcher.usageOf?.(unit.id), launcher.emptyStreamsOf?.(unit.id)]
    const end = { exit, ...(usage && { usage }), ...(empty.length > 0 && { empty }) }
    await surely(this.#world, unit.id, () =>
      unit.append((status) => (unit.hasEnded || status.phase === 'confirmed' ? undefined : { type: 'exited', ...end })),
    )
    this.#over(unit)
  }

  /** Ends a unit, whatever it is doing: durable when it resolves, over when its log says so. */
  async #end(unit: UnitRecord, reason: string): Promise<void> {
    await unit.append(({ phase, stopping }) => {
      if (phase === 'confirmed') return { type: 'released', reason: shorten(reason) }
      return unit.hasEnded || stopping !== undefined ? undefined : { type: 'stopping', reason: shorten(reason) }
    })
    if (unit.hasEnded) this.#over(unit)
    else if (unit.order.reserved) await this.#noteExit(unit, { kind: 'signalled', signal: 'TERM' })
    else inBackground(this.#world, unit.id, this.#kill(unit))
  }

  async #kill(unit: UnitRecord): Promise<void> {
    if (unit.isKilling) return
    unit.isKilling = true
    this.#ports.publisher?.stop(unit.id)
    for (let signal = 'TERM'; !unit.hasEnded; signal = 'KILL') {
      inBackground(this.#world, unit.id, this.#tellToEnd(unit.id, signal))
      await this.#world.sleep(KILL_AFTER_MS)
    }
  }

  /** What stands still hears nothing. */
  async #tellToEnd(unitId: UnitId, signal: string): Promise<void> {
    const { launcher } = this.#ports
    await launcher.signal(unitId, signal)
    await launcher.resume(unitId)
  }

  #over(unit: UnitRecord): void {
    this.#countUse(unit)
    this.#release(unit.id)
    this.#report(unit)
    if (unit.order.reserved) this.#reserved.endGuests()
  }

  /** Why such a unit may not start now, wherever it is in the queue. */
  #keepsFromStarting({ reservation, ...unit }: Starting): string | undefined {
    // Its time is that of the reservation, with which it ends.
    if (reservation !== undefined)
      return this.#maintenance.keepsFromStarting({ limitMs: 0 }) ?? this.#reserved.room.keepsOut(reservation, unit)
    return this.#maintenance.keepsFromStarting(unit) ?? this.#reserved.room.keepsFromStarting(unit)
  }

  /** The same once room is held for it, and it is known whose it is. */
  #keepsFromConfirming({ owner, limits, reservation }: UnitOrder): string | undefined {
    if (reservation === undefined) return this.#maintenance.keepsFromStarting({ limitMs: limits.timeMs })
    const reserved = this.#reserved.room.list.find(({ jobId }) => jobId === reservation)
    if (reserved && reserved.owner !== owner)
      throw new RoostError('DENIED', `reservation ${reservation} belongs to another member`)
    return reserved ? this.#maintenance.keepsFromStarting({ limitMs: 0 }) : 'its reservation is not here, or over'
  }

  #promise(order: UnitOrder): void {
    if (order.reserved) this.#reserved.room.restore(order.unitId, reservedBy(order))
    else this.#calendar.restore(order.unitId, needOf(order), order.reservation)
  }

  /** Room has come, and somebody may wait for it. */
  #release(unitId: UnitId): void {
    this.#calendar.release(unitId)
    this.#reserved.room.release(unitId)
    this.#queue.settle()
  }

  /** To be called before what is used changes; `ending` still counts. */
  #countUse(ending?: UnitRecord): void {
    const used = this.#promised().filter((unit) => !unit.hasEnded || unit === ending)
    this.#usage.count(
      used.map((unit) => unit.order),
      this.#world.runtime.nowMs,
    )
  }

  /** Confirmed units that have room now: a few, among a thousand that have ended. */
  #promised(): UnitRecord[] {
    return this.#calendar.promised(this.#world.runtime.nowMs).flatMap(([unitId]) => this.#units.get(unitId) ?? [])
  }

  #nodeState(): NodeState {
    const { nowMs } = this.#world.runtime
    this.#countUse()
    const closures = [...this.#maintenance.closures, ...this.#reserved.room.closures]
    return {
      nowMs,
      free: this.#calendar.free(nowMs),
      running: this.#present(),
      closures: closures.toSorted((one, other) => one.fromMs - other.fromMs),
    }
  }

  /** Whoever has room now, and until when at the latest. */
  #present(): readonly Present[] {
    const { nowMs } = this.#world.runtime
    return this.#calendar.promised(nowMs).map(([unitId, { cores, memoryBytes, claim, within }]) => {
      const unit = this.#units.get(unitId)
      const startedAtMs = this.#steadyMs(unit && startOf(unit))
      const limitMs = unit ? unit.order.limits.timeMs : claim?.limitMs
      const limitedMs = limitMs === undefined ? undefined : startedAtMs + limitMs
      // So that nobody slips into the room that is being made.
      const endsByMs = unit && this.#preemptor?.isLeaving(unit) ? nowMs : limitedMs
      return { unitId, cores, memoryBytes, startedAtMs, within, ...(endsByMs !== undefined && { endsByMs }) }
    })
  }

  #pastUse(): PastUse[] {
    return [...this.#units.values()].flatMap((unit) => {
      const beganMs = startOf(unit)
      if (beganMs === undefined) return []
      const endedMs = unit.news.find(({ type }) => type === 'exited')?.atMs
      return [{ order: unit.order, fromMs: this.#steadyMs(beganMs), untilMs: this.#steadyMs(endedMs) }]
    })
  }

  /** When something was that a log has in Unix time; now, where it has not been yet. */
  #steadyMs(atMs = Infinity): number {
    const { nowMs, wallMs } = this.#world.runtime
    return nowMs - Math.max(0, wallMs - atMs)
  }

  #report(unit: UnitRecord): void {
    inBackground(
      this.#world,
      unit.id,
      this.#reporter.report(unit).then(() => this.#keep(unit)),
    )
  }

  /** Brings log and processes together after a restart. */
  async #resume(unit: UnitRecord, found: RecoveredUnit | undefined): Promise<void> {
    const { phase, stopping } = unit.status
    if (phase === 'confirmed') return
    if (unit.order.reserved) return this.#launch(unit)
    if (found?.state === 'exited' && found.exit) return this.#finish(unit, found.exit)
    if (found?.state === 'running') {
      if (stopping !== undefined) inBackground(this.#world, unit.id, this.#kill(unit))
      this.#leases.keep(unit)
      return this.#noteStart(unit)
    }
    if (phase === 'running') return this.#noteExit(unit, { kind: 'vanished', reason: 'no trace of it after a restart' })
    if (stopping === undefined) return this.#launch(unit)
    // It may still wait in a batch system.
    await this.#ports.launcher.signal(unit.id, 'KILL')
    return this.#noteExit(unit, { kind: 'unstartable', reason: `stopped: ${stopping}` })
  }

  #require(unit: UnitRecord, from: PeerId): void {
    this.#governors.require(unit.order.controller, from)
  }

  #isOf(home: PeerId): boolean {
    for (const unit of this.#units.values()) if (unit.order.controller === home) return true
    return false
  }

  #keep(unit: UnitRecord): void {
    if (unit.status.isSettled && this.#units.has(unit.id)) this.#kept.add(unit.id)
  }

  #isShelved(unitId: UnitId): boolean {
    return this.#kept.has(unitId) && !this.#units.has(unitId)
  }

  #isOver(unitId: UnitId): boolean {
    return this.#units.get(unitId)?.hasEnded ?? this.#kept.has(unitId)
  }
}

/** Whether who waited for a unit said of it what its owner signed. */
function isTrue(claim: Claim, { owner, limits, priority = 0 }: UnitOrder): boolean {
  return claim.owner === owner && claim.limitMs === limits.timeMs && claim.priority === priority
}

/** What a unit is that may start. */
interface Starting extends Capacity {
  readonly limitMs?: number | undefined
  readonly reservation?: JobId | undefined
}

/** When its process began, in Unix time. */
export function startOf({ news }: UnitRecord): number | undefined {
  return news.find(({ type }) => type === 'started')?.atMs
}

function lastNewsMs({ news }: UnitRecord): number {
  return news.at(-1)!.atMs
}

function needOf(order: UnitOrder): Capacity {
  return { cores: order.cores, memoryBytes: order.memoryBytes ?? 0 }
}

/** Whether it runs on only as long as its lease is renewed. */
function isLeased({ order, status }: UnitRecord): boolean {
  const { phase, stopping } = status
  return order.leaseMs !== undefined && stopping === undefined && (phase === 'starting' || phase === 'running')
}

function confirmed({ leaseMs }: UnitOrder): JobReply {
  return { type: 'confirmed', ...(leaseMs !== undefined && { isLeased: true }) }
}

function refused(reason: string): JobReply {
  return { type: 'refused', reason: shorten(reason) }
}

/** Logs that are read together at a start: there may be 20,000, and no lease is renewed meanwhile. */
const READ_AT_ONCE_COUNT = 64
