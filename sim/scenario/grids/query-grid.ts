import { type Attributes, checkAttributes } from '../../../overlay/attributes/index.ts'
import { deepFreeze, type Simulation } from '../../engine/index.ts'
import type { Population } from '../../population/index.ts'
import type { FindRequest, Found } from '../../protocols/index.ts'
import { GridNodes } from './grid-nodes.ts'

/** The base timeout of a query, unless the protocol has its own. */
export const FIND_MS_MAX = 10_000

/** A change of a machine's attributes. */
export interface AttributeChange {
  readonly index: number
  readonly atMs: number
  readonly before: Attributes
}

/** A grid that answers queries, with any discovery protocol. Node i is machine i of the population. */
export abstract class QueryGrid extends GridNodes {
  abstract readonly findMsMax: number
  /** The ids of the wires that carry queries and their answers. */
  abstract readonly queryWires: readonly string[]
  /** All changes of attributes, oldest first. */
  readonly changes: AttributeChange[] = []
  readonly #population: Population
  readonly #attributes: Attributes[] = []
  readonly #addresses: (readonly string[])[] = []

  constructor(simulation: Simulation, population: Population) {
    super(simulation)
    this.#population = population
  }

  /** Starts a query at a node, which must be up. */
  abstract find(index: number, query: FindRequest): Promise<Found>

  /** Returns whether a wire's messages are upkeep even if a query prompts them, such as a probe of a silent node. */
  abstract isUpkeep(wireId: string): boolean

  /** Passes new attributes to the protocol on a node that is up. */
  protected abstract announce(index: number, attributes: Attributes): void

  /** Returns the number of table entries of each live node, and of the server if there is one. */
  abstract storedCounts(): number[]

  isAttacker(_index: number): boolean {
    return false
  }

  /** Returns whether a node is honest, but has had no way to meet the other honest nodes. */
  isCutOff(_index: number): boolean {
    return false
  }

  /** Returns the truth against which results are checked. Protocols get the same object, so it is frozen. */
  attributesAt(index: number): Attributes {
    return (this.#attributes[index] ??= deepFreeze(this.#population.machine(index).attributes))
  }

  /** Replaces a machine's attributes. It keeps them when it restarts. */
  setAttributes(index: number, attributes: Attributes): void {
    const checked = deepFreeze(checkAttributes(attributes))
    this.changes.push({ index, atMs: this.simulation.nowMs, before: this.attributesAt(index) })
    this.#attributes[index] = checked
    if (this.isUp(index)) this.announce(index, checked)
  }

  protected override addressesOf(index: number): readonly string[] {
    return (this.#addresses[index] ??= [`/ip4/10.${index >> 16}.${(index >> 8) & 255}.${index & 255}/tcp/4001`])
  }
}
