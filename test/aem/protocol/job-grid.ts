import {
  parseExpression,
  RoostError,
  seededRng,
  shape,
  type Attributes,
  type CallEnv,
  type CallWire,
  type PeerId,
  type Plain,
} from '../../../overlay/index.ts'
import { matches } from '../../../overlay/live/live.ts'
import { LEASE_MS } from '../../../aem/protocol/base/timing.ts'
import {
  JobFeed,
  jobIdOf,
  JobAgent,
  jobWire,
  publicEvent,
  SUBMIT_ACTION,
  unitIdOf,
  GRANT_ACTION,
  grantBodyOf,
  readDescription,
  SERVE_ACTION,
  type CheckStatement,
  type FeedSource,
  type FinalState,
  type JobAction,
  type JobEvent,
  type JobId,
  type JobOptions,
  type JobPorts,
  type JobReply,
  type JobRequest,
  type JobView,
  type NodesPort,
  type Publisher,
  type UnitExit,
  type UnitId,
  type OfferedGpu,
} from '../../../aem/protocol/index.ts'
import { Simulation, uniformLatency, type NodeHost } from '../../../sim/engine/index.ts'
import { GridLogGroups, type LogBugs } from './grid-log-groups.ts'
import { Machine, type MachineBugs } from '../../../sim/jobs/index.ts'
import { PLAIN_CONTROLLER, PLAIN_WORKER, UNRESTRICTED_GRID } from '../../../sim/jobs/stand-ins.ts'

type NodePorts = JobPorts['worker'] & JobPorts['controller']

/** Bugs that can be injected. Each must be detected by an invariant. */
export interface Bugs extends MachineBugs, LogBugs {
  /** Nodes overstate their cores by this factor. */
  readonly overcommitFactor?: number
  /** Controllers treat a failed `confirm` call as a success. */
  readonly ignoresFailedConfirm?: boolean
  /** Exit codes are altered in transit. */
  readonly garbledExits?: boolean
  /** Only the first unit of a gang is started, and the others are stopped. */
  readonly halfStarts?: boolean
  /** A unit added to a running job is started as soon as its node confirms. */
  readonly startsBeforeAdded?: boolean
  /** Peer lists do not mark units that have left. */
  readonly stalePeerLists?: boolean
  /** Confirmations omit the node's lease. */
  readonly omitsLeases?: boolean
  /** Unwanted units are never stopped, except in cancelled jobs. */
  readonly leaksUnits?: boolean
  /** Controllers assume that remote dependencies have succeeded. */
  readonly skipsDependencies?: boolean
  /** Controllers ignore idempotency keys. */
  readonly ignoresKeys?: boolean
  /** A watcher's reads skip an event. */
  readonly shortReads?: boolean
  /** Nodes ignore their maintenance windows. */
  readonly ignoresMaintenance?: boolean
  /** Nodes lose their reservations on restart. */
  readonly shortMemory?: boolean
  /** Controllers assume that no recalled element has started, without asking the worker. */
  readonly stealsUnasked?: boolean
  /** Workers take their ranges' leases to be 100 times as long. */
  readonly stretchesRanges?: boolean
  /** Workers use one more slot of a concurrency limit than they were granted. */
  readonly exceedsSlots?: boolean
  /** Controllers renew the leases of units that they have abandoned. */
  readonly renewsAbandoned?: boolean
  /** Controllers see every node as alive. */
  readonly deafControllers?: boolean
}

export interface GridOptions {
  readonly seed: number
  readonly machineCount: number
  readonly cores: number
  /** Whether searches evaluate the whole query. By default they check only free cores, and are often stale. */
  readonly hasExactSearch?: boolean
  /** The GPUs of each machine. */
  readonly gpus?: readonly OfferedGpu[]
  readonly lossShare?: number
  readonly duplicateShare?: number
  readonly bugs?: Bugs
  /** Whether job logs have three replicas instead of a single local copy. */
  readonly isReplicated?: boolean
  readonly leaseMs?: number
  readonly agent?: JobOptions
  readonly keepMs?: number
  /** Number of machines, counted from the last, that have preemption enabled. */
  readonly preemptingCount?: number
  /** Whether each machine is the front end of a batch cluster. */
  readonly clusters?: boolean
  /** Copies units' outputs to volumes. */
  readonly publish?: Publisher['publish']
  /** Replaces some of a node's ports. */
  readonly wrapPorts?: (node: NodeHost, ports: NodePorts) => Partial<NodePorts>
  /** Number of sites, which are assigned to machines round-robin. */
  readonly sitesCount?: number
  /** Starts a daemon's quota service. */
  readonly startQuotas?: (node: NodeHost, env: CallEnv<JobRequest, JobReply>) => NodePorts['quotas']
  /** Returns further ports for a machine's daemon, each time it starts. */
  readonly portsOf?: (machine: Machine) => Partial<NodePorts>
  /** Returns the member who answers for a node. Default: each node answers for itself. */
  readonly sponsorOf?: (node: PeerId) => string
}

/** Options for submitting and watching a job. The watcher starts after `lateMs` and reconnects every `cutMs`. */
export interface Watching {
  readonly lateMs?: number
  readonly cutMs?: number
  /** The submitting user. */
  readonly user?: string
  readonly key?: string
}

/** The default submitting user. */
export const USER = '12D3KooWJ2sZ9LSRm3Hnkuser11111111111111111111111111'

/** A grant for the volume used by jobs that stage files. */
const GRANT = { volume: 'home', atMs: 0, nonce: new Uint8Array(16), signature: new Uint8Array(64) }

/** A simulated grid for job tests. Daemons can crash while their processes keep running and their disks survive. */
export class JobGrid {
  readonly sim: Simulation
  readonly machines = new Map<PeerId, Machine>()
  readonly services = new Map<PeerId, JobAgent>()
  /** Acknowledged jobs and their submit nodes. */
  readonly acknowledged = new Map<JobId, PeerId>()
  /** The idempotency key of each job. */
  readonly keys = new Map<JobId, string>()
  readonly feeds = new Map<JobId, JobEvent[]>()
  readonly errors: string[] = []
  readonly #bugs: Bugs
  readonly #options: GridOptions
  readonly #logs: GridLogGroups | undefined
  readonly #watchers = new Map<PeerId, Set<(node: { id: PeerId; state: string }) => void>>()
  /** Exit notifications that are deferred while a daemon is paused. */
  readonly #paused = new Map<PeerId, (() => void)[]>()
  /** The crash time of each node that is down. */
  readonly #downSinceMs = new Map<PeerId, number>()
  /** For each submit node, the controller of its jobs and the time since which it has been able to write. */
  readonly #inCharge = new Map<PeerId, { readonly service: JobAgent; readonly sinceMs: number }>()
  readonly #feedsOpen = new Map<JobId, JobFeed>()
  /** The submit node of every job, acknowledged or not. */
  readonly #origins = new Map<JobId, PeerId>()
  #watcherEnv!: CallEnv<unknown, unknown>
  #sides: readonly (readonly PeerId[])[] = []
  #statementCount = 0

  constructor(options: GridOptions) {
    this.#options = options
    this.#bugs = options.bugs ?? {}
    this.sim = new Simulation({
      seed: options.seed,
      codecMode: 'strict',
      latency: uniformLatency({ minMs: 0.5, maxMs: 20 }),
      lossShare: options.lossShare ?? 0,
      duplicateShare: options.duplicateShare ?? 0,
      replay: `ROOST_SEED=${options.seed} vitest run test/aem/protocol/simulation.test.ts`,
    })
    this.#logs = options.isReplicated ? new GridLogGroups(this.sim, this.#bugs) : undefined
    this.sim.addNode({ mount: (node) => (this.#watcherEnv = node.serve(quietWire, { answer: () => null })) })
    for (let index = 0; index < options.machineCount; index++) this.#addMachine()
    this.#logs?.place(this.ids)
  }

  get wallMs(): number {
    return this.#watcherEnv.wallMs
  }

  get ids(): PeerId[] {
    return [...this.machines.keys()]
  }

  crash(id: PeerId): void {
    if (!this.sim.isUp(id)) return
    this.#logs?.crash(id)
    this.sim.crash(id)
    this.#downSinceMs.set(id, this.sim.nowMs)
    this.#paused.delete(id)
    this.services.delete(id)
    this.#watchers.delete(id)
    this.#notifyOthers(id, 'dead', 2_000)
  }

  restart(id: PeerId): void {
    if (this.sim.isUp(id)) return
    this.sim.restart(id)
    this.#downSinceMs.delete(id)
    this.#notifyOthers(id, 'alive', 300)
  }

  /** Pauses a daemon for `forMs`. */
  pause(id: PeerId, forMs: number): void {
    if (!this.sim.isUp(id) || this.#paused.has(id)) return
    const notifications: (() => void)[] = []
    this.#paused.set(id, notifications)
    this.sim.pause(id, 'held')
    this.sim.act(forMs, () => {
      if (this.#paused.get(id) !== notifications) return
      this.#paused.delete(id)
      this.sim.resume(id)
      for (const notify of notifications) notify()
    })
  }

  /** Cuts a machine's power, killing the daemon and all processes. */
  powerLoss(id: PeerId): void {
    this.crash(id)
    this.machines.get(id)!.loseProcesses()
  }

  /** Adds a maintenance window that starts after `inMs`. */
  drain(id: PeerId, { inMs = 0, forMs = Infinity, movesOut = false } = {}): void {
    const machine = this.machines.get(id)!
    const fromMs = Math.ceil(this.#watcherEnv.wallMs + inMs)
    machine.maintenance = [...machine.maintenance, { fromMs, untilMs: fromMs + forMs, reason: 'new disks', movesOut }]
    for (const changeMs of [inMs, inMs + forMs]) if (changeMs < Infinity) this.#notifyOthers(id, 'alive', changeMs)
  }

  undrain(id: PeerId): void {
    const machine = this.machines.get(id)!
    const nowMs = Math.ceil(this.#watcherEnv.wallMs)
    machine.maintenance = machine.maintenance.map((window) => ({
      ...window,
      untilMs: Math.min(nowMs, window.untilMs ?? Infinity),
    }))
    this.#notifyOthers(id, 'alive', 0)
  }

  partition(sides: readonly (readonly PeerId[])[]): void {
    this.#sides = sides
    this.sim.network.partition(sides)
  }

  heal(): void {
    this.#sides = []
    this.sim.network.heal()
  }

  statement(action: string, body: Plain, signer = USER): NonNullable<Plain> {
    return { action, body, signer, nonce: this.#statementCount++ }
  }

  /** Submits a job at a node and returns its future id. The job appears in `acknowledged` if it is accepted. */
  submit(at: PeerId, description: Plain, { watched = false, ...how }: Watching & { watched?: boolean } = {}): JobId {
    const loans = (description as { stage?: Plain }).stage && [GRANT]
    const { service, children } = description as { service?: { name: string }; children?: Plain }
    const serviceGrant = service && this.statement(SERVE_ACTION, { controller: at, name: service.name }, how.user)
    const grant = children && this.statement(GRANT_ACTION, grantBodyOf(readDescription(description), at), how.user)
    const body = {
      controller: at,
      description,
      ...(serviceGrant && { serviceGrant }),
      ...(grant && { grant }),
      inputs: [],
      key: how.key,
      ...(loans && { loans, grantEnds: [{ ...GRANT, ends: 'a'.repeat(24) }] }),
    }
    const statement = this.statement(SUBMIT_ACTION, body, how.user)
    const jobId = jobIdOf(statement, this.#watcherEnv.crypto)
    this.#origins.set(jobId, at)
    if (how.key !== undefined) this.keys.set(jobId, how.key)
    this.sim.act(0, () => {
      const service = this.#findController(at)
      service?.submit(service.verify(statement)).then(
        ({ id }) => {
          this.acknowledged.set(id, at)
          if (watched && !this.feeds.has(id)) this.sim.act(how.lateMs ?? 0, () => this.#watch(id, at, how))
        },
        () => undefined,
      )
    })
    return jobId
  }

  /** Submits a reservation, rounding its start up to a whole second. Default: one core on one node for one minute. */
  reserve(
    at: PeerId,
    { inMs, forMs = 60_000, ...asked }: { inMs: number; forMs?: number; nodes?: number; cores?: number; gpus?: Plain },
    how: Watching & { watched?: boolean } = {},
  ): JobId {
    const from = new Date(Math.ceil((this.wallMs + inMs) / 1_000) * 1_000).toISOString()
    return this.submit(at, { reserve: { from, for: forMs / 1_000 }, ...asked }, how)
  }

  cancel(jobId: JobId, at: PeerId): void {
    this.sign('cancel', jobId, at)
  }

  /** Sends a signed job action to the controller of a job submitted at `at`, ignoring errors. */
  sign(action: JobAction, jobId: JobId, at: PeerId, more: Readonly<Record<string, Plain>> = {}): void {
    const statement = this.statement(`job.${action}`, { jobId, ...more })
    this.sim.act(0, () => {
      this.#findController(at)
        ?.perform(action, jobId, statement)
        .catch(() => undefined)
    })
  }

  view(jobId: JobId): JobView | undefined {
    return this.#findController(this.acknowledged.get(jobId)!)?.view(jobId)
  }

  /** Returns a job's log as stored on disk. */
  logOf(jobId: JobId): readonly JobEvent[] | undefined {
    const origin = this.#origins.get(jobId)!
    return this.#logs ? this.#logs.logOf(origin, jobId) : this.machines.get(origin)!.jobLogs.get(jobId)
  }

  /** Returns how long a node has been down, or 0 if it is up. */
  awayMs(id: PeerId): number {
    return this.sim.nowMs - (this.#downSinceMs.get(id) ?? this.sim.nowMs)
  }

  /** Returns how long a job has had the same controller with a writable log, as observed by calls to this method. */
  inChargeMs(jobId: JobId): number {
    const origin = this.#origins.get(jobId)!
    const service = this.#findController(origin)
    const replicas = this.replicasOf(origin)[0]!
    const upCount = replicas.filter((id) => this.sim.isUp(id) && !this.#paused.has(id)).length
    const isAble = service !== undefined && this.#sides.length === 0 && 2 * upCount > replicas.length
    const known = this.#inCharge.get(origin)
    if (!isAble || known?.service !== service) {
      if (isAble) this.#inCharge.set(origin, { service, sinceMs: this.sim.nowMs })
      else this.#inCharge.delete(origin)
      return 0
    }
    return this.sim.nowMs - known.sinceMs
  }

  controls(node: PeerId, origin: PeerId): boolean {
    return this.services.get(node)?.leaderships.some((leadership) => leadership.origin === origin) === true
  }

  /** Returns whether a node controls its own jobs and its job log group has all its voters. */
  isFullyReplicated(origin: PeerId): boolean {
    return this.controls(origin, origin) && this.#logs!.isWhole(origin)
  }

  /** Returns the nodes that may control a submit node's jobs. The set never changes in this grid. */
  replicasOf(origin: PeerId): readonly (readonly PeerId[])[] {
    return [this.#logs?.membersOf(origin) ?? [origin]]
  }

  /** Returns the current controller of a submit node's jobs. */
  #findController(origin: PeerId): JobAgent | undefined {
    if (!this.#logs) return this.services.get(origin)
    let newest: { epoch: number; service: JobAgent } | undefined
    for (const service of this.services.values())
      for (const leadership of service.leaderships)
        if (leadership.origin === origin && leadership.epoch > (newest?.epoch ?? 0))
          newest = { epoch: leadership.epoch, service }
    return newest?.service
  }

  #addMachine(): void {
    const id = this.sim.drawId()
    const machine = new Machine(
      this.sim,
      this.#options.cores,
      seededRng(this.#options.seed + this.machines.size),
      this.#bugs,
    )
    machine.gpus = this.#options.gpus ?? []
    this.machines.set(id, machine)
    this.sim.addNode({ id, mount: (node) => this.#mount(node, machine) })
  }

  #mount(node: NodeHost, machine: Machine): void {
    const { self } = node
    const late: { service?: JobAgent } = {}
    const env = node.serve(jobWire, { answer: (from, request) => late.service!.answer(from, request) })
    const onExit = (unitId: UnitId, exit: UnitExit): void => {
      const notify = (): void => late.service!.unitExited(unitId, exit)
      const paused = this.#paused.get(self)
      if (paused) paused.push(notify)
      else notify()
    }
    const isReached = (id: PeerId): boolean => this.sim.isUp(id) && !this.#paused.has(id) && this.#areTogether(self, id)
    const incarnation = machine.begin(env, onExit, (id) => (isReached(id) ? this.machines.get(id) : undefined))
    const { jobs, ...others } = incarnation
    if (this.#options.clusters) Object.defineProperty(incarnation.launcher, 'holdsLeases', { value: false })
    const { units } = others
    const listed = async (): Promise<readonly UnitId[]> => {
      const ids = await units.list()
      return ids.filter((id) => {
        const first = machine.unitLogs.get(id)![0]
        return !this.#bugs.shortMemory || first?.type !== 'confirmed' || !first.order.reserved
      })
    }
    const ports: NodePorts = {
      ...UNRESTRICTED_GRID,
      ...PLAIN_WORKER,
      ...PLAIN_CONTROLLER,
      ...others,
      units: { ...units, list: listed },
      jobs: this.#logs ? undefined : jobs,
      nodes: this.#nodesFor(self, env),
      check: this.#check,
      observe: machine.observe,
      quotas: this.#options.startQuotas?.(node, env),
      sponsorOf: this.#options.sponsorOf ?? PLAIN_WORKER.sponsorOf,
      ...(this.#options.publish && { publisher: { publish: this.#options.publish, stop: () => {} } }),
      remoteEnd: (jobId) => this.#endOf(jobId, env),
      remoteProgress: (jobId) => this.#remoteView(jobId, env),
      remoteReservation: (jobId) => this.#remoteView(jobId, env),
      capacity: { cores: this.#options.cores * (this.#bugs.overcommitFactor ?? 1), memoryBytes: 2 ** 34 },
      ...(this.#options.gpus && { gpus: { list: () => machine.gpus, refresh: async () => {}, hidesDevices: true } }),
      preempts: this.ids.indexOf(self) >= this.#options.machineCount - (this.#options.preemptingCount ?? 0),
      ...(this.#options.keepMs !== undefined && { keepMs: this.#options.keepMs }),
      ...(!this.#bugs.ignoresMaintenance && { maintenance: () => machine.maintenance }),
      ...this.#options.portsOf?.(machine),
      onJobEvent: (event, view) => this.#publish(self, view.id, event),
      onError: ({ about, error }) => this.errors.push(`${about}: ${String(error)}`),
    }
    Object.assign(ports, this.#options.wrapPorts?.(node, ports))
    const service = (late.service = new JobAgent({
      leaseMs: this.#options.leaseMs ?? LEASE_MS,
      ...this.#options.agent,
    }))
    this.services.set(self, service)
    service
      .start(this.#buggy(env), { worker: ports, controller: ports })
      .then(() => this.#logs?.keep(node, service, (about) => this.errors.push(about)))
      .catch((thrown: unknown) => this.errors.push(String(thrown)))
    this.#logs?.mount(node)
  }

  /** Reads a job's log from its controller, with random delays and failures. */
  async #readLog(
    jobId: JobId,
    origin: PeerId,
    { from, env }: { from: number; env: Pick<CallEnv<never, never>, 'sleep' | 'rng'> },
  ): Promise<readonly JobEvent[]> {
    await env.sleep(1 + env.rng.below(50))
    const service = this.#findController(origin)
    if (!service || env.rng.below(5) === 0) throw new RoostError('PEER_UNREACHABLE', 'not now')
    // If the node crashes before replying, a real connection would eventually fail.
    const broken = env.sleep(2_000).then((): never => {
      throw new RoostError('CONNECTION_LOST', 'no answer')
    })
    return (await Promise.race([service.events(jobId, from), broken])).map(publicEvent)
  }

  /** Waits for the end of a remote job through a `JobFeed`, as a daemon does. */
  async #endOf(jobId: JobId, env: CallEnv<JobRequest, JobReply>): Promise<FinalState> {
    if (this.#bugs.skipsDependencies) return 'done'
    const controller = this.#origins.get(jobId)!
    let state: FinalState | undefined
    const read = (from: number): Promise<readonly JobEvent[]> => {
      if (!this.#areTogether(env.self, controller)) throw new RoostError('PEER_UNREACHABLE', 'cut off')
      return this.#readLog(jobId, controller, { from, env })
    }
    const deliver = (event: JobEvent): void => void (event.type === 'ended' && (state = event.state))
    await new JobFeed(env, { controller, read, deliver }).run()
    return state!
  }

  /** Fetches a job or reservation from its controller. Fails if the controller is unreachable. */
  async #remoteView(jobId: JobId, env: CallEnv<JobRequest, JobReply>): Promise<JobView> {
    await env.sleep(1 + env.rng.below(50))
    const origin = this.#origins.get(jobId)!
    const view = this.#areTogether(env.self, origin) ? this.#findController(origin)?.view(jobId) : undefined
    if (!view) throw new RoostError('PEER_UNREACHABLE', 'not now')
    return view
  }

  readonly #check: CheckStatement = (statement, action) => {
    const signed = statement as { action: string; body: Plain; signer: string }
    if (signed.action !== action) throw new RoostError('DENIED', 'signed for something else')
    const { key: _key, ...keyless } = signed.body as { readonly [key: string]: Plain }
    return { owner: signed.signer, body: this.#bugs.ignoresKeys ? keyless : signed.body }
  }

  /** Returns oracles for membership (with delayed notifications) and discovery (with occasionally stale values). */
  #nodesFor(self: PeerId, env: CallEnv<JobRequest, JobReply>): NodesPort {
    return {
      get: (id) => ({
        state: this.#bugs.deafControllers || (this.sim.isUp(id) && this.#areTogether(self, id)) ? 'alive' : 'dead',
        ...(this.#options.clusters && { attributes: { BatchSystem: 'slurm' } }),
        ...(this.#options.sitesCount && { attributes: this.#siteOf(id) }),
      }),
      watch: (listener) => {
        const listeners = this.#watchers.get(self) ?? new Set()
        this.#watchers.set(self, listeners.add(listener))
        return () => listeners.delete(listener)
      },
      find: async ({ where, count }, { except }) => {
        await env.sleep(1 + env.rng.below(20))
        const wanted = Number(/FreeCores >= (\d+)/.exec(where)?.[1] ?? 0)
        const isStale = env.rng.below(3) === 0
        const asked = this.ids.filter(
          (id) => this.services.has(id) && !except?.has(id) && this.sim.isUp(id) && this.#areTogether(self, id),
        )
        const found = asked.filter((id) =>
          this.#options.hasExactSearch
            ? matches(parseExpression(where), this.services.get(id)!.attributes(), env)
            : isStale || Number(this.services.get(id)!.attributes()['FreeCores']) >= wanted,
        )
        const rejections = asked.filter((id) => !found.includes(id)).map((id) => ({ id, reason: 'dynamic' as const }))
        const start = env.rng.below(found.length || 1)
        const turned = [...found.slice(start), ...found.slice(0, start)].slice(0, count)
        const attributesOf = (id: PeerId): Attributes => ({
          ...this.services.get(id)!.attributes(),
          ...this.#siteOf(id),
        })
        return { candidates: turned.map((id) => ({ id, attributes: attributesOf(id), rank: 0 })), rejections }
      },
    }
  }

  #siteOf(id: PeerId): { readonly Site?: string } {
    const { sitesCount } = this.#options
    return sitesCount === undefined ? {} : { Site: `site-${this.ids.indexOf(id) % sitesCount}` }
  }

  #areTogether(one: PeerId, other: PeerId): boolean {
    const sideOf = (id: PeerId): number => this.#sides.findIndex((side) => side.includes(id))
    return sideOf(one) === sideOf(other)
  }

  #notifyOthers(id: PeerId, state: string, afterMs: number): void {
    this.sim.act(afterMs, () => {
      if (this.sim.isUp(id) !== (state === 'alive')) return
      for (const [listening, listeners] of this.#watchers)
        if (listening !== id) for (const listener of listeners) listener({ id, state })
    })
  }

  /** Simulates pub/sub with loss, duplication and reordering. */
  #publish(controller: PeerId, jobId: JobId, event: JobEvent): void {
    const feed = this.#feedsOpen.get(jobId)
    for (let copy = feed ? this.sim.rng.below(3) : 0; copy > 0; copy--)
      this.sim.act(this.sim.rng.below(200), () => feed?.hint(controller, structuredClone(publicEvent(event))))
  }

  #watch(jobId: JobId, controller: PeerId, { cutMs }: Watching, got: JobEvent[] = []): void {
    const env = this.#watcherEnv
    const from = (got.at(-1)?.number ?? 0) + 1
    const source: FeedSource = {
      controller,
      deliver: (event) => got.push(event),
      read: async (from) => {
        const events = await this.#readLog(jobId, controller, { from, env })
        return this.#bugs.shortReads
          ? events.map((event) => (event.type === 'ended' ? { ...event, number: event.number - 1 } : event))
          : events
      },
    }
    const feed = new JobFeed(env, source, { from })
    this.feeds.set(jobId, got)
    this.#feedsOpen.set(jobId, feed)
    if (cutMs !== undefined)
      this.sim.act(cutMs, () => {
        feed.stop()
        if (got.at(-1)?.type !== 'ended') this.#watch(jobId, controller, { cutMs }, got)
      })
    feed.run().catch((thrown: unknown) => this.errors.push(`feed: ${String(thrown)}`))
  }

  #buggy(env: CallEnv<JobRequest, JobReply>): CallEnv<JobRequest, JobReply> {
    const {
      ignoresFailedConfirm,
      garbledExits,
      leaksUnits,
      halfStarts,
      omitsLeases,
      startsBeforeAdded,
      stalePeerLists,
    } = this.#bugs
    if (Object.keys(this.#bugs).length === 0) return env
    const call: typeof env.call = async (to, request, options) => {
      if (leaksUnits && request.type === 'stop' && !request.reason.startsWith('cancelled')) return { type: 'noted' }
      if (halfStarts && request.type === 'start' && !request.unitId.endsWith('.0'))
        return env.call(to, { type: 'stop', unitId: request.unitId, reason: 'half is enough' }, options)
      if (stalePeerLists && request.type === 'regroup') return env.call(to, { ...request, absent: [] }, options)
      if (this.#bugs.stealsUnasked && request.type === 'range-recall')
        return { type: 'recalled', started: [], running: [] }
      const sent = garbledExits && request.type === 'unit-report' ? garbled(request) : request
      if (ignoresFailedConfirm && sent.type === 'confirm')
        return env.call(to, sent, options).catch((): JobReply => ({ type: 'confirmed' }))
      const reply = await env.call(to, sent, options)
      if (startsBeforeAdded && sent.type === 'confirm' && sent.absent && reply.type === 'confirmed')
        await env.call(to, { type: 'start', unitId: unitIdOf(sent.jobId, sent.attempt, sent.index) }, options)
      if (this.#bugs.exceedsSlots && reply.type === 'ranges' && reply.slotsCount)
        return { ...reply, slotsCount: reply.slotsCount + 1 }
      if (this.#bugs.stretchesRanges && reply.type === 'ranges')
        return { ...reply, ranges: reply.ranges.map((range) => ({ ...range, leaseMs: 100 * range.leaseMs })) }
      if (this.#bugs.renewsAbandoned && reply.type === 'renewed') return { ...reply, unwanted: [] }
      if (omitsLeases && reply.type === 'confirmed') return { type: 'confirmed' }
      return leaksUnits && reply.type === 'given-up' ? { type: 'noted' } : reply
    }
    return new Proxy(env, {
      get: (target, key) => {
        const value: unknown = key === 'call' ? call : Reflect.get(target, key, target)
        return typeof value === 'function' ? value.bind(target) : value
      },
    })
  }
}

function garbled(request: JobRequest & { type: 'unit-report' }): JobRequest {
  const events = request.events.map((event) =>
    event.type === 'exited' ? { ...event, exit: { kind: 'exited', code: 99 } as const } : event,
  )
  return { ...request, events }
}

/** A dummy protocol for the watcher's node, which only needs an environment for its timers. */
const quietWire: CallWire<unknown, unknown> = {
  id: '/test/quiet/1',
  messageBytesMax: 1_024,
  parseRequest: (value) => shape.boolean(value, 'request'),
  parseReply: (value) => value,
}
