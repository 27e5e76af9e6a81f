import type { Attributes } from '../../../overlay/attributes/index.ts'
import type { Simulation } from '../../engine/index.ts'
import type { Population } from '../../population/index.ts'
import type { FindRequest, Found } from '../../protocols/index.ts'
import { GridNodes } from './grid-nodes.ts'

/** The base timeout of a query, unless the protocol has its own. */
export const FIND_MS_MAX = 10_000

/** A grid that answers queries, with any discovery protocol. Node i is machine i of the population. */
export abstract class QueryGrid extends GridNodes {
  abstract readonly findMsMax: number
  /** The ids of the wires that carry queries and their answers. */
  abstract readonly queryWires: readonly string[]
  readonly #population: Population
  readonly #attributes: Attributes[] = []
  readonly #addresses: (readonly string[])[] = []

  constructor(simulation: Simulation, population: Population) {
    super(simulation)
    this.#population = population
  }

  /** Starts a query at a node, which must be up. */
  abstract find(index: number, query: FindRequest): Promise<Found>

  /** Returns the number of table entries of each live node, and of the server if there is one. */
  abstract storedCounts(): number[]

  isAttacker(_index: number): boolean {
    return false
  }

  attributesAt(index: number): Attributes {
    return (this.#attributes[index] ??= this.#population.machine(index).attributes)
  }

  protected override addressesOf(index: number): readonly string[] {
    return (this.#addresses[index] ??= [`/ip4/10.${index >> 16}.${(index >> 8) & 255}.${index & 255}/tcp/4001`])
  }
}
