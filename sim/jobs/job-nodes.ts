import {
  LogGroups,
  jobIdOf,
  JobAgent,
  jobWire,
  LocalJobStore,
  SUBMIT_ACTION,
  type CheckStatement,
  type JobEvent,
  type JobId,
  type UnitExit,
  type UnitId,
} from '../../aem/protocol/index.ts'
import { seededRng, type Crypto, type PeerId, type Plain } from '../../overlay/env/index.ts'
import { asRoostError, RoostError } from '../../overlay/error/index.ts'
import type { MemoryDisk } from '../../overlay/replica/index.ts'
import { AWAY, DiskTimers, diskWire, type NodeHost, type Simulation } from '../engine/index.ts'
import { MachineGroups, SILENT, type GroupDirectory } from '../groups/index.ts'
import type { KnownNodes } from '../oracle/index.ts'
import { Home } from './home.ts'
import { Machine, type MachineBugs, type Process } from './machine.ts'
import type { JobsGrid } from './promises.ts'

/** What a node that runs jobs is made of: what it knows of others, and what it has to promise. */
export interface JobNodeParts {
  readonly nodes: KnownNodes
  readonly cores: number
}

/** From when to when a job ran at last. */
export interface Running {
  readonly startMs: number
  readonly endMs: number
}

/** One life of a daemon, beside its service. */
interface Daemon {
  readonly boards: LogGroups
  readonly groups: MachineGroups
  isOpen: boolean
  /** What processes would tell it, while it stands still. */
  untold?: (() => void)[] | undefined
}

/**
 * The job side of a simulated grid: every node runs the service and the boards that a daemon runs, and has a machine whose disks and processes outlive it. A
 * node keeps the jobs that are submitted to it alone at first, then on a board of three, whose members it replaces when they are gone.
 */
export class JobNodes implements JobsGrid {
  readonly machines = new Map<PeerId, Machine>()
  readonly services = new Map<PeerId, JobAgent>()
  readonly acknowledged = new Map<JobId, PeerId>()
  readonly keys = new Map<JobId, string>()
  readonly feeds = new Map<JobId, readonly JobEvent[]>()
  /** The first failure that no protocol has foreseen. */
  mistake: string | undefined
  readonly homes = new Map<PeerId, Home>()
  readonly #simulation: Simulation
  readonly #bugs: MachineBugs
  readonly #daemons = new Map<PeerId, Daemon>()
  readonly #groupDisks = new Map<PeerId, Map<string, MemoryDisk>>()
  readonly #directory: GroupDirectory = new Map()
  readonly #homeOfJob = new Map<JobId, Home>()
  /** Hashes are the same at all nodes. */
  #crypto: Crypto | undefined
  #nonce = 0

  constructor(simulation: Simulation, bugs: MachineBugs = {}) {
    this.#bugs = bugs
    this.#simulation = simulation
  }

  /** At each start of a node. */
  mount(host: NodeHost, { nodes, cores }: JobNodeParts): void {
    const { self, runtime } = host
    this.#crypto ??= runtime.crypto
    const machine = this.#machineOf(self, cores)
    const env = host.serve(jobWire, { answer: (from, request) => service.answer(from, request) })
    const onExit = (unitId: UnitId, exit: UnitExit): void => {
      const tell = (): void => service.unitExited(unitId, exit)
      if (daemon.untold === undefined) tell()
      else daemon.untold.push(tell)
    }
    const reach = (id: PeerId): Machine | undefined => (this.#reaches(self, id) ? this.machines.get(id) : undefined)
    const { jobs: jobLogs, ...parts } = machine.begin(env, onExit, reach)
    const localJobs = new LocalJobStore(jobLogs, {
      isSet: host.disk.read(ON_BOARD) !== undefined,
      set: async () => host.disk.write(ON_BOARD, true),
    })
    const service: JobAgent = new JobAgent({
      ...parts,
      ...(!localJobs.isClosed && { jobs: localJobs }),
      nodes,
      check: believe,
      capacity: { cores, memoryBytes: MEMORY_BYTES },
      replicasOf: (home) => boards.replicasOf(home),
      onError: ({ about, error }) => this.#noteFailure(about, error),
      onJobEvent: (_event, { controller: home }) => this.#homeAt(home).noteWritten(self, boards.replicasOf(home)),
    })
    const groups = this.#mountGroups(host)
    const boards: LogGroups = new LogGroups({
      host: { self, nodes, groups, runtime, log: SILENT },
      agent: service,
      copiesCount: COPIES_COUNT,
      localJobs,
      jobLogs,
      inputs: { spread: async (_job, others) => others.length, remove: async () => {} },
      originOf: () => undefined,
      archive: async () => {},
      expired: () => [],
    })
    const daemon: Daemon = { boards, groups, isOpen: false }
    this.services.set(self, service)
    this.#daemons.set(self, daemon)
    void (async () => {
      await service.start(env)
      await boards.start(env)
      nodes.offer('aem', () => service.attributes())
      daemon.isOpen = true
    })()
  }

  /** The daemon is gone, and with the power its processes are too. The node itself crashes elsewhere. */
  crash(id: PeerId, { withPower }: { readonly withPower: boolean }): void {
    this.services.delete(id)
    this.#daemons.delete(id)
    for (const disk of this.#groupDisks.get(id)!.values()) disk.crash(this.#simulation.rng.below(disk.queuedCount + 1))
    if (withPower) this.machines.get(id)!.loseProcesses()
  }

  /** The daemon stands still for a while, and goes on as if nothing had been. */
  pause(id: PeerId, forMs: number): void {
    const daemon = this.#daemons.get(id)!
    if (daemon.untold) return
    const untold: (() => void)[] = (daemon.untold = [])
    this.#simulation.pause(id, 'held')
    this.#simulation.act(forMs, () => {
      if (this.#daemons.get(id) !== daemon) return
      daemon.untold = undefined
      this.#simulation.resume(id)
      for (const tell of untold) tell()
    })
  }

  /** A user submits at a node, and signs anew under the same key until it is acknowledged. */
  submit(at: PeerId, description: Plain, { user, key }: { readonly user: string; readonly key: string }): void {
    const body = { controller: at, description, inputs: [], key }
    const home = this.#homeAt(at)
    home.unansweredCount++
    let isTaken = false
    const ask = (): void => {
      if (isTaken) return
      this.#simulation.act(ASK_AGAIN_MS, ask)
      const statement = { action: SUBMIT_ACTION, body, signer: user, nonce: this.#nonce++ }
      const jobId = jobIdOf(statement, this.#crypto!)
      this.keys.set(jobId, key)
      this.#homeOfJob.set(jobId, home)
      this.#handIn(at, statement).then(
        (id) => {
          if (!isTaken) home.unansweredCount--
          isTaken = true
          this.acknowledged.set(id, at)
        },
        (thrown: unknown) => this.#noteFailure(jobId, thrown),
      )
    }
    ask()
  }

  replicasOf(home: PeerId): readonly (readonly PeerId[])[] {
    return this.#homeAt(home).holders
  }

  logOf(jobId: JobId): readonly JobEvent[] | undefined {
    const home = this.#homeOfJob.get(jobId)
    if (home === undefined) return undefined
    // What is kept alone goes when all of it is on the board.
    return this.machines.get(home.id)!.jobLogs.get(jobId) ?? home.board?.log(jobId, 1)
  }

  /** Jobs that have begun at all, those that run now, and the cores that their units take. */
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

  /** Nodes at which a unit has yet to run for so long. */
  runningFor(leftMs: number): PeerId[] {
    const untilMs = this.#simulation.nowMs + leftMs
    const lasts = ({ exit, dueMs }: Process): boolean => exit === undefined && dueMs > untilMs
    return [...this.machines].filter(([, { started }]) => started.some(lasts)).map(([id]) => id)
  }

  /** Units for which a node that is up keeps cores, and that it has not been told to start. */
  get unstartedCount(): number {
    const logs = [...this.services.keys()].flatMap((id) => [...this.machines.get(id)!.unitLogs.values()])
    return logs.filter((log) => log.at(-1)?.type === 'confirmed').length
  }

  /** Units that were stopped because their lease was over. */
  get fencedCount(): number {
    return [...this.machines.values()].flatMap(({ started }) => started).filter(({ exit }) => exit?.kind === 'unleased')
      .length
  }

  /** When the units of each job's last attempt ran, by its key. */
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

  /** As a daemon takes a submission: itself, or it hands it on to who controls its jobs. */
  async #handIn(at: PeerId, statement: Plain & {}): Promise<JobId> {
    const daemon = this.#daemons.get(at)
    if (!daemon?.isOpen || daemon.untold) throw new RoostError('PEER_UNREACHABLE', 'not now')
    const holder = await daemon.boards.ownLeader()
    const requireWay = (): void => {
      if (this.#daemons.get(at) !== daemon || !this.#reaches(at, holder))
        throw new RoostError('PEER_UNREACHABLE', 'not now')
    }
    requireWay()
    const service = this.services.get(holder)!
    const { id } = await service.submit(service.verify(statement))
    requireWay()
    return id
  }

  #noteFailure(about: string, thrown: unknown): void {
    if (asRoostError(thrown).code === 'INTERNAL') this.mistake ??= `${about}: ${String(thrown)}`
  }

  #reaches(from: PeerId, to: PeerId): boolean {
    const simulation = this.#simulation
    const side = simulation.sideAt(simulation.indexOf(from))
    return side !== AWAY && side === simulation.sideAt(simulation.indexOf(to))
  }

  #homeAt(id: PeerId): Home {
    const sight = { directory: this.#directory, groupsAt: (at: PeerId) => this.#daemons.get(at)?.groups }
    if (!this.homes.has(id)) this.homes.set(id, new Home(id, this.#crypto!, sight))
    return this.homes.get(id)!
  }

  #mountGroups(node: NodeHost): MachineGroups {
    const timers = new DiskTimers()
    node.mount(diskWire, timers, () => undefined)
    const disks = this.#groupDisks.get(node.self) ?? new Map<string, MemoryDisk>()
    this.#groupDisks.set(node.self, disks)
    return new MachineGroups({ node, timers, disks, directory: this.#directory, onEvent: () => {} })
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

/** On a node's disk once its board has its jobs. */
const ON_BOARD = 'on-board'
const COPIES_COUNT = 3
/** Cores are what is scarce. */
const MEMORY_BYTES = 2 ** 40
/** How long a user waits for an answer. */
const ASK_AGAIN_MS = 10_000

/** Statements are as their users wrote them: who may do what is looked into elsewhere. */
const believe: CheckStatement = (statement, action) => {
  const { action: meant, body, signer } = statement as { action: string; body: Plain; signer: string }
  if (meant !== action) throw new RoostError('DENIED', 'signed for something else')
  return { owner: signer, body }
}
