import { assessQuorums, orderRebuild, type MemoryDisk, type PeerId, type Rebuild } from '../../../../overlay/index.ts'
import { DiskTimers, diskWire, Simulation, type NodeHost } from '../../../../sim/engine/index.ts'
import { MachineGroups, type GroupDirectory } from '../../../../sim/groups/index.ts'
import { Notes, type NoteCommand, type NoteQuery } from '../notes.ts'

const ASK = { timeoutMs: 3_000 }

/** Surveys some nodes as `roost recover` does, and returns the orders for the groups that have no quorum. */
export async function planRebuilds(
  sim: Simulation,
  nodes: ReadonlyMap<PeerId, MachineGroups>,
  known: readonly Rebuild[],
): Promise<Rebuild[]> {
  const reports = await Promise.all(
    [...nodes].map(async ([node, { recovery }]) => (await recovery.reports()).map((report) => ({ ...report, node }))),
  )
  return assessQuorums(reports.flat(), new Set(), known).flatMap((quorum) =>
    quorum.hasQuorum || !quorum.best ? [] : orderRebuild(quorum.best, quorum, sim.rng),
  )
}

interface Machine {
  readonly disks: Map<string, MemoryDisk>
  /** The orders in the machine's roster. */
  known: Rebuild[]
  groups?: MachineGroups
}

/** One group on all machines. Orders spread like roster statements. */
export class RecoveryRun {
  readonly sim: Simulation
  readonly ids: PeerId[]
  readonly acknowledged: string[] = []
  /** The log index at which each write was applied. */
  readonly indexes = new Map<string, number>()
  readonly #machines = new Map<PeerId, Machine>()
  readonly #directory: GroupDirectory = new Map()
  #writesCount = 0

  constructor(seed: number, count: number) {
    this.sim = new Simulation({ seed, codecMode: 'strict' })
    this.ids = Array.from({ length: count }, () => this.sim.drawId())
    for (const id of this.ids) {
      this.#machines.set(id, { disks: new Map(), known: [] })
      this.sim.addNode({ id, mount: (node) => this.#mount(node) })
    }
  }

  async start(): Promise<void> {
    await this.sim.runTask(
      () => this.groupsAt(this.ids[0]!).create('notes', 'a', { members: this.ids.slice(1) }),
      5_000,
    )
    await this.sim.run(2_000)
  }

  groupsAt(id: PeerId): MachineGroups {
    return this.#machines.get(id)!.groups!
  }

  clientAt(id: PeerId) {
    return this.groupsAt(id).client<NoteCommand, string, NoteQuery>('notes', 'a', String)
  }

  /** Writes a new key at each of these machines, and returns the keys that were acknowledged. */
  async write(at: readonly PeerId[]): Promise<string[]> {
    const one = (id: PeerId): Promise<string[]> => {
      const key = `k${++this.#writesCount}`
      return this.clientAt(id)
        .execute({ type: 'put', key, text: key }, ASK)
        .then(
          () => [key],
          () => [],
        )
    }
    const keys = (await this.sim.runTask(() => Promise.all(at.map(one)), 10_000)).flat()
    this.acknowledged.push(...keys)
    return keys
  }

  /** Returns those of the keys that a machine's client cannot read. */
  async missingAt(id: PeerId, keys: readonly string[]): Promise<string[]> {
    const client = this.clientAt(id)
    const texts = await this.sim.runTask(
      () => Promise.all(keys.map((key) => client.read({ key }, ASK).catch(() => ''))),
      10_000,
    )
    return keys.filter((key) => !texts.includes(key))
  }

  /** Returns those of the keys that are in no machine's set-aside replicas. */
  async notSetAside(keys: readonly string[]): Promise<string[]> {
    const copies: Notes[] = []
    const load = async ({ recovery }: MachineGroups): Promise<void> => {
      for (const { id } of await recovery.setAside()) {
        const notes = new Notes()
        await (await recovery.copyOf(id)).replay(notes, async () => {})
        copies.push(notes)
      }
    }
    await this.sim.runTask(() => Promise.all(this.ids.map((id) => load(this.groupsAt(id)))), 10_000)
    return keys.filter((key) => !copies.some((notes) => notes.read({ key }) === key))
  }

  /** Runs a recovery among these machines, and returns how many groups it ordered to be rebuilt. */
  async recover(among: readonly PeerId[]): Promise<number> {
    const { known } = this.#machines.get(among[0]!)!
    const orders = await planRebuilds(this.sim, new Map(among.map((id) => [id, this.groupsAt(id)])), known)
    this.spread(among, orders)
    return orders.length
  }

  spread(among: readonly PeerId[], added: readonly Rebuild[] = []): void {
    const machines = among.map((id) => this.#machines.get(id)!)
    const all = [...machines.flatMap(({ known }) => known), ...added]
    for (const machine of machines) {
      machine.known = [...new Set([...machine.known, ...all])]
      machine.groups!.recovery.follow({ rebuilds: machine.known, retiring: new Set() })
    }
  }

  /** Cuts the power, so that only some of the pending writes reach the disk, and starts the machine again. */
  reboot(id: PeerId): void {
    for (const disk of this.#machines.get(id)!.disks.values()) disk.crash(this.sim.rng.below(disk.queuedCount + 1))
    this.sim.crash(id)
    this.sim.restart(id)
  }

  #mount(node: NodeHost): void {
    const machine = this.#machines.get(node.self)!
    const timers = new DiskTimers()
    node.mount(diskWire, timers, () => undefined)
    const groups = (machine.groups = new MachineGroups({
      node,
      timers,
      disks: machine.disks,
      directory: this.#directory,
      onEvent: () => {},
    }))
    groups.recovery.follow({ rebuilds: machine.known, retiring: new Set() })
    const make = (): Notes => {
      const notes = new Notes()
      notes.onApply = ({ key }, { index }) => this.indexes.set(key, index)
      return notes
    }
    void groups.register('notes', make, { servesOriginalId: true })
  }
}
