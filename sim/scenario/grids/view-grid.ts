import { DescriptorChecker } from '../../../overlay/descriptor/index.ts'
import {
  Sampling,
  SamplingBatch,
  samplingWire,
  type SamplingEvent,
  type SamplingOptions,
} from '../../../overlay/sampling/index.ts'
import { collectEarly, inlineWholeEvents, ignoreEvents, type NodeHost, type Simulation } from '../../engine/index.ts'
import { ADDRESSES, BatchGraphReader, shortestDescriptor } from '../../grid/index.ts'
import type { Views } from '../../metrics/index.ts'
import { GridNodes, type Seed } from './grid-nodes.ts'

/** A growing grid that runs only peer sampling. A million nodes fit in one process. */
export class ViewGrid extends GridNodes {
  readonly #keepsDisks: boolean
  readonly #checker = new DescriptorChecker({ countMax: CHECKED_COUNT_MAX })
  readonly #batch: SamplingBatch
  readonly #graphReader = new BatchGraphReader()
  readonly #samplings: (Sampling | undefined)[] = []

  constructor(
    simulation: Simulation,
    options: { readonly keepsDisks: boolean; readonly sampling?: Partial<SamplingOptions> | undefined },
  ) {
    super(simulation)
    this.#keepsDisks = options.keepsDisks
    this.#batch = new SamplingBatch({ ...options.sampling, nodesCountMax: NODES_COUNT_MAX })
    inlineWholeEvents()
  }

  get views(): Views {
    return {
      nodesCount: this.nodesCount,
      isUp: (index) => this.isUp(index),
      viewOf: (index) => this.#samplings[index]!.view().map(({ peer }) => this.indexOf(peer)),
      // The batch numbers nodes in the order in which they start, as the grid does.
      graph: () => this.#graphReader.read(this.#batch, this),
      lentCountOf: (index) => this.#samplings[index]!.lentCount,
    }
  }

  override crash(index: number): void {
    super.crash(index)
    this.#samplings[index] = undefined
  }

  protected override addressesOf(): readonly string[] {
    return ADDRESSES
  }

  protected override mount(index: number, host: NodeHost, drawSeeds: () => readonly Seed[]): void {
    if (index === LARGE_NODES_COUNT) collectEarly()
    const kept = this.#keepsDisks ? host.disk.read('sampling') : undefined
    const { runtime } = host
    // Round the sequence number like the expiry, so that two starts in one millisecond produce the same descriptor.
    const own = shortestDescriptor(Math.round(runtime.wallMs), this.#checker, runtime)
    const sampling = new Sampling(
      { own, checker: this.#checker, batch: this.#batch },
      kept === undefined ? { seeds: drawSeeds() } : { reserve: kept },
    )
    this.#samplings[index] = sampling
    const store = (event: SamplingEvent): void => {
      if (event.type === 'reserve-changed') host.disk.write('sampling', sampling.snapshot())
    }
    host.mount(samplingWire, sampling, this.#keepsDisks ? store : ignoreEvents)
  }
}

/** From this size on, memory matters more than the time that frequent garbage collection takes. */
const LARGE_NODES_COUNT = 200_000
const CHECKED_COUNT_MAX = 1 << 20
/**
 * The capacity of the sampling batch. It exceeds the number of nodes ever added, even with churn. Unused capacity takes
 * no memory.
 */
const NODES_COUNT_MAX = 1 << 21
