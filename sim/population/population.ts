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
  /** The cells of its file that are probably mistakes. */
  readonly warnings?: readonly string[]
  machine(index: number): Machine
}
