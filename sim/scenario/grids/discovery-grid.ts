import type { Attributes } from '../../../overlay/attributes/index.ts'
import { DescriptorChecker } from '../../../overlay/descriptor/index.ts'
import { createDiscovery, type GossipDiscovery } from '../../../overlay/discovery/index.ts'
import { Interning, type Runtime } from '../../../overlay/env/index.ts'
import type { Slice } from '../../../overlay/secure-sampling/index.ts'
import { ExpressionCache, liveWire } from '../../../overlay/live/index.ts'
import { LayoutChecker } from '../../../overlay/layout/index.ts'
import { SamplingBatch } from '../../../overlay/sampling/index.ts'
import { PlanCache, questionWire, type Block } from '../../../overlay/selection/index.ts'
import type { Infiltration } from '../../adversary/index.ts'
import {
  collectByHeapSize,
  collectIntoHoles,
  fillNarrowHolesFirst,
  type NodeHost,
  type Simulation,
} from '../../engine/index.ts'
import type { AttackedViews } from '../../metrics/index.ts'
import type { Population } from '../../population/index.ts'
import { type FindRequest, type Found, type Tuning, tuningFor } from '../../protocols/index.ts'
import type { Seed } from './grid-nodes.ts'
import { numberedColumns } from './numbered-columns.ts'
import { FIND_MS_MAX, QueryGrid } from './query-grid.ts'

export interface GridOptions {
  readonly population: Population
  /** Whether nodes persist their state, because they will restart. */
  readonly keepsDisks?: boolean
  /** Whether a restart draws seeds that it does not need, to use the same random numbers as other protocols. */
  readonly alwaysDrawsSeeds?: boolean
  readonly tuning?: Tuning | undefined
  readonly infiltration?: Infiltration | undefined
  /** Called at every start of a node. It may mount further protocols. */
  readonly onStart?: (index: number, discovery: GossipDiscovery, host: NodeHost) => void
}

/** A grid that runs the daemon's full discovery stack. Node i is machine i of the population. */
export class DiscoveryGrid extends QueryGrid {
  readonly findMsMax = FIND_MS_MAX
  readonly queryWires = [questionWire.id, liveWire.id]
  /** Counts rejected messages by protocol and reason. */
  readonly refusals = new Map<string, number>()
  readonly #tuning: Tuning
  readonly #options: GridOptions
  /** Caches shared by all nodes, because signature checks and query plans give the same result everywhere. */
  readonly #shared = {
    checker: new DescriptorChecker({ countMax: CHECKED_COUNT_MAX }),
    layouts: new LayoutChecker(),
    expressions: new ExpressionCache(),
    plans: new PlanCache(),
    blocks: new Interning<Block>(),
    columns: numberedColumns(),
    slices: new Interning<Slice>(),
  }
  /**
   * Batched peer sampling. It is off if there are attackers, because batched messages bypass the host that tampers with
   * them. It is also off if messages are checked: each node then has its own tables, as in a daemon.
   */
  readonly #batch: SamplingBatch | undefined
  readonly #discoveries: (GossipDiscovery | undefined)[] = []
  #runtime: Runtime | undefined

  constructor(simulation: Simulation, options: GridOptions) {
    super(simulation, options.population)
    this.#options = options
    this.#tuning = options.tuning ?? tuningFor()
    if (!options.infiltration && simulation.isPlain)
      this.#batch = new SamplingBatch({ ...this.#tuning.sampling, nodesCountMax: NODES_COUNT_MAX })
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

  override isAttacker(index: number): boolean {
    return this.#options.infiltration?.isAttacker(index) ?? false
  }

  override isCutOff(index: number): boolean {
    return this.#options.infiltration?.isCutOff(index) ?? false
  }

  /** Records that all nodes have been given tables, so that their seeds no longer matter. */
  noteAcquainted(): void {
    this.#options.infiltration?.noteSeeds(0, this.up)
  }

  /** The first node's runtime. */
  get runtime(): Runtime {
    return this.#runtime!
  }

  override add(): number {
    const index = super.add()
    if (this.nodesCount % TUNED_EVERY !== 0) return index
    this.#shared.blocks.reserve(this.upCount)
    this.#shared.slices.reserve(this.upCount)
    if (this.upCount >= COLLECTED_COUNT_MIN) collectIntoHoles(HEAP_NODES_COUNT / this.upCount - 1)
    return index
  }

  /** Crashes a node and frees its in-memory state. */
  override crash(index: number): void {
    super.crash(index)
    this.#discoveries[index] = undefined
  }

  override async find(index: number, { where, count, timeoutMs }: FindRequest): Promise<Found> {
    const { candidates } = await this.discoveryAt(index).find({ where, count }, { timeoutMs })
    return { peers: candidates.map(({ id }) => id) }
  }

  override isUpkeep(wireId: string): boolean {
    return !this.queryWires.includes(wireId)
  }

  protected override announce(index: number, attributes: Attributes): void {
    this.discoveryAt(index).update({ attributes })
  }

  override storedCounts(): number[] {
    return this.up.map((index) => this.discoveryAt(index).selectionState.descriptorCount)
  }

  /** Returns the discovery service of a node, which must be up. */
  discoveryAt(index: number): GossipDiscovery {
    return this.#discoveries[index]!
  }

  protected override mount(index: number, host: NodeHost, drawSeeds: () => readonly Seed[]): void {
    const { population, keepsDisks = false, infiltration, onStart } = this.#options
    this.#runtime ??= host.runtime
    const kept = keepsDisks ? host.disk.read('discovery') : undefined
    const { name, attributes } = population.machine(index)
    const seeds = kept === undefined || this.#options.alwaysDrawsSeeds ? drawSeeds() : []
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
        attributes: this.changes.length === 0 ? attributes : this.attributesAt(index),
        seeds: kept === undefined ? seeds : [],
        kept,
        ...this.#tuning,
        ...this.#shared,
        ...(this.#batch && { batch: this.#batch }),
      },
    )
    this.#discoveries[index] = discovery
    infiltration?.learn(index, discovery.own())
    if (kept === undefined)
      infiltration?.noteSeeds(
        index,
        seeds.map(({ peer }) => this.indexOf(peer)),
      )
    onStart?.(index, discovery, host)
  }

  #noteRefusal(reason: string): void {
    if (this.refusals.size < REASON_COUNT_MAX || this.refusals.has(reason))
      this.refusals.set(reason, (this.refusals.get(reason) ?? 0) + 1)
  }
}

/**
 * The heap budget, in nodes. Garbage may fill the unused part, so small grids rarely collect and 100,000 established
 * nodes stay within 6 GB.
 */
const HEAP_NODES_COUNT = 110_000
/** The garbage allowance is recomputed after this many joins. */
const TUNED_EVERY = 1_000
/** Smaller grids leave garbage collection to V8, which is faster but lets the heap grow further. */
const COLLECTED_COUNT_MIN = 3_000
const CHECKED_COUNT_MAX = 1 << 20
/** The limit on nodes ever added. Unused capacity takes no memory. */
const NODES_COUNT_MAX = 1 << 19
/** The limit on distinct rejection reasons. Further reasons are not counted. */
const REASON_COUNT_MAX = 64
