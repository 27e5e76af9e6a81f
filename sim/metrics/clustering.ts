import type { Rng } from '../../overlay/env/index.ts'
import type { Graph } from './graph.ts'

/** The smallest sample of nodes. Triangles get rarer as a random graph grows; a 5% sample sees about 1,500 of them. */
const SAMPLE_COUNT_MIN = 2_000
const SAMPLE_SHARE = 0.05

/**
 * Returns the mean clustering coefficient (Watts and Strogatz, 1998) of the nodes with at least two neighbours. Large
 * graphs are sampled with replacement. `graph` must be undirected, with sorted neighbours.
 */
export function clustering(graph: Graph, rng: Rng): number {
  const { nodesCount, offsets } = graph
  const sampleCount = Math.max(SAMPLE_COUNT_MIN, SAMPLE_SHARE * nodesCount)
  const isSampled = nodesCount > sampleCount
  let sum = 0
  let count = 0
  for (let drawn = 0; drawn < Math.min(sampleCount, nodesCount); drawn++) {
    const node = isSampled ? rng.below(nodesCount) : drawn
    const degree = offsets[node + 1]! - offsets[node]!
    if (degree < 2) continue
    sum += (2 * linksAmongNeighbours(graph, node)) / (degree * (degree - 1))
    count++
  }
  return count === 0 ? 0 : sum / count
}

function linksAmongNeighbours({ offsets, targets }: Graph, node: number): number {
  const [start, end] = [offsets[node]!, offsets[node + 1]!]
  let links = 0
  for (let at = start; at < end; at++) {
    const neighbour = targets[at]!
    // Intersect the two sorted lists in one pass, counting each pair from its smaller end.
    let [own, its] = [at + 1, offsets[neighbour]!]
    const itsEnd = offsets[neighbour + 1]!
    while (own < end && its < itsEnd) {
      const difference = targets[own]! - targets[its]!
      if (difference === 0) links++
      if (difference <= 0) own++
      if (difference >= 0) its++
    }
  }
  return links
}
