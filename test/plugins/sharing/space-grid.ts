import {
  Registry,
  RoostError,
  seededRng,
  shuffle,
  type CallWire,
  type MemoryDisk,
  type NodeInfo,
  type PeerId,
  type NameRecord,
  type RegistryRequest,
} from '../../../overlay/index.ts'
import { SPACE_NAMES, SpaceClient, SpaceHost } from '../../../plugins/sharing/protocol/index.ts'
import { DiskTimers, diskWire, Simulation, uniformLatency, type NodeHost } from '../../../sim/engine/index.ts'
import { MachineGroups, SILENT, type GroupDirectory } from '../../../sim/groups/index.ts'

export const SPACE = 'lab'

type Request = RegistryRequest | { readonly type: 'wait'; readonly revision: number }

/** Stands in for the two HTTP routes between daemons. */
const peerWire: CallWire<Request, NameRecord> = {
  id: '/test/sharing/1',
  messageBytesMax: 1_024,
  parseRequest: (value) => value as Request,
  parseReply: (value) => value as NameRecord,
}

export interface Daemon {
  readonly id: PeerId
  readonly groups: MachineGroups
  readonly registry: Registry
  readonly client: SpaceClient
  sleep(delayMs: number): Promise<void>
}

/** Simulated machines that host a space, and laptops that use it. Only the machines crash. */
export class SpaceGrid {
  readonly sim: Simulation
  readonly rng
  readonly machines: readonly PeerId[]
  readonly laptops: readonly Daemon[]
  readonly daemons = new Map<PeerId, Daemon>()
  /** The machines that have tried to create the group. */
  readonly creators = new Set<PeerId>()
  readonly #directory: GroupDirectory = new Map()
  readonly #disks = new Map<PeerId, { groups: Map<string, MemoryDisk>; names: Map<string, NameRecord> }>()
  readonly #crashedMs = new Map<PeerId, number>()

  constructor(seed: number, machinesCount: number) {
    const sim = (this.sim = new Simulation({
      seed,
      latency: uniformLatency({ minMs: 1, maxMs: 30 }),
      codecMode: 'plain',
    }))
    sim.drainAfterEveryEvent()
    this.rng = seededRng(seed)
    this.machines = Array.from({ length: machinesCount }, () => sim.drawId())
    for (const id of this.machines) sim.addNode({ id, mount: (node) => this.#mount(node) })
    this.laptops = [0, 1, 2].map(() => this.daemons.get(sim.addNode({ mount: (node) => this.#mount(node) }))!)
  }

  get leader(): PeerId | undefined {
    return this.machines.find((id) => this.sim.isUp(id) && this.daemons.get(id)!.groups.list()[0]?.role === 'leader')
  }

  /** Runs a task on the first laptop. */
  run<Result>(task: (laptop: Daemon) => Promise<Result>): Promise<Result> {
    return this.sim.runTask(() => task(this.laptops[0]!), 120_000)
  }

  async createSpace(): Promise<void> {
    await this.run(async ({ id, registry, client }) => {
      await registry.ensureGroup(SPACE, id)
      await client.execute({ type: 'create', by: id, others: 'write', isOwned: true })
    })
  }

  crash(id: PeerId): void {
    if (!this.sim.isUp(id)) return
    for (const disk of this.#disks.get(id)!.groups.values()) disk.crash(this.rng.below(disk.queuedCount + 1))
    this.#crashedMs.set(id, this.sim.nowMs)
    this.sim.crash(id)
  }

  /** Crashes a machine, splits the network, drops messages, or undoes all that. */
  injectFault(): void {
    const { sim, rng } = this
    const nodes = shuffle([...this.daemons.keys()], rng)
    const faults = [
      () => this.crash(this.leader ?? this.machines[0]!),
      () => this.crash(this.machines[rng.below(this.machines.length)]!),
      () => sim.network.partition([nodes.slice(0, 3), nodes.slice(3)], { oneWay: rng.below(2) === 0 }),
      () => (sim.network.lossShare = 0.1),
      () => this.heal(),
      () => this.heal(),
    ]
    faults[rng.below(faults.length)]!()
  }

  heal(): void {
    this.sim.network.heal()
    this.sim.network.lossShare = 0
    for (const id of this.machines) if (!this.sim.isUp(id)) this.sim.restart(id)
  }

  #mount(node: NodeHost): void {
    const { self, runtime } = node
    const disk = this.#disks.get(self) ?? { groups: new Map(), names: new Map() }
    this.#disks.set(self, disk)
    const timers = new DiskTimers()
    node.mount(diskWire, timers, () => {})
    const groups = new MachineGroups({ node, timers, disks: disk.groups, directory: this.#directory, onEvent() {} })
    const answer = (from: PeerId, request: Request): Promise<NameRecord> =>
      request.type === 'wait'
        ? host.waitForChange({ group: SPACE }, request.revision).then(() => ({ type: 'exists' }))
        : registry.answer(from, SPACE, request)
    const env = node.serve(peerWire, { answer })
    const call = (to: PeerId, request: Request): Promise<NameRecord> =>
      to === self
        ? answer(self, request)
        : env.call(to, request, { timeoutMs: 'by' in request || 'revision' in request ? 6_000 : 500 })
    const sleep = (delayMs: number): Promise<void> => env.sleep(delayMs)
    const get = (id: PeerId): NodeInfo => {
      const sinceMs = runtime.nowMs - this.sim.nowMs + (this.#crashedMs.get(id) ?? 0)
      return { id, state: this.sim.isUp(id) ? 'alive' : 'dead', sinceMs, attributes: {} } as NodeInfo
    }
    const nodes = { get, list: () => this.machines.map(get) }
    const host = new SpaceHost({
      runtime,
      groups,
      nodes,
      sleep,
      log: SILENT,
      authorize() {},
      canHost: async () => true,
    })
    const registry: Registry = new Registry({
      kind: SPACE_NAMES,
      runtime,
      sleep,
      groups: {
        list: () => groups.list(),
        create: (...args) => {
          this.creators.add(self)
          return groups.create(...args)
        },
      },
      records: {
        names: () => [...disk.names.keys()],
        get: (name) => disk.names.get(name) ?? { type: 'free' },
        set: (name, record) => void disk.names.set(name, record),
      },
      votersFor: () => this.machines,
      ask: (to, _, request) => call(to, request),
      chooseReplicas: (name) => host.placement.choose(name, [self]),
    })
    const waitAt = async (to: PeerId, _: unknown, revision: number): Promise<void> =>
      void (await call(to, { type: 'wait', revision }))
    this.daemons.set(self, {
      id: self,
      groups,
      registry,
      sleep,
      client: new SpaceClient({ group: SPACE }, { groups, sleep, waitAt }),
    })
    void host.start()
  }
}

/** Ignores the errors that faults cause. */
export function expected(thrown: unknown): undefined {
  if (!(thrown instanceof RoostError) || !/UNREACHABLE|TIMEOUT|LOST/.test(thrown.code)) throw thrown
}
