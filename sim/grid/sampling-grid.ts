import { DescriptorChecker, type Descriptor } from '../../overlay/descriptor/index.ts'
import type { PeerId } from '../../overlay/env/index.ts'
import {
  Sampling,
  SAMPLING_DEFAULTS,
  SamplingBatch,
  samplingWire,
  type SamplingOptions,
} from '../../overlay/sampling/index.ts'
import { Attacker, Collusion, type AttackName } from '../adversary/index.ts'
import { inlineWholeEvents, ignoreEvents, type NodeHost, type Simulation } from '../engine/index.ts'
import type { ViewGraph } from '../metrics/index.ts'
import { BatchGraphReader } from './batch-graph.ts'
import { shortestDescriptor } from './shortest-descriptor.ts'

export interface SamplingGridOptions {
  readonly nodesCount: number
  /** The share of nodes that attack, taken from the highest indexes. Default: 0. */
  readonly attackersShare?: number
  readonly attack?: AttackName
  readonly sampling?: Partial<SamplingOptions>
}

/**
 * A grid that runs only the daemon's peer sampling, with minimal descriptors. Every node starts with a random view, so
 * measurements show how the protocol changes a random graph.
 */
export class SamplingGrid {
  readonly nodesCount: number
  readonly cycleMs: number
  readonly collusion: Collusion | undefined
  readonly #simulation: Simulation
  readonly #honestCount: number
  readonly #options: SamplingOptions
  readonly #checker: DescriptorChecker
  readonly #batch: SamplingBatch
  /** The simulation's index of this grid's first node. The others follow it. */
  readonly #firstPlace: number
  readonly #descriptors: Descriptor[] = []
  readonly #graphReader = new BatchGraphReader()
  readonly #samplings: (Sampling | undefined)[] = []

  constructor(simulation: Simulation, options: SamplingGridOptions) {
    const { nodesCount, attackersShare = 0, attack = 'push' } = options
    inlineWholeEvents()
    this.#simulation = simulation
    this.nodesCount = nodesCount
    this.#honestCount = nodesCount - Math.round(nodesCount * attackersShare)
    // The grid starts established, so skip the fast start-up cycles.
    this.#options = { ...SAMPLING_DEFAULTS, firstCycleCount: 0, ...options.sampling }
    this.cycleMs = this.#options.cycleMs
    this.#checker = new DescriptorChecker({ countMax: nodesCount })
    this.#batch = new SamplingBatch({ ...this.#options, nodesCountMax: nodesCount })
    if (this.#honestCount < nodesCount) this.collusion = new Collusion({ attack, sampling: this.#options })
    this.#firstPlace = simulation.ids.length
    for (let index = 0; index < nodesCount; index++) simulation.addNode({ mount: (host) => this.#mount(index, host) })
    for (let index = 0; index < nodesCount; index++) this.#samplings[index]?.know(this.#firstView(index))
  }

  isAttacker(index: number): boolean {
    return index >= this.#honestCount
  }

  isUp(index: number): boolean {
    return this.#simulation.isUpAt(this.#firstPlace + index)
  }

  idAt(index: number): PeerId {
    return this.#simulation.ids[this.#firstPlace + index]!
  }

  /** Returns the indexes in a node's view. An attacker's view is empty. */
  viewOf(index: number): readonly number[] {
    return (this.#samplings[index]?.view() ?? []).map(({ peer }) => this.#simulation.indexOf(peer) - this.#firstPlace)
  }

  /** Returns the graph of all views. The grid must have no attackers, because the batch numbers them differently. */
  graph(): ViewGraph {
    return this.#graphReader.read(this.#batch, this)
  }

  crash(index: number): void {
    this.#simulation.crash(this.idAt(index))
  }

  #mount(index: number, host: NodeHost): void {
    const descriptor = shortestDescriptor(1, this.#checker, host.runtime)
    this.#descriptors[index] = descriptor
    const { collusion } = this
    if (this.isAttacker(index)) {
      host.mount(samplingWire, new Attacker({ own: descriptor, collusion: collusion! }), ignoreEvents)
      return
    }
    collusion?.learnVictim(descriptor)
    const dependencies = { own: descriptor, checker: this.#checker, batch: this.#batch }
    const sampling = new Sampling(dependencies)
    this.#samplings[index] = sampling
    host.mount(samplingWire, sampling, ignoreEvents)
  }

  #firstView(self: number): readonly Descriptor[] {
    const drawn = new Set<number>()
    const countMax = Math.min(this.#options.viewSize, this.nodesCount - 1)
    while (drawn.size < countMax) {
      const index = this.#simulation.rng.below(this.nodesCount)
      if (index !== self) drawn.add(index)
    }
    return Array.from(drawn, (index) => this.#descriptors[index]!)
  }
}
