import {
  availabilityAttributes,
  pick,
  RoostError,
  seededRng,
  voterChoiceOf,
  type Availability,
  type Env,
  type GroupConfiguration,
  type PeerId,
  type Protocol,
  type Rng,
} from '../../../overlay/index.ts'
import {
  GroupClient,
  MemoryDisk,
  replicaCallWire,
  Replicas,
  replicaWire,
  type GroupEnv,
  type ReplicaEvent,
  type ReplicaMessage,
  type ReplicaOptions,
  type ReplicaStatus,
  type ReplicaStorage,
  type ReplicaTimer,
  type StoredReplica,
} from '../../../overlay/replica/index.ts'
import {
  DiskTimers,
  diskWire,
  Simulation,
  uniformLatency,
  type NodeHost,
  type SimulationOptions,
} from '../../../sim/engine/index.ts'
import type { Operation } from '../../../sim/history/index.ts'
import { Notes, type NoteCommand, type NoteInput, type NoteQuery } from './notes.ts'
import { Safety } from './safety.ts'

/** Hooks that let a test observe a machine or inject bugs into it. */
export interface Hooks {
  /** Wraps a replica's storage. */
  readonly storage?: (storage: ReplicaStorage, after: (run: () => void) => void) => ReplicaStorage
  /** Alters the state that a replica loads on restart. */
  readonly stored?: (stored: StoredReplica) => StoredReplica
  /** Alters a replica's outgoing messages. */
  readonly message?: (message: ReplicaMessage) => ReplicaMessage
  /** Replaces the normal erasure of a lost disk. */
  readonly loseDisk?: (disk: MemoryDisk) => void
}

export interface GroupRunOptions {
  readonly seed: number
  readonly machineCount: number
  /** Number of machines that are initial members. */
  readonly memberCount: number
  readonly clientCount: number
  readonly lossShare?: number
  readonly duplicateShare?: number
  readonly options?: Partial<ReplicaOptions>
  readonly codecMode?: SimulationOptions['codecMode']
  readonly latencyMsMax?: number
  /** Whether all clocks and disks run at the same speed. */
  readonly isInStep?: boolean
  /** Called when a replica becomes leader, requests votes or grants a vote. */
  readonly onRole?: (machine: Machine, role: 'leader' | 'candidate' | 'voter') => void
  /** Makes the votes dynamic, given each machine's availability. Undefined stands for a released daemon. */
  readonly availability?: (machineIndex: number) => Availability['kind'] | undefined
  readonly replay?: string
  readonly hooks?: Hooks
}

export const GROUP = 'notes'

/** Shorter timeouts and smaller limits than a daemon's, so that a short run exercises more of the protocol. */
const SHORT: Partial<ReplicaOptions> = {
  electionMsMin: 150,
  electionMsMax: 300,
  heartbeatMs: 50,
  silentVoterMs: 400,
  lagMsMax: 250,
  appendWeightMax: 400,
  windowCount: 3,
  compactWeightMin: 1_500,
  compactWeightMax: 3_000,
  logWeightMax: 6_000,
  keepWeight: 300,
  applyCountMax: 4,
  // Followers that apply entries immediately expose a wrong commit soonest.
  applyBatchCount: 1,
}

export type NoteClient = GroupClient<NoteCommand, string, NoteQuery>

/** A simulated machine. `replicas` and `notes` exist only while it is up; its disk and settings survive crashes. */
export interface Machine {
  readonly id: PeerId
  readonly disk: MemoryDisk
  /** Speed of the monotonic clock relative to simulated time. */
  readonly clockRate: number
  /** Options that are specific to this machine. */
  readonly options: Partial<ReplicaOptions>
  /** Mean duration of a sync. Reads take half as long. */
  syncMs: number
  isPaused: boolean
  replicas: Replicas | undefined
  notes: Notes | undefined
}

/** A simulated replica group and its clients, with continuous safety checks. */
export class GroupRun {
  /** The machines that use the group, and those that its users should be able to do without. */
  readonly users = new Set<PeerId>()
  readonly dispensable = new Set<PeerId>()
  readonly sim: Simulation
  readonly safety = new Safety()
  readonly machines: Machine[] = []
  readonly clients: NoteClient[] = []
  readonly history: Operation<NoteInput, string>[] = []
  readonly events: ReplicaEvent[] = []
  readonly rng: Rng
  hasLostDisk = false
  /** Number of pending membership changes. */
  changesOpen = 0
  readonly #options: GroupRunOptions
  readonly #hooks: Hooks
  readonly #clientEnvs: GroupEnv[] = []
  #moment = 0
  #isCreated = false

  constructor(options: GroupRunOptions) {
    this.#options = options
    this.#hooks = options.hooks ?? {}
    this.sim = new Simulation({
      seed: options.seed,
      latency: uniformLatency({ minMs: 1, maxMs: options.latencyMsMax ?? 10 }),
      lossShare: options.lossShare ?? 0,
      duplicateShare: options.duplicateShare ?? 0,
      wallSkewMsMax: 60_000,
      codecMode: options.codecMode ?? 'plain',
      ...(options.replay !== undefined && { replay: options.replay }),
    })
    this.rng = seededRng(options.seed ^ 0x5eed)
    for (let index = 0; index < options.machineCount; index++) this.#addMachine()
    for (let index = 0; index < options.clientCount; index++) this.#addClient()
    this.sim.invariant('safety', () => this.#checkSafety())
    for (const machine of this.machines)
      this.sim.addNode({ id: machine.id, mount: (node) => this.#mount(node, machine) })
  }

  /** The leader with the highest term, if any. */
  get leader(): Machine | undefined {
    let leader: Machine | undefined
    let leaderTerm = 0
    for (const machine of this.machines) {
      const status = this.status(machine)
      if (status?.role === 'leader' && status.term > leaderTerm) {
        leader = machine
        leaderTerm = status.term
      }
    }
    return leader
  }

  crash(machine: Machine): void {
    if (!this.sim.isUp(machine.id)) return
    machine.disk.crash(this.rng.below(machine.disk.queuedCount + 1))
    machine.replicas = undefined
    machine.notes = undefined
    machine.isPaused = false
    this.sim.crash(machine.id)
  }

  restart(machine: Machine): void {
    if (!this.sim.isUp(machine.id)) this.sim.restart(machine.id)
  }

  /** Crashes a machine and erases its disk. */
  loseDisk(machine: Machine): void {
    this.crash(machine)
    if (this.#hooks.loseDisk) this.#hooks.loseDisk(machine.disk)
    else machine.disk.erase()
  }

  /**
   * Runs a client operation, records it in the history and returns whether it succeeded. A write that fails with an
   * uncertain outcome is recorded without an output.
   */
  async operate(client: NoteClient, input: NoteInput, timeoutMs: number): Promise<boolean> {
    const call = this.#moment++
    const note = (output: string | undefined): void => {
      this.history.push({ key: input.key, input, output, call, return: this.#moment++ })
    }
    try {
      note(
        input.type === 'read'
          ? await client.read({ key: input.key }, { timeoutMs })
          : await client.execute(input, { timeoutMs }),
      )
      return true
    } catch (thrown) {
      if (!(thrown instanceof RoostError)) throw thrown
      if (!thrown.certain && input.type !== 'read') note(undefined)
      return false
    }
  }

  status(machine: Machine): ReplicaStatus | undefined {
    return machine.replicas?.status(GROUP)
  }

  /** Requests a membership change in the background. The group may refuse it. */
  change(action: 'add' | 'remove', peer: PeerId): void {
    this.changesOpen++
    this.clients[0]!.change(action, peer, { timeoutMs: 1_000 })
      .catch(expected)
      .finally(() => this.changesOpen--)
  }

  /** Sleeps on a client's node, to simulate think time. */
  pauseClient(index: number, ms: number): Promise<void> {
    return this.#clientEnvs[index]!.sleep(ms)
  }

  handOver(to: PeerId): void {
    this.clients[0]!.handOver(to, { timeoutMs: 300 }).catch(expected)
  }

  pause(machine: Machine, network: 'held' | 'lost', forMs: number): void {
    if (!this.sim.isUp(machine.id) || machine.isPaused) return
    machine.isPaused = true
    const { replicas } = machine
    this.sim.pause(machine.id, network)
    this.sim.act(forMs, () => {
      if (machine.replicas === replicas) this.wakeUp(machine)
    })
  }

  /** Resumes or restarts a machine, whichever is needed. */
  wakeUp(machine: Machine): void {
    if (machine.isPaused) this.sim.resume(machine.id)
    machine.isPaused = false
    this.restart(machine)
  }

  /** Hands over a machine's votes, and returns the groups that still depend on it. */
  depart(machine: Machine, timeoutMs = 2_000, kind = 'stop'): Promise<string[]> | undefined {
    return machine.replicas?.handOver(timeoutMs, (delayMs) => this.pauseClient(0, delayMs), kind)
  }

  #voterChoiceOf(configuration: GroupConfiguration) {
    const { availability } = this.#options
    const get = (peer: PeerId) => {
      const kind = availability!(this.machines.findIndex(({ id }) => id === peer))
      return { attributes: kind ? availabilityAttributes({ kind, share: 0.5, isStated: true }) : {} } as never
    }
    const hooks = { hasDynamicVotes: true, isDispensable: (_, peer) => this.dispensable.has(peer) }
    return availability && voterChoiceOf(GROUP, configuration, { nodes: { get }, hooks })
  }

  #checkSafety(): string | undefined {
    for (const machine of this.machines) {
      const replica = machine.replicas?.replica(GROUP)
      if (replica) this.safety.checkCommits(machine.id, replica)
    }
    return this.safety.broken
  }

  #addMachine(): void {
    const { rng } = this
    const machine: Machine = {
      id: this.sim.drawId(),
      disk: new MemoryDisk(),
      clockRate: this.#options.isInStep ? 1 : 0.8 + 0.5 * rng.real(),
      // Make some machines slow to step down as leader.
      options: rng.below(3) === 0 ? { electionMsMax: 1_000 } : {},
      syncMs: this.#options.isInStep ? 1 : pick([1, 10, 40], rng)!,
      isPaused: false,
      replicas: undefined,
      notes: undefined,
    }
    this.machines.push(machine)
  }

  #addClient(): void {
    this.sim.addNode({
      mount: (node) => {
        const env = node.serve(replicaCallWire, { answer: noAnswer })
        this.#clientEnvs.push(env)
        this.clients.push(
          new GroupClient<NoteCommand, string, NoteQuery>(
            {
              group: GROUP,
              env,
              resolve: async () => this.machines.map(({ id }) => id),
              reply: (value) => String(value),
            },
            { attemptMs: 200, backoffMsMin: 5, backoffMsMax: 60 },
          ),
        )
      },
    })
  }

  #mount(node: NodeHost, machine: Machine): void {
    const replicas = new Replicas(
      {
        mayManage: () => true,
        isInUse: () => this.users.has(machine.id),
        voterChoiceOf: (_, configuration) => this.#voterChoiceOf(configuration),
      },
      { ...SHORT, ...this.#options.options, ...machine.options },
    )
    machine.replicas = replicas
    machine.notes = undefined
    const onSend = (message: ReplicaMessage): ReplicaMessage => {
      if (message.type === 'ask-vote' && !message.pre) this.#options.onRole?.(machine, 'candidate')
      if (message.type === 'vote' && !message.pre && message.granted) this.#options.onRole?.(machine, 'voter')
      return this.#hooks.message?.(message) ?? message
    }
    const timers = new DiskTimers()
    node.mount(diskWire, timers, () => undefined)
    const open = (stored: StoredReplica | undefined): void => {
      if (replicas.status(GROUP) === undefined && !replicas.groups.includes(GROUP))
        replicas.open(GROUP, this.#parts(node, machine, timers), stored)
    }
    node.mount(replicaWire, drifting(replicas, machine.clockRate, onSend), (event) => {
      this.events.push(event)
      if (event.type === 'failed' || event.type === 'refused')
        this.safety.broken ??= `${machine.id} ${event.type}: ${event.type === 'failed' ? event.error.message : event.reason}`
      if (event.type === 'invited') open(undefined)
      else if (event.type === 'leading') {
        const replica = replicas.replica(GROUP)
        if (replica?.leadership) this.safety.led(machine.id, replica)
        this.#options.onRole?.(machine, 'leader')
      }
    })
    node.serve(replicaCallWire, replicas)
    const { stored } = machine.disk
    if (stored) open(this.#hooks.stored?.(stored) ?? stored)
    else if (!this.#isCreated) {
      this.#isCreated = true
      const learners = this.machines.slice(1, this.#options.memberCount).map(({ id }) => id)
      replicas.create(GROUP, this.#parts(node, machine, timers), { learners })
    }
  }

  #parts(node: NodeHost, machine: Machine, timers: DiskTimers): { service: Notes; storage: ReplicaStorage } {
    const notes = new Notes()
    machine.notes = notes
    notes.onApply = (command, { index }) => this.safety.applied(machine.id, index, command)
    const storage = machine.disk.storage({
      after: (delayMs, run) => timers.after(delayMs, run),
      delayMs: (what) => machine.syncMs * (0.5 + node.runtime.rng.real()) * (what === 'read' ? 0.5 : 1),
    })
    const watched: ReplicaStorage = {
      readChunk: storage.readChunk,
      persist: (write, settled) => {
        const first = write.entries?.[0]
        if (first) {
          const log = machine.replicas?.replica(GROUP)?.core.log
          this.safety.wrote(write.entries!, first.index === 1 ? 0 : log?.termAt(first.index - 1))
        }
        storage.persist(write, settled)
      },
    }
    return { service: notes, storage: this.#hooks.storage?.(watched, (run) => timers.after(0, run)) ?? watched }
  }
}

/** Ignores a `RoostError`, since any request may fail under faults. Rethrows other errors. */
function expected(thrown: unknown): void {
  if (!(thrown instanceof RoostError)) throw thrown
}

function noAnswer(): never {
  throw new RoostError('PROTOCOL_UNKNOWN', 'a client does not serve requests')
}

type ReplicaEnv = Env<ReplicaMessage, ReplicaTimer, ReplicaEvent>

/** Wraps a protocol so that its monotonic clock runs at `rate` and its outgoing messages can be altered. */
function drifting(
  protocol: Protocol<ReplicaMessage, ReplicaTimer, ReplicaEvent>,
  rate: number,
  onSend: (message: ReplicaMessage) => ReplicaMessage,
): Protocol<ReplicaMessage, ReplicaTimer, ReplicaEvent> {
  const drifted = (env: ReplicaEnv): ReplicaEnv => ({
    self: env.self,
    rng: env.rng,
    crypto: env.crypto,
    get nowMs() {
      return env.nowMs * rate
    },
    get wallMs() {
      return env.wallMs
    },
    send: (to, message) => env.send(to, onSend(message)),
    wakeAfter: (delayMs, timer) => env.wakeAfter(delayMs / rate, timer),
    emit: (event) => env.emit(event),
  })
  return {
    start: (env) => protocol.start(drifted(env)),
    receive: (from, message, env) => protocol.receive(from, message, env),
    wake: (timer, env) => protocol.wake(timer, env),
  }
}
