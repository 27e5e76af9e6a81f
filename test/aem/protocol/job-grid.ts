import {
  RoostError,
  seededRng,
  shape,
  type Attributes,
  type CallEnv,
  type CallWire,
  type PeerId,
  type Plain,
} from '../../../overlay/index.ts'
import { LEASE_MS } from '../../../aem/protocol/base/timing.ts'
import {
  JobFeed,
  jobIdOf,
  JobAgent,
  jobWire,
  publicEvent,
  SUBMIT_ACTION,
  unitIdOf,
  type CheckStatement,
  type FeedSource,
  type FinalState,
  type JobAction,
  type JobEvent,
  type JobId,
  type JobPorts,
  type JobReply,
  type JobRequest,
  type JobView,
  type NodesPort,
  type Publisher,
  type UnitExit,
  type UnitId,
} from '../../../aem/protocol/index.ts'
import { Simulation, uniformLatency, type NodeHost } from '../../../sim/engine/index.ts'
import { GridLogGroups, type LogBugs } from './grid-log-groups.ts'
import { Machine, type MachineBugs } from '../../../sim/jobs/index.ts'

/** Planted mistakes, each of which one invariant must notice. */
export interface Bugs extends MachineBugs, LogBugs {
  /** Nodes promise this many times what they have. */
  readonly boast?: number
  /** A controller takes every answer to `confirm` for a yes. */
  readonly blindFaith?: boolean
  /** Exit codes are changed on their way. */
  readonly garbledExits?: boolean
  /** Only the first unit of a gang is told to start, the others to stop. */
  readonly halfStarts?: boolean
  /** Who has confirmed a unit that is to join a running job is told to start at once. */
  readonly rashness?: boolean
  /** Units are not told of those that have left. */
  readonly ghosts?: boolean
  /** Nodes do not say that they hold leases. */
  readonly secretLeases?: boolean
  /** Nodes are never told that a unit is not wanted, but for cancelled jobs. */
  readonly neverLetGo?: boolean
  /** A controller takes a job that it cannot ask about at once for done. */
  readonly impatience?: boolean
  /** Controllers do not see the keys of jobs. */
  readonly keylessness?: boolean
  /** A watcher's reads leave an event out. */
  readonly shortReads?: boolean
  /** Nodes are not told of their maintenance. */
  readonly deafNodes?: boolean
  /** Nodes that restart have forgotten what is reserved of them. */
  readonly shortMemory?: boolean
  /** Nobody hears that a node is gone. */
  readonly deafControllers?: boolean
}

export interface GridOptions {
  readonly seed: number
  readonly machineCount: number
  readonly cores: number
  readonly lossShare?: number
  readonly duplicateShare?: number
  readonly bugs?: Bugs
  /** Jobs are kept by replica groups of three, not by one node's disk. */
  readonly isReplicated?: boolean
  readonly leaseMs?: number
  readonly keepMs?: number
  /** So many machines, the last ones, stop units for those of a higher priority. */
  readonly preemptingCount?: number
  /** Each machine speaks for a cluster. */
  readonly clusters?: boolean
  /** Puts the outputs of a machine's units into volumes. */
  readonly publish?: Publisher['publish']
  /** Machines stand in so many sites, in turn. */
  readonly sitesCount?: number
}

/** How a job is watched: from when on, and after which time its watcher breaks off and goes on with another feed, again and again. */
export interface Watching {
  readonly lateMs?: number
  readonly cutMs?: number
  /** Who submits it. */
  readonly user?: string
  readonly key?: string
}

/** Who submits everything, unless it is said otherwise. */
export const USER = '12D3KooWJ2sZ9LSRm3Hnkuser11111111111111111111111111'

/** Of the volume that jobs with files use. */
const LOAN = { volume: 'home', atMs: 0, nonce: new Uint8Array(16), signature: new Uint8Array(64) }

/** A grid of machines on virtual time whose daemons can be killed while their processes run on, with all that they keep on disks. */
export class JobGrid {
  readonly sim: Simulation
  readonly machines = new Map<PeerId, Machine>()
  readonly services = new Map<PeerId, JobAgent>()
  /** Submissions that were acknowledged, with the node that did. */
  readonly acknowledged = new Map<JobId, PeerId>()
  /** Under which key each was submitted. */
  readonly keys = new Map<JobId, string>()
  readonly feeds = new Map<JobId, JobEvent[]>()
  readonly errors: string[] = []
  readonly #bugs: Bugs
  readonly #options: GridOptions
  readonly #logs: GridLogGroups | undefined
  readonly #watchers = new Map<PeerId, Set<(node: { id: PeerId; state: string }) => void>>()
  /** What processes of a machine that stands still would tell its daemon. */
  readonly #paused = new Map<PeerId, (() => void)[]>()
  /** When those nodes crashed that are down. */
  readonly #downSinceMs = new Map<PeerId, number>()
  /** By home who controls its jobs, and since when he could write anything down. */
  readonly #inCharge = new Map<PeerId, { readonly service: JobAgent; readonly sinceMs: number }>()
  readonly #feedsOpen = new Map<JobId, JobFeed>()
  /** Where each job was submitted, whether it was taken or not. */
  readonly #origins = new Map<JobId, PeerId>()
  #watcherEnv!: CallEnv<unknown, unknown>
  #sides: readonly (readonly PeerId[])[] = []
  #statementCount = 0

  constructor(options: GridOptions) {
    this.#options = options
    this.#bugs = options.bugs ?? {}
    this.sim = new Simulation({
      seed: options.seed,
      passage: 'strict',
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

  /** The daemon stands still for a while, and goes on as if nothing had been. */
  pause(id: PeerId, forMs: number): void {
    if (!this.sim.isUp(id) || this.#paused.has(id)) return
    const told: (() => void)[] = []
    this.#paused.set(id, told)
    this.sim.pause(id, 'held')
    this.sim.act(forMs, () => {
      if (this.#paused.get(id) !== told) return
      this.#paused.delete(id)
      this.sim.resume(id)
      for (const tell of told) tell()
    })
  }

  /** The machine loses its power: daemon, processes and all. */
  powerLoss(id: PeerId): void {
    this.crash(id)
    this.machines.get(id)!.loseProcesses()
  }

  /** The owner of a machine has it take no units, now or from later on. */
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

  /** A user submits at a node; what comes of it stands in `acknowledged`. Returns the id that the job will have. */
  submit(at: PeerId, description: Plain, { watched = false, ...how }: Watching & { watched?: boolean } = {}): JobId {
    const loans = (description as { stage?: Plain }).stage && [LOAN]
    const body = { controller: at, description, inputs: [], key: how.key, ...(loans && { loans }) }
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

  /** A user reserves nodes from a time on, rounded up to a second; what is not said is one core of one node for a minute. */
  reserve(
    at: PeerId,
    { inMs, forMs = 60_000, ...asked }: { inMs: number; forMs?: number; nodes?: number; cores?: number },
    how: Watching & { watched?: boolean } = {},
  ): JobId {
    const from = new Date(Math.ceil((this.wallMs + inMs) / 1_000) * 1_000).toISOString()
    return this.submit(at, { reserve: { from, for: forMs / 1_000 }, ...asked }, how)
  }

  cancel(jobId: JobId, at: PeerId): void {
    this.sign('cancel', jobId, at)
  }

  /** The user's signed word about a job that was submitted at a node. */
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

  /** What the disks have of a job. */
  logOf(jobId: JobId): readonly JobEvent[] | undefined {
    const origin = this.#origins.get(jobId)!
    return this.#logs ? this.#logs.logOf(origin, jobId) : this.machines.get(origin)!.jobLogs.get(jobId)
  }

  /** How long a node has been down. */
  awayMs(id: PeerId): number {
    return this.sim.nowMs - (this.#downSinceMs.get(id) ?? this.sim.nowMs)
  }

  /** For how long somebody has controlled a job who could write down what happens, as far as was looked. */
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

  /** Whether all members keep the jobs of a home, which this node controls itself. */
  isFullyReplicated(origin: PeerId): boolean {
    return this.controls(origin, origin) && this.#logs!.isWhole(origin)
  }

  /** Who may control the jobs of a home: always the same. */
  replicasOf(origin: PeerId): readonly (readonly PeerId[])[] {
    return [this.#logs?.membersOf(origin) ?? [origin]]
  }

  /** Who controls the jobs of a home at the moment. */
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
    this.machines.set(id, machine)
    this.sim.addNode({ id, mount: (node) => this.#mount(node, machine) })
  }

  #mount(node: NodeHost, machine: Machine): void {
    const { self } = node
    const late: { service?: JobAgent } = {}
    const env = node.serve(jobWire, { answer: (from, request) => late.service!.answer(from, request) })
    const onExit = (unitId: UnitId, exit: UnitExit): void => {
      const tell = (): void => late.service!.unitExited(unitId, exit)
      const paused = this.#paused.get(self)
      if (paused) paused.push(tell)
      else tell()
    }
    const isReached = (id: PeerId): boolean => this.sim.isUp(id) && !this.#paused.has(id) && this.#areTogether(self, id)
    const life = machine.begin(env, onExit, (id) => (isReached(id) ? this.machines.get(id) : undefined))
    const { jobs, ...others } = life
    if (this.#options.clusters) Object.defineProperty(life.launcher, 'holdsLeases', { value: false })
    const { units } = others
    const listed = async (): Promise<readonly UnitId[]> => {
      const ids = await units.list()
      return ids.filter((id) => {
        const first = machine.unitLogs.get(id)![0]
        return !this.#bugs.shortMemory || first?.type !== 'confirmed' || !first.order.reserved
      })
    }
    const ports: JobPorts = {
      ...others,
      units: { ...units, list: listed },
      ...(!this.#logs && { jobs }),
      nodes: this.#nodesFor(self, env),
      check: this.#check,
      ...(this.#options.publish && { publisher: { publish: this.#options.publish, stop: () => {} } }),
      endElsewhere: (jobId) => this.#endOf(jobId, env),
      reservationElsewhere: (jobId) => this.#reservationOf(jobId, env),
      capacity: { cores: this.#options.cores * (this.#bugs.boast ?? 1), memoryBytes: 2 ** 34 },
      preempts: this.ids.indexOf(self) >= this.#options.machineCount - (this.#options.preemptingCount ?? 0),
      ...(this.#options.keepMs !== undefined && { keepMs: this.#options.keepMs }),
      ...(!this.#bugs.deafNodes && { maintenance: () => machine.maintenance }),
      onJobEvent: (event, view) => this.#publish(self, view.id, event),
      onError: ({ about, error }) => this.errors.push(`${about}: ${String(error)}`),
    }
    const service = (late.service = new JobAgent(ports, { leaseMs: this.#options.leaseMs ?? LEASE_MS }))
    this.services.set(self, service)
    service
      .start(this.#buggy(env))
      .then(() => this.#logs?.keep(node, service, (about) => this.errors.push(about)))
      .catch((thrown: unknown) => this.errors.push(String(thrown)))
    this.#logs?.mount(node)
  }

  /** Asks whoever controls the jobs of a home; that may fail at any time. */
  async #readLog(
    jobId: JobId,
    origin: PeerId,
    { from, env }: { from: number; env: Pick<CallEnv<never, never>, 'sleep' | 'rng'> },
  ): Promise<readonly JobEvent[]> {
    await env.sleep(1 + env.rng.below(50))
    const service = this.#findController(origin)
    if (!service || env.rng.below(5) === 0) throw new RoostError('PEER_UNREACHABLE', 'not now')
    // The node may die over the answer; a connection then breaks sooner or later.
    const broken = env.sleep(2_000).then((): never => {
      throw new RoostError('CONNECTION_LOST', 'no answer')
    })
    return (await Promise.race([service.events(jobId, from), broken])).map(publicEvent)
  }

  /** As a node hears of the end of a job that others control: by hints where they come, else by their log. */
  async #endOf(jobId: JobId, env: CallEnv<JobRequest, JobReply>): Promise<FinalState> {
    if (this.#bugs.impatience) return 'done'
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

  /** As a node asks whoever controls a reservation; that may fail at any time. */
  async #reservationOf(jobId: JobId, env: CallEnv<JobRequest, JobReply>): Promise<JobView> {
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
    return { owner: signed.signer, body: this.#bugs.keylessness ? keyless : signed.body }
  }

  /** Membership as an oracle that is late; discovery as one whose live values may be stale. */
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
        const found = asked.filter(
          (id) => isStale || Number(this.services.get(id)!.attributes()['FreeCores']) >= wanted,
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

  /** Pub/sub that loses, doubles and reorders. */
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
    const { blindFaith, garbledExits, neverLetGo, halfStarts, secretLeases, rashness, ghosts } = this.#bugs
    if (Object.keys(this.#bugs).length === 0) return env
    const call: typeof env.call = async (to, request, options) => {
      if (neverLetGo && request.type === 'stop' && !request.reason.startsWith('cancelled')) return { type: 'noted' }
      if (halfStarts && request.type === 'start' && !request.unitId.endsWith('.0'))
        return env.call(to, { type: 'stop', unitId: request.unitId, reason: 'half is enough' }, options)
      if (ghosts && request.type === 'regroup') return env.call(to, { ...request, absent: [] }, options)
      const sent = garbledExits && request.type === 'unit-report' ? garbled(request) : request
      if (blindFaith && sent.type === 'confirm')
        return env.call(to, sent, options).catch((): JobReply => ({ type: 'confirmed' }))
      const reply = await env.call(to, sent, options)
      if (rashness && sent.type === 'confirm' && sent.absent && reply.type === 'confirmed')
        await env.call(to, { type: 'start', unitId: unitIdOf(sent.jobId, sent.attempt, sent.index) }, options)
      if (secretLeases && reply.type === 'confirmed') return { type: 'confirmed' }
      return neverLetGo && reply.type === 'given-up' ? { type: 'noted' } : reply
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

/** The watcher's machine answers nothing; it only lends its time. */
const quietWire: CallWire<unknown, unknown> = {
  id: '/test/quiet/1',
  messageBytesMax: 1_024,
  parseRequest: (value) => shape.boolean(value, 'request'),
  parseReply: (value) => value,
}
