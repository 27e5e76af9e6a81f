import {
  createDiscovery,
  DescriptorChecker,
  type Attributes,
  type Contact,
  type GossipDiscovery,
  type DiscoveryEvent,
  type DiscoveryOptions,
  type PeerId,
} from '../../../overlay/index.ts'
import { Simulation, type Disk, type SimulationOptions } from '../../../sim/engine/index.ts'

/** Options for a simulated discovery grid. The default seed is 1. */

export interface GridOptions extends Omit<SimulationOptions, 'seed' | 'replay'> {
  readonly seed?: number
  readonly count: number
  readonly discovery?: Partial<DiscoveryOptions>
  readonly attributes?: (index: number) => Attributes
  /** Chooses the implementation at each start of a node. Default: `createDiscovery`. */
  readonly versionOf?: (index: number) => typeof createDiscovery
  /** Chooses each node's bootstrap peers. Default: the first node. */
  readonly seedsOf?: (index: number, ids: readonly PeerId[]) => readonly PeerId[]
}

/** Simulated nodes that run discovery, each with its own disk. */
export class Grid {
  readonly simulation: Simulation
  readonly ids: PeerId[] = []
  readonly discoveries = new Map<PeerId, GossipDiscovery>()
  readonly disks = new Map<PeerId, Disk>()
  readonly events: DiscoveryEvent[] = []
  /** Each node's address book: node id to peer id to addresses. */
  readonly dialed = new Map<PeerId, Map<PeerId, readonly string[]>>()
  readonly #options: GridOptions
  readonly #checker = new DescriptorChecker({ countMax: 1 << 20 })

  constructor(options: GridOptions) {
    const { seed = 1, count } = options
    this.#options = options
    const replay = `ROOST_SEED=${seed} npx vitest run test/overlay/discovery`
    this.simulation = new Simulation({ ...options, seed, replay })
    for (let index = 0; index < count; index++) this.add()
  }

  add(attributes?: Attributes, id = this.simulation.drawId()): PeerId {
    const index = this.ids.length
    this.ids.push(id)
    const seedIds = this.#options.seedsOf?.(index, this.ids) ?? (index === 0 ? [] : [this.ids[0]!])
    return this.simulation.addNode({
      id,
      mount: (node) => {
        this.disks.set(id, node.disk)
        const dialed = new Map<PeerId, readonly string[]>()
        this.dialed.set(id, dialed)
        const discovery = (this.#options.versionOf?.(index) ?? createDiscovery)(
          {
            host: node,
            onAddress: (peer, addresses) => void dialed.set(peer, addresses),
            store: (kept) => node.disk.write('discovery', kept),
            onEvent: (event) => this.events.push(event),
          },
          {
            name: `node${index}`,
            addresses: [addressOf(index)],
            attributes: attributes ?? this.#options.attributes?.(index) ?? { Cores: 4 + (index % 4) },
            seeds: node.disk.read('discovery') === undefined ? seedIds.map((seedId) => this.contact(seedId)) : [],
            kept: node.disk.read('discovery'),
            checker: this.#checker,
            ...this.#options.discovery,
          },
        )
        this.discoveries.set(id, discovery)
      },
    })
  }

  contact(id: PeerId): Contact {
    return { peer: id, addresses: [addressOf(this.ids.indexOf(id))] }
  }

  at(id: PeerId): GossipDiscovery {
    return this.discoveries.get(id)!
  }

  /** Returns the running nodes in order. */
  up(): GossipDiscovery[] {
    return this.simulation.upIds.map((id) => this.at(id))
  }

  /** Returns whether every running node lists exactly the running nodes as alive. */
  agrees(): boolean {
    const upIds = new Set(this.simulation.upIds)
    return this.up().every((discovery) => {
      const alive = discovery.list().filter((node) => node.state === 'alive')
      return alive.length === upIds.size && alive.every((node) => upIds.has(node.id))
    })
  }

  /** Runs until membership converges, or returns false after `boundMs`. Checks only every 50 ms, as checks are slow. */
  async agreesWithin(boundMs: number): Promise<boolean> {
    const endMs = this.simulation.nowMs + boundMs
    while (!this.agrees()) {
      if (this.simulation.nowMs >= endMs) return false
      await this.simulation.run(50)
    }
    return true
  }

  /** Runs the simulation until an asynchronous operation settles, for at most one virtual minute. */
  async ask<Answer>(question: () => Promise<Answer>): Promise<Answer> {
    const settled: { answer?: Answer; error?: unknown; done: boolean } = { done: false }
    this.simulation.act(0, () => {
      question().then(
        (answer) => Object.assign(settled, { answer, done: true }),
        (error: unknown) => Object.assign(settled, { error, done: true }),
      )
    })
    await this.simulation.until(() => settled.done, 60_000)
    if (!settled.done) throw new Error('the operation did not settle in time')
    if ('error' in settled) throw settled.error
    return settled.answer!
  }
}

function addressOf(index: number): string {
  return `/ip4/127.0.0.1/tcp/${10_000 + index}`
}

/** Returns the sizes of the connected components of an undirected graph, largest first. */
export function componentSizes(ids: readonly PeerId[], linksOf: (id: PeerId) => Iterable<PeerId>): number[] {
  const neighbours = new Map<PeerId, PeerId[]>(ids.map((id) => [id, []]))
  for (const id of ids)
    for (const other of linksOf(id)) {
      if (!neighbours.has(other)) continue
      neighbours.get(id)!.push(other)
      neighbours.get(other)!.push(id)
    }
  const seen = new Set<PeerId>()
  const sizes: number[] = []
  for (const first of ids) {
    if (seen.has(first)) continue
    const left = [first]
    seen.add(first)
    let size = 0
    for (let id = left.pop(); id !== undefined; id = left.pop()) {
      size++
      for (const other of neighbours.get(id)!)
        if (!seen.has(other)) {
          seen.add(other)
          left.push(other)
        }
    }
    sizes.push(size)
  }
  return sizes.sort((one, other) => other - one)
}
