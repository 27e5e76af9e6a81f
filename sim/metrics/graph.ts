/**
 * A graph in compressed sparse row form: a node's neighbours are `targets` from `offsets[node]` to `offsets[node + 1]`.
 * A million nodes with views of 20 take 84 MB.
 */
export interface Graph {
  readonly nodesCount: number
  readonly offsets: Uint32Array
  readonly targets: Uint32Array
}

export interface ViewGraph extends Graph {
  readonly unknownPeerCount: number
}

/** The views of a grid whose nodes are numbered from 0. */
export interface Views {
  readonly nodesCount: number
  readonly isUp: (node: number) => boolean
  /** Returns the nodes in a node's view. A negative index is a peer that does not exist. */
  readonly viewOf: (node: number) => readonly number[]
  /** Builds the graph faster than `viewOf` allows. */
  readonly graph?: () => ViewGraph
  /** Returns how many leading entries of a view are being handed over in a shuffle. */
  readonly lentCountOf?: (node: number) => number
}

/** Builds the graph of all live nodes' views, and counts the links to peers that do not exist. */
export function graphOf({ nodesCount, isUp, viewOf, graph }: Views): ViewGraph {
  if (graph !== undefined) return graph()
  const offsets = new Uint32Array(nodesCount + 1)
  let targets = new Uint32Array(Math.max(16, nodesCount * 24))
  let count = 0
  let unknownPeerCount = 0
  for (let node = 0; node < nodesCount; node++) {
    if (isUp(node)) {
      const view = viewOf(node)
      if (count + view.length > targets.length) targets = grown(targets, count + view.length)
      for (const target of view)
        if (target < 0) unknownPeerCount++
        else if (target !== node) targets[count++] = target
    }
    offsets[node + 1] = count
  }
  return { nodesCount, offsets, targets: targets.subarray(0, count), unknownPeerCount }
}

/** Returns the links to the nodes that are marked in `up`, without each node's first `skipCountOf(node)` links. */
export function liveLinks(
  { nodesCount, offsets, targets }: Graph,
  up: Uint8Array,
  skipCountOf?: (node: number) => number,
): Graph {
  const kept = new Uint32Array(targets.length)
  const ends = new Uint32Array(nodesCount + 1)
  let count = 0
  for (let node = 0; node < nodesCount; node++) {
    if (up[node] === 1)
      for (let at = offsets[node]! + (skipCountOf?.(node) ?? 0), end = offsets[node + 1]!; at < end; at++)
        if (up[targets[at]!] === 1) kept[count++] = targets[at]!
    ends[node + 1] = count
  }
  return { nodesCount, offsets: ends, targets: kept.subarray(0, count) }
}

/** Returns the number of links that lead to each node. */
export function inDegreesOf({ nodesCount, targets }: Graph): Uint32Array {
  const degrees = new Uint32Array(nodesCount)
  for (let at = 0; at < targets.length; at++) degrees[targets[at]!]!++
  return degrees
}

/** Returns a graph with each link stored once at both of its ends. */
export function undirected(graph: Graph): Graph {
  const { nodesCount, offsets, targets } = graph
  const inDegrees = inDegreesOf(graph)
  const starts = new Uint32Array(nodesCount + 1)
  for (let node = 0; node < nodesCount; node++)
    starts[node + 1] = starts[node]! + inDegrees[node]! + offsets[node + 1]! - offsets[node]!
  const both = new Uint32Array(starts[nodesCount]!)
  const ends = starts.slice()
  for (let node = 0; node < nodesCount; node++)
    for (let at = offsets[node]!, end = offsets[node + 1]!; at < end; at++) {
      both[ends[node]!++] = targets[at]!
      both[ends[targets[at]!]!++] = node
    }
  return deduplicate({ nodesCount, offsets: starts, targets: both })
}

/** Removes repeated links. It overwrites the given graph's targets. */
function deduplicate({ nodesCount, offsets, targets }: Graph): Graph {
  const ends = new Uint32Array(nodesCount + 1)
  const lastSource = new Int32Array(nodesCount).fill(-1)
  let count = 0
  for (let node = 0; node < nodesCount; node++) {
    for (let at = offsets[node]!, end = offsets[node + 1]!; at < end; at++) {
      const target = targets[at]!
      if (lastSource[target] !== node) targets[count++] = target
      lastSource[target] = node
    }
    ends[node + 1] = count
  }
  return { nodesCount, offsets: ends, targets: targets.subarray(0, count) }
}

function grown(array: Uint32Array<ArrayBuffer>, countMin: number): Uint32Array<ArrayBuffer> {
  const larger = new Uint32Array(Math.max(countMin, array.length * 2))
  larger.set(array)
  return larger
}
