import type { Rng } from '../../overlay/env/index.ts'
import { marginOf, meanInterval, type Sampled } from './confidence.ts'
import type { Graph } from './graph.ts'
import { mean } from './statistics.ts'

/** The smallest sample of nodes. Triangles get rarer as a random graph grows; a 5% sample sees about 1,500 of them. */
const SAMPLE_COUNT_MIN = 2_000
const SAMPLE_SHARE = 0.05

/**
 * Returns the mean clustering coefficient (Watts and Strogatz, 1998) of the nodes with at least two neighbours. Large
 * graphs are sampled with replacement. `graph` must be undirected.
 */
export function clustering(graph: Graph, rng: Rng): Sampled {
  const { nodesCount, offsets } = graph
  const sampleCount = Math.max(SAMPLE_COUNT_MIN, SAMPLE_SHARE * nodesCount)
  const isSampled = nodesCount > sampleCount
  const marks = new Uint8Array(nodesCount)
  const coefficients: number[] = []
  for (let drawn = 0; drawn < Math.min(sampleCount, nodesCount); drawn++) {
    const node = isSampled ? rng.below(nodesCount) : drawn
    const degree = offsets[node + 1]! - offsets[node]!
    if (degree >= 2) coefficients.push((2 * linksAmongNeighbours(graph, node, marks)) / (degree * (degree - 1)))
  }
  return { value: mean(coefficients), error: isSampled ? marginOf(meanInterval(coefficients)) : 0 }
}

/** Counts the links between a node's neighbours. `marks` is scratch space that is all zeros before and after. */
function linksAmongNeighbours({ offsets, targets }: Graph, node: number, marks: Uint8Array): number {
  const [start, end] = [offsets[node]!, offsets[node + 1]!]
  for (let at = start; at < end; at++) marks[targets[at]!] = 1
  let links = 0
  for (let at = start; at < end; at++) {
    const neighbour = targets[at]!
    marks[neighbour] = 0
    for (let its = offsets[neighbour]!, last = offsets[neighbour + 1]!; its < last; its++)
      links += marks[targets[its]!]!
  }
  return links
}
