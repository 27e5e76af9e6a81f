import type { Graph } from './graph.ts'

/**
 * Returns the sizes of the weakly connected components among the nodes that satisfy `isIn`, largest first. Uses
 * union-find with path halving (Tarjan and van Leeuwen, 1984). Links must join only such nodes.
 */
export function componentSizes({ nodesCount, offsets, targets }: Graph, isIn: (node: number) => boolean): number[] {
  const parents = new Uint32Array(nodesCount)
  const sizes = new Uint32Array(nodesCount).fill(1)
  let [count, degreeMax] = [0, 0]
  for (let node = 0; node < nodesCount; node++) {
    parents[node] = node
    if (isIn(node)) count++
    degreeMax = Math.max(degreeMax, offsets[node + 1]! - offsets[node]!)
  }
  // Take every node's first link, then its second, and so on. Two rounds usually connect a random graph.
  for (let place = 0; place < degreeMax && count > 1; place++)
    for (let node = 0; node < nodesCount && count > 1; node++) {
      const at = offsets[node]! + place
      if (at < offsets[node + 1]! && unite(parents, sizes, node, targets[at]!)) count--
    }
  const found: number[] = []
  for (let node = 0; node < nodesCount; node++) if (parents[node] === node && isIn(node)) found.push(sizes[node]!)
  return found.sort((one, other) => other - one)
}

/** Merges the components of two nodes, and returns whether they were separate. */
function unite(parents: Uint32Array, sizes: Uint32Array, one: number, other: number): boolean {
  let [root, child] = [find(parents, one), find(parents, other)]
  if (root === child) return false
  if (sizes[root]! < sizes[child]!) [root, child] = [child, root]
  parents[child] = root
  sizes[root]! += sizes[child]!
  return true
}

function find(parents: Uint32Array, from: number): number {
  let node = from
  while (parents[node] !== node) {
    parents[node] = parents[parents[node]!]!
    node = parents[node]!
  }
  return node
}
