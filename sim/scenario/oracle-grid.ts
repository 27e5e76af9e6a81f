import type { Attributes } from '../../overlay/attributes/index.ts'
import type { NodeHost, Simulation } from '../engine/index.ts'
import { Oracle, type KnownNodes } from '../oracle/index.ts'
import type { Population } from '../population/index.ts'
import { GridNodes } from './grid-nodes.ts'

export interface OracleGridOptions {
  readonly population: Population
  /** How many there will be, about. */
  readonly nodesCount: number
  /** Called with each node that starts, at each of its starts, to mount what it runs. */
  readonly onStart: (index: number, nodes: KnownNodes, host: NodeHost) => void
}

/** Nodes that do not gossip, and hear of each other from an oracle. */
export class OracleGrid extends GridNodes {
  readonly #options: OracleGridOptions
  readonly #oracle: Oracle
  readonly #attributes: Attributes[] = []

  constructor(simulation: Simulation, options: OracleGridOptions) {
    super(simulation)
    this.#options = options
    this.#oracle = new Oracle(simulation, options.nodesCount)
  }

  attributesAt(index: number): Attributes {
    return (this.#attributes[index] ??= this.#options.population.machine(index).attributes)
  }

  protected override addressesOf(): readonly string[] {
    return []
  }

  protected override mount(index: number, host: NodeHost): void {
    this.#options.onStart(index, this.#oracle.mount(host, this.attributesAt(index)), host)
  }
}
