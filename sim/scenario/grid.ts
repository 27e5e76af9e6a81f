import type { Attributes } from '../../overlay/attributes/index.ts'
import { DescriptorChecker } from '../../overlay/descriptor/index.ts'
import { createDiscovery, type Discovery } from '../../overlay/discovery/index.ts'
import { Interning, type Runtime } from '../../overlay/env/index.ts'
import type { Slice } from '../../overlay/secure-sampling/index.ts'
import { ExpressionCache } from '../../overlay/live/index.ts'
import { DAEMON_PROBE_TIMEOUTS } from '../../overlay/membership/index.ts'
import { LayoutChecker } from '../../overlay/layout/index.ts'
import { SAMPLING_DEFAULTS, SamplingBatch } from '../../overlay/sampling/index.ts'
import { PlanCache, type Block } from '../../overlay/selection/index.ts'
import type { Infiltration } from '../adversary/index.ts'
import {
  collectByHeapSize,
  collectIntoHoles,
  fillNarrowHolesFirst,
  type NodeHost,
  type Simulation,
} from '../engine/index.ts'
import type { AttackedViews } from '../metrics/index.ts'
import type { Population } from '../population/index.ts'
import { GridNodes, type Seed } from './grid-nodes.ts'
import { numberedColumns } from './numbered-columns.ts'

export interface GridOptions {
  readonly population: Population
  /** Whether nodes will start again, with what they kept on their disk. */
  readonly keepsDisks?: boolean
  readonly infiltration?: Infiltration | undefined
  /** Called with each node that starts, at each of its starts; it may mount more. */
  readonly onStart?: (index: number, discovery: Discovery, host: NodeHost) => void
}

/** Nodes that run what a daemon mounts: node 7 is the population's eighth machine. */
export class DiscoveryGrid extends GridNodes {
  /** What nodes refused, by protocol and reason. */
  readonly refusals = new Map<string, number>()
  readonly #options: GridOptions
  /** What one node has verified or worked out, all take from it: signatures and plans are the same for everyone. */
  readonly #shared = {
    checker: new DescriptorChecker({ countMax: CHECKED_COUNT_MAX }),
    layouts: new LayoutChecker(),
    expressions: new ExpressionCache(),
    plans: new PlanCache(),
    blocks: new Interning<Block>(),
    columns: numberedColumns(),
    slices: new Interning<Slice>(),
  }
  /** Not where some lie: what nodes of one commons tell each other passes no host. */
  readonly #commons: SamplingBatch | undefined
  readonly #attributes: Attributes[] = []
  readonly #addresses: (readonly string[])[] = []
  readonly #discoveries: (Discovery | undefined)[] = []
  #runtime: Runtime | undefined

  constructor(simulation: Simulation, options: GridOptions) {
    super(simulation)
    this.#options = options
    if (!options.infiltration)
      this.#commons = new SamplingBatch({ viewSize: SAMPLING_DEFAULTS.viewSize, nodesCountMax: NODES_COUNT_MAX })
    collectByHeapSize()
    fillNarrowHolesFirst()
  }

  get views(): AttackedViews {
    return {
      nodesCount: this.nodesCount,
      isUp: (index) => this.isUp(index),
      isAttacker: (index) => this.isAttacker(index),
      viewOf: (index) =>
        this.discoveryAt(index)
          .sampled()
          .map(({ peer }) => this.indexOf(peer)),
    }
  }

  isAttacker(index: number): boolean {
    return this.#options.infiltration?.isAttacker(index) ?? false
  }

  /** Those of the first node. */
  get runtime(): Runtime {
    return this.#runtime!
  }

  override add(): number {
    const index = super.add()
    if (this.nodesCount % TUNED_EVERY === 0) collectIntoHoles(HEAP_NODES_COUNT / this.upCount - 1)
    return index
  }

  /** What a life held in memory is gone with it. */
  override crash(index: number): void {
    super.crash(index)
    this.#discoveries[index] = undefined
  }

  attributesAt(index: number): Attributes {
    return (this.#attributes[index] ??= this.#options.population.machine(index).attributes)
  }

  /** Of a node that is up. */
  discoveryAt(index: number): Discovery {
    return this.#discoveries[index]!
  }

  protected override addressesOf(index: number): readonly string[] {
    return (this.#addresses[index] ??= [`/ip4/10.${index >> 16}.${(index >> 8) & 255}.${index & 255}/tcp/4001`])
  }

  protected override mount(index: number, host: NodeHost, drawSeeds: () => readonly Seed[]): void {
    const { population, keepsDisks = false, infiltration, onStart } = this.#options
    this.#runtime ??= host.runtime
    const kept = keepsDisks ? host.disk.read('discovery') : undefined
    const { name, attributes } = population.machine(index)
    const discovery = createDiscovery(
      {
        host: infiltration?.hostOf(index, host) ?? host,
        onAddress: () => {},
        ...(keepsDisks && { store: (value) => host.disk.write('discovery', value) }),
        onEvent: (event) => {
          if (event.type === 'refused') this.#noteRefusal(`${event.protocol}: ${event.reason}`)
        },
      },
      {
        name,
        addresses: this.addressesOf(index),
        attributes,
        seeds: kept === undefined ? drawSeeds() : [],
        kept,
        membership: DAEMON_PROBE_TIMEOUTS,
        ...this.#shared,
        ...(this.#commons && { batch: this.#commons }),
      },
    )
    this.#discoveries[index] = discovery
    infiltration?.learn(index, discovery.own())
    onStart?.(index, discovery, host)
  }

  #noteRefusal(reason: string): void {
    if (this.refusals.size < REASON_COUNT_MAX || this.refusals.has(reason))
      this.refusals.set(reason, (this.refusals.get(reason) ?? 0) + 1)
  }
}

/** Garbage may take the room of the nodes that a grid lacks of so many: a small one is seldom collected, and 100,000 that are established stay within 6 GB. */
const HEAP_NODES_COUNT = 110_000
/** Nodes that join until that is worked out anew. */
const TUNED_EVERY = 1_000
const CHECKED_COUNT_MAX = 1 << 20
/** Whoever ever joins counts. Room that is not used costs nothing. */
const NODES_COUNT_MAX = 1 << 19
/** Reasons that are told apart; more are not counted. */
const REASON_COUNT_MAX = 64
