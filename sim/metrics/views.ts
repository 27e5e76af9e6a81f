import type { Rng } from '../../overlay/env/index.ts'
import { clustering } from './clustering.ts'
import { componentSizes } from './components.ts'
import { graphOf, undirected, type Graph, type Views } from './graph.ts'
import { pathLength } from './path-length.ts'

/** Metrics of the live nodes' views that are cheap enough to compute every cycle. */
export interface ViewMetrics {
  /** The standard deviation of the in-degree. */
  readonly inDegreeSd: number
  /** Share of links to nodes that are down. */
  readonly deadLinkShare: number
  /** The number of weakly connected components. `outsideLargest` is the share of nodes outside the largest. */
  readonly components: number
  readonly outsideLargest: number
  /**
   * The share of honest nodes' links that lead to attackers. `eclipsed` counts honest nodes that know only attackers.
   */
  readonly attackerShare: number
  readonly eclipsed: number
  /** The number of links to peers that do not exist. */
  readonly unknownPeers: number
}

/** Expensive graph metrics, which are sampled in large grids. */
export interface ShapeMetrics {
  readonly clustering: number
  /** The clustering coefficient of a random graph with the same numbers of nodes and links. */
  readonly clusteringRandom: number
  readonly pathLength: number
}

export interface AttackedViews extends Views {
  readonly isAttacker?: (node: number) => boolean
}

/** Computes the cheap metrics. Pass `all` to reuse a graph already built from `views`. */
export function measureViews(views: AttackedViews, all = graphOf(views)): ViewMetrics {
  const inDegrees = new Uint32Array(views.nodesCount)
  let [upCount, deadCount, degreeSum] = [0, 0, 0]
  for (const target of all.targets) {
    inDegrees[target]!++
    if (!views.isUp(target)) deadCount++
  }
  for (let node = 0; node < views.nodesCount; node++)
    if (views.isUp(node)) {
      upCount++
      degreeSum += inDegrees[node]!
    }
  const meanDegree = upCount === 0 ? 0 : degreeSum / upCount
  let squares = 0
  for (let node = 0; node < views.nodesCount; node++)
    if (views.isUp(node)) squares += (inDegrees[node]! - meanDegree) ** 2
  const sizes = componentSizes(deadCount === 0 ? all : onlyUp(all, views), (node) => views.isUp(node))
  return {
    inDegreeSd: upCount === 0 ? 0 : Math.sqrt(squares / upCount),
    deadLinkShare: all.targets.length === 0 ? 0 : deadCount / all.targets.length,
    components: sizes.length,
    outsideLargest: upCount === 0 ? 0 : 1 - sizes[0]! / upCount,
    ...measureAttack(all, views),
    unknownPeers: all.unknownPeerCount,
  }
}

/**
 * Computes clustering and path length over links between live nodes, except links being handed over. Both sides of a
 * shuffle hold those while the reply is in flight. Their triangles would add 0.0003 to the clustering of any grid,
 * almost as much as a random graph of 100,000 nodes has.
 */
export function measureShape(views: Views, rng: Rng, all: Graph = graphOf(views)): ShapeMetrics {
  const { isUp, lentCountOf = () => 0 } = views
  const graph = undirected(all, (node, target, index) => isUp(target) && index >= lentCountOf(node))
  const upNodes: number[] = []
  for (let node = 0; node < views.nodesCount; node++) if (views.isUp(node)) upNodes.push(node)
  return {
    clustering: clustering(graph, rng),
    clusteringRandom: upNodes.length < 2 ? 0 : graph.targets.length / upNodes.length / (upNodes.length - 1),
    pathLength: pathLength(graph, upNodes, rng),
  }
}

function onlyUp({ nodesCount, offsets, targets }: Graph, { isUp }: Views): Graph {
  const kept = new Uint32Array(targets.length)
  const ends = new Uint32Array(nodesCount + 1)
  let count = 0
  for (let node = 0; node < nodesCount; node++) {
    for (let at = offsets[node]!; at < offsets[node + 1]!; at++) if (isUp(targets[at]!)) kept[count++] = targets[at]!
    ends[node + 1] = count
  }
  return { nodesCount, offsets: ends, targets: kept.subarray(0, count) }
}

function measureAttack(
  { nodesCount, offsets, targets }: Graph,
  views: AttackedViews,
): { readonly attackerShare: number; readonly eclipsed: number } {
  if (views.isAttacker === undefined) return { attackerShare: 0, eclipsed: 0 }
  let [honestLinks, attackerLinks, eclipsed] = [0, 0, 0]
  for (let node = 0; node < nodesCount; node++) {
    const [start, end] = [offsets[node]!, offsets[node + 1]!]
    if (start === end || views.isAttacker(node)) continue
    let count = 0
    for (let at = start; at < end; at++) if (views.isAttacker(targets[at]!)) count++
    honestLinks += end - start
    attackerLinks += count
    if (count === end - start) eclipsed++
  }
  return { attackerShare: honestLinks === 0 ? 0 : attackerLinks / honestLinks, eclipsed }
}
