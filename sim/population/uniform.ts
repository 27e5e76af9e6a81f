import { drawsFor } from './draw.ts'
import type { Population } from './population.ts'

/** Generates machines with independent attributes a0, a1, ..., each uniform in [0, 1). */
export function uniformPopulation(dimensionCount: number, seed: number): Population {
  const attributeNames = Array.from({ length: dimensionCount }, (_, dimension) => `a${dimension}`)
  return {
    source: `uniform:${dimensionCount}`,
    attributeNames,
    machine(index) {
      const rng = drawsFor(seed, 'machine', index)
      return { name: `node${index}`, attributes: Object.fromEntries(attributeNames.map((name) => [name, rng.real()])) }
    },
  }
}

/**
 * The maximum number of generated attributes. It stays below a descriptor's attribute limit, leaving space for the
 * attributes that a node adds itself.
 */
export const DIMENSION_COUNT_MAX = 64
