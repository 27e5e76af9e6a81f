import {
  FLEET_GROUP,
  FLEET_KIND,
  FleetClient,
  FleetHost,
  keepUp,
  Participant,
} from '../../../../plugins/fleet/protocol/index.ts'
import { probeOf, SIGNED_ACTIONS } from '../../../../plugins/fleet/protocol/index.ts'
import type {
  Control,
  FleetReplica,
  Order,
  Probe,
  RequireAdmin,
  Row,
  Signed,
} from '../../../../plugins/fleet/protocol/index.ts'
import type { StepRequest } from '../../../../plugins/fleet/protocol/index.ts'
import { RoostError, type CallWire, type NodeInfo, type PeerId, type Plain } from '../../../../overlay/index.ts'
import { DiskTimers, diskWire, Simulation, uniformLatency, type NodeHost } from '../../../../sim/engine/index.ts'
import { MachineGroups, SILENT, type GroupDirectory } from '../../../../sim/groups/index.ts'
import { Referee } from './referee.ts'
import { SimMachine } from './sim-machine.ts'

/** How long the failure detector takes. It does not notice partitions. */
const DETECT_MS = 10_000

type Request = StepRequest | { readonly verb: 'probe' }

/** Stands in for the HTTP routes between daemons. */
const peerWire: CallWire<Request, any> = {
  id: '/test/fleet/1',
  messageBytesMax: 65_536,
  parseRequest: (value) => value as Request,
  parseReply: (value) => value,
}

interface Daemon {
  readonly groups: MachineGroups
  readonly client: FleetClient
  readonly participant: Participant
  sleep(delayMs: number): Promise<void>
}

/** Simulated machines that run the daemon's Raft, rollout and budget code, and an admin's laptop. */
export class FleetSim {
  readonly sim: Simulation
  readonly referee: Referee
  readonly machines: readonly SimMachine[]
  readonly laptop: SimMachine
  /** The machines that count as away while they are down. */
  readonly sleepers = new Set<PeerId>()
  /** The groups from `addGroup` that have no leader. */
  readonly leaderless = new Set<string>()
  readonly #byId = new Map<PeerId, SimMachine>()
  readonly #daemons = new Map<PeerId, Daemon>()
  readonly #directory: GroupDirectory = new Map()
  #signedCount = 0

  /** The first three machines start with the fleet's group, which holds version 1. */
  static async create(seed: number, count: number): Promise<FleetSim> {
    const grid = new FleetSim(seed, count)
    const members = grid.machines.slice(1, 3).map(({ id }) => id)
    await grid.run(() => grid.daemon(grid.machines[0]!).groups.create(FLEET_KIND, FLEET_GROUP, { members }))
    await grid.store(1)
    return grid
  }

  private constructor(seed: number, count: number) {
    this.sim = new Simulation({ seed, latency: uniformLatency({ minMs: 1, maxMs: 30 }), codecMode: 'plain' })
    this.sim.drainAfterEveryEvent()
    this.referee = new Referee(this)
    this.machines = Array.from({ length: count }, (_, index) => new SimMachine(this, `n${index}`))
    this.laptop = new SimMachine(this, 'laptop')
    this.laptop.enrolled = undefined
    for (const machine of [...this.machines, this.laptop]) {
      this.#byId.set(machine.id, machine)
      this.sim.addNode({ id: machine.id, mount: (node) => this.#mount(node, machine) })
    }
  }

  get leader(): SimMachine {
    return this.machine([...this.#directory.values()][0]!.members[0]!)
  }

  get replica(): FleetReplica {
    return this.daemon(this.leader).groups.serviceOf(`${FLEET_KIND}.${FLEET_GROUP}`) as FleetReplica
  }

  machine(id: PeerId): SimMachine {
    return this.#byId.get(id)!
  }

  daemon({ id }: SimMachine): Daemon {
    return this.#daemons.get(id)!
  }

  addGroup(id: string, members: readonly SimMachine[]): void {
    for (const member of members) member.groups.push({ id, voters: members.map((one) => one.id) })
  }

  groupsOf(machine: SimMachine): Probe['groups'] {
    const { groups } = probeOf(true, this.daemon(machine).groups.list())
    return [...groups, ...machine.groups.map((group) => ({ ...group, hasLeader: !this.leaderless.has(group.id) }))]
  }

  run<Result>(task: (client: FleetClient) => Promise<Result>, on = this.laptop): Promise<Result> {
    return this.sim.runTask(() => task(this.daemon(on).client), 120_000)
  }

  /** The laptop's user is the only admin. */
  sign(action: string, body: object, signer = this.laptop.id): Signed {
    const statement = { action, body: body as Plain, atMs: ++this.#signedCount, nonce: new Uint8Array(16) }
    return { statement, signer, certificate: new Uint8Array(), signature: new Uint8Array(64).fill(statement.atMs) }
  }

  store(version: number, content = new Uint8Array(1)): Promise<void> {
    return this.run((client) => client.store(this.sign(SIGNED_ACTIONS.store, { version, hash: '' }), content))
  }

  /** Starts a rollout on the enrolled machines, by default of the version with the rollout's number. */
  async start({ id = 1, ...options }: Partial<Order> = {}): Promise<void> {
    const defaults = { where: '', batchCount: 1, minAvailableCount: 0, drains: true, allowsOutage: false }
    const order: Order = { id, change: { type: 'profile', version: id, hash: '' }, ...defaults, ...options }
    const targets = this.machines.filter(({ enrolled }) => enrolled).map((one) => ({ id: one.id, name: one.name() }))
    this.referee.limits = order
    await this.run((client) => client.start(this.sign(SIGNED_ACTIONS.start, order), targets))
  }

  async control(verb: Control['verb'], more: Partial<Control> = {}): Promise<void> {
    const signed = this.sign(SIGNED_ACTIONS.control, {
      id: 1,
      sequence: (await this.after(0)).sequence + 1,
      verb,
      ...more,
    })
    await this.run((client) => client.execute({ type: 'control', signed }))
  }

  /** Lets time pass, and returns the latest rollout. */
  async after(seconds: number): Promise<Row<'rollouts'>> {
    await this.sim.run(1_000 * seconds)
    return (await this.run((client) => client.rows('rollouts', 0)))[0]!
  }

  crash(machine: SimMachine): void {
    if (!this.sim.isUp(machine.id)) return
    for (const disk of machine.disks.values()) disk.crash(this.sim.rng.below(disk.queuedCount + 1))
    machine.downSinceMs = this.sim.nowMs
    this.sim.crash(machine.id)
  }

  restart({ id }: SimMachine): void {
    if (!this.sim.isUp(id)) this.sim.restart(id)
  }

  #mount(node: NodeHost, machine: SimMachine): void {
    const [{ self, runtime }, { sim }] = [node, this]
    const timers = new DiskTimers()
    node.mount(diskWire, timers, () => {})
    const groups = new MachineGroups({ node, timers, disks: machine.disks, directory: this.#directory, onEvent() {} })
    const answer = (from: PeerId, request: Request): unknown =>
      request.verb === 'probe'
        ? { isInService: !machine.isOut, groups: this.groupsOf(machine) }
        : participant.answer(from, request)
    const env = node.serve(peerWire, { answer })
    const call = async (to: PeerId, request: Request) =>
      to === self
        ? answer(self, request)
        : env.call(to, request, { timeoutMs: /probe|poll/.test(request.verb) ? 5_000 : 20_000 })
    const isDown = (id: PeerId): boolean => !sim.isUp(id) && sim.nowMs - this.machine(id).downSinceMs > DETECT_MS
    const get = (id: PeerId): NodeInfo =>
      ({
        id,
        state: isDown(id) ? 'dead' : 'alive',
        sinceMs: runtime.nowMs - sim.nowMs + this.machine(id).downSinceMs,
      }) as NodeInfo
    const requireAdmin: RequireAdmin = ({ signer, statement }, action) => {
      if (signer !== this.laptop.id || statement.action !== action) throw new RoostError('DENIED', 'not an admin')
    }
    const ports = {
      self,
      runtime,
      groups,
      isDown,
      isAway: (id: PeerId) => isDown(id) && this.sleepers.has(id),
      requireAdmin,
      log: SILENT,
      nodes: { get, list: () => this.machines.map(({ id }) => get(id)) },
      step: call,
      probe: (to: PeerId) => call(to, { verb: 'probe' }),
      canHost: (to: PeerId) => call(to, { verb: 'probe' }).then(Boolean, () => false),
      nameOf: (id: PeerId) => this.machine(id).name(),
      sleep: (delayMs: number) => env.sleep(delayMs),
      exists: async () => this.#directory.size > 0,
      ensure: async () => {},
      isRemoved: () => false,
      onHosting() {},
    }
    const client = new FleetClient(ports)
    const participant = new Participant(machine, client, requireAdmin, machine.steps)
    this.#daemons.set(self, { groups, client, participant, sleep: ports.sleep })
    void new FleetHost(ports, client).start()
    void keepUp(async () => !machine.enrolled || participant.checkIn().then(() => true, ignoreOutage), ports.sleep)
  }
}

/** Returns false for the errors that faults cause, and throws any other. */
export function ignoreOutage(thrown: unknown): false {
  if (thrown instanceof RoostError && /UNREACHABLE|TIMEOUT|LOST|SESSION/.test(thrown.code)) return false
  throw thrown
}
