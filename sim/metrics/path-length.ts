import type { Rng } from '../../overlay/env/index.ts'
import { marginOf, meanInterval, type Sampled } from './confidence.ts'
import type { Graph } from './graph.ts'
import { mean } from './statistics.ts'

/** The number of searches that run at once, one in each bit of a word. */
const WORD_BITS = 32
/** Graphs up to this size get two words of sources, and larger ones one. */
const SMALL_NODES_MAX = 10_000

/** The number of nodes that a search reached, and the sum of their distances. */
interface Reach {
  sum: number
  count: number
}

/**
 * Estimates the mean shortest path between connected nodes of an undirected graph, from a sample of sources. View
 * graphs are so regular that 32 sources give the mean to about 0.01.
 */
export function pathLength(graph: Graph, candidates: readonly number[], rng: Rng): Sampled {
  const length = candidates.length > SMALL_NODES_MAX ? WORD_BITS : 2 * WORD_BITS
  const isExact = candidates.length <= length
  const sources = isExact ? candidates : Array.from({ length }, () => candidates[rng.below(candidates.length)]!)
  const reaches: Reach[] = []
  for (let at = 0; at < sources.length; at += WORD_BITS)
    reaches.push(...search(graph, sources.slice(at, at + WORD_BITS)))
  const meanCount = mean(reaches.map(({ count }) => count))
  if (meanCount === 0) return { value: 0, error: 0 }
  const value = mean(reaches.map(({ sum }) => sum)) / meanCount
  // Sources in different components reach different numbers of nodes, so this is the error of a ratio estimator.
  const residuals = reaches.map(({ sum, count }) => (sum - value * count) / meanCount)
  return { value, error: isExact ? 0 : marginOf(meanInterval(residuals)) }
}

/** Searches breadth first from up to 32 sources, which share each pass over the links. */
function search(graph: Graph, sources: readonly number[]): Reach[] {
  const reaches = sources.map((): Reach => ({ sum: 0, count: 0 }))
  const seen = new Int32Array(graph.nodesCount)
  for (const [bit, source] of sources.entries()) seen[source]! |= 1 << bit
  let frontier: Int32Array = seen.slice()
  for (let distance = 1, unseenCount = sources.length * (graph.nodesCount - 1); unseenCount > 0; distance++) {
    frontier = spread(graph, frontier)
    const counts = keepUnseen(frontier, seen)
    if (counts.every((count) => count === 0)) break
    for (const [bit, reach] of reaches.entries()) {
      reach.count += counts[bit]!
      reach.sum += distance * counts[bit]!
      unseenCount -= counts[bit]!
    }
  }
  return reaches
}

/** Passes each node's bits to its neighbours. */
function spread({ nodesCount, offsets, targets }: Graph, frontier: Int32Array): Int32Array {
  const next = new Int32Array(nodesCount)
  for (let node = 0; node < nodesCount; node++) {
    const bits = frontier[node]!
    if (bits !== 0) for (let at = offsets[node]!, end = offsets[node + 1]!; at < end; at++) next[targets[at]!]! |= bits
  }
  return next
}

/** Reduces a frontier to its unseen bits, marks those as seen, and counts them by source. */
function keepUnseen(frontier: Int32Array, seen: Int32Array): Uint32Array {
  const counts = new Uint32Array(WORD_BITS)
  for (let node = 0; node < seen.length; node++) {
    let bits = (frontier[node]! &= ~seen[node]!)
    seen[node]! |= bits
    for (; bits !== 0; bits &= bits - 1) counts[31 - Math.clz32(bits & -bits)]!++
  }
  return counts
}
