import type { Attributes } from '../../overlay/attributes/index.ts'

/** The name and attributes of a machine that can join a simulated grid. */
export interface Machine {
  readonly name: string
  readonly attributes: Attributes
}

/** An unlimited supply of machines. Each depends only on the seed and its index. */
export interface Population {
  /** The value of `--population`. */
  readonly source: string
  /** The attributes that the machines may have, spelled as in descriptors. */
  readonly attributeNames: readonly string[]
  /** The attributes for which its file has cells that were read as numbers or booleans. */
  readonly nonTextNames?: readonly string[]
  /** The number of machines in its file. */
  readonly rowCount?: number
  /** The parts of its file that are probably mistakes, or that were left out or changed. */
  readonly warnings?: readonly string[]
  machine(index: number): Machine
}
