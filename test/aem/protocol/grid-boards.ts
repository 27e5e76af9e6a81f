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
  BoardKeeper,
  boardReply,
  JobBoard,
  signMandate,
  type BoardAsker,
  type BoardCommand,
  type BoardReply,
  type BoardReplica,
  type JobEvent,
  type JobId,
  type JobService,
} from '../../../aem/protocol/index.ts'
import { DiskTimers, diskWire, type NodeHost, type Simulation } from '../../../sim/engine/index.ts'

const MEMBERS_COUNT = 3
/** A sync of a disk takes so long, and a half more by chance. */
const SYNC_MS = 2

export interface BoardBugs {
  /** Who holds a board takes what it sends to the group for written. */
  readonly hastyBoards?: boolean
  /** Who was chosen to hold a board once takes it for granted that he still is. */
  readonly proudHolders?: boolean
}

interface Group {
  readonly name: string
  readonly home: PeerId
  readonly members: readonly PeerId[]
}

/** One daemon's replicas; gone with its life. */
interface Life {
  readonly replicas: Replicas
  readonly env: GroupEnv
  readonly boards: Map<string, JobBoard>
  /** Groups that it has led. */
  readonly led: Set<string>
}

interface Applied {
  readonly index: number
  readonly board: JobBoard
}

/** The boards of a simulated grid: a replica group of three for every machine's jobs, on the disks of random machines. */
export class GridBoards {
  readonly #sim: Simulation
  readonly #groups: Group[] = []
  readonly #disks = new Map<string, MemoryDisk>()
  readonly #lives = new Map<PeerId, Life>()
  readonly #founded = new Set<string>()
  /** Of each group what had been applied when a member of it crashed last. */
  readonly #fallen = new Map<string, Applied>()
  readonly #bugs: BoardBugs

  constructor(sim: Simulation, bugs: BoardBugs) {
    this.#sim = sim
    this.#bugs = bugs
  }

  /** Chooses the members. Before this every machine has mounted once; after it, groups are made. */
  place(ids: readonly PeerId[]): void {
    for (const [index, home] of ids.entries()) {
      const others = sample(
        ids.filter((id) => id !== home),
        MEMBERS_COUNT - 1,
        this.#sim.rng,
      )
      this.#groups.push({ name: `board ${index}`, home, members: [home, ...others] })
    }
    for (const group of this.#groups) this.#sim.act(0, () => this.#create(group))
  }

  mount(node: NodeHost): void {
    const replicas = new Replicas()
    const timers = new DiskTimers()
    const boards = new Map<string, JobBoard>()
    node.mount(diskWire, timers, () => undefined)
    const parts = (name: string) => {
      const board = new JobBoard()
      boards.set(name, board)
      const delayMs = (): number => SYNC_MS * (1 + 0.5 * node.runtime.rng.real())
      const after = (ms: number, run: () => void): void => timers.after(ms, run)
      return { service: board, storage: this.#diskOf(node.self, name).storage({ after, delayMs }) }
    }
    node.mount(replicaWire, replicas, (event) => {
      if (event.type === 'invited' && !replicas.groups.includes(event.group))
        replicas.open(event.group, parts(event.group), this.#diskOf(node.self, event.group).stored)
    })
    const env = node.serve(replicaCallWire, replicas)
    this.#lives.set(node.self, { replicas, env, boards, led: new Set() })
    this.#partsOf.set(node.self, parts)
    for (const { name } of this.#groups) {
      const { stored } = this.#diskOf(node.self, name)
      if (stored) replicas.open(name, parts(name), stored)
    }
  }

  /** Has a service control what its node is chosen to, from now on. */
  keep(node: NodeHost, service: JobService, onTrouble: (about: string) => void): void {
    const life = this.#lives.get(node.self)!
    const clients = new Map(this.#groups.map((group) => [group.name, this.#clientOf(group, life)]))
    const replicasNow = (): BoardReplica[] =>
      this.#groups.flatMap(({ name }) => {
        const status = life.replicas.status(name)
        if (status === undefined) return []
        const board = life.boards.get(name)
        if (status.role === 'leader') life.led.add(name)
        return [
          {
            name,
            isLeader: status.role === 'leader' || (this.#bugs.proudHolders === true && life.led.has(name)),
            board: board?.head && board,
            asker: buggy(clients.get(name)!, this.#bugs),
          },
        ]
      })
    const keeper = new BoardKeeper(service, replicasNow, {
      onTrouble: (board, error) => onTrouble(`${board}: ${String(error)}`),
    })
    const found = async (): Promise<void> => {
      const own = this.#groups.find(({ home }) => home === node.self)!
      const mandate = signMandate(node.self, own.members, node.runtime.crypto)
      await clients.get(own.name)!.execute({ type: 'found', mandate }, { timeoutMs: 600_000 })
    }
    found().catch(() => undefined)
    keeper.run(life.env).catch(() => undefined)
  }

  crash(id: PeerId): void {
    for (const { name } of this.#groups) {
      const furthest = this.#furthest(name)
      if (furthest) this.#fallen.set(name, furthest)
      const disk = this.#diskOf(id, name)
      disk.crash(this.#sim.rng.below(disk.queuedCount + 1))
    }
    this.#lives.delete(id)
  }

  membersOf(home: PeerId): readonly PeerId[] {
    return this.#groups.find((group) => group.home === home)!.members
  }

  isWhole(home: PeerId): boolean {
    const { name } = this.#groups.find((group) => group.home === home)!
    return this.#lives.get(home)?.replicas.status(name)?.configuration.voters.length === MEMBERS_COUNT
  }

  /** As the member has it that has applied most, be it dead by now: what was applied once was decided. */
  logOf(home: PeerId, jobId: JobId): readonly JobEvent[] {
    const { name } = this.#groups.find((group) => group.home === home)!
    return this.#furthest(name)?.board.log(jobId, 1) ?? []
  }

  #furthest(name: string): Applied | undefined {
    let best = this.#fallen.get(name)
    for (const { replicas, boards } of this.#lives.values()) {
      const index = replicas.status(name)?.appliedIndex ?? -1
      if (index > (best?.index ?? -1)) best = { index, board: boards.get(name)! }
    }
    return best
  }

  readonly #partsOf = new Map<
    PeerId,
    (name: string) => { service: JobBoard; storage: ReturnType<MemoryDisk['storage']> }
  >()

  #create({ name, home, members }: Group): void {
    if (this.#founded.has(name)) return
    this.#founded.add(name)
    this.#lives.get(home)!.replicas.create(name, this.#partsOf.get(home)!(name), { learners: members.slice(1) })
  }

  #clientOf(
    { name, members }: Group,
    { env, replicas }: Life,
  ): GroupClient<BoardCommand, BoardReply, Record<string, never>> {
    const resolve = async (): Promise<readonly PeerId[]> => members
    return new GroupClient({ group: name, env, resolve, reply: boardReply, local: replicas })
  }

  #diskOf(id: PeerId, name: string): MemoryDisk {
    const key = `${id} ${name}`
    const disk = this.#disks.get(key) ?? new MemoryDisk()
    this.#disks.set(key, disk)
    return disk
  }
}

function buggy(asker: BoardAsker, { hastyBoards, proudHolders }: BoardBugs): BoardAsker {
  if (!hastyBoards && !proudHolders) return asker
  let held: BoardReply | undefined
  return {
    read: async (query, options) => (proudHolders && held ? held : asker.read(query, options)),
    execute: async (command, options) => {
      const executed = asker.execute(command, options)
      if (command.type === 'lead') return (held = await executed)
      if (command.type !== 'append' || !hastyBoards) return executed
      executed.catch(() => undefined)
      return { epoch: command.epoch }
    },
  }
}
