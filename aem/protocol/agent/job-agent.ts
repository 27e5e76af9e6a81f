import {
  checkAttributes,
  RoostError,
  type Attributes,
  type CallEnv,
  type PeerId,
  type Plain,
  type Service,
} from '../../../overlay/index.ts'
import { Ledger } from '../accounting/index.ts'
import {
  BOARD_STATEMENT_BYTES_MAX,
  CALL_MS,
  isJobId,
  jobIdOf,
  plainBytes,
  STATEMENT_BYTES_MAX,
  submittedIdOf,
  type JobId,
  type UnitExit,
  type UnitId,
} from '../base/index.ts'
import { Controller, Ends, type JobOptions } from '../controller/index.ts'
import { keyOf, PastJobs } from '../log/index.ts'
import {
  jobNotFound,
  readSubmission,
  SUBMIT_ACTION,
  type CheckedStatement,
  type JobEvent,
  type JobReply,
  type JobRequest,
  type JobView,
  type QueuePlace,
  type ReservationView,
  type Size,
  type UnitOrder,
  type UnitStatus,
} from '../model/index.ts'
import { BadNodes, PREEMPTS_ATTRIBUTE, type Avoided } from '../placement/index.ts'
import { TenureWorld, type JobPorts, type JobStore, type JobWorld, type Tenure } from '../ports/index.ts'
import { findController, type SearchPorts } from '../watch/index.ts'
import { Refusals, type CapacityReport, type Refusal } from '../why/index.ts'
import { startOf, UnitHost } from '../worker/index.ts'

/** Everything about jobs on one node: the units that it runs and the jobs that it controls, its own and those of homes that it stands in for. */
export class JobService implements Service<JobRequest, JobReply> {
  readonly #ports: JobPorts
  readonly #options: JobOptions
  readonly #past: PastJobs
  #host: UnitHost | undefined
  #world: JobWorld | undefined
  #refusals: Refusals | undefined
  #ends: Ends | undefined
  #badNodes: BadNodes | undefined
  #ledger: Ledger | undefined
  /** By home. */
  readonly #held = new Map<PeerId, Held>()
  /** Statements that were new, and whose jobs could not be written down: they may be sent again. */
  readonly #checked = new Map<JobId, CheckedStatement>()
  #isOpen = false
  #unwatch: (() => void) | undefined

  constructor(ports: JobPorts, options: JobOptions = {}) {
    this.#ports = ports
    this.#options = options
    this.#past = new PastJobs(ports.archive)
  }

  /** Takes up what an earlier life left, then opens; before that everything but reading is `BUSY`. */
  async start(env: CallEnv<JobRequest, JobReply>): Promise<void> {
    const refusals = (this.#refusals = new Refusals(() => env.nowMs))
    this.#badNodes = new BadNodes(() => env.nowMs)
    const world: JobWorld = (this.#world = {
      runtime: env,
      ask: refusals.watching((to, request) =>
        to === env.self ? this.answer(to, request) : env.call(to, request, { timeoutMs: CALL_MS }),
      ),
      sleep: (delayMs, woken) => env.sleep(delayMs, woken),
      trouble: (about, error) => this.#ports.onTrouble?.({ about, error }),
    })
    this.#ends = new Ends({
      world,
      here: (jobId) => this.view(jobId),
      elsewhere:
        this.#ports.endElsewhere ??
        (async (jobId) => {
          throw jobNotFound(jobId)
        }),
    })
    this.#ledger = new Ledger(world, this.#ports.ledger)
    const host = (this.#host = new UnitHost(world, this.#ports))
    const own = this.#ports.jobs && this.#hold({ home: env.self, epoch: 1 }, this.#ports.jobs)
    await own?.controller.recover()
    await host.recover()
    this.#isOpen = true
    if (own) own.isReady = true
    this.#unwatch = this.#ports.nodes.watch((node) => {
      for (const { controller, isReady } of this.#held.values()) if (isReady) controller.nodeChanged(node.id)
      if (node.state === 'alive') host.nodeIsBack(node.id)
    })
    own?.controller.goOn()
  }

  /** Takes up the jobs of a home, with the log that its board has of them. Whoever did so before on this node ends. */
  async lead(tenure: Tenure, jobs: JobStore): Promise<void> {
    this.yield(tenure.home)
    const held = this.#hold(tenure, jobs)
    await held.controller.recover()
    held.isReady = true
    held.controller.goOn()
  }

  /** Leaves the jobs of a home to whoever controls them now. */
  yield(home: PeerId): void {
    this.#held.get(home)?.world.end()
    this.#held.delete(home)
  }

  /** By what right which homes' jobs are controlled here. */
  get tenures(): readonly Tenure[] {
    return [...this.#held.values()].filter(({ isReady }) => isReady).map(({ tenure }) => tenure)
  }

  /** Who controls the jobs of a home, as far as this node was told. */
  controllerOf(home: PeerId): PeerId {
    return this.#held.has(home) ? this.#world!.runtime.self : (this.#host?.controllerOf(home) ?? home)
  }

  /** Who controls a job, wherever that is. Fails as `findController` does. */
  findController(jobId: JobId, ports: SearchPorts): Promise<PeerId> {
    return findController(jobId, this.#world!, ports)
  }

  /** Units of others are held here no more. */
  drain(): void {
    this.#host?.drain()
  }

  /** Takes nothing more. Units run on, and what is unfinished goes on in the next life. */
  stop(): void {
    this.#isOpen = false
    this.#unwatch?.()
  }

  async answer(from: PeerId, request: JobRequest): Promise<JobReply> {
    const host = this.#openHost()
    switch (request.type) {
      case 'hold':
        return host.hold(from, request)
      case 'when-free':
        return host.whenFree(request)
      case 'wait':
        return host.wait(from, request)
      case 'leave':
        return host.leave(from, request)
      case 'offer':
      case 'could-preempt': {
        const controller = this.#controllers().find((one) => one.view(request.jobId))
        if (!controller) return { type: 'given-up', reason: 'no such job is controlled here' }
        return request.type === 'offer' ? controller.offer(from, request) : controller.couldPreempt(from, request)
      }
      case 'confirm':
        return host.confirm(from, request)
      case 'start':
        return host.start(from, request)
      case 'stop':
        return host.stop(from, request)
      case 'suspend':
        return host.suspend(from, request)
      case 'regroup':
        return host.regroup(from, request)
      case 'signal':
        return host.signal(from, request)
      case 'save':
        return host.save(from, request)
      case 'unit-events':
        return host.events(from, request)
      case 'govern':
        return host.govern(from, request)
      case 'unit-report':
        // Without a tenure nobody here knows what became of the job: no reason to end a unit of it.
        return this.#takeReport(from, request)
      case 'unit-sample':
        return this.#requireTenure(request.home).controller.unitSample(from, request)
      case 'keep-usage':
        await this.#ledger!.keep(from, request)
        return { type: 'noted' }
      case 'unit-event':
        return this.#requireTenure(request.home).controller.unitEvent(from, request)
      case 'unit-resize':
        return this.#requireTenure(request.home).controller.unitResize(from, request)
      case 'unit-move':
        return this.#requireTenure(request.home).controller.unitMove(from, request)
      case 'unit-preempt':
        return this.#requireTenure(request.home).controller.unitPreempt(from, request)
      case 'renew':
        return this.#requireTenure(request.home).controller.renew(from, request)
      case 'who-controls': {
        const holders = this.#held.has(request.home) ? [] : (this.#ports.holdersOf?.(request.home) ?? [])
        if (holders.length > 0) return { type: 'holders', holders }
        const { epoch, mandate } = this.#requireTenure(request.home).tenure
        return { type: 'controls', epoch, ...(mandate && { mandate }) }
      }
      case 'who-has': {
        const isController = await this.answersFor(request.jobId)
        if (isController || (await this.#ports.keeps?.(request.jobId))) return { type: 'has', isController }
        return { type: 'refused', reason: 'no such job is kept here' }
      }
    }
  }

  /** Its node tells it again until both its log and its usage record are kept. */
  async #takeReport(from: PeerId, report: JobRequest & { type: 'unit-report' }): Promise<JobReply> {
    const { controller, tenure } = this.#requireTenure(report.home ?? this.#world!.runtime.self)
    const ownerOf = (jobId: JobId): string | undefined => controller.view(jobId)?.owner
    const [reply] = await Promise.all([
      controller.unitReport(from, report),
      report.record && this.#ledger!.take(from, report.record, { tenure, ownerOf }),
    ])
    return reply
  }

  /** For the launcher's callback. An exit before the start is not missed: `recover` gives it. */
  unitExited(unitId: UnitId, exit: UnitExit): void {
    this.#host?.exited(unitId, exit)
  }

  /**
   * Accepts a signed submission: durable when it resolves. The same statement again is the same job, and so is another one that has the same
   * key and runs the same; `CONFLICT` where it runs something else. Fails as `check` does, with
   * `JOB_MALFORMED`, `JOB_FIELD_UNSUPPORTED` or `EXPRESSION_MALFORMED`, with `BUSY` at `JOBS_COUNT_MAX`, and as the store does.
   */
  async submit(statement: NonNullable<Plain>): Promise<JobView> {
    this.#openHost()
    requireShort(statement, this.#options.statementBytesMax ?? STATEMENT_BYTES_MAX)
    const submitted = this.#controlled(statement)
    if (submitted) return submitted
    const { crypto, self } = this.#world!.runtime
    const jobId = jobIdOf(statement, crypto)
    const { body } = this.#ports.check(statement, SUBMIT_ACTION, { fresh: false })
    const { controller: home } = readSubmission(body)
    // Before it is asked whether the statement is new, which may be asked once: what is refused here is sent again.
    const { controller, tenure } = this.#requireHome(home, self)
    if (tenure.mandate) requireShort(statement, BOARD_STATEMENT_BYTES_MAX)
    const checked = this.#checked.get(jobId) ?? this.#ports.check(statement, SUBMIT_ACTION, { fresh: true })
    this.#checked.set(jobId, checked)
    if (this.#checked.size > CHECKED_COUNT_MAX) this.#checked.delete(this.#checked.keys().next().value!)
    const view = await controller.accept(jobId, statement, checked)
    this.#checked.delete(jobId)
    return view
  }

  /** The job here that this statement stands for: its own, or the one that was submitted under its key. Fails as `submit` does. */
  async submitted(statement: NonNullable<Plain>): Promise<JobView | undefined> {
    const { crypto } = this.#world!.runtime
    const signed = (): CheckedStatement => this.#ports.check(statement, SUBMIT_ACTION, { fresh: false })
    return this.#controlled(statement) ?? this.#past.submitted(jobIdOf(statement, crypto), signed(), crypto)
  }

  /** The same among those that are controlled here. */
  #controlled(statement: NonNullable<Plain>): JobView | Promise<JobView> | undefined {
    const jobId = jobIdOf(statement, this.#world!.runtime.crypto)
    for (const controller of this.#controllers()) {
      const submitted = controller.submitted(jobId)
      if (submitted) return submitted
    }
    const signed = this.#ports.check(statement, SUBMIT_ACTION, { fresh: false })
    if (keyOf(signed) === undefined) return undefined
    const held = this.#held.get(readSubmission(signed.body).controller)
    return held?.isReady ? held.controller.keyed(signed) : undefined
  }

  /**
   * Cancels by the owner's signed word: durable when it resolves, done when the view is final. A job that has ended stays as it is.
   * `JOB_NOT_FOUND`; `DENIED` where it is another user's.
   */
  async cancel(jobId: JobId, statement: Plain): Promise<JobView> {
    return this.#controllerOf(jobId).cancel(jobId, statement)
  }

  /** Keeps a job that waits from looking for nodes; `CONFLICT` where it does not wait. Of an array the elements that have not begun. */
  async hold(jobId: JobId, statement: Plain): Promise<JobView> {
    return this.#controllerOf(jobId).hold(jobId, statement)
  }

  /** Lets it look for nodes again. One that is not held stays as it is. */
  async release(jobId: JobId, statement: Plain): Promise<JobView> {
    return this.#controllerOf(jobId).release(jobId, statement)
  }

  /** Has its units stand still until it is resumed: their memory stays, their time limits wait. `CONFLICT` where none runs. */
  async suspend(jobId: JobId, statement: Plain): Promise<JobView> {
    return this.#controllerOf(jobId).suspend(jobId, statement)
  }

  /** Lets it go on. One that is not suspended stays as it is. */
  async resume(jobId: JobId, statement: Plain): Promise<JobView> {
    return this.#controllerOf(jobId).resume(jobId, statement)
  }

  /** Sends its running units a signal. Fails as `suspend` does, and with `PEER_UNREACHABLE` where not all are known to have it. */
  async signal(jobId: JobId, statement: NonNullable<Plain>): Promise<JobView> {
    return this.#controllerOf(jobId).signal(jobId, statement)
  }

  /** Sends an event to whoever listens to the job, in its log once this resolves. `CONFLICT` where it has ended, or has too many. */
  async event(jobId: JobId, statement: Plain): Promise<JobView> {
    return this.#controllerOf(jobId).event(jobId, statement)
  }

  /** The same by a program of a unit that runs here. `UNIT_NOT_FOUND`; where no answer came nobody knows whether it was sent. */
  async sendFrom(unitId: UnitId, event: { readonly name: string; readonly data: string }): Promise<void> {
    await this.#askFor(unitId, (asker) => ({ type: 'unit-event', ...asker, ...event }))
  }

  /** A program of a unit that runs here says something of itself: names that it does not say again stay as they were. */
  measured(unitId: UnitId, metrics: Attributes): void {
    const unit = this.#openHost().get(unitId)
    if (!unit) throw new RoostError('UNIT_NOT_FOUND', `no unit ${unitId} runs here`)
    unit.metrics = checkAttributes({ ...unit.metrics, ...metrics })
  }

  /** Gives a running job another size: in its log once this resolves. `CONFLICT` where it cannot have that one. */
  async resize(jobId: JobId, statement: NonNullable<Plain>): Promise<JobView> {
    return this.#controllerOf(jobId).resize(jobId, statement)
  }

  /** Has its units saved together: in its log once this resolves, and there when that says so. `CONFLICT` where it cannot be saved now. */
  async checkpoint(jobId: JobId, statement: NonNullable<Plain>): Promise<JobView> {
    return this.#controllerOf(jobId).checkpoint(jobId, statement)
  }

  /** The same, and it goes on with that on other nodes, if there are some for it. */
  async migrate(jobId: JobId, statement: NonNullable<Plain>): Promise<JobView> {
    return this.#controllerOf(jobId).migrate(jobId, statement)
  }

  /** Has it begin anew with a checkpoint. `CONFLICT` where it does not run, or has none. */
  async restart(jobId: JobId, statement: NonNullable<Plain>): Promise<JobView> {
    return this.#controllerOf(jobId).restart(jobId, statement)
  }

  /** Gives a reservation another time: all of its nodes, or `CONFLICT`. */
  async modify(jobId: JobId, statement: NonNullable<Plain>): Promise<JobView> {
    return this.#controllerOf(jobId).modify(jobId, statement)
  }

  /** The same for a program of a unit that runs here. Fails as `sendFrom` does. */
  async resizeFrom(unitId: UnitId, size: Size): Promise<void> {
    await this.#askFor(unitId, (asker) => ({ type: 'unit-resize', ...asker, size }))
  }

  /** Asks the controller of a unit's job for what a program in it wants. */
  async #askFor(
    unitId: UnitId,
    requestOf: (asker: { readonly unitId: UnitId; readonly home: PeerId; readonly wish: JobId }) => JobRequest,
  ): Promise<void> {
    const order = this.#openHost().get(unitId)?.order
    if (!order) throw new RoostError('UNIT_NOT_FOUND', `no unit ${unitId} runs here`)
    const { crypto, rng } = this.#world!.runtime
    const wish = jobIdOf([unitId, rng.real(), rng.real()], crypto)
    const request = requestOf({ unitId, home: order.controller, wish })
    const reply = await this.#world!.ask(this.controllerOf(order.controller), request)
    if (reply.type !== 'noted')
      throw new RoostError('CONFLICT', 'reason' in reply ? reply.reason : 'the job does not take that')
  }

  /** Lets go of a job that has ended, and removes its log; one that has not stays. */
  async forget(jobId: JobId): Promise<void> {
    await this.#controllerOf(jobId).forget(jobId)
  }

  view(jobId: JobId): JobView | undefined {
    for (const controller of this.#controllers()) {
      const view = controller.view(jobId)
      if (view) return view
    }
    return undefined
  }

  /** Whether a job is controlled here, or in the archive. */
  async answersFor(jobId: JobId): Promise<boolean> {
    return this.view(jobId) !== undefined || this.#past.has(jobId)
  }

  /** A job that this node answers for, or any element of one; `JOB_NOT_FOUND`. */
  async find(jobId: JobId): Promise<JobView> {
    return (this.#holderOf(jobId) ?? this.#past).find(jobId)
  }

  views(): JobView[] {
    return this.#controllers().flatMap((controller) => controller.views())
  }

  /** The one job here whose id begins so; `JOB_NOT_FOUND`, `ID_AMBIGUOUS`. */
  resolve(prefix: string): JobId {
    this.#openHost()
    const text = prefix.toLowerCase()
    if (isJobId(text) && this.view(text)) return text
    const matching = text === '' ? [] : this.views().filter(({ id }) => id.startsWith(text))
    if (matching.length > 1)
      throw new RoostError('ID_AMBIGUOUS', `${matching.length} jobs here begin with ${prefix}`, { data: { prefix } })
    const [view] = matching
    if (view === undefined) throw jobNotFound(prefix)
    return view.id
  }

  /** Durable events from this number on, at most `EVENTS_COUNT_MAX`; none where there are none yet; `JOB_NOT_FOUND`. */
  async events(jobId: JobId, fromNumber: number): Promise<readonly JobEvent[]> {
    return (this.#holderOf(jobId) ?? this.#past).events(jobId, fromNumber)
  }

  /** A unit that this node has confirmed, runs or ran. */
  unit(unitId: UnitId): { readonly order: UnitOrder; readonly status: UnitStatus } | undefined {
    const unit = this.#host?.get(unitId)
    return unit && { order: unit.order, status: unit.status }
  }

  /** Units that run on this node, and since when, in Unix time. */
  running(): readonly {
    readonly order: UnitOrder
    readonly startedAtMs: number | undefined
    readonly metrics: Attributes
  }[] {
    return this.#openHost().running.map((unit) => ({
      order: unit.order,
      startedAtMs: startOf(unit),
      metrics: unit.metrics,
    }))
  }

  /** Nodes that lately would not take a unit of this job, and why. */
  refusals(jobId: JobId): ReadonlyMap<PeerId, Refusal> {
    return this.#refusals?.of(jobId) ?? new Map()
  }

  /** In whose queues a job of this node waits, with its place there at this moment. */
  async places(jobId: JobId): Promise<ReadonlyMap<PeerId, QueuePlace>> {
    return this.#controllerOf(jobId).places(jobId)
  }

  /** Nodes that get no jobs from here for a while, since jobs fail there one after another. */
  get avoided(): ReadonlyMap<PeerId, Avoided> {
    return this.#badNodes?.avoided ?? new Map()
  }

  /** Takes a node again that was avoided; false where it was not. */
  forgive(node: PeerId): boolean {
    return this.#badNodes?.clear(node) === true
  }

  /** What this node has promised to units, and until when. */
  room(): CapacityReport {
    return this.#openHost().room
  }

  /** The live part of this node's attributes (DESIGN, section 4). */
  attributes(): Readonly<Record<string, number>> {
    const free = this.#host?.free ?? { cores: 0, memoryBytes: 0 }
    const freeMs = this.#host?.freeMs ?? 0
    const preemptsAbove = this.#host?.preemptsAbove
    return {
      FreeCores: free.cores,
      FreeMemory: free.memoryBytes,
      ...(freeMs < Infinity && { FreeTime: Math.floor(freeMs / 1_000) }),
      ...(preemptsAbove !== undefined && { [PREEMPTS_ATTRIBUTE]: preemptsAbove }),
      RunningJobs: this.#host?.running.length ?? 0,
      QueuedJobs: this.#controllers().reduce((sum, controller) => sum + controller.queuedCount, 0),
    }
  }

  #hold(tenure: Tenure, jobs: JobStore): Held {
    const world = new TenureWorld(this.#world!, tenure)
    const ports = {
      ...this.#ports,
      jobs,
      ends: this.#ends!,
      badNodes: this.#badNodes!,
      reservationOf: async (jobId: JobId) => this.view(jobId) ?? this.#reservationElsewhere(jobId),
    }
    const controller = new Controller(world, ports, tenure, this.#options)
    const held: Held = { tenure, world, controller, isReady: false }
    this.#held.set(tenure.home, held)
    return held
  }

  async #reservationElsewhere(jobId: JobId): Promise<ReservationView> {
    if (!this.#ports.reservationElsewhere) throw jobNotFound(jobId)
    return this.#ports.reservationElsewhere(jobId)
  }

  #controllers(): readonly Controller[] {
    return [...this.#held.values()].filter(({ isReady }) => isReady).map(({ controller }) => controller)
  }

  #requireHome(home: PeerId, self: PeerId): Held {
    if (home === self || this.#held.has(home)) return this.#requireTenure(home)
    throw new RoostError('DENIED', `this job was signed for ${home} to control, not for ${self}`, {
      hint: 'submit it at that node, or sign it anew',
    })
  }

  #requireTenure(home: PeerId): Held {
    const held = this.#held.get(home)
    if (!held?.isReady) throw new RoostError('CONTROLLER_SUPERSEDED', `the jobs of ${home} are not controlled here`)
    return held
  }

  #controllerOf(jobId: JobId): Controller {
    const controller = this.#holderOf(jobId)
    if (!controller) throw jobNotFound(jobId)
    return controller
  }

  #holderOf(jobId: JobId): Controller | undefined {
    this.#openHost()
    return this.#controllers().find((one) => one.view(submittedIdOf(jobId)))
  }

  #openHost(): UnitHost {
    if (!this.#isOpen || !this.#host)
      throw new RoostError('BUSY', 'jobs are not open on this node yet', { hint: 'try again in a moment' })
    return this.#host
  }
}

function requireShort(statement: NonNullable<Plain>, bytesMax: number): void {
  if (plainBytes(statement, bytesMax) > bytesMax)
    throw new RoostError('JOB_MALFORMED', `a signed job has at most ${bytesMax} bytes`, {
      data: { path: [] },
      hint: 'put the program into a file and stage it in',
    })
}

/** Submissions that failed for want of a disk or a group; the oldest is forgotten first, and then has to be signed anew. */
const CHECKED_COUNT_MAX = 1_000

/** The jobs of one home, controlled here. */
interface Held {
  readonly tenure: Tenure
  readonly world: TenureWorld
  readonly controller: Controller
  /** Whether it knows all of them yet. */
  isReady: boolean
}
