import { asRoostError, RoostError, Semaphore, type PeerId, type Plain } from '../../../overlay/index.ts'
import {
  CHECKPOINT_ACTION,
  checkpointGapMs,
  MIGRATE_ACTION,
  MODIFY_ACTION,
  nextCheckpoint,
  readMigration,
  readModification,
  readRestart,
  RESIZE_ACTION,
  resized,
  RESTART_ACTION,
  restarted,
  type Asker,
} from '../actions/index.ts'
import {
  Backoff,
  EVENTS_COUNT_MAX,
  FOLLOW_MS,
  GANG_STAND_MS,
  GRACE_MS,
  jobIdOf,
  LEASE_MS,
  LOOK_BACKOFF,
  LOOK_GAP_MS,
  NODES_CHANGED_MS,
  parseElementId,
  parseUnitId,
  PLACE_BACKOFF,
  QUEUED_EVENT_GAP_MS,
  RETRY_BACKOFF,
  SEEK_GAP_MS,
  shorten,
  STAND_MS,
  submittedIdOf,
  type JobId,
  type UnitId,
} from '../base/index.ts'
import { JobRecord, keyOf, Keys, PastElements, type Decision } from '../log/index.ts'
import {
  CANCEL_ACTION,
  countOf,
  EVENT_ACTION,
  EXIT_CODES,
  hasSavedItself,
  HOLD_ACTION,
  isFinal,
  isGoingOn,
  isGrowing,
  isRunning,
  isUnitOver,
  isUnitWanted,
  jobNotFound,
  lackOf,
  outcomeOf,
  positionOf,
  readEvent,
  readSignal,
  readSize,
  readWish,
  RELEASE_ACTION,
  RESUME_ACTION,
  SIGNAL_ACTION,
  SUSPEND_ACTION,
  WAITED_IN_VAIN,
  type CheckedStatement,
  type JobEvent,
  type JobHappening,
  type JobReply,
  type JobRequest,
  type JobView,
  type QueuePlace,
  type Size,
  type UnitNews,
  type UnitView,
} from '../model/index.ts'
import { Placer, type BadNodes, type ReservedNodesPorts } from '../placement/index.ts'
import {
  inBackground,
  isStopping,
  surely,
  type JobPorts,
  type JobStore,
  type JobWorld,
  type Tenure,
} from '../ports/index.ts'
import { ArrayRun } from './array-run.ts'
import { afterUnits } from './attempt-end.ts'
import { Checkpointer } from './checkpointer.ts'
import { Gate } from './dependency-waiter.ts'
import type { Ends } from './end-watcher.ts'
import { EndedJobs } from './ended-jobs.ts'
import { preempted } from './preemption.ts'
import { afterReserved } from './reservation-end.ts'
import { Follower } from './unit-monitor.ts'
import { kindOf, WaitingJobs } from './waiting-jobs.ts'

export interface JobOptions {
  /** How long a node may be away before its units count as lost; `GRACE_MS` where it is not given. */
  readonly graceMs?: number
  /** The lease of units; `LEASE_MS` where it is not given. */
  readonly leaseMs?: number
  /** The encoded length that a signed job may have; `STATEMENT_BYTES_MAX` where it is not given. */
  readonly statementBytesMax?: number
}

export interface ControllerPorts extends ReservedNodesPorts, Pick<JobPorts, 'check' | 'onJobEvent'> {
  readonly jobs: JobStore
  readonly badNodes: BadNodes
  readonly ends: Ends
}

/** The most jobs that a controller keeps. Beyond it the one that ended first goes; with none ended a submission is `BUSY`. */
export const JOBS_COUNT_MAX = 10_000

/** Events that owner and programs of one job may send: its log is kept whole. */
export const SENT_COUNT_MAX = 10_000

/** Samples of what its units use in the log of one job. */
export const SAMPLES_COUNT_MAX = 10_000

/** Jobs being placed at the same time; the others wait their turn. */
export const PLACING_COUNT_MAX = 16

/**
 * Owns the jobs of one home, the node that they were submitted at: this one, or another that it stands in for. Each one's log is the truth
 * about it: what is to be done follows from its view alone, which is how a restart, and who takes over, takes up every unfinished job
 * wherever it stood.
 */
export class Controller {
  readonly #world: JobWorld
  readonly #ports: ControllerPorts
  readonly #tenure: Tenure
  readonly #gate: Gate
  readonly #placer: Placer
  readonly #follower: Follower
  readonly #checkpointer: Checkpointer
  readonly #jobs = new Map<JobId, JobRecord>()
  /** Arrays that have not ended. */
  readonly #arrays = new Map<JobId, ArrayRun>()
  readonly #pastElements = new PastElements()
  readonly #keys: Keys
  /** Submissions whose first event is being written. */
  readonly #accepting = new Map<JobId, Promise<JobView>>()
  readonly #semaphore = new Semaphore(PLACING_COUNT_MAX)
  readonly #waiting = new WaitingJobs()
  /** Jobs that have neither nodes nor an end: how many they are is part of every answer to a query. */
  readonly #unplaced = new Set<JobId>()
  /** Those that have nodes and no end. */
  readonly #placed = new Set<JobId>()
  readonly #ended = new EndedJobs()
  readonly #looks: Backoff
  #isLooking = false
  #isNodesChangeNoted = false
  /** Nodes that have changed, and at which jobs wait that may have been forgotten. */
  readonly #renewing = new Set<PeerId>()

  constructor(world: JobWorld, ports: ControllerPorts, tenure: Tenure, options: JobOptions = {}) {
    const { graceMs = GRACE_MS, leaseMs = LEASE_MS } = options
    this.#world = world
    this.#ports = ports
    this.#tenure = tenure
    this.#keys = new Keys(world.runtime.crypto)
    this.#looks = new Backoff(world.runtime.rng, LOOK_BACKOFF)
    this.#gate = new Gate(world, ports.ends)
    this.#placer = new Placer(world, ports, tenure, { leaseMs })
    this.#checkpointer = new Checkpointer(world, tenure)
    this.#follower = new Follower(
      {
        world,
        nodes: ports.nodes,
        onNews: (job, unit, news) => this.#takeNews(job, unit, news),
        onLost: (job) => inBackground(world, job.id, this.#advance(job)),
      },
      { graceMs },
    )
  }

  /** Takes up the jobs of an earlier life, before anything is answered. */
  async recover(): Promise<void> {
    const logs: (readonly JobEvent[])[] = []
    for (const jobId of await this.#ports.jobs.list()) {
      const log = await this.#ports.jobs.read(jobId, 1)
      if (log.length > 0) logs.push(log)
    }
    logs.sort(([one], [other]) => one!.atMs - other!.atMs)
    for (const log of logs) this.#keep(log)
  }

  /** Goes on with everything that is unfinished. */
  goOn(): void {
    for (const job of this.#jobs.values())
      if (!isFinal(job.view.state)) inBackground(this.#world, job.id, this.#takeUp(job))
  }

  /** Its log says that it is in other hands, before anything else. Thousands may wait: they take turns, and those that run are not behind them. */
  async #takeUp(job: JobRecord): Promise<void> {
    const { predecessor: from } = this.#tenure
    if (from !== undefined) {
      const event = { type: 'taken-over', from, controller: this.#world.runtime.self } as const
      const say = (): Promise<unknown> =>
        surely(this.#world, job.id, () => job.append((view) => (isFinal(view.state) ? undefined : event)))
      await (this.#unplaced.has(job.id) && !job.view.array ? this.#semaphore.run(say) : say())
    }
    await this.#drive(job)
  }

  get queuedCount(): number {
    return this.#unplaced.size
  }

  /** A job, an array, or an element of one that is under way. */
  view(jobId: JobId): JobView | undefined {
    return this.#record(jobId)?.view
  }

  /** The same of every element, whatever has become of it. */
  async find(jobId: JobId): Promise<JobView> {
    return this.view(jobId) ?? this.#pastElement(jobId)
  }

  /** In the order in which they were accepted. */
  views(): JobView[] {
    return [...this.#jobs.values()].map((job) => job.view)
  }

  async events(jobId: JobId, fromNumber: number): Promise<readonly JobEvent[]> {
    const job = this.#jobs.get(jobId)
    if (!job) throw jobNotFound(jobId)
    const { lastNumber } = job.view
    if (fromNumber > lastNumber) return []
    const events = await this.#ports.jobs.read(jobId, fromNumber)
    // The store may hold more, of which its keeper does not know yet whether it landed.
    return events.filter((event) => event.number <= lastNumber).slice(0, EVENTS_COUNT_MAX)
  }

  /** A job that was submitted before, or is being accepted. */
  submitted(jobId: JobId): JobView | Promise<JobView> | undefined {
    return this.#jobs.get(jobId)?.view ?? this.#accepting.get(jobId)
  }

  /** The job that was submitted under the key of this statement, or is being accepted; `CONFLICT` where that was another one. */
  keyed(checked: CheckedStatement): JobView | Promise<JobView> | undefined {
    const jobId = this.#keys.find(checked)
    return jobId === undefined ? undefined : this.submitted(jobId)
  }

  /** Accepts a job whose statement was checked and is new: durable when it resolves. */
  async accept(jobId: JobId, statement: NonNullable<Plain>, checked: CheckedStatement): Promise<JobView> {
    this.#keys.keep(jobId, checked)
    const accepting = this.#accept(jobId, statement, checked)
    this.#accepting.set(jobId, accepting)
    try {
      return await accepting
    } finally {
      this.#accepting.delete(jobId)
      if (!this.#jobs.has(jobId)) this.#keys.forget(jobId)
    }
  }

  async cancel(jobId: JobId, statement: Plain): Promise<JobView> {
    const { owned: job, by, reason = 'cancelled by its owner' } = this.#requireOwner(jobId, statement, CANCEL_ACTION)
    if (jobId !== job.id)
      return (await this.#arrays.get(job.id)?.cancel(jobId, { by, reason })) ?? this.#pastElement(jobId)
    await job.append((view) =>
      isFinal(view.state) || view.cancelling ? undefined : { type: 'cancelling', by, reason },
    )
    job.wakeAll()
    return job.view
  }

  async hold(jobId: JobId, statement: Plain): Promise<JobView> {
    const { owned: job, by, reason = 'by its owner' } = this.#requireOwner(jobId, statement, HOLD_ACTION)
    if (jobId !== job.id) throw new RoostError('CONFLICT', 'an element is held with its array, not alone')
    await job.append((view) => (isHoldable(view) ? { type: 'held', by, reason } : undefined))
    if (!job.view.held) throw new RoostError('CONFLICT', `job ${jobId} does not wait: it is ${job.view.state}`)
    for (const one of [job, ...this.#under(job, jobId)]) one.placing.poke()
    return job.view
  }

  async release(jobId: JobId, statement: Plain): Promise<JobView> {
    const { owned: job, by } = this.#requireOwner(jobId, statement, RELEASE_ACTION)
    if (jobId !== job.id) throw new RoostError('CONFLICT', 'an element is released with its array, not alone')
    await job.append((view) => (view.held && !isFinal(view.state) ? { type: 'released', by } : undefined))
    for (const one of [job, ...this.#under(job, jobId)]) one.placing.poke()
    return job.view
  }

  /** Of an array those of its elements that run. */
  async suspend(jobId: JobId, statement: Plain): Promise<JobView> {
    const { owned, by, reason = 'by its owner' } = this.#requireOwner(jobId, statement, SUSPEND_ACTION)
    for (const job of this.#requireRunning(owned, jobId)) {
      const isNew = await job.append((view) =>
        isRunning(view) && !view.suspension?.isOn ? { type: 'suspended', by, reason } : undefined,
      )
      if (isNew) job.wakeAll()
    }
    return this.find(jobId)
  }

  async resume(jobId: JobId, statement: Plain): Promise<JobView> {
    const { owned, by } = this.#requireOwner(jobId, statement, RESUME_ACTION)
    for (const job of this.#under(owned, jobId)) {
      const isNew = await job.append((view) =>
        isRunning(view) && view.suspension?.isOn ? { type: 'resumed', by } : undefined,
      )
      if (isNew) job.wakeAll()
    }
    return this.find(jobId)
  }

  /**
   * Sends a signal to the units that run, or to some of them: all have it when this resolves. `PEER_UNREACHABLE` where a node did not answer: the
   * others have it.
   */
  async signal(jobId: JobId, statement: NonNullable<Plain>): Promise<JobView> {
    const { owned, by, body } = this.#requireOwner(jobId, statement, SIGNAL_ACTION)
    const { signal, units: wanted } = readSignal(body)
    const wish = jobIdOf(statement, this.#world.runtime.crypto)
    const silent: PeerId[] = []
    const isMeant = ({ index, state }: UnitView): boolean =>
      state === 'running' && (wanted === undefined || wanted.includes(index))
    const jobs = this.#requireRunning(owned, jobId)
    if (wanted !== undefined && !jobs.some(({ view }) => view.units.some(isMeant)))
      throw new RoostError('CONFLICT', `job ${jobId} has no unit ${wanted.join(' or ')} that runs`)
    for (const job of jobs) {
      const units: number[] = []
      const tell = async ({ index, unitId, node }: UnitView): Promise<void> => {
        try {
          const reply = await this.#world.ask(node!, { type: 'signal', unitId: unitId!, signal, wish })
          if (reply.type === 'noted') units.push(index)
        } catch (thrown) {
          if (isStopping(thrown)) throw thrown
          silent.push(node!)
        }
      }
      await Promise.all(job.view.units.filter(isMeant).map(tell))
      const told = units.toSorted((one, other) => one - other)
      await job.append((view) =>
        isFinal(view.state) || told.length === 0 ? undefined : { type: 'signalled', by, signal, units: told },
      )
    }
    if (silent.length > 0)
      throw new RoostError('PEER_UNREACHABLE', `${silent.join(', ')} did not say whether the signal has arrived`, {
        certain: false,
      })
    return this.find(jobId)
  }

  /** Gives a running job another size, for its owner: in its log when this resolves. The same wish again changes nothing. */
  async resize(jobId: JobId, statement: NonNullable<Plain>): Promise<JobView> {
    const wish = jobIdOf(statement, this.#world.runtime.crypto)
    const isKnown = this.view(jobId)?.resizes?.includes(wish) === true
    const { owned, by, body } = this.#requireOwner(jobId, statement, RESIZE_ACTION, { isNew: !isKnown })
    await this.#resize(owned, readSize(body), { by, wish })
    return owned.view
  }

  /** The same for a program that runs in one of its units. */
  async unitResize(from: PeerId, { unitId, size, wish }: JobRequest & { type: 'unit-resize' }): Promise<JobReply> {
    const job = this.#withUnit(unitId, from)
    if (!job) return NO_SUCH_UNIT
    return this.#answering(() => this.#resize(job, size, { fromUnit: parseUnitId(unitId)!.index, wish }))
  }

  /** Has the units of a running job saved, for its owner. */
  async checkpoint(jobId: JobId, statement: NonNullable<Plain>): Promise<JobView> {
    const { owned, by, reason = 'its owner wants one' } = this.#requireOwner(jobId, statement, CHECKPOINT_ACTION)
    return this.#change(owned, jobId, (view) => nextCheckpoint(view, { reason, by }))
  }

  /** The same, and has it go on elsewhere. */
  async migrate(jobId: JobId, statement: NonNullable<Plain>): Promise<JobView> {
    const { owned, by, body, reason = 'its owner moves it' } = this.#requireOwner(jobId, statement, MIGRATE_ACTION)
    const wish = { ...readMigration(body), reason, by, sequel: 'elsewhere' } as const
    return this.#change(owned, jobId, (view) => nextCheckpoint(view, wish))
  }

  /** Has it begin anew with a checkpoint that it has. */
  async restart(jobId: JobId, statement: NonNullable<Plain>): Promise<JobView> {
    const { owned, body } = this.#requireOwner(jobId, statement, RESTART_ACTION)
    const { checkpoint } = readRestart(body)
    return this.#change(owned, jobId, (view) => restarted(view, checkpoint))
  }

  /** Writes down what is wanted of a job that runs, or of each element of an array that does. */
  async #change(owned: JobRecord, jobId: JobId, decide: Decision): Promise<JobView> {
    for (const job of this.#requireRunning(owned, jobId)) if (await job.append(decide)) job.wakeAll()
    return this.find(jobId)
  }

  /** A node that is to be empty asks to have a job go on elsewhere. */
  async unitMove(from: PeerId, { unitId, reason }: JobRequest & { type: 'unit-move' }): Promise<JobReply> {
    const job = this.#withUnit(unitId, from)
    if (!job) return NO_SUCH_UNIT
    return this.#answering(async () => {
      if (await job.append((view) => nextCheckpoint(view, { reason, sequel: 'elsewhere' }))) job.wakeAll()
    })
  }

  /** A node wants the room of a unit for a job of a higher priority. */
  async unitPreempt(from: PeerId, { unitId, reason }: JobRequest & { type: 'unit-preempt' }): Promise<JobReply> {
    const job = this.#withUnit(unitId, from)
    if (!job) return NO_SUCH_UNIT
    const isWanted = (view: JobView): boolean =>
      view.units.some((unit) => unit.unitId === unitId && isUnitWanted(view, unit))
    if (await job.append((view) => (isWanted(view) ? preempted(view, { by: from, reason }) : undefined))) job.wakeAll()
    return { type: 'noted' }
  }

  /** The job whose attempt has this unit on that node. */
  #withUnit(unitId: UnitId, node: PeerId): JobRecord | undefined {
    const { jobId, index } = parseUnitId(unitId)!
    const job = this.#record(jobId)
    const unit = job?.view.units[index]
    return unit?.unitId === unitId && unit.node === node ? job : undefined
  }

  /** `refused` where the job cannot do what is asked of it. */
  async #answering(work: () => Promise<void>): Promise<JobReply> {
    try {
      await work()
      return { type: 'noted' }
    } catch (thrown) {
      const { code, message } = asRoostError(thrown)
      if (code !== 'CONFLICT') throw thrown
      return { type: 'refused', reason: shorten(message) }
    }
  }

  /** Gives a reservation another time, for its owner: all of its nodes have it when this resolves. `CONFLICT` where it stays as it is. */
  async modify(jobId: JobId, statement: NonNullable<Plain>): Promise<JobView> {
    const { owned: job, body } = this.#requireOwner(jobId, statement, MODIFY_ACTION)
    const { reserved } = readModification(body)
    if (!job.view.reserved || !isGoingOn(job.view))
      throw new RoostError('CONFLICT', `${jobId} is no reservation that is confirmed: it is ${job.view.state}`)
    const reason = await this.#placer.move(job, { reserved, statement })
    if (reason !== undefined) throw new RoostError('CONFLICT', reason)
    job.wakeAll()
    return job.view
  }

  async #resize(job: JobRecord, size: Size, asker: Asker): Promise<void> {
    if (job.view.description.array)
      throw new RoostError('CONFLICT', 'the elements of an array keep the size that they began with')
    if (await job.append((view) => resized(view, size, asker))) job.wakeAll()
  }

  /** Writes an event of its owner into the log of a job, or of each element of an array that has begun: whoever listens has it from there. */
  async event(jobId: JobId, statement: Plain): Promise<JobView> {
    const { owned, by, body } = this.#requireOwner(jobId, statement, EVENT_ACTION)
    const happening = { type: 'sent', by, ...readEvent(body) } as const
    const jobs = this.#under(owned, jobId).filter(({ view }) => !isFinal(view.state))
    if (jobs.length === 0)
      throw new RoostError('CONFLICT', `nothing of job ${jobId} listens: it has ended, or not begun`)
    for (const job of jobs) {
      const refusal = await this.#send(job, happening)
      if (refusal !== undefined) throw new RoostError('CONFLICT', refusal)
    }
    return this.find(jobId)
  }

  /** The same of a program that runs in one of its units. */
  async unitEvent(from: PeerId, { unitId, name, data, wish }: JobRequest & { type: 'unit-event' }): Promise<JobReply> {
    const job = this.#withUnit(unitId, from)
    if (!job) return NO_SUCH_UNIT
    if (!job.sent.isNew(wish)) return { type: 'noted' }
    const reason = await this.#send(job, { type: 'sent', fromUnit: parseUnitId(unitId)!.index, name, data })
    return reason === undefined ? { type: 'noted' } : { type: 'refused', reason }
  }

  /** What a running unit uses; a job that has been told too often keeps what it has. */
  async unitSample(from: PeerId, { unitId, usage }: JobRequest & { type: 'unit-sample' }): Promise<JobReply> {
    const { jobId, index, attempt } = parseUnitId(unitId)!
    await this.#record(jobId)?.append((view) => {
      const unit = view.units[index]
      const isRunningThere = unit?.unitId === unitId && unit.node === from && unit.state === 'running'
      if (isFinal(view.state) || !isRunningThere || (view.sampledCount ?? 0) >= SAMPLES_COUNT_MAX) return undefined
      return { type: 'sampled', unit: index, node: from, attempt, usage }
    })
    return { type: 'noted' }
  }

  /** Why it cannot be. */
  async #send(job: JobRecord, happening: JobHappening & { type: 'sent' }): Promise<string | undefined> {
    const isSent = await job.append((view) =>
      isFinal(view.state) || (view.sentCount ?? 0) >= SENT_COUNT_MAX ? undefined : happening,
    )
    if (isSent) return undefined
    return isFinal(job.view.state) ? 'the job has ended' : `${SENT_COUNT_MAX} events were sent already`
  }

  async forget(jobId: JobId): Promise<void> {
    const view = this.view(jobId)
    if (!view || !isFinal(view.state)) return
    this.#jobs.delete(jobId)
    this.#ended.delete(jobId)
    this.#keys.forget(jobId)
    await this.#ports.jobs.remove(jobId)
  }

  /** Where a job waits for room, of an array its next element; nowhere where it does not. */
  async places(jobId: JobId): Promise<ReadonlyMap<PeerId, QueuePlace>> {
    const elements = [...(this.#arrays.get(jobId)?.active ?? [])]
    const job = elements.find(({ view }) => isUnplaced(view)) ?? this.#record(jobId)
    return job ? this.#placer.places(job) : new Map()
  }

  /** A node in whose queue a job waits has room for it. */
  offer(from: PeerId, { jobId }: JobRequest & { type: 'offer' }): JobReply {
    const job = this.#record(jobId)
    if (!job || !isLooking(job.view) || !this.#placer.offered(job, from))
      return { type: 'given-up', reason: 'it does not wait there any more' }
    if (this.#placer.hasOffers(job)) job.placing.poke()
    return { type: 'noted' }
  }

  /** The same where it would have to stop others for that. */
  couldPreempt(from: PeerId, { jobId }: JobRequest & { type: 'could-preempt' }): JobReply {
    const job = this.#record(jobId)
    if (!job || !isLooking(job.view)) return { type: 'given-up', reason: 'it does not wait there any more' }
    return this.#placer.couldPreempt(job, from) ? { type: 'noted' } : { type: 'refused', reason: 'not there, for now' }
  }

  /** A node tells what became of a unit. Who was taken over and has not noticed knows nothing of what was placed since, and may end none of it. */
  async unitReport(from: PeerId, report: JobRequest & { type: 'unit-report' }): Promise<JobReply> {
    const reply = await this.#takeReport(from, report)
    if (reply.type === 'given-up') await this.#ports.jobs.requireHeld?.()
    return reply
  }

  async #takeReport(from: PeerId, { unitId, events }: JobRequest & { type: 'unit-report' }): Promise<JobReply> {
    const { jobId, index } = parseUnitId(unitId)!
    const job = this.#record(jobId)
    if (!job) return { type: 'given-up', reason: `${this.#world.runtime.self} has no job ${jobId}` }
    if (this.#placer.isConfirming(job, unitId, from)) return { type: 'noted' }
    const unit = job.view.units[index]
    if (unit?.unitId !== unitId || unit.node !== from)
      return { type: 'given-up', reason: 'that attempt to place the job was given up' }
    return this.#takeNews(job, unit, events)
  }

  /**
   * A node asks whether its units may run on. Who has a board to ask asks it first: a lease that is granted by somebody who was taken over would
   * outlast what his follower waits for.
   */
  async renew(from: PeerId, { units }: JobRequest & { type: 'renew' }): Promise<JobReply> {
    await this.#ports.jobs.requireHeld?.()
    const areWanted = await Promise.all(
      units.map((unitId) => {
        const { jobId, index } = parseUnitId(unitId)!
        return this.#record(jobId)?.renew({ index, unitId, node: from }) ?? false
      }),
    )
    return { type: 'renewed', unwanted: units.filter((_, at) => !areWanted[at]) }
  }

  /** Membership has changed its mind about a node, or learnt something new of it. */
  nodeChanged(node: PeerId): void {
    for (const id of this.#placed) this.#jobs.get(id)!.wakeFollowersAt(node)
    for (const array of this.#arrays.values()) for (const element of array.active) element.wakeFollowersAt(node)
    if (this.#waiting.count === 0) return
    if (!this.#renewing.has(node)) {
      this.#renewing.add(node)
      const renewing = this.#placer
        .nodeChanged(node, [...this.#waiting.jobs()])
        .finally(() => this.#renewing.delete(node))
      inBackground(this.#world, node, renewing)
    }
    if (this.#isNodesChangeNoted) return
    this.#isNodesChangeNoted = true
    inBackground(
      this.#world,
      node,
      this.#world.sleep(NODES_CHANGED_MS).then(() => {
        this.#isNodesChangeNoted = false
        this.#tryWaiting()
        this.#tryFirsts()
      }),
    )
  }

  /** What its owner signed about a job here, or an element of it. */
  #requireOwner(
    jobId: JobId,
    statement: Plain,
    action: string,
    { isNew = true } = {},
  ): { owned: JobRecord; by: string; body: Plain; reason?: string } {
    const owned = this.#jobs.get(submittedIdOf(jobId))
    if (!owned) throw jobNotFound(jobId)
    const { owner: by, body } = this.#ports.check(statement, action, { fresh: isNew })
    const wish = readWish(body)
    if (wish.jobId !== jobId) throw new RoostError('DENIED', 'what was signed is about another job')
    if (by !== owned.view.owner) throw new RoostError('DENIED', `job ${jobId} belongs to another user`)
    if (owned.view.reserved && !RESERVATION_ACTIONS.has(action))
      throw new RoostError(
        'CONFLICT',
        `${jobId} is a reservation: it is modified and cancelled, and runs nothing itself`,
      )
    return { owned, by, body, ...(wish.reason !== undefined && { reason: wish.reason }) }
  }

  /** What is meant by a job: of an array each element that has begun and not ended. */
  #under(owned: JobRecord, jobId: JobId): readonly JobRecord[] {
    if (!owned.view.array) return [owned]
    const active = [...(this.#arrays.get(owned.id)?.active ?? [])]
    return jobId === owned.id ? active : active.filter(({ id }) => id === jobId)
  }

  #requireRunning(owned: JobRecord, jobId: JobId): readonly JobRecord[] {
    const running = this.#under(owned, jobId).filter(({ view }) => isRunning(view))
    if (running.length === 0)
      throw new RoostError('CONFLICT', `job ${jobId} does not run: it is ${(this.view(jobId) ?? owned.view).state}`)
    return running
  }

  async #accept(jobId: JobId, statement: NonNullable<Plain>, checked: CheckedStatement): Promise<JobView> {
    const { owner, body } = checked
    this.#makeRoom()
    const event: JobEvent = {
      type: 'submitted',
      jobId,
      owner,
      controller: this.#tenure.home,
      body,
      statement,
      number: 1,
      atMs: Math.floor(this.#world.runtime.wallMs),
    }
    try {
      await this.#ports.jobs.append(jobId, [event])
    } catch (thrown) {
      // Its key may be used for another statement once it surely stands nowhere.
      if (keyOf(checked) !== undefined) await surely(this.#world, jobId, () => this.#ports.jobs.remove(jobId))
      const { code, message, data } = asRoostError(thrown)
      // Whether it landed shows after the next restart; the same statement sent again is the same job either way.
      throw new RoostError(code, message, { cause: thrown, certain: false, ...(data && { data }) })
    }
    const job = this.#keep([this.#ports.jobs.held?.(jobId, 1) ?? event])
    this.#ports.onJobEvent?.(event, job.view)
    inBackground(this.#world, jobId, this.#drive(job))
    return job.view
  }

  #makeRoom(): void {
    if (this.#jobs.size + this.#accepting.size < JOBS_COUNT_MAX) return
    const { oldest } = this.#ended
    if (!oldest) throw new RoostError('BUSY', `this node controls ${JOBS_COUNT_MAX} unfinished jobs already`)
    // Here it is gone at once; nobody has to wait until it is from the disk.
    inBackground(this.#world, oldest, this.forget(oldest))
  }

  #keep(events: readonly JobEvent[]): JobRecord {
    const { runtime, sleep } = this.#world
    const job = new JobRecord(events, { store: this.#ports.jobs, runtime, sleep, onEvent: this.#onEvent })
    this.#count(job.view)
    this.#jobs.set(job.id, job)
    const [first] = events
    if (first?.type === 'submitted') this.#keys.keep(job.id, first)
    if (job.view.array && !isFinal(job.view.state))
      this.#arrays.set(job.id, new ArrayRun(job, events, { world: this.#world, drive: (one) => this.#drive(one) }))
    return job
  }

  readonly #onEvent = (event: JobEvent, view: JobView): void => {
    this.#count(view)
    if (event.type === 'ended') this.#ports.ends.ended(view.id)
    this.#ports.onJobEvent?.(event, view)
  }

  #count(view: JobView): void {
    if (isUnplaced(view)) this.#unplaced.add(view.id)
    else this.#unplaced.delete(view.id)
    if (view.placement === 'placed' && !isFinal(view.state)) this.#placed.add(view.id)
    else this.#placed.delete(view.id)
    if (isFinal(view.state)) this.#ended.add(view.id, view.endedAtMs!)
  }

  async #pastElement(jobId: JobId): Promise<JobView> {
    const array = this.view(submittedIdOf(jobId))
    const element = parseElementId(jobId)?.element
    if (!array?.array || element === undefined || positionOf(array.array, element) === undefined)
      throw jobNotFound(jobId)
    return this.#pastElements.view(array, jobId, () => this.#ports.jobs.read(array.id, 1))
  }

  #record(jobId: JobId): JobRecord | undefined {
    return this.#jobs.get(jobId) ?? this.#arrays.get(submittedIdOf(jobId))?.element(jobId)
  }

  /** Brings a job from wherever it stands to its end, or until it is parked. `saidMs`: when its log last said why it waits. */
  async #drive(job: JobRecord, saidMs = -Infinity): Promise<void> {
    const array = this.#arrays.get(job.id)
    if (array) {
      await this.#gate.pass(job)
      await array.run()
      this.#arrays.delete(job.id)
      return
    }
    const backoff = new Backoff(this.#world.runtime.rng, RETRY_BACKOFF)
    const { runtime } = this.#world
    for (; ; saidMs = -Infinity) {
      if ((await this.#place(job, saidMs)) === 'parked') return
      const beganMs = runtime.nowMs
      await Promise.all([
        this.#run(job),
        job.view.description.checkpoint && this.#checkpointer.keep(job, () => this.#advance(job)),
      ])
      await this.#advance(job)
      if (isFinal(job.view.state)) return
      // One that goes on with a checkpoint has come further, unless it does little else.
      const restMs = isGettingOn(job.view)
        ? Math.max(backoff.next(), checkpointGapMs(job.view, runtime.wallMs)) - (runtime.nowMs - beganMs)
        : backoff.next()
      await this.#rest(job, restMs)
    }
  }

  /** Between two attempts, unless the job is cancelled. */
  async #rest(job: JobRecord, restMs: number): Promise<void> {
    const { runtime } = this.#world
    const untilMs = runtime.nowMs + restMs
    while (!job.view.cancelling && runtime.nowMs < untilMs) await job.placing.wait(untilMs - runtime.nowMs)
  }

  /** Until the job has nodes, or has ended without. */
  async #place(job: JobRecord, saidMs: number): Promise<'parked' | undefined> {
    let waitingSinceMs = this.#waitingSinceMs(job.view)
    let timeoutMs = this.#queueTimeoutMs(job.view)
    const backoff = new Backoff(this.#world.runtime.rng, PLACE_BACKOFF)
    // An attempt of an earlier life: some node may have confirmed, none was told to start. It ends here, and its nodes hear so when they ask.
    if (job.view.placement === 'matched')
      await surely(this.#world, job.id, () =>
        job.append(queuedFor('its controller restarted, or was taken over, while it was being placed')),
      )
    while (isUnplaced(job.view)) {
      if (!isLooking(job.view)) this.#placer.leaveQueues(job)
      await this.#gate.pass(job)
      await this.#whileArrayIsHeld(job)
      if (job.view.cancelling) {
        await surely(this.#world, job.id, () => job.append(endedUnplaced))
        continue
      }
      if (this.#waitingSinceMs(job.view) !== waitingSinceMs) {
        // What kept it from looking for nodes does not count.
        waitingSinceMs = this.#waitingSinceMs(job.view)
        timeoutMs = this.#queueTimeoutMs(job.view)
      }
      const reason = await this.#seek(job)
      if (!isLooking(job.view)) continue
      const { nowMs } = this.#world.runtime
      if (nowMs >= timeoutMs) {
        await surely(this.#world, job.id, () => job.append((view) => timedOut(view, reason)))
        continue
      }
      if (reason !== undefined && isWorthSaying(job.view, reason, nowMs - saidMs)) {
        await surely(this.#world, job.id, () => job.append(queuedFor(reason)))
        saidMs = nowMs
      }
      const restMs = await this.#lineUp(job, backoff, timeoutMs)
      // Of an element its array awaits the end, and who has run before has a pause between attempts to remember.
      if (restMs === undefined && job.view.attempt === 0 && this.#jobs.has(job.id)) return this.#park(job, saidMs)
      await this.#standBy(job, restMs)
    }
    this.#placer.leaveQueues(job)
    return undefined
  }

  /** An element looks for no nodes while its array is held. */
  async #whileArrayIsHeld(job: JobRecord): Promise<void> {
    const array = this.#jobs.get(submittedIdOf(job.id))
    while (array?.view.array && array.view.held && !job.view.cancelling) {
      this.#placer.leaveQueues(job)
      await job.placing.wait(FOLLOW_MS)
    }
  }

  /** Nothing waits for it until it is woken: suspended functions would be a quarter of the memory of a long queue. */
  #park(job: JobRecord, saidMs: number): 'parked' {
    job.placing.whenPoked(() => {
      this.#waiting.delete(job)
      inBackground(this.#world, job.id, this.#drive(job, saidMs))
    })
    return 'parked'
  }

  /** Follows the units of a placed job to their ends, from this one on, and those that join it. */
  async #run(job: JobRecord, first = 0): Promise<void> {
    if (job.view.units.some(({ state }) => state === 'waiting'))
      await surely(this.#world, job.id, () =>
        job.append(delayedFor('its controller restarted, or was taken over, while more units were to join')),
      )
    const following = job.view.units.slice(first).map(({ index }) => this.#follower.follow(job, index))
    await Promise.all([...following, this.#grow(job)])
  }

  /** Finds nodes for more units where the job is to have some, as long as it runs. */
  async #grow(job: JobRecord): Promise<void> {
    const backoff = new Backoff(this.#world.runtime.rng, PLACE_BACKOFF)
    const { length: unitsCount } = job.view.units
    let saidMs = -Infinity
    const hasMore = (): boolean =>
      job.view.units.slice(unitsCount).some(({ state, isGivenBack }) => state !== 'waiting' && !isGivenBack)
    while (isGoingOn(job.view) && (job.view.reserved || !job.view.units.every(isUnitOver))) {
      if (job.view.reserved) await this.#advance(job)
      const isSeeking = isLooking(job.view)
      const reason = isSeeking ? await this.#seek(job) : undefined
      if (hasMore()) {
        // The others are to hear of them.
        job.wakeFollowers()
        return this.#run(job, unitsCount)
      }
      if (!isSeeking) {
        this.#placer.leaveQueues(job)
        await job.placing.wait(FOLLOW_MS)
        continue
      }
      if (!isLooking(job.view)) continue
      const { nowMs } = this.#world.runtime
      if (
        reason !== undefined &&
        job.view.growth!.reason !== shorten(reason) &&
        nowMs - saidMs >= QUEUED_EVENT_GAP_MS
      ) {
        await surely(this.#world, job.id, () => job.append(delayedFor(reason)))
        saidMs = nowMs
      }
      await this.#standBy(job, await this.#lineUp(job, backoff, Infinity))
    }
    this.#placer.leaveQueues(job)
    await this.#advance(job)
  }

  /** Looks for nodes once; or why there are none. */
  async #seek(job: JobRecord): Promise<string | undefined> {
    const isOffered = this.#placer.hasOffers(job)
    const kind = job.view.state === 'submitted' || isOffered ? undefined : kindOf(job)
    const reason = isOffered ? await this.#attempt(job) : await this.#semaphore.run(() => this.#attempt(job))
    // Where it has found room that nobody offered, there may be more.
    if (kind !== undefined && !isLooking(job.view)) for (const next of this.#waiting.after(kind)) next.placing.poke()
    return reason
  }

  /** Has it wait, in the queues of nodes where it can. Says for how long; nothing where that is long, and the lookout wakes it in time. */
  async #lineUp(job: JobRecord, backoff: Backoff, untilMs: number): Promise<number | undefined> {
    const standMs = Math.max(isGang(job.view) ? GANG_STAND_MS : STAND_MS, this.#waiting.count * LOOK_GAP_MS)
    const isQueued = await this.#semaphore.run(() => this.#placer.queue(job, standMs))
    if (isQueued) backoff.reset()
    const seekMs = (): number => Math.max(backoff.next(), this.#waiting.countOf(kindOf(job)) * SEEK_GAP_MS)
    const restMs = isQueued ? standMs : (this.#placer.restMs(job) ?? seekMs())
    const { nowMs } = this.#world.runtime
    this.#waiting.add(job, nowMs + restMs)
    this.#lookOut()
    const isPatient = isQueued && restMs >= STAND_MS && untilMs === Infinity
    return isPatient ? undefined : Math.min(restMs, untilMs - nowMs)
  }

  /** Until it is worth to look for nodes again. */
  async #standBy(job: JobRecord, restMs: number | undefined): Promise<void> {
    await job.placing.wait(restMs)
    this.#waiting.delete(job)
  }

  /** When a job has waited for nodes long enough. What it waited in an earlier life, or elsewhere, is known by clocks that may be wrong. */
  #queueTimeoutMs(view: JobView): number {
    const { nowMs, wallMs } = this.#world.runtime
    return nowMs + (view.description.queueTimeoutMs ?? Infinity) - Math.max(0, wallMs - this.#waitingSinceMs(view))
  }

  /** An element waits anew when its array is released. */
  #waitingSinceMs({ id, waitingSinceMs }: JobView): number {
    return Math.max(waitingSinceMs, this.#jobs.get(submittedIdOf(id))?.view.waitingSinceMs ?? 0)
  }

  async #attempt(job: JobRecord): Promise<string | undefined> {
    if (!isLooking(job.view)) return undefined
    try {
      return await this.#placer.attempt(job)
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      this.#world.trouble(job.id, thrown)
      return undefined
    }
  }

  /** Takes what a unit's log says, and what follows for its job; `noted` once it is durable, `given-up` where nobody wants the unit any more. */
  async #takeNews(job: JobRecord, { index, unitId }: UnitView, news: readonly UnitNews[]): Promise<JobReply> {
    const known = job.view.units[index]
    const isByItself = known !== undefined && isUnitWanted(job.view, known)
    let [isNews, isFurther] = [false, false]
    const take =
      (event: UnitNews): Decision =>
      (view) => {
        const happening = heard(view, index, unitId, event)
        isNews ||= happening !== undefined
        return happening
      }
    const follow: Decision = (view) => {
      const happening = isNews ? this.#after(view) : undefined
      isFurther = happening !== undefined
      return happening
    }
    // A lost unit is found by the first event that it takes, and ends by the second.
    const taken = news.flatMap((event) => [take(event), take(event)])
    await job.append(...taken, follow)
    if (isNews && isByItself) this.#judge(job, index, news)
    if (isNews) job.saving.poke()
    // Others may have come since it was ordered.
    if (isNews && job.view.lineupNumber !== undefined) job.following[index]!.poke()
    const unit = job.view.units[index]
    const isCurrent = unit !== undefined && unit.unitId === unitId
    if (isFurther || (isCurrent && isUnitOver(unit))) inBackground(this.#world, job.id, this.#advance(job, isFurther))
    const isEnded = news.some((event) => event.type === 'exited' || event.type === 'released')
    if (isEnded && (isNews || isCurrent)) return { type: 'noted' }
    if (!isCurrent) return { type: 'given-up', reason: 'that attempt to place the job was given up' }
    if (isFinal(job.view.state)) return { type: 'given-up', reason: `the job has ended: ${job.view.state}` }
    if (unit.isGivenBack) return { type: 'given-up', reason: 'the job has given it back' }
    return { type: 'noted' }
  }

  /** What the end of a unit says about its node. */
  #judge({ id, view }: JobRecord, index: number, news: readonly UnitNews[]): void {
    const unit = view.units[index]
    if (unit?.exit === undefined) return
    if (hasSavedItself(view, unit)) return
    const { node, exit, startedAtMs, endedAtMs } = unit
    const atMs = (type: UnitNews['type']): number | undefined => news.find((event) => event.type === type)?.atMs
    const [beganMs, overMs] = [atMs('started'), atMs('exited')]
    // By the node's own clock where it tells both at once: it may have been away.
    const isTold = beganMs !== undefined && overMs !== undefined
    const ranMs = isTold ? overMs - beganMs : endedAtMs! - (startedAtMs ?? endedAtMs!)
    this.#ports.badNodes.note(node!, id, { exit, ranMs })
  }

  /** Ends the attempt, or the job, if units that are over say so. `isFurther`: something of that is written down already. */
  async #advance(job: JobRecord, isFurther = false): Promise<void> {
    for (let isOn = isFurther; ; isOn = true) {
      if (isOn) {
        job.wakeAll()
        this.#tryWaiting()
      }
      if (!(await surely(this.#world, job.id, () => job.append((view) => this.#after(view))))) return
    }
  }

  /** What follows for a job from how its units stand. */
  #after(view: JobView): JobHappening | undefined {
    return view.reserved ? afterReserved(view, this.#world.runtime.wallMs) : afterUnits(view)
  }

  /** There may be room now: those who wait longest look at once, the others when their time comes. Who stands in queues is told. */
  #tryWaiting(): void {
    this.#looks.reset()
    let left = PLACING_COUNT_MAX
    for (const job of this.#waiting.jobs()) {
      if (this.#placer.isQueued(job)) continue
      if (left-- === 0) return
      job.placing.poke()
    }
  }

  #lookOut(): void {
    if (this.#isLooking) return
    this.#isLooking = true
    const looking = async (): Promise<void> => {
      while (this.#waiting.count > 0) {
        await this.#world.sleep(this.#looks.next())
        for (const job of this.#waiting.due(this.#world.runtime.nowMs)) job.placing.poke()
        this.#tryFirsts()
      }
      this.#isLooking = false
    }
    inBackground(this.#world, this.#tenure.home, looking())
  }

  /** There may be room at nodes where nobody waits: who comes first of each kind looks, and where that finds some, the next. */
  #tryFirsts(): void {
    for (const job of this.#waiting.firsts(PLACING_COUNT_MAX)) job.placing.poke()
  }
}

/** Whether the last attempt has left a checkpoint. */
function isGettingOn({ attempt, checkpoints }: JobView): boolean {
  return checkpoints?.kept.at(-1)?.attempt === attempt
}

const NO_SUCH_UNIT: JobReply = { type: 'refused', reason: 'that attempt to place the job was given up' }

/** What its owner may want of a reservation. */
const RESERVATION_ACTIONS: ReadonlySet<string> = new Set([CANCEL_ACTION, RESIZE_ACTION, MODIFY_ACTION])

function isGang(view: JobView): boolean {
  return lackOf(view).countMin > 1
}

/** Whether it is to be given nodes as soon as there are some: its first, or more. */
function isLooking(view: JobView): boolean {
  return isUnplaced(view) ? !view.cancelling && !view.held : isGrowing(view)
}

function isUnplaced(view: JobView): boolean {
  return !isFinal(view.state) && view.placement !== 'placed'
}

/** Whether it, or an element of it, waits for nodes and has none. */
function isHoldable(view: JobView): boolean {
  const isWaiting = view.array ? countOf(view.array, 'queued') > 0 : view.placement === 'none'
  return isWaiting && !isFinal(view.state) && !view.cancelling && !view.held
}

function endedUnplaced(view: JobView): JobHappening | undefined {
  return isUnplaced(view) ? { type: 'ended', ...outcomeOf(view) } : undefined
}

/** `reason` is what the last attempt lacked. */
function timedOut(view: JobView, reason = view.reason): JobHappening | undefined {
  if (!isUnplaced(view) || view.cancelling || view.held) return undefined
  const waited = `it could not start within ${view.description.queueTimeoutMs! / 1_000} s`
  return { type: 'ended', state: 'timeout', exitCode: EXIT_CODES.neverStarted, reason: shorten(`${waited}: ${reason}`) }
}

function queuedFor(reason: string): (view: JobView) => JobHappening | undefined {
  return (view) => (isUnplaced(view) && !view.cancelling ? { type: 'queued', reason: shorten(reason) } : undefined)
}

function delayedFor(reason: string): (view: JobView) => JobHappening | undefined {
  return (view) =>
    view.placement === 'placed' && !isFinal(view.state) ? { type: 'delayed', reason: shorten(reason) } : undefined
}

function isWorthSaying(view: JobView, reason: string, sinceMs: number): boolean {
  return view.state !== 'queued' || (view.reason !== shorten(reason) && sinceMs >= QUEUED_EVENT_GAP_MS)
}

/** Whether a lost unit has done something after all. One that its node did not start, since it was lost, stays so. */
function hasRun(event: UnitNews): boolean {
  if (event.type === 'exited') return event.exit.kind !== 'unstartable' && event.exit.kind !== 'unleased'
  return event.type === 'started'
}

/** What an event of a unit's log means for its job; nothing where the job knows it already, or is over. */
function heard(view: JobView, index: number, unitId: string | undefined, event: UnitNews): JobHappening | undefined {
  const unit = view.units[index]
  if (view.placement !== 'placed' || isFinal(view.state) || !unit || unit.unitId !== unitId) return undefined
  const about = { unit: index, node: unit.node!, attempt: unit.attempt! }
  if (unit.state === 'lost' && hasRun(event))
    return { type: 'unit-found', ...about, reason: `${unit.node} is back with it` }
  if (unit.state === 'starting' && event.type === 'started') return { type: 'unit-started', ...about }
  if (unit.state !== 'starting' && unit.state !== 'running') return undefined
  if (event.type === 'exited') {
    const { exit, usage, empty } = event
    return { type: 'unit-exited', ...about, exit, ...(usage && { usage }), ...(empty && { empty }) }
  }
  if (event.type !== 'released') return undefined
  // That says nothing against the job: it is as if the node had refused the start that comes too late.
  if (event.reason === WAITED_IN_VAIN) return { type: 'unit-lost', ...about, reason: event.reason }
  return { type: 'unit-exited', ...about, exit: { kind: 'unstartable', reason: event.reason } }
}
