import type { Attributes } from '../../../overlay/attributes/index.ts'
import type { NodeHost, Simulation } from '../../engine/index.ts'
import { Oracle, type KnownNodes } from '../../oracle/index.ts'
import type { Population } from '../../population/index.ts'
import { GridNodes } from './grid-nodes.ts'

export interface OracleGridOptions {
  readonly population: Population
  /** The approximate final number of nodes. */
  readonly nodesCount: number
  /** Mounts a node's protocols at every start. */
  readonly onStart: (index: number, nodes: KnownNodes, host: NodeHost) => void
}

/** A grid whose nodes learn about each other from an oracle instead of gossip. */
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
