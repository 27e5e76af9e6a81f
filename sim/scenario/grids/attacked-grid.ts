import { DescriptorChecker } from '../../../overlay/descriptor/index.ts'
import { createDiscovery, type GossipDiscovery, type DiscoveryOptions } from '../../../overlay/discovery/index.ts'
import { Infiltration, type AttackName } from '../../adversary/index.ts'
import type { NodeHost, Simulation } from '../../engine/index.ts'
import type { AttackedViews } from '../../metrics/index.ts'
import { GridNodes, type Seed } from './grid-nodes.ts'

export interface AttackedGridOptions {
  readonly attackersShare: number
  readonly attack: AttackName
  readonly keepsDisks?: boolean
  readonly discovery?: Pick<DiscoveryOptions, 'sampling' | 'membership' | 'selection' | 'secureSampling'>
}

/**
 * A grid that runs the daemon's discovery, in which a fixed share of all joining nodes is hostile. Machines have no
 * attributes, so there are only home cells.
 */
export class AttackedGrid extends GridNodes {
  /** Counts the messages that honest nodes rejected, by protocol and reason. */
  readonly refusals = new Map<string, number>()
  readonly #options: AttackedGridOptions
  readonly #checker = new DescriptorChecker({ countMax: CHECKED_COUNT_MAX })
  readonly #infiltration: Infiltration
  readonly #discoveries: (GossipDiscovery | undefined)[] = []

  constructor(simulation: Simulation, options: AttackedGridOptions) {
    super(simulation)
    this.#options = options
    this.#infiltration = new Infiltration({ share: options.attackersShare, attack: options.attack })
  }

  isAttacker(index: number): boolean {
    return this.#infiltration.isAttacker(index)
  }

  /** The samples that each node offers to its other protocols. */
  get views(): AttackedViews {
    return this.#viewsBy((discovery) => discovery.sampled())
  }

  /** The views of plain peer sampling. */
  get shuffledViews(): AttackedViews {
    return this.#viewsBy((discovery) => discovery.shuffled())
  }

  /** Returns the discovery service of a node, which must be up. */
  discoveryAt(index: number): GossipDiscovery {
    return this.#discoveries[index]!
  }

  override crash(index: number): void {
    super.crash(index)
    this.#discoveries[index] = undefined
  }

  protected override addressesOf(): readonly string[] {
    return ADDRESSES
  }

  protected override mount(index: number, host: NodeHost, drawSeeds: () => readonly Seed[]): void {
    const { keepsDisks = false, discovery: options } = this.#options
    const isAttacker = this.isAttacker(index)
    const kept = host.disk.read('discovery')
    const discovery = createDiscovery(
      {
        host: this.#infiltration.hostOf(index, host),
        onAddress: () => {},
        ...(keepsDisks && { store: (value) => host.disk.write('discovery', value) }),
        onEvent: (event) => {
          if (event.type === 'refused' && !isAttacker) this.#noteRefusal(`${event.protocol}: ${event.reason}`)
        },
      },
      {
        name: '',
        addresses: ADDRESSES,
        attributes: {},
        seeds: kept === undefined ? this.#throughAuthority(drawSeeds()) : [],
        kept,
        checker: this.#checker,
        ...options,
        selection: { ...options?.selection, sampleCountMin: Number.MAX_SAFE_INTEGER },
      },
    )
    this.#discoveries[index] = discovery
    this.#infiltration.learn(index, discovery.own())
  }

  /** Makes the first node one of the seeds, because every machine joins through the authority. That node is honest. */
  #throughAuthority(drawn: readonly Seed[]): readonly Seed[] {
    if (this.nodesCount === 1) return []
    return [{ peer: this.idAt(0), addresses: ADDRESSES }, ...drawn.slice(1)]
  }

  #viewsBy(viewOf: (discovery: GossipDiscovery) => readonly { readonly peer: string }[]): AttackedViews {
    return {
      nodesCount: this.nodesCount,
      isUp: (index) => this.isUp(index),
      isAttacker: (index) => this.isAttacker(index),
      viewOf: (index) =>
        this.isAttacker(index) ? [] : viewOf(this.discoveryAt(index)).map(({ peer }) => this.indexOf(peer)),
    }
  }

  #noteRefusal(reason: string): void {
    this.refusals.set(reason, (this.refusals.get(reason) ?? 0) + 1)
  }
}

/** A placeholder, because simulated nodes never dial. */
const ADDRESSES = ['/ip4/10.0.0.1/tcp/4001']
const CHECKED_COUNT_MAX = 1 << 20
