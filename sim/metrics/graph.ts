/**
 * A graph in compressed sparse row form: a node's neighbours are `targets` from `offsets[node]` to `offsets[node + 1]`.
 * A million nodes with views of 20 take 84 MB.
 */
export interface Graph {
  readonly nodesCount: number
  readonly offsets: Uint32Array
  readonly targets: Uint32Array
}

/** The views of a grid whose nodes are numbered from 0. */
export interface Views {
  readonly nodesCount: number
  readonly isUp: (node: number) => boolean
  /** Returns the nodes in a node's view. A negative index is a peer that does not exist. */
  readonly viewOf: (node: number) => readonly number[]
  /** Returns how many leading entries of a view are being handed over in a shuffle. */
  readonly lentCountOf?: (node: number) => number
}

/** Builds the graph of all live nodes' views, and counts the links to peers that do not exist. */
export function graphOf({ nodesCount, isUp, viewOf }: Views): Graph & { readonly unknownPeerCount: number } {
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

/** Selects links. `index` is the link's position in the source node's view. */
export type Counts = (node: number, target: number, index: number) => boolean

/** Returns the selected links as an undirected graph, with sorted neighbours and no duplicates. */
export function undirected({ nodesCount, offsets, targets }: Graph, counts: Counts = () => true): Graph {
  const forEachLink = (take: (node: number, target: number) => void): void => {
    for (let node = 0; node < nodesCount; node++)
      for (let at = offsets[node]!; at < offsets[node + 1]!; at++)
        if (counts(node, targets[at]!, at - offsets[node]!)) take(node, targets[at]!)
  }
  const starts = new Uint32Array(nodesCount + 1)
  forEachLink((node, target) => {
    starts[node + 1]!++
    starts[target + 1]!++
  })
  for (let node = 0; node < nodesCount; node++) starts[node + 1]! += starts[node]!
  const both = new Uint32Array(starts[nodesCount]!)
  const ends = starts.slice()
  // Store each link at both ends. The lists are sorted and deduplicated below.
  forEachLink((node, target) => {
    both[ends[node]!++] = target
    both[ends[target]!++] = node
  })
  const result = new Uint32Array(nodesCount + 1)
  let count = 0
  for (let node = 0; node < nodesCount; node++) {
    const own = both.subarray(starts[node], starts[node + 1]).sort()
    let before = -1
    for (const neighbour of own) {
      if (neighbour !== before) both[count++] = neighbour
      before = neighbour
    }
    result[node + 1] = count
  }
  return { nodesCount, offsets: result, targets: both.subarray(0, count) }
}

function grown(array: Uint32Array<ArrayBuffer>, countMin: number): Uint32Array<ArrayBuffer> {
  const larger = new Uint32Array(Math.max(countMin, array.length * 2))
  larger.set(array)
  return larger
}
