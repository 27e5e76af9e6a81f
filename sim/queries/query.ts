import type { Attributes } from '../../overlay/attributes/index.ts'

/** A simulated user's query, with its ground truth. */
export interface SimulatedQuery {
  readonly where: string
  /** The number of nodes wanted, or `WANT_ALL`. */
  readonly count: number
  /** Reports whether a node should match, independently of the protocols. */
  isMatch(attributes: Attributes): boolean
}

/** A count that asks for every matching node. */
export const WANT_ALL = 1_000_000
