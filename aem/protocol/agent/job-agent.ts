import {
  checkAttributes,
  RoostError,
  type Attributes,
  type CallEnv,
  type PeerId,
  type Plain,
  type Service,
} from '../../../overlay/index.ts'
import type { JobAction } from '../actions/index.ts'
import {
  CALL_MS,
  FROZEN_MS_MAX,
  isJobId,
  jobIdOf,
  submittedIdOf,
  parseElementId,
  type JobId,
  type UnitExit,
  type UnitId,
} from '../base/index.ts'
import { JobController, EndWatcher, ProgressWatcher, type JobOptions } from '../controller/index.ts'
import { JobKeys } from '../custody/index.ts'
import { ArchivedJobs } from '../log/index.ts'
import {
  jobNotFound,
  VerifiedSubmission,
  leasedViewOf,
  withHealth,
  type JobEvent,
  type JobReply,
  type JobRequest,
  type JobView,
  type QueuePlace,
  reservedSizeOf,
  type ReservationView,
  type Size,
  type UnitOrder,
  type UnitStatus,
} from '../model/index.ts'
import { NodeBlocklist, PREEMPTS_ATTRIBUTE, type Avoided } from '../placement/index.ts'
import {
  LeaderContext,
  type JobPorts,
  type OfferedGpu,
  type JobStore,
  type JobContext,
  type Leadership,
  type RemovalDeadline,
} from '../ports/index.ts'
import { findController, type SearchPorts } from '../watch/index.ts'
import { Refusals, type CapacityReport, type Refusal, type StartEstimate } from '../why/index.ts'
import { awaitsFinalCopy, EVICTED, OWNER_REMOVED, startOf, UnitHost } from '../worker/index.ts'
import { ControllerSet, type HostedController, type Family } from './controller-set.ts'
import { RequestDispatcher } from './dispatcher.ts'
import { HostedResults } from './hosted-results.ts'
import { SubmissionIntake } from './submission-intake.ts'

/** The scheduler on one node: a worker that runs units, and a controller for each origin whose jobs the node leads. */
export class JobAgent implements Service<JobRequest, JobReply> {
  readonly #options: JobOptions
  readonly #controllers = new ControllerSet()
  #ports: JobPorts | undefined
  #archived = new ArchivedJobs(undefined)
  #dispatcher: RequestDispatcher | undefined
  #results: HostedResults | undefined
  #intake: SubmissionIntake | undefined
  #keys: JobKeys | undefined
  #host: UnitHost | undefined
  #context: JobContext | undefined
  #refusals: Refusals | undefined
  #ends: EndWatcher | undefined
  #blocklist: NodeBlocklist | undefined
  #isOpen = false
  #unwatchPolicy: (() => void) | undefined
  #unwatch: (() => void) | undefined

  constructor(options: JobOptions = {}) {
    this.#options = options
  }

  /**
   * Recovers jobs and units from disk, then starts serving. Until then, requests fail with `BUSY`. The ports are given
   * here because most of them are built around the agent.
   */
  async start(env: CallEnv<JobRequest, JobReply>, { worker, controller: ports }: JobPorts): Promise<void> {
    this.#ports = { worker, controller: ports }
    this.#archived = new ArchivedJobs(ports.archive)
    const refusals = (this.#refusals = new Refusals(() => env.nowMs))
    this.#blocklist = new NodeBlocklist(() => env.nowMs)
    const context: JobContext = (this.#context = {
      runtime: env,
      ask: refusals.watching((to, request) =>
        to === env.self ? this.answer(to, request) : env.call(to, request, { timeoutMs: CALL_MS }),
      ),
      sleep: (delayMs, woken) => env.sleep(delayMs, woken),
      nameOf: (node) => String(ports.nodes.get(node)?.attributes?.['Name'] || node),
      onError: (about, error) => ports.onError({ about, error }),
    })
    this.#ends = new EndWatcher({
      context,
      here: (jobId) => this.view(jobId),
      elsewhere: ports.remoteEnd,
    })
    this.#keys = new JobKeys(context, ports)
    const jobsHere = { controllers: this.#controllers, archived: this.#archived }
    const results = (this.#results = new HostedResults(context, ports, worker.results, jobsHere))
    this.#dispatcher = new RequestDispatcher(
      context,
      { ...ports, keys: this.#keys },
      this.#controllers,
      (id) => this.answersFor(id),
      results,
    )
    this.#intake = new SubmissionIntake(env, this.#controllers, this.#archived, {
      ...this.#options,
      quotas: ports.quotas,
      namedQueues: ports.namedQueues,
      groupsOf: ports.groupsOf,
    })
    const { frozenMsMax = FROZEN_MS_MAX } = this.#options
    const host = (this.#host = new UnitHost(context, { ...worker, frozenMsMax }))
    const jobs = ports.jobs ?? (await ports.interimJobs())
    const own = jobs && this.#hold({ origin: env.self, epoch: 1, ...(!ports.jobs && { isInterim: true }) }, jobs)
    await own?.controller.jobs.recover()
    await host.recover()
    this.#isOpen = true
    if (own) own.isReady = true
    this.#unwatch = ports.nodes.watch((node) => {
      for (const controller of this.#controllers.ready()) controller.nodeChanged(node.id)
      if (node.state === 'alive') host.nodeIsBack(node.id)
    })
    this.#unwatchPolicy = ports.policy?.watch(() => {
      for (const controller of this.#controllers.ready()) controller.queue.nodeChanged(env.self)
    })
    own?.controller.lifecycle.resumeAll()
    results.start()
  }

  /** The custody of results, both as a holder and for the jobs that this node controls. */
  get results(): HostedResults {
    if (!this.#results) throw notReady()
    return this.#results
  }

  /** Starts a controller for an origin from its job log, replacing any earlier one on this node. */
  async lead(leadership: Leadership, jobs: JobStore): Promise<void> {
    if (!leadership.isInterim) this.yield(leadership.origin)
    const held = this.#hold(leadership, jobs)
    await held.controller.jobs.recover()
    held.isReady = true
    held.controller.lifecycle.resumeAll()
  }

  /** The state of the controller for jobs that were accepted without a quorum; see `InterimJobs`. */
  get interim(): 'running' | 'paused' | undefined {
    const { interim } = this.#controllers
    return interim && (interim.isReady ? 'running' : 'paused')
  }

  leadInterim(jobs: JobStore): Promise<void> {
    return this.lead({ origin: this.#context!.runtime.self, epoch: 1, isInterim: true }, jobs)
  }

  /** Stops the interim controller. Until it is restarted or ended, its workers are told to retry. */
  pauseInterim(): void {
    const { interim } = this.#controllers
    interim?.context.end()
    if (interim) interim.isReady = false
  }

  endInterim(): void {
    this.#controllers.interim = undefined
  }

  /** Stops this node's controller for an origin. */
  yield(origin: PeerId): void {
    this.#controllers.yield(origin)
  }

  /** The leaderships of this node's controllers that have finished loading. */
  get leaderships(): readonly Leadership[] {
    return this.#controllers.leaderships
  }

  hasWorkOf(isWanted: (jobId: JobId) => boolean): boolean {
    return this.#host?.resources.hasWorkOf(isWanted) === true
  }

  /** Returns the last known controller of an origin's jobs. */
  controllerOf(origin: PeerId): PeerId {
    return this.#controllers.has(origin) ? this.#context!.runtime.self : (this.#host?.controllerOf(origin) ?? origin)
  }

  /** Returns the last known controller of a local unit. */
  controllerFor({ unitId, controller: origin }: UnitOrder): PeerId {
    return this.#host?.get(unitId)?.isInterim ? origin : this.controllerOf(origin)
  }

  /** Returns a controlled job with its children, for a request from one of its running units. */
  familyOf(unitId: UnitId, node: PeerId): Family {
    return this.#controllers.familyOf(unitId, node)
  }

  /** Searches the grid for a job's controller. See the function `findController` for errors. */
  findController(jobId: JobId, ports: SearchPorts): Promise<PeerId> {
    return findController(jobId, this.#context!, ports)
  }

  /** Cancels the jobs of removed members. */
  async cancelJobsOf(removed: RemovalDeadline): Promise<void> {
    await Promise.all(this.#controllers.ready().map(({ actions }) => actions.cancelJobsOf(removed, OWNER_REMOVED)))
  }

  /** Ends the local units of removed members, whose controller may be gone or may be their own machine. */
  async endUnitsOf(removed: RemovalDeadline): Promise<void> {
    await this.#openHost().endUnitsOf(removed, OWNER_REMOVED)
  }

  /** Ends the local units of these jobs, elements or arrays at once. Unless they are cancelled, they start again elsewhere. */
  async evictUnitsOf(jobs: ReadonlySet<JobId>, reason: string): Promise<void> {
    const isChosen = (jobId: JobId): boolean => jobs.has(jobId) || jobs.has(submittedIdOf(jobId))
    await this.#openHost().endUnitsOf((_owner, jobId) => (jobId && isChosen(jobId) ? 0 : undefined), EVICTED + reason)
  }

  /** Suspends, resumes or moves local units after a change in `WorkerPorts.lending`. */
  reclaim(): Promise<void> {
    return this.#openHost().reclaim()
  }

  /** Deletes the files of a finished local unit to free disk space. Returns false if they may still be needed. */
  discard(unitId: UnitId): Promise<boolean> {
    return this.#openHost().discard(unitId)
  }

  /** Gives out the keys of sealed jobs. */
  get keys(): JobKeys {
    if (!this.#keys) throw notReady()
    return this.#keys
  }

  /** The GPUs that the worker offers. */
  get gpus(): readonly OfferedGpu[] {
    return this.#ports?.worker.gpus?.list() ?? []
  }

  /** Stops accepting new units on this node. */
  drain(): void {
    this.#host?.resources.drain()
  }

  /** Stops serving. Units keep running, and unfinished jobs resume after a restart. */
  stop(): void {
    this.#isOpen = false
    this.#unwatch?.()
    this.#unwatchPolicy?.()
  }

  answer(from: PeerId, request: JobRequest): Promise<JobReply> {
    const size = request.type === 'hold' ? request : request.type === 'confirm' ? request.room : undefined
    const gpus = this.#ports?.worker.gpus
    // A program outside roost may have started on a GPU since the last sample.
    if (this.#isOpen && gpus && (size?.gpus?.count || size?.exclusive))
      return gpus.refresh().then(() => this.#dispatch(from, request))
    return this.#dispatch(from, request)
  }

  #dispatch(from: PeerId, request: JobRequest): Promise<JobReply> {
    const reply = this.#isOpen ? this.#dispatcher!.dispatch(this.#host!, from, request) : Promise.reject(notReady())
    this.#ports?.worker.observe(from, request, reply, () =>
      'unitId' in request ? this.#host?.get(request.unitId)?.order : undefined,
    )
    return reply
  }

  /** Handles an exit reported by the launcher. Exits from before `start` are picked up during recovery. */
  unitExited(unitId: UnitId, exit: UnitExit): void {
    this.#host?.exited(unitId, exit)
  }

  /** Verifies a signed submission that has just arrived at this node. */
  verify(statement: NonNullable<Plain>): VerifiedSubmission {
    return VerifiedSubmission.verify(statement, this.#ports!.controller.check)
  }

  /**
   * Accepts a job, which is durable when the promise resolves. Resending a request returns the same job, and so does any
   * job with the same idempotency key; the submit node compares the two. Fails with `JOB_MALFORMED` if the request is too
   * large, `STATEMENT_STALE`, `BUSY` at `JOBS_COUNT_MAX`, or an error of the store. `keepers` must have its inputs.
   */
  submit(
    verified: VerifiedSubmission,
    { isInterim = false, keepers = [] as readonly PeerId[] } = {},
  ): Promise<JobView> {
    return this.#isOpen ? this.#intake!.submit(verified, isInterim, keepers) : Promise.reject(notReady())
  }

  /** Returns the existing job with this submission's id or idempotency key, including archived jobs. */
  submitted(verified: VerifiedSubmission): Promise<JobView | undefined> {
    return this.#intake!.submitted(verified)
  }

  /** Returns the interim job with this submission's idempotency key. The replicated log does not know that key yet. */
  async keyedInterim(verified: VerifiedSubmission): Promise<JobView | undefined> {
    const { interim } = this.#controllers
    return interim?.isReady ? interim.controller.jobs.keyed(verified) : undefined
  }

  /**
   * Performs a signed job action. Fails with `JOB_NOT_FOUND`, `DENIED` for another user's job, or `CONFLICT`. A request that
   * `wasKept` by a trusted node may be of any age.
   */
  async perform(
    action: JobAction,
    jobId: JobId,
    statement: NonNullable<Plain>,
    { wasKept = false } = {},
  ): Promise<JobView> {
    return this.#controllerOf(jobId).actions.perform(action, jobId, statement, wasKept)
  }

  /**
   * Sends an event from a local unit to its job. Throws `UNIT_NOT_FOUND` for an unknown unit. If the controller does
   * not reply, the event may or may not have been recorded.
   */
  async sendFrom(unitId: UnitId, event: { readonly name: string; readonly data: string }): Promise<void> {
    await this.#askFor(unitId, (requester) => ({ type: 'unit-event', ...requester, ...event }))
  }

  /** Merges the metrics that a local unit reports into its earlier ones. */
  measured(unitId: UnitId, metrics: Attributes): void {
    const unit = this.#openHost().get(unitId)
    if (!unit) throw new RoostError('UNIT_NOT_FOUND', `unit ${unitId} is not running on this node`)
    unit.metrics = checkAttributes({ ...unit.metrics, ...metrics })
  }

  /** Resizes a job at the request of one of its local units. Fails like `sendFrom`. */
  async resizeFrom(unitId: UnitId, size: Size): Promise<void> {
    await this.#askFor(unitId, (requester) => ({ type: 'unit-resize', ...requester, size }))
  }

  /** Requeues a job at the request of one of its local units. Fails like `sendFrom`. */
  async requeueFrom(unitId: UnitId): Promise<void> {
    const reason = 'requeued at its own request'
    await this.#askFor(unitId, ({ home }) => ({ type: 'unit-preempt', unitId, home, reason, isRequeue: true }))
  }

  /** Sends a request to the controller on behalf of a local unit. */
  async #askFor(
    unitId: UnitId,
    requestOf: (requester: { readonly unitId: UnitId; readonly home: PeerId; readonly wish: JobId }) => JobRequest,
  ): Promise<void> {
    const order = this.#openHost().get(unitId)?.order
    if (!order) throw new RoostError('UNIT_NOT_FOUND', `unit ${unitId} is not running on this node`)
    const { crypto, rng } = this.#context!.runtime
    const requestId = jobIdOf([unitId, rng.real(), rng.real()], crypto)
    const request = requestOf({ unitId, home: order.controller, wish: requestId })
    const reply = await this.#context!.ask(this.controllerFor(order), request)
    if (reply.type !== 'noted')
      throw new RoostError('CONFLICT', 'reason' in reply ? reply.reason : 'the controller rejected the request')
  }

  /** Removes a finished job and its log. Does nothing if the job is unfinished. */
  async forget(jobId: JobId): Promise<void> {
    await this.#controllerOf(jobId).jobs.forget(jobId)
  }

  view(jobId: JobId): JobView | undefined {
    for (const controller of this.#controllers.ready()) {
      const view = controller.jobs.view(jobId)
      if (view) return view
    }
    return undefined
  }

  /** Returns a job like `view`, but shows a leased element as placed, because its node may fetch its inputs. */
  placedView(jobId: JobId): JobView | undefined {
    const { arrayId = '', element = -1 } = parseElementId(jobId) ?? {}
    const array = this.view(arrayId)
    return this.view(jobId) ?? (array && leasedViewOf(array, element))
  }

  /** Returns whether this node controls the job or has it in its archive. */
  async answersFor(jobId: JobId): Promise<boolean> {
    return this.view(jobId) !== undefined || this.#archived.has(jobId)
  }

  /** Returns a controlled or archived job or array element, or throws `JOB_NOT_FOUND`. */
  async find(jobId: JobId): Promise<JobView> {
    return (this.#findController(jobId)?.jobs ?? this.#archived).find(jobId)
  }

  views(): JobView[] {
    return this.#controllers.ready().flatMap((controller) => controller.jobs.views())
  }

  /** Resolves an id prefix among the jobs controlled here. Throws `JOB_NOT_FOUND` or `ID_AMBIGUOUS`. */
  resolve(prefix: string): JobId {
    this.#openHost()
    const text = prefix.toLowerCase()
    if (isJobId(text) && this.view(text)) return text
    const matching = text === '' ? [] : this.views().filter(({ id }) => id.startsWith(text))
    if (matching.length > 1)
      throw new RoostError('ID_AMBIGUOUS', `${matching.length} jobs on this node match the prefix ${prefix}`, {
        data: { prefix },
      })
    const [view] = matching
    if (view === undefined) throw jobNotFound(prefix)
    return view.id
  }

  /** Returns up to `EVENTS_COUNT_MAX` durable events from `fromNumber` on, or throws `JOB_NOT_FOUND`. */
  async events(jobId: JobId, fromNumber: number): Promise<readonly JobEvent[]> {
    return (this.#findController(jobId)?.jobs ?? this.#archived).events(jobId, fromNumber)
  }

  /** Returns a local unit that is confirmed, running or recently finished. */
  unit(unitId: UnitId): { readonly order: UnitOrder; readonly status: UnitStatus } | undefined {
    const unit = this.#host?.get(unitId)
    return unit && { order: unit.order, status: unit.status }
  }

  /** Returns all units that this node remembers, with the Unix times of their first and last events. */
  knownUnits(): { readonly status: UnitStatus; readonly firstMs: number; readonly lastMs: number }[] {
    return (this.#host?.all() ?? []).flatMap(({ status, unitEvents }) => {
      const [first, last] = [unitEvents[0], unitEvents.at(-1)]
      return first && last ? { status, firstMs: first.atMs, lastMs: last.atMs } : []
    })
  }

  /** Returns the units running on this node, with their Unix start times. */
  running(): readonly {
    readonly order: UnitOrder
    readonly startedAtMs: number | undefined
    readonly metrics: Attributes
  }[] {
    return this.#openHost().resources.running.map((unit) => ({
      order: unit.order,
      startedAtMs: startOf(unit),
      metrics: unit.metrics,
    }))
  }

  /** Counts the units that a departure would harm: those that run, and those whose last files have yet to be copied. */
  unevacuatedCount(): number {
    const host = this.#openHost()
    const { nowMs } = this.#context!.runtime
    const running = host.resources.running.filter(({ order }) => !order.attached)
    return new Set([...running, ...host.all().filter((unit) => awaitsFinalCopy(unit, nowMs))]).size
  }

  /** Returns the nodes that recently refused a unit of this job, with their reasons. */
  refusals(jobId: JobId): ReadonlyMap<PeerId, Refusal> {
    return this.#refusals?.of(jobId) ?? new Map()
  }

  /** Returns the job's current position in each node queue that it waits in. */
  async places(jobId: JobId): Promise<ReadonlyMap<PeerId, QueuePlace>> {
    return this.#controllerOf(jobId).queue.places(jobId)
  }

  /** Estimates when a job starts, without asking any node; `places` refreshes it. Undefined if the job is not waiting. */
  estimate(view: JobView): StartEstimate | undefined {
    return this.#findController(view.id)?.queue.estimate(view)
  }

  /** Returns the elements of a controlled array that have had their turn and have not ended, oldest first. */
  activeElements(jobId: JobId): JobView[] {
    return Array.from(this.#findController(jobId)?.jobs.arrayRun(jobId)?.active ?? [], ({ view }) => view)
  }

  /** Returns a controlled service with the health of its copies, and its signed submission. */
  service(jobId: JobId): { readonly view: JobView; readonly statement: Plain } | undefined {
    const job = this.#findController(jobId)?.jobs.record(jobId)
    if (!job?.view.description.service) return undefined
    return { view: job.health ? withHealth(job.view, job.health) : job.view, statement: job.statement }
  }

  /** Returns the copies of services on this node that have not ended. */
  copies(): UnitOrder[] {
    return (this.#host?.all() ?? []).filter((unit) => !unit.hasEnded && unit.order.service).map(({ order }) => order)
  }

  /** Returns why a job is waiting for its owner's quota, if it is. */
  quotaWait(jobId: JobId): string | undefined {
    return this.#findController(jobId)?.queue.quotaWait(jobId)
  }

  /** The nodes that are blocklisted after repeated job failures, for one member or else for any. */
  avoided(member?: string): ReadonlyMap<PeerId, Avoided> {
    return this.#blocklist?.avoided(member) ?? new Map()
  }

  /** Removes a node from the blocklist. Returns false if it was not listed. */
  forgive(node: PeerId): boolean {
    return this.#blocklist?.clear(node) === true
  }

  /** Returns the place that a unit would get in this node's queue. Throws `MESSAGE_MALFORMED`. */
  placeFor(query: unknown): QueuePlace {
    return this.#openHost().resources.placeFor(query)
  }

  /** Returns this node's capacity and allocations. */
  capacityReport(): CapacityReport {
    return this.#openHost().resources.capacityReport
  }

  /** Returns how many units have resources on this node, including those that are about to start. */
  allocatedCount(): number {
    return this.#host?.resources.allocatedCount ?? 0
  }

  /** Returns the dynamic attributes that the scheduler contributes to this node. */
  attributes(): Readonly<Record<string, number>> {
    const free = this.#host?.resources.free ?? { cores: 0, memoryBytes: 0 }
    const freeMs = this.#host?.resources.freeMs ?? 0
    const preemptsAbove = this.#host?.resources.preemptsAbove
    return {
      FreeCores: free.cores,
      FreeMemory: free.memoryBytes,
      ...this.#host?.resources.inventory.gpuAttributes(free),
      ...(freeMs < Infinity && { FreeTime: Math.floor(freeMs / 1_000) }),
      ...(preemptsAbove !== undefined && { [PREEMPTS_ATTRIBUTE]: preemptsAbove }),
      RunningJobs: this.#host?.resources.running.length ?? 0,
      QueuedJobs: this.#controllers.ready().reduce((sum, controller) => sum + controller.jobs.queuedCount, 0),
    }
  }

  #hold(leadership: Leadership, jobs: JobStore): HostedController {
    const context = new LeaderContext(this.#context!, leadership)
    const ports = {
      ...this.#ports!.controller,
      jobs,
      keys: this.keys,
      ends: this.#ends!,
      progress: new ProgressWatcher({
        ...this.#ports!.controller,
        context,
        here: (id) => this.view(id),
        views: () => this.views(),
      }),
      blocklist: this.#blocklist!,
      reservationOf: (jobId: JobId) => this.#reservationOf(jobId),
    }
    const controller = new JobController(context, ports, leadership, this.#options)
    const held: HostedController = { leadership, context, controller, isReady: false }
    this.#controllers.add(held)
    return held
  }

  async #reservationOf(jobId: JobId): Promise<ReservationView> {
    const view = this.view(jobId)
    if (view) return { ...view, allow: view.description.allow, reservedSize: reservedSizeOf(view) }
    return this.#ports!.controller.remoteReservation(jobId)
  }

  #controllerOf(jobId: JobId): JobController {
    const controller = this.#findController(jobId)
    if (!controller) throw jobNotFound(jobId)
    return controller
  }

  #findController(jobId: JobId): JobController | undefined {
    this.#openHost()
    return this.#controllers.ready().find((one) => one.jobs.view(submittedIdOf(jobId)))
  }

  #openHost(): UnitHost {
    if (!this.#isOpen || !this.#host) throw notReady()
    return this.#host
  }
}

function notReady(): RoostError {
  return new RoostError('BUSY', 'the job plugin on this node is not ready', { hint: 'try again in a moment' })
}
