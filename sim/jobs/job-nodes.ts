import {
  LogGroups,
  jobIdOf,
  JobAgent,
  jobWire,
  LocalJobStore,
  SUBMIT_ACTION,
  isFinal,
  needsKeepers,
  viewOf,
  type CheckStatement,
  type JobEvent,
  type JobId,
  type JobOptions,
  type JobView,
  type CommonPorts,
  type ControllerPorts,
  type JobPorts,
  type WorkerPorts,
  type UnitExit,
  type UnitId,
} from '../../aem/protocol/index.ts'
import { seededRng, type Crypto, type PeerId, type Plain } from '../../overlay/env/index.ts'
import { asRoostError, RoostError } from '../../overlay/error/index.ts'
import type { MemoryDisk, ReplicaEvent } from '../../overlay/replica/index.ts'
import { AWAY, DiskTimers, diskWire, type NodeHost, type Simulation } from '../engine/index.ts'
import { MachineGroups, SILENT, type GroupDirectory, type MachineGroupsParts } from '../groups/index.ts'
import type { KnownNodes } from '../oracle/index.ts'
import { copyWork } from './checkpoints.ts'
import { KeptInputs } from './kept-inputs.ts'
import { SimulatedResults, type ResultBugs } from './results.ts'
import { SubmitNode } from './submit-node.ts'
import { Machine, type MachineBugs, type Process } from './machine.ts'
import type { JobsGrid } from './invariants.ts'
import { PLAIN_CONTROLLER, PLAIN_WORKER, UNRESTRICTED_GRID } from './stand-ins.ts'

/** The inputs of a job node: its discovery service and its capacity. */
export interface JobNodeParts {
  readonly nodes: KnownNodes
  readonly cores: number
  readonly options?: JobOptions
  /** Lists all nodes, if the grid is one cell. A job that only one of them matches then needs no lease. */
  readonly allNodes?: ControllerPorts['allNodes']
  /** The terms of the machine's owner. Default: none. */
  readonly terms?: Partial<Pick<WorkerPorts, 'lending' | 'maintenance'>>
  /** The number of replicas of this node's job log. Default: 3. */
  readonly copiesCount?: number
  readonly hasFixedVotes?: boolean
  readonly onGroupEvent?: (event: ReplicaEvent) => void
}

interface SharedParts {
  readonly groups: MachineGroups
  readonly timers: DiskTimers
}

/** The start and end of a job's last attempt. */
export interface Running {
  readonly startMs: number
  readonly endMs: number
}

/** The state of one incarnation of a daemon, apart from its job service. */
interface Daemon {
  readonly runtime: NodeHost['runtime']
  readonly logGroups: LogGroups
  readonly groups: MachineGroups
  isOpen: boolean
  /** Process exits buffered while the daemon is paused. */
  bufferedExits?: (() => void)[] | undefined
}

/**
 * The job layer of a simulated grid. Every node runs the daemon's job service and job log groups, on a machine whose
 * disks and processes survive daemon crashes. A node stores its jobs locally at first, then in a group of three whose
 * lost members it replaces.
 */
export class JobNodes implements JobsGrid {
  readonly machines = new Map<PeerId, Machine>()
  readonly services = new Map<PeerId, JobAgent>()
  readonly acknowledged = new Map<JobId, PeerId>()
  readonly keys = new Map<JobId, string>()
  readonly feeds = new Map<JobId, readonly JobEvent[]>()
  /** Is called once for each job that ends. */
  onEnded: ((view: JobView) => void) | undefined
  /** The first internal error, if any. */
  internalError: string | undefined
  readonly inputs = new KeptInputs()
  readonly results: SimulatedResults | undefined
  /** The nodes that the roster shows as leaving, and as removed. */
  readonly leaving = new Set<PeerId>()
  readonly removed = new Set<PeerId>()
  readonly submitNodes = new Map<PeerId, SubmitNode>()
  readonly #simulation: Simulation
  readonly #bugs: MachineBugs
  readonly #daemons = new Map<PeerId, Daemon>()
  readonly #groupDisks = new Map<PeerId, Map<string, MemoryDisk>>()
  readonly #directory: GroupDirectory = new Map()
  readonly #submitNodeOfJob = new Map<JobId, SubmitNode>()
  /** The last view of each job that has ended. Its log may be lost afterwards. */
  readonly #endings = new Map<JobId, JobView>()
  /** Any node's crypto. It is used only for hashing, which is the same on all nodes. */
  #crypto: Crypto | undefined
  #nonce = 0

  /** With `hasResults`, every unit leaves results, whose custody is simulated too. */
  constructor(simulation: Simulation, bugs: MachineBugs & ResultBugs = {}, { hasResults = false } = {}) {
    const grid = { services: this.services, reaches: (from: PeerId, to: PeerId) => this.#reaches(from, to) }
    this.results = hasResults ? new SimulatedResults(grid, bugs) : undefined
    this.#bugs = bugs
    this.#simulation = simulation
  }

  /** Builds a node's job components, and returns those that another plugin can share. Called at every start. */
  mount(
    host: NodeHost,
    { nodes, cores, options, allNodes, terms, copiesCount = 3, hasFixedVotes, onGroupEvent = () => {} }: JobNodeParts,
  ): SharedParts {
    const { self, runtime } = host
    this.#crypto ??= runtime.crypto
    const machine = this.#machineOf(self, cores)
    const service = new JobAgent(options)
    const env = host.serve(jobWire, service)
    const onExit = (unitId: UnitId, exit: UnitExit): void => {
      const report = (): void => service.unitExited(unitId, exit)
      if (daemon.bufferedExits === undefined) report()
      else daemon.bufferedExits.push(report)
    }
    const reach = (id: PeerId): Machine | undefined => (this.#reaches(self, id) ? this.machines.get(id) : undefined)
    const { jobs: jobLogs, ledger, ...parts } = machine.begin(env, onExit, reach)
    const localJobs = new LocalJobStore(jobLogs, {
      isSet: host.disk.read(REPLICATED_KEY) !== undefined,
      set: async () => host.disk.write(REPLICATED_KEY, true),
    })
    const common: CommonPorts = {
      ...UNRESTRICTED_GRID,
      nodes,
      ledger,
      check: trustRequest,
      onError: ({ about, error }) => this.#noteFailure(about, error),
    }
    const worker: JobPorts['worker'] = {
      ...common,
      ...PLAIN_WORKER,
      ...parts,
      ...terms,
      ...this.results?.portsFor(env),
      capacity: { cores, memoryBytes: MEMORY_BYTES },
      observe: (from, request, reply) => {
        machine.observe(from, request, reply)
        if (request.type !== 'unit-report' || !request.record) return
        const { home: origin } = request.record
        const note = (): void => this.#submitNodeAt(origin).noteActive(logGroups.activeReplicasOf(origin))
        note()
        reply.then(note, () => {})
      },
    }
    const controller: ControllerPorts = {
      ...common,
      ...PLAIN_CONTROLLER,
      ...(allNodes && { allNodes }),
      jobs: localJobs.isClosed ? undefined : localJobs,
      interimJobs: () => localJobs.resumeInterim(),
      isNodeLeaving: (node) => this.leaving.has(node) || groups.recovery.retiring.has(node),
      isNodeRemoved: (node) => this.removed.has(node),
      keeps: (jobId) => logGroups.keeps(jobId),
      replicasOf: (origin) => logGroups.replicasOf(origin),
      keepers: {
        isOverdue: (node) => logGroups.isOverdue(node),
        copy: (order) => this.inputs.copy(order, env, (from, to) => this.services.has(to) && this.#reaches(from, to)),
        copyCheckpoint: async (order) => {
          const { kept = [] } = this.services.get(self)?.view(order.jobId)?.checkpoints ?? {}
          const copy = kept.find(({ number }) => number === order.checkpoint)
          return copy ? copyWork(order, copy.unitsCount, reach) : 'lacking'
        },
      },
      onJobEvent: (event, view) => {
        this.internalError ??= this.inputs.faultIn(event, view)
        if (isFinal(view.state) && !this.#endings.has(view.id)) this.onEnded?.(view)
        if (isFinal(view.state)) this.#endings.set(view.id, view)
        this.#submitNodeAt(view.controller).noteWritten(self, logGroups.replicasOf(view.controller))
      },
    }
    const { groups, timers } = this.#mountGroups(host, { nodes, hasFixedVotes, onEvent: onGroupEvent })
    const logGroups: LogGroups = new LogGroups({
      host: { self, nodes, groups, runtime, log: SILENT },
      agent: service,
      copiesCount,
      localJobs,
      jobLogs,
      removeInputs: async () => {},
      matchesStatement: () => true,
      archive: async () => {},
      expired: () => [],
    })
    const daemon: Daemon = { runtime, logGroups, groups, isOpen: false }
    this.services.set(self, service)
    this.#daemons.set(self, daemon)
    void (async () => {
      await service.start(env, { worker, controller })
      await logGroups.start(env)
      nodes.offer('aem', () => service.attributes())
      daemon.isOpen = true
    })()
    return { groups, timers }
  }

  /** Discards a daemon's state and, in a power cut, its processes. The caller must also crash the simulated node. */
  crash(id: PeerId, { withPower }: { readonly withPower: boolean }): void {
    this.services.delete(id)
    this.#daemons.delete(id)
    for (const disk of this.#groupDisks.get(id)!.values()) disk.crash(this.#simulation.rng.below(disk.queuedCount + 1))
    this.machines.get(id)!.loseDaemon()
    if (withPower) this.machines.get(id)!.loseProcesses()
  }

  /** Suspends a daemon for `forMs`. Its processes keep running, unless the whole machine sleeps. */
  pause(id: PeerId, forMs: number, { isAsleep = false, losesMessages = false } = {}): void {
    const daemon = this.#daemons.get(id)!
    if (daemon.bufferedExits) return
    const bufferedExits: (() => void)[] = (daemon.bufferedExits = [])
    this.#simulation.pause(id, losesMessages ? 'lost' : 'held')
    if (isAsleep) this.machines.get(id)!.sleep()
    this.#simulation.act(forMs, () => {
      if (this.#daemons.get(id) !== daemon) return
      daemon.bufferedExits = undefined
      this.#simulation.resume(id)
      if (isAsleep) this.machines.get(id)!.wake()
      for (const report of bufferedExits) report()
    })
  }

  /** Submits a job at a node, retrying with a new signature and the same idempotency key until it is acknowledged. */
  submit(at: PeerId, description: Plain, { user, key }: { readonly user: string; readonly key: string }): void {
    const body = { controller: at, description, inputs: [], key }
    const origin = this.#submitNodeAt(at)
    origin.unansweredCount++
    let isTaken = false
    const ask = (): void => {
      if (isTaken) return
      this.#simulation.act(ASK_AGAIN_MS, ask)
      const statement = { action: SUBMIT_ACTION, body, signer: user, nonce: this.#nonce++ }
      const jobId = jobIdOf(statement, this.#crypto!)
      this.keys.set(jobId, key)
      this.#submitNodeOfJob.set(jobId, origin)
      this.#acceptSubmission(at, statement).then(
        (id) => {
          if (!isTaken) origin.unansweredCount--
          isTaken = true
          this.acknowledged.set(id, at)
        },
        (thrown: unknown) => this.#noteFailure(jobId, thrown),
      )
    }
    ask()
  }

  /**
   * Submits a job once and without an idempotency key, so that a node without a quorum may accept it. For `retryMs`, the
   * daemon repeats the request if the controller changes.
   */
  async submitOnce(at: PeerId, description: Plain, user: string, retryMs = 0): Promise<JobId> {
    const statement = {
      action: SUBMIT_ACTION,
      body: { controller: at, description, inputs: [] },
      signer: user,
      nonce: this.#nonce++,
    }
    const jobId = jobIdOf(statement, this.#crypto!)
    this.keys.set(jobId, jobId)
    this.#submitNodeOfJob.set(jobId, this.#submitNodeAt(at))
    const daemon = this.#daemons.get(at)
    const untilMs = this.#simulation.nowMs + retryMs
    for (let mayBeLogged = false; ;) {
      try {
        this.acknowledged.set(
          await this.#acceptSubmission(at, statement, { mayBeInterim: !mayBeLogged, mayTimeOut: retryMs > 0 }),
          at,
        )
        return jobId
      } catch (thrown) {
        this.#noteFailure(jobId, thrown)
        const { code, certain } = asRoostError(thrown)
        const isRetryable = RETRYABLE_CODES.has(code) || (code === 'GROUP_UNREACHABLE' && !certain)
        if (!isRetryable || this.#simulation.nowMs >= untilMs || this.#daemons.get(at) !== daemon) throw thrown
        await this.#sleep(RETRY_MS)
        mayBeLogged ||= !certain || daemon?.logGroups.view(jobId) !== undefined
      }
    }
  }

  /** Reads the wall clock of a node that is up. */
  wallMsAt(id: PeerId): number {
    return this.#daemons.get(id)!.runtime.wallMs
  }

  /** Returns a node's replica groups, or undefined if it is down. */
  groupsAt(id: PeerId): MachineGroups | undefined {
    return this.#daemons.get(id)?.groups
  }

  replicasOf(origin: PeerId): readonly (readonly PeerId[])[] {
    return this.#submitNodeAt(origin).holders
  }

  logOf(jobId: JobId): readonly JobEvent[] | undefined {
    const origin = this.#submitNodeOfJob.get(jobId)
    if (origin === undefined) return undefined
    // The local log is deleted once it has been fully replicated.
    return this.machines.get(origin.id)!.jobLogs.get(jobId) ?? origin.jobLog?.log(jobId, 1)
  }

  /** Returns a job's final view, or else its latest one on a machine that is up. */
  survivingView(jobId: JobId): JobView | undefined {
    const origin = this.#submitNodeOfJob.get(jobId)!
    const local = this.services.has(origin.id) ? this.machines.get(origin.id)!.jobLogs.get(jobId) : undefined
    return this.#endings.get(jobId) ?? viewOf(local ?? origin.jobLog?.log(jobId, 1) ?? [])
  }

  /** Returns the submit nodes whose jobs have a controller. */
  controlledOrigins(): Set<PeerId> {
    const origins = [...this.services.values()].flatMap(({ leaderships }) => leaderships.map(({ origin }) => origin))
    return new Set([...origins, ...[...this.services].flatMap(([at, { interim }]) => (interim ? at : []))])
  }

  /** Counts the jobs that ever started, the jobs running now and the cores in use. */
  census(): { readonly begun: number; readonly running: number; readonly busyCores: number } {
    const begun = new Set<JobId>()
    const running = new Set<JobId>()
    let busyCores = 0
    for (const { started } of this.machines.values())
      for (const { order, exit } of started) {
        begun.add(order.jobId)
        if (exit !== undefined) continue
        running.add(order.jobId)
        busyCores += order.cores
      }
    return { begun: begun.size, running: running.size, busyCores }
  }

  /** Returns the nodes that have a unit with more than `leftMs` still to run. */
  runningFor(leftMs: number): PeerId[] {
    const untilMs = this.#simulation.nowMs + leftMs
    const lasts = ({ exit, dueMs }: Process): boolean => exit === undefined && dueMs > untilMs
    return [...this.machines].filter(([, { started }]) => started.some(lasts)).map(([id]) => id)
  }

  /** The number of units on live nodes that are confirmed but not yet started. */
  get unstartedCount(): number {
    const logs = [...this.services.keys()].flatMap((id) => [...this.machines.get(id)!.unitLogs.values()])
    return logs.filter((log) => log.at(-1)?.type === 'confirmed').length
  }

  /** The number of units frozen or killed because their lease expired. */
  get fencedCount(): number {
    return [...this.machines.values()]
      .flatMap(({ started }) => started)
      .filter(({ exit, frozen }) => frozen.length > 0 || exit?.kind === 'unleased').length
  }

  /** Returns the start and end of each job's last attempt, by idempotency key. */
  runnings(): ReadonlyMap<string, Running> {
    const runnings = new Map<string, Running & { readonly attempt: number }>()
    for (const { started } of this.machines.values())
      for (const { order, beganMs, endedMs } of started) {
        const key = this.keys.get(order.jobId)!
        const { attempt } = order
        const known = runnings.get(key)
        if (known !== undefined && known.attempt > attempt) continue
        const before = known?.attempt === attempt ? known : { startMs: Infinity, endMs: 0 }
        const [startMs, endMs] = [Math.min(before.startMs, beganMs), Math.max(before.endMs, endedMs)]
        runnings.set(key, { attempt, startMs, endMs })
      }
    return runnings
  }

  /** Accepts a submission as a daemon does: locally, or by forwarding it to the controller of the node's jobs. */
  async #acceptSubmission(
    at: PeerId,
    statement: Plain & {},
    { mayBeInterim = false, mayTimeOut = false } = {},
  ): Promise<JobId> {
    const daemon = this.#daemons.get(at)
    if (!daemon?.isOpen || daemon.bufferedExits)
      throw new RoostError('PEER_UNREACHABLE', 'the submit node is unavailable')
    const { leader, isInterim } = await daemon.logGroups.routeSubmission({ mayBeInterim })
    const requireReachable = (certain: boolean): void => {
      if (this.#daemons.get(at) !== daemon || !this.#reaches(at, leader))
        throw new RoostError('PEER_UNREACHABLE', 'the controller is unreachable', { certain })
    }
    requireReachable(true)
    const service = this.services.get(leader)!
    if (leader !== at && !service.leaderships.some(({ origin }) => origin === at))
      throw new RoostError('CONTROLLER_SUPERSEDED', 'the controller has changed')
    const verified = service.verify(statement)
    const keepers = needsKeepers(verified.submission) ? this.inputs.store(jobIdOf(statement, this.#crypto!), at) : []
    const accepted = service.submit(verified, { isInterim, keepers })
    const timeOut = async (): Promise<never> => {
      await this.#sleep(FORWARD_MS)
      throw new RoostError('CALL_TIMEOUT', 'the controller did not reply', { certain: false })
    }
    const { id } = await (mayTimeOut && leader !== at ? Promise.race([accepted, timeOut()]) : accepted)
    requireReachable(false)
    return id
  }

  #sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.#simulation.act(delayMs, resolve))
  }

  #noteFailure(about: string, thrown: unknown): void {
    if (asRoostError(thrown).code === 'INTERNAL') this.internalError ??= `${about}: ${String(thrown)}`
  }

  #reaches(from: PeerId, to: PeerId): boolean {
    const simulation = this.#simulation
    const side = simulation.sideAt(simulation.indexOf(from))
    return side !== AWAY && side === simulation.sideAt(simulation.indexOf(to))
  }

  #submitNodeAt(id: PeerId): SubmitNode {
    const view = { directory: this.#directory, groupsAt: (at: PeerId) => this.#daemons.get(at)?.groups }
    if (!this.submitNodes.has(id)) this.submitNodes.set(id, new SubmitNode(id, this.#crypto!, view))
    return this.submitNodes.get(id)!
  }

  #mountGroups(node: NodeHost, parts: Pick<MachineGroupsParts, 'nodes' | 'hasFixedVotes' | 'onEvent'>): SharedParts {
    const timers = new DiskTimers()
    node.mount(diskWire, timers, () => undefined)
    const disks = this.#groupDisks.get(node.self) ?? new Map<string, MemoryDisk>()
    this.#groupDisks.set(node.self, disks)
    return { groups: new MachineGroups({ ...parts, node, timers, disks, directory: this.#directory }), timers }
  }

  #machineOf(id: PeerId, cores: number): Machine {
    const known = this.machines.get(id)
    if (known !== undefined) return known
    const machine = new Machine(
      this.#simulation,
      cores,
      seededRng(this.#simulation.seed + this.machines.size),
      this.#bugs,
    )
    machine.diskFaultShare = 0
    this.machines.set(id, machine)
    return machine
  }
}

/** Returns a well-formed key id for a user. Base58 has no `0`, and no `-` for the unknown user, -1. */
export function userId(user: number): string {
  return `12D3KooW${String(user).replaceAll('0', 'z').replace('-', 'x').padStart(44, 'u')}`
}

/** The disk key that marks a node's jobs as moved to its job log group. */
const REPLICATED_KEY = 'on-board'
/** Each machine's memory. It is ample, so that cores are the only scarce resource. */
const MEMORY_BYTES = 2 ** 40
/** How long a user waits before retrying a submission. */
const ASK_AGAIN_MS = 10_000
/** How long a daemon waits for the controller to which it has forwarded a submission. */
const FORWARD_MS = 15_000
/** How soon a daemon repeats a submission, and after which errors. */
const RETRY_MS = 250
const RETRYABLE_CODES: ReadonlySet<string> = new Set([
  'CALL_TIMEOUT',
  'CONTROLLER_SUPERSEDED',
  'PEER_UNREACHABLE',
  'CANCELLED',
])

/** Accepts signed requests without checking the signature. Authorisation is tested elsewhere. */
const trustRequest: CheckStatement = (statement, action) => {
  const { action: meant, body, signer } = statement as { action: string; body: Plain; signer: string }
  if (meant !== action) throw new RoostError('DENIED', 'the request was signed for a different action')
  return { owner: signer, body }
}
