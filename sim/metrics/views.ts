import type { Rng } from '../../overlay/env/index.ts'
import { clustering } from './clustering.ts'
import { componentSizes } from './components.ts'
import { graphOf, inDegreesOf, liveLinks, undirected, type Graph, type Views } from './graph.ts'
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
  /** The half-widths of the 95% confidence intervals, or 0 if a metric was not sampled. */
  readonly clusteringError: number
  readonly pathLengthError: number
}

export interface AttackedViews extends Views {
  readonly isAttacker?: (node: number) => boolean
}

/** Computes the cheap metrics. Pass `all` to reuse a graph already built from `views`. */
export function measureViews(views: AttackedViews, all = graphOf(views)): ViewMetrics {
  const up = upMarksOf(views)
  const inDegrees = inDegreesOf(all)
  let [upCount, degreeSum, squares] = [0, 0, 0]
  for (let node = 0; node < up.length; node++) {
    upCount += up[node]!
    degreeSum += up[node]! * inDegrees[node]!
  }
  const deadCount = all.targets.length - degreeSum
  const meanDegree = upCount === 0 ? 0 : degreeSum / upCount
  for (let node = 0; node < up.length; node++) if (up[node] === 1) squares += (inDegrees[node]! - meanDegree) ** 2
  const sizes = componentSizes(deadCount === 0 ? all : liveLinks(all, up), (node) => up[node] === 1)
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
  const graph = undirected(liveLinks(all, upMarksOf(views), views.lentCountOf))
  const upNodes: number[] = []
  for (let node = 0; node < views.nodesCount; node++) if (views.isUp(node)) upNodes.push(node)
  const [triangles, paths] = [clustering(graph, rng), pathLength(graph, upNodes, rng)]
  return {
    clustering: triangles.value,
    clusteringError: triangles.error,
    clusteringRandom: upNodes.length < 2 ? 0 : graph.targets.length / upNodes.length / (upNodes.length - 1),
    pathLength: paths.value,
    pathLengthError: paths.error,
  }
}

function upMarksOf({ nodesCount, isUp }: Views): Uint8Array {
  const up = new Uint8Array(nodesCount)
  for (let node = 0; node < nodesCount; node++) if (isUp(node)) up[node] = 1
  return up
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
