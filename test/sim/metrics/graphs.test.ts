import { describe, expect, test } from 'vitest'
import { drawsFor } from '../../../sim/population/index.ts'
import {
  clustering,
  componentSizes,
  criticalT,
  graphOf,
  meanInterval,
  measureShape,
  measureViews,
  pathLength,
  quantile,
  undirected,
  variation,
  type Graph,
} from '../../../sim/metrics/index.ts'

const rng = drawsFor(1, 'story')

function viewsOf(
  views: readonly (readonly number[])[],
  down: readonly number[] = [],
): {
  nodesCount: number
  isUp: (node: number) => boolean
  viewOf: (node: number) => readonly number[]
} {
  return { nodesCount: views.length, isUp: (node) => !down.includes(node), viewOf: (node) => views[node]! }
}

function graph(views: readonly (readonly number[])[]): Graph {
  return undirected(graphOf(viewsOf(views)))
}

/** Returns a ring in which each node links to the next `reach` nodes. */
function ring(count: number, reach: number): number[][] {
  return Array.from({ length: count }, (_, node) =>
    Array.from({ length: reach }, (_each, step) => (node + step + 1) % count),
  )
}

describe('known graphs', () => {
  test('a complete graph is one clique at distance one', () => {
    const complete = graph(ring(6, 5))
    expect(clustering(complete, rng).value).toBe(1)
    expect(pathLength(complete, [0, 1, 2, 3, 4, 5], rng).value).toBe(1)
    expect(componentSizes(complete, () => true)).toEqual([6])
  })

  test('a ring has no triangles, and a mean path of a quarter of its length', () => {
    const circle = graph(ring(101, 1))
    expect(clustering(circle, rng).value).toBe(0)
    // Each distance from 1 to 50 occurs twice.
    expect(pathLength(circle, [...Array.from({ length: 101 }).keys()], rng).value).toBe(25.5)
  })

  test('a ring with links to the next two nodes has a clustering of 0.5', () => {
    // Watts and Strogatz: 3(k - 2) / 4(k - 1) with k = 4 neighbours.
    expect(clustering(graph(ring(50, 2)), rng).value).toBe(0.5)
  })

  test('a star has no triangles and a mean path of almost 2', () => {
    const star = graph([[], [0], [0], [0], [0]])
    expect(clustering(star, rng).value).toBe(0)
    expect(pathLength(star, [0, 1, 2, 3, 4], rng).value).toBeCloseTo((4 * 1 + 4 * (1 + 3 * 2)) / 20)
  })

  test('duplicate and reverse links count once', () => {
    const { targets } = graph([[1, 1], [0], []])
    expect([...targets]).toEqual([1, 0])
  })

  test('component sizes are listed largest first', () => {
    expect(componentSizes(graph([[1], [], [3], [4], [], []]), () => true)).toEqual([3, 2, 1])
  })
})

describe('views of a grid', () => {
  test('dead links are counted but do not connect nodes', () => {
    // Nodes 0 and 1 are linked only through node 2, which is down.
    const figures = measureViews(viewsOf([[2], [2], [0, 1]], [2]))
    expect(figures).toMatchObject({ deadLinkShare: 1, components: 2, outsideLargest: 0.5 })
  })

  test('the in-degree deviation is 0 only if all in-degrees are equal', () => {
    expect(measureViews(viewsOf(ring(20, 4))).inDegreeSd).toBe(0)
    expect(measureViews(viewsOf([[1], [0], [0], [0]])).inDegreeSd).toBeCloseTo(Math.sqrt(1.5))
  })

  test('attackers are counted only in honest views', () => {
    const views = viewsOf([[1, 2], [3], [3, 0], [0]])
    expect(measureViews({ ...views, isAttacker: (node) => node === 3 })).toMatchObject({
      attackerShare: 2 / 5,
      eclipsed: 1,
    })
  })

  test('unknown peers are counted separately from links', () => {
    expect(measureViews(viewsOf([[1, -1], [0]]))).toMatchObject({ deadLinkShare: 0, components: 1, unknownPeers: 1 })
  })

  test('an empty grid has zero metrics', () => {
    expect(measureViews(viewsOf([]))).toMatchObject({ components: 0, outsideLargest: 0 })
    expect(measureShape(viewsOf([[]], [0]), rng)).toEqual({
      clustering: 0,
      clusteringRandom: 0,
      pathLength: 0,
      clusteringError: 0,
      pathLengthError: 0,
    })
  })

  test('a link that is being handed over makes no triangle', () => {
    const views = viewsOf([[2], [0, 2], []])
    expect(measureShape(views, rng).clustering).toBe(1)
    expect(measureShape({ ...views, lentCountOf: (node) => (node === 0 ? 1 : 0) }, rng).clustering).toBe(0)
  })

  test('random views have the clustering and short paths of a random graph', () => {
    const count = 3_000
    const draws = drawsFor(7, 'story')
    const views = Array.from({ length: count }, () => Array.from({ length: 20 }, () => draws.below(count)))
    const shape = measureShape(viewsOf(views), rng)
    expect(shape.clustering / shape.clusteringRandom).toBeCloseTo(1, 1)
    expect(shape.pathLength).toBeGreaterThan(2)
    expect(shape.pathLength).toBeLessThan(3)
  })
})

test('the errors of sampled metrics cover the true values about 95% of the time', () => {
  // Half of the nodes are in triangles, and half in squares.
  const next = (node: number, size: number): number => node - (node % size) + ((node + 1) % size)
  const nodes = Array.from({ length: 2_400 }, (_, node) => node)
  const shapes = graph(nodes.map((node) => [next(node, node < 1_200 ? 3 : 4)]))
  const draws = drawsFor(3, 'story')
  for (const [truth, measure] of [
    [0.5, () => clustering(shapes, draws)],
    [(2 + 4) / (2 + 3), () => pathLength(shapes, nodes, draws)],
  ] as const) {
    const covering = Array.from({ length: 300 }, measure).filter(({ value, error }) => Math.abs(value - truth) <= error)
    expect(Math.abs(covering.length / 300 - 0.95)).toBeLessThan(0.04)
  }
})

describe('statistics', () => {
  test.each([
    [1, 12.706],
    [2, 4.303],
    [4, 2.776],
    [9, 2.262],
    [30, 2.042],
    [10_000, 1.96],
  ])('the critical t for %d degrees of freedom is %d', (degrees, value) =>
    expect(criticalT(degrees)).toBeCloseTo(value, 3),
  )

  test('a confidence interval uses the sample deviation, and needs two values', () => {
    expect(meanInterval([1, 2, 3, 4, 5])).toMatchObject({
      mean: 3,
      low: expect.closeTo(1.037, 3),
      high: expect.closeTo(4.963, 3),
    })
    expect(meanInterval([0.1, 0.1, 0.1])).toEqual({ n: 3, mean: 0.1, sd: 0, low: 0.1, high: 0.1 })
    expect(meanInterval([7])).toEqual({ n: 1, mean: 7, sd: null, low: null, high: null })
  })

  test('a quantile is the value of the nearest rank', () => {
    const values = [5, 1, 4, 2, 3]
    expect([0, 0.2, 0.5, 0.99, 1].map((share) => quantile(values, share))).toEqual([1, 1, 3, 5, 5])
    expect(quantile([], 0.5)).toBe(0)
  })

  test('variation is deviation over mean', () => {
    expect(variation([1, 3])).toBe(0.5)
    expect(variation([0, 0])).toBe(0)
  })
})
