import { afterEach, expect, test, vi } from 'vitest'
import {
  FLEET_GROUP,
  FLEET_KIND,
  FleetClient,
  FleetReplica,
  probeOf,
  Repairer,
  RepairPermits,
} from '../../../../plugins/fleet/protocol/index.ts'
import { PermitClient } from '../../../../plugins/fleet/protocol/repair/permit-client.ts'
import { seededRng, shuffle, type CallWire, type MemoryDisk, type PeerId } from '../../../../overlay/index.ts'
import { DiskTimers, diskWire, Simulation, uniformLatency, type NodeHost } from '../../../../sim/engine/index.ts'
import { MachineGroups, type GroupDirectory } from '../../../../sim/groups/index.ts'
import { seedsFrom } from '../../../support/seed.ts'
import { ACTION_MS, ModelMachine } from './model-machine.ts'
import { searchSeeds } from '../../../support/planted-bugs.ts'

const [LIMIT, ATTEMPTS_COUNT, COOLDOWN_MS] = [2, 2, 6_000]
const HANGS = { when: 'Hangs', run: 'remount', attempts: ATTEMPTS_COUNT, cooldown: '6s', limit: LIMIT }
const RESTART = { escalated: 'hangs', machines: 3, run: 'restart', cooldown: '6s' }

/** Stands in for the route on which a machine confirms its failures. */
const failuresWire: CallWire<object, { rules: string[] }> = {
  id: '/test/failures/1',
  messageBytesMax: 1_024,
  parseRequest: () => ({}),
  parseReply: (value) => value as { rules: string[] },
}

/** Six clients, of which one also drains, and two machines that can restart their server. The Raft group is real. */
class Site {
  readonly sim: Simulation
  readonly clients: ModelMachine[]
  readonly servers: ModelMachine[]
  readonly leaders = new Set<PeerId>()
  readonly #rng
  readonly #ids: PeerId[]
  readonly #daemons = new Map<PeerId, { groups: MachineGroups; client: FleetClient; disks: Map<string, MemoryDisk> }>()
  readonly #directory: GroupDirectory = new Map()

  constructor(seed: number) {
    const sim = (this.sim = new Simulation({
      seed,
      latency: uniformLatency({ minMs: 1, maxMs: 80 }),
      codecMode: 'plain',
    }))
    sim.drainAfterEveryEvent()
    this.#rng = seededRng(seed)
    this.clients = Array.from({ length: 6 }, (_, at) => new ModelMachine(sim, { hangs: { ...HANGS, drain: at === 0 } }))
    this.servers = [0, 1].map(() => new ModelMachine(sim, { restart: RESTART }))
    this.#ids = [...this.clients, ...this.servers].map((machine) =>
      sim.addNode({ mount: (node) => this.#mount(node, machine) }),
    )
  }

  get restartsCount(): number {
    return this.servers.reduce((sum, { runs }) => sum + runs.size, 0)
  }

  async createGroup(): Promise<void> {
    const { groups } = this.#daemons.get(this.#ids[0]!)!
    await this.sim.runTask(() => groups.create(FLEET_KIND, FLEET_GROUP, { members: this.#ids.slice(1, 3) }), 60_000)
    await this.sim.until(() => groups.list()[0]?.configuration.voters.length === 3, 60_000)
  }

  async recordsCount(): Promise<number> {
    return (await this.sim.runTask(() => this.#daemons.get(this.#ids[0]!)!.client.repairs(), 60_000)).length
  }

  /** Injects a fault for up to 5 s, and lets the site recover for 2 s. */
  async suffer(): Promise<void> {
    const { sim } = this
    const ids = shuffle([...this.#ids], this.#rng)
    const leader = ids.find((id) => this.#daemons.get(id)!.groups.list()[0]?.role === 'leader')
    if (leader) this.leaders.add(leader)
    const faults = [
      () => this.#crash([leader ?? ids[0]!]),
      () => this.#crash(ids.slice(0, 3)),
      () => sim.network.partition([ids.slice(0, 3), ids.slice(3)], { oneWay: this.#rng.below(2) === 0 }),
      () => (sim.network.lossShare = 0.2),
    ]
    faults[this.#rng.below(faults.length)]!()
    await sim.run(this.#rng.below(5_000))
    sim.network.heal()
    sim.network.lossShare = 0
    for (const id of ids) if (!sim.isUp(id)) sim.restart(id)
    await sim.run(2_000)
  }

  #crash(ids: readonly PeerId[]): void {
    for (const id of ids) {
      for (const disk of this.#daemons.get(id)!.disks.values()) disk.crash(this.#rng.below(disk.queuedCount + 1))
      this.sim.crash(id)
    }
  }

  #mount(node: NodeHost, machine: ModelMachine): void {
    const { self, runtime } = node
    const [disks, timers] = [this.#daemons.get(self)?.disks ?? new Map(), new DiskTimers()]
    node.mount(diskWire, timers, () => {})
    const groups = new MachineGroups({ node, timers, disks, directory: this.#directory, onEvent() {} })
    void groups.register(FLEET_KIND, () => new FleetReplica({ self, requireAdmin() {}, group: () => undefined }))
    const survey = { probe: async () => probeOf(true, []), isDown: () => false, isAway: () => false, nameOf: String }
    const client = new FleetClient({ self, groups, exists: async () => true, async ensure() {}, ...survey })
    const env = node.serve(failuresWire, { answer: async () => ({ rules: repairer.failures() }) })
    const local = machine.ports()
    const repairer: Repairer = new Repairer(
      runtime,
      {
        ...local,
        // A crash can strike just before or just after a write.
        save: (state) =>
          env
            .sleep(50)
            .then(() => local.save(state))
            .then(() => env.sleep(50)),
        request: (wanted) => client.repair(wanted),
        records: () => client.repairs(),
        failuresOf: async (to) => (await env.call(to, {}, { timeoutMs: 1_000 })).rules,
      },
      machine.stored,
    )
    this.#daemons.set(self, { groups, client, disks })
    const run = async (): Promise<void> => {
      for (let delayMs = 0; ; delayMs = (await repairer.step()) ?? 0) await env.sleep(delayMs + 1)
    }
    // Sleeping rejects after a crash.
    run().catch(() => {})
  }
}

/** Lets the server hang twice under faults. Throws if an invariant is violated. */
async function simulate(seed: number): Promise<Site> {
  const site = new Site(seed)
  const { sim, clients, servers } = site
  const always = (name: string, holds: () => boolean): void =>
    sim.invariant(name, () => (holds() ? undefined : name), { everyMs: 250 })
  always('limit on repairs', () => clients.filter(({ isUnderRepair }) => isUnderRepair).length <= LIMIT)
  always('retry limit', () => clients.every(({ runs }) => runs.size <= ATTEMPTS_COUNT))
  always('cooldown', () =>
    clients.every(({ runs }) => {
      const [first, second] = runs.values()
      return !first || !second || second.atMs >= first.atMs + ACTION_MS + COOLDOWN_MS
    }),
  )
  always('one restart', () => site.restartsCount <= 1)
  await site.createGroup()
  for (let hang = 0; hang < 2; hang++) {
    for (const client of clients) client.verdict = 'holds'
    for (let count = 0; count < 8; count++) await site.suffer()
    sim.require('progress', await sim.until(() => site.restartsCount > 0, 180_000), 'no restart')
    for (let count = 0; count < 5; count++) await site.suffer()
    for (const client of clients) client.verdict = 'clear'
    await site.suffer()
    for (let count = 0; count < 12 && (await site.recordsCount()) > 0; count++) await sim.run(5_000)
    await sim.until(() => clients.every(({ stored }) => !stored?.incidents.length), 60_000)
    sim.require(
      'release',
      (await site.recordsCount()) === 0 && !clients.some(({ isUnderRepair }) => isUnderRepair),
      'a permit is left',
    )
    for (const { runs } of [...clients, ...servers]) runs.clear()
  }
  return site
}

afterEach(() => void vi.restoreAllMocks())

test('a hung server is restarted once, within all limits, under crashes, partitions and leader changes', async () => {
  let changesCount = 0
  for (const seed of seedsFrom(1, 2, 200)) changesCount += (await simulate(seed)).leaders.size - 1
  expect(changesCount).toBeGreaterThan(0)
})

const forgetting = (lost: object) => () =>
  vi.spyOn(ModelMachine.prototype, 'save').mockImplementation(function (this: ModelMachine, state) {
    this.stored = { ...state, incidents: state.incidents.map((incident) => ({ ...incident, ...lost })) }
  })

test.each([
  [
    'limit on repairs',
    'the group ignores the limit',
    () => vi.spyOn(RepairPermits.prototype, 'limitRefusal').mockReturnValue(undefined),
  ],
  [
    'limit on repairs',
    'machines act without a permit',
    () => vi.spyOn(PermitClient.prototype, 'holds').mockReturnValue(true),
  ],
  [
    'one restart',
    'the group grants a claim twice',
    () => vi.spyOn(RepairPermits.prototype, 'claimRefusal').mockReturnValue(undefined),
  ],
  ['retry limit', 'a restart forgets the attempts', forgetting({ attemptsCount: 0 })],
  ['cooldown', 'a restart forgets the cooldown', forgetting({ actedAtMs: 0 })],
  ['progress', 'machines do not escalate', () => vi.spyOn(Repairer.prototype, 'escalated').mockReturnValue([])],
  [
    'release',
    'machines keep their last record',
    () => vi.spyOn(PermitClient.prototype, 'isIdle', 'get').mockReturnValue(true),
  ],
])('the invariant "%s" fails if %s', async (invariant, _, plant) => {
  plant()
  await expect(searchSeeds(simulate, { last: 10 })).rejects.toThrow(invariant)
})
