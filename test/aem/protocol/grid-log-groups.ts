import {
  GroupClient,
  MemoryDisk,
  replicaCallWire,
  Replicas,
  replicaWire,
  sample,
  type GroupEnv,
  type PeerId,
} from '../../../overlay/index.ts'
import {
  LeaderWatcher,
  logReply,
  ReplicatedJobLog,
  signDelegation,
  type LogClient,
  type LogCommand,
  type LogReply,
  type LogReplica,
  type JobEvent,
  type JobId,
  type JobAgent,
} from '../../../aem/protocol/index.ts'
import { DiskTimers, diskWire, type NodeHost, type Simulation } from '../../../sim/engine/index.ts'

const MEMBERS_COUNT = 3
/** Minimum duration of a disk sync. Up to 50% is added at random. */
const SYNC_MS = 2

export interface LogBugs {
  /** Replicas take a lease for closed an hour before it was. */
  readonly backdatesClosures?: boolean
  /** The leader treats an append as committed as soon as it is sent. */
  readonly acksBeforeCommit?: boolean
  /** A former leader assumes that it still leads. */
  readonly skipsLeaderCheck?: boolean
}

interface Group {
  readonly name: string
  readonly home: PeerId
  readonly members: readonly PeerId[]
}

/** The replicas of one daemon incarnation. */
interface Incarnation {
  readonly replicas: Replicas
  readonly env: GroupEnv
  readonly jobLogs: Map<string, ReplicatedJobLog>
  /** Groups that this incarnation has led. */
  readonly led: Set<string>
}

interface Applied {
  readonly index: number
  readonly jobLog: ReplicatedJobLog
}

/** The job log groups of a simulated grid. Each machine's jobs are replicated on it and on two random others. */
export class GridLogGroups {
  readonly #sim: Simulation
  readonly #groups: Group[] = []
  readonly #disks = new Map<string, MemoryDisk>()
  readonly #incarnations = new Map<PeerId, Incarnation>()
  readonly #waitForCreation = new Set<string>()
  /** The most advanced state of each group at the last crash, so that it stays readable while its replica is down. */
  readonly #fallen = new Map<string, Applied>()
  readonly #bugs: LogBugs

  constructor(sim: Simulation, bugs: LogBugs) {
    this.#sim = sim
    this.#bugs = bugs
  }

  /** Chooses the members and schedules the creation of the groups. Call it after every machine has been mounted. */
  place(ids: readonly PeerId[]): void {
    for (const [index, origin] of ids.entries()) {
      const others = sample(
        ids.filter((id) => id !== origin),
        MEMBERS_COUNT - 1,
        this.#sim.rng,
      )
      this.#groups.push({ name: `board ${index}`, home: origin, members: [origin, ...others] })
    }
    for (const group of this.#groups) this.#sim.act(0, () => this.#create(group))
  }

  mount(node: NodeHost): void {
    const replicas = new Replicas()
    const timers = new DiskTimers()
    const jobLogs = new Map<string, ReplicatedJobLog>()
    node.mount(diskWire, timers, () => undefined)
    const parts = (name: string) => {
      const jobLog = new ReplicatedJobLog({
        nowMs: () => node.runtime.nowMs - (this.#bugs.backdatesClosures ? 3_600_000 : 0),
      })
      jobLogs.set(name, jobLog)
      const delayMs = (): number => SYNC_MS * (1 + 0.5 * node.runtime.rng.real())
      const after = (ms: number, run: () => void): void => timers.after(ms, run)
      return { service: jobLog, storage: this.#diskOf(node.self, name).storage({ after, delayMs }) }
    }
    node.mount(replicaWire, replicas, (event) => {
      if (event.type === 'invited' && !replicas.groups.includes(event.group))
        replicas.open(event.group, parts(event.group), this.#diskOf(node.self, event.group).stored)
    })
    const env = node.serve(replicaCallWire, replicas)
    this.#incarnations.set(node.self, { replicas, env, jobLogs, led: new Set() })
    this.#partsOf.set(node.self, parts)
    for (const { name } of this.#groups) {
      const { stored } = this.#diskOf(node.self, name)
      if (stored) replicas.open(name, parts(name), stored)
    }
  }

  /** Makes the agent control the jobs of every group that its node leads from now on. */
  keep(node: NodeHost, agent: JobAgent, onError: (about: string) => void): void {
    const incarnation = this.#incarnations.get(node.self)!
    const clients = new Map(this.#groups.map((group) => [group.name, this.#clientOf(group, incarnation)]))
    const replicasNow = (): LogReplica[] =>
      this.#groups.flatMap(({ name }) => {
        const status = incarnation.replicas.status(name)
        if (status === undefined) return []
        const jobLog = incarnation.jobLogs.get(name)
        if (status.role === 'leader') incarnation.led.add(name)
        return [
          {
            name,
            isLeader: status.role === 'leader' || (this.#bugs.skipsLeaderCheck === true && incarnation.led.has(name)),
            jobLog: jobLog?.head && jobLog,
            client: buggy(clients.get(name)!, this.#bugs),
          },
        ]
      })
    const watcher = new LeaderWatcher(agent, replicasNow, {
      onError: (jobLog, error) => onError(`${jobLog}: ${String(error)}`),
    })
    const found = async (): Promise<void> => {
      const own = this.#groups.find(({ home: origin }) => origin === node.self)!
      const delegation = signDelegation(node.self, own.members, node.runtime.crypto)
      await clients.get(own.name)!.execute({ type: 'found', mandate: delegation }, { timeoutMs: 600_000 })
    }
    found().catch(() => undefined)
    watcher.run(incarnation.env).catch(() => undefined)
  }

  crash(id: PeerId): void {
    for (const { name } of this.#groups) {
      const furthest = this.#furthest(name)
      if (furthest) this.#fallen.set(name, furthest)
      const disk = this.#diskOf(id, name)
      disk.crash(this.#sim.rng.below(disk.queuedCount + 1))
    }
    this.#incarnations.delete(id)
  }

  membersOf(origin: PeerId): readonly PeerId[] {
    return this.#groups.find((group) => group.home === origin)!.members
  }

  isWhole(origin: PeerId): boolean {
    const { name } = this.#groups.find((group) => group.home === origin)!
    return this.#incarnations.get(origin)?.replicas.status(name)?.configuration.voters.length === MEMBERS_COUNT
  }

  /** Returns a job's log from the most advanced replica, even a crashed one, since applied entries are committed. */
  logOf(origin: PeerId, jobId: JobId): readonly JobEvent[] {
    const { name } = this.#groups.find((group) => group.home === origin)!
    return this.#furthest(name)?.jobLog.log(jobId, 1) ?? []
  }

  #furthest(name: string): Applied | undefined {
    let best = this.#fallen.get(name)
    for (const { replicas, jobLogs } of this.#incarnations.values()) {
      const index = replicas.status(name)?.appliedIndex ?? -1
      if (index > (best?.index ?? -1)) best = { index, jobLog: jobLogs.get(name)! }
    }
    return best
  }

  readonly #partsOf = new Map<
    PeerId,
    (name: string) => { service: ReplicatedJobLog; storage: ReturnType<MemoryDisk['storage']> }
  >()

  #create({ name, home: origin, members }: Group): void {
    if (this.#waitForCreation.has(name)) return
    this.#waitForCreation.add(name)
    this.#incarnations
      .get(origin)!
      .replicas.create(name, this.#partsOf.get(origin)!(name), { learners: members.slice(1) })
  }

  #clientOf(
    { name, members }: Group,
    { env, replicas }: Incarnation,
  ): GroupClient<LogCommand, LogReply, Record<string, never>> {
    const resolve = async (): Promise<readonly PeerId[]> => members
    return new GroupClient({ group: name, env, resolve, reply: logReply, local: replicas })
  }

  #diskOf(id: PeerId, name: string): MemoryDisk {
    const key = `${id} ${name}`
    const disk = this.#disks.get(key) ?? new MemoryDisk()
    this.#disks.set(key, disk)
    return disk
  }
}

function buggy(client: LogClient, { acksBeforeCommit, skipsLeaderCheck }: LogBugs): LogClient {
  if (!acksBeforeCommit && !skipsLeaderCheck) return client
  let held: LogReply | undefined
  return {
    read: async (query, options) => (skipsLeaderCheck && held ? held : client.read(query, options)),
    execute: async (command, options) => {
      const executed = client.execute(command, options)
      if (command.type === 'lead') return (held = await executed)
      if (command.type !== 'append' || !acksBeforeCommit) return executed
      executed.catch(() => undefined)
      return { epoch: command.epoch }
    },
  }
}
