import { describe, expect, test } from 'vitest'
import { peerKey, shuffle, type Attributes, type PeerId } from '../../../overlay/index.ts'
import { Grid } from './grid.ts'
import { SEED, sweep } from '../../support/seed.ts'

/** Small cells, so that a hundred nodes are as many to each other as a hundred thousand are to large ones. */
const SELECTION = {
  cellCountMax: 24,
  cellCountMin: 6,
  layoutSettleMs: 10_000,
  layoutRetireMs: 20_000,
  layoutRestMs: 30_000,
  sampleCountMin: 40,
}
const SETTLE_MS = 60_000
const SITES = ['lyon', 'lille', 'nancy', 'rennes']

const attributes = (index: number): Attributes => ({
  Cores: 2 ** (index % 6),
  Memory: (1 + ((index * 7919) % 64)) * 2 ** 30,
  Site: SITES[(index * 31) % 4]!,
})

async function settledGrid(seed: number, count = 160): Promise<Grid> {
  const grid = new Grid({ seed, count, attributes, discovery: { selection: SELECTION } })
  await grid.simulation.run(SETTLE_MS)
  return grid
}

/** Two cycles after ten have come back, and ten have joined that are alike, so that their cell splits. */
async function joinedGrid(seed: number): Promise<Grid> {
  const grid = await settledGrid(seed)
  const { simulation } = grid
  const restarted = simulation.ids.slice(20, 30)
  for (const id of restarted) simulation.crash(id)
  await simulation.run(20_000)
  for (const id of restarted) simulation.restart(id)
  for (let count = 0; count < 10; count++) grid.add({ Cores: 48, Memory: 2 ** 31, Site: 'lille' })
  await simulation.run(10_000)
  return grid
}

/** Some time after so many of its 160 nodes have gone at once. */
async function bereavedGrid(
  seed: number,
  { goneCount, sinceMs } = { goneCount: 80, sinceMs: SETTLE_MS },
): Promise<Grid> {
  const grid = await settledGrid(seed)
  const { simulation } = grid
  for (const id of shuffle([...simulation.ids], simulation.rng).slice(0, goneCount)) simulation.crash(id)
  await simulation.run(sinceMs)
  return grid
}

/** Who is found, and who is really there. */
async function compare(
  grid: Grid,
  where: string,
  matches: (attributes: Attributes) => boolean,
): Promise<{ found: PeerId[]; there: PeerId[] }> {
  const { simulation } = grid
  const asker = grid.up()[simulation.rng.below(grid.up().length)]!
  const { candidates } = await grid.ask(() => asker.find({ where, count: 1_000 }, { timeoutMs: 20_000 }))
  const there = simulation.upIds.filter((id) => matches(grid.at(id).own().attributes))
  return { found: candidates.map(({ id }) => id).sort(), there: [...there].sort() }
}

const QUERIES: readonly [string, (attributes: Attributes) => boolean][] = [
  ['Cores >= 16', ({ Cores }) => (Cores as number) >= 16],
  ['Cores == 32 && Site == "lyon"', ({ Cores, Site }) => Cores === 32 && Site === 'lyon'],
  ['Memory < 8GiB || Site == "rennes"', ({ Memory, Site }) => (Memory as number) < 8 * 2 ** 30 || Site === 'rennes'],
  ['Cores > 100', () => false],
]

async function expectAllFound(grid: Grid): Promise<void> {
  for (const [where, matches] of QUERIES) {
    const { found, there } = await compare(grid, where, matches)
    expect(found).toEqual(there)
  }
}

// With seed 519296986, the first contacts for one cell are all dead after half of the grid is lost.
describe.each([519296986, ...sweep([], [1, SEED])])('a grid of many cells (seed %i)', (seed) => {
  test('answers exactly, keeping a part of it at each node, by a layout that all came to', async () => {
    const grid = await settledGrid(seed)
    const states = grid.up().map((discovery) => discovery.selectionState)
    expect(new Set(states.map(({ layout }) => layout)).size).toBe(1)
    expect(states[0]!.epoch).toBeGreaterThanOrEqual(1)
    expect(states[0]!.groupings.flat()).toEqual(expect.arrayContaining(['cores', 'memory', 'site']))
    await expectAllFound(grid)
  })

  test('half of it gone at once, those who are left are found, and nobody else', async () => {
    await expectAllFound(await bereavedGrid(seed))
  })

  test('what a node says of itself is found by the new word and not by the old, in seconds', async () => {
    const grid = await settledGrid(seed)
    const { simulation } = grid
    const changed = simulation.ids[7]!
    grid.at(changed).update({ attributes: { Cores: 96, Memory: 2 ** 40, Site: 'lyon', 'gpu.driver': 550 } })
    await simulation.run(5_000)
    for (const where of ['Cores == 96', 'gpu.driver >= 550', 'Memory > 100GiB && Site == "lyon"']) {
      const { found } = await compare(grid, where, () => false)
      expect(found).toEqual([changed])
    }
    const { found, there } = await compare(grid, 'Cores == 2', ({ Cores }) => Cores === 2)
    expect(found).toEqual(there)
  })

  test('those who join are found in two cycles, and restarted ones again', async () => {
    const grid = await joinedGrid(seed)
    const joined = await compare(grid, 'Cores == 48', ({ Cores }) => Cores === 48)
    expect(joined.found).toEqual(joined.there)
    expect(joined.found.length).toBe(10)
    const { found, there } = await compare(grid, 'true', () => true)
    expect(found).toEqual(there)
  })
})

// Neighbours know more dead of a cell than living. With the second seed only answers that come second name who lives.
test.each([[25], [7]])('soon after most have gone, whoever asks finds all survivors (seed %i)', async (seed) => {
  const grid = await bereavedGrid(seed, { goneCount: 112, sinceMs: 30_000 })
  const asked = grid
    .up()
    .slice(0, 30)
    .map((asker, index) => ({ asker, query: QUERIES[2 * (index % 2)]! }))
  const answers = await grid.ask(() =>
    Promise.all(asked.map(({ asker, query: [where] }) => asker.find({ where, count: 1_000 }, { timeoutMs: 20_000 }))),
  )
  expect(answers.map(({ candidates }) => candidates.length)).toEqual(
    asked.map(({ query: [, matches] }) => grid.up().filter((one) => matches(one.own().attributes)).length),
  )
})

test('a first layout is used when it has had time to fill, and not before', async () => {
  const grid = new Grid({ seed: 1, count: 160, attributes, discovery: { selection: SELECTION } })
  const states = () => grid.up().map(({ selectionState }) => selectionState)
  await grid.simulation.until(() => states().every(({ layout }) => layout !== 0), SETTLE_MS)
  expect(states().filter(({ layout, isLayoutUsed }) => layout === 0 || isLayoutUsed)).toEqual([])
  await grid.simulation.run(2 * SELECTION.layoutSettleMs)
  expect(states().filter(({ isLayoutUsed }) => !isLayoutUsed)).toEqual([])
})

test('the half that did not hear what made its cell split does not go on answering for both', async () => {
  const { found, there } = await compare(await joinedGrid(3380529260), 'Cores == 48', ({ Cores }) => Cores === 48)
  expect(found).toEqual(there)
})

test('where a newcomer is alone in its cell, who has joined after it is told of it', async () => {
  const grid = await joinedGrid(1_014)
  for (let asked = 0; asked < 4; asked++) {
    const { found, there } = await compare(grid, 'Cores == 48', ({ Cores }) => Cores === 48)
    expect(found).toEqual(there)
  }
})

test('a search for some ends when it has them or has asked everyone, and never by waiting', async () => {
  const grid = await settledGrid(2)
  const { simulation } = grid
  const reasons = new Set<string>()
  for (let asked = 0; asked < 400; asked++) {
    const asker = grid.up()[simulation.rng.below(grid.up().length)]!
    const query = { where: `Memory >= ${asked % 60}GiB`, count: 10 + (asked % 30) }
    const { explanation } = await grid.ask(() => asker.find(query, { timeoutMs: 20_000 }))
    reasons.add(explanation.reason)
  }
  expect(reasons).toEqual(new Set(['enough', 'nobody-left']))
})

test('who joined half a second ago finds what there is, though it knows hardly anybody itself', async () => {
  const grid = await settledGrid(3)
  for (let joined = 0; joined < 5; joined++) {
    const asker = grid.at(grid.add({ Cores: 1 }))
    await grid.simulation.run(500)
    const query = { where: 'Cores >= 16', count: 1_000 }
    const { candidates } = await grid.ask(() => asker.find(query, { timeoutMs: 9_000 }))
    const there = grid.up().filter((discovery) => (discovery.own().attributes['Cores'] as number) >= 16)
    expect(candidates).toHaveLength(there.length)
  }
})

// Views still hold those who died before the halves were one. With the second seed some would take them for enough to split again.
test.each([[5], [38]])(
  'where half of a cell goes but for a few, those and the other half are one cell again, for all of them, and the dead stay out (seed %i)',
  async (seed) => {
    const grid = new Grid({ seed, count: 0, discovery: { selection: SELECTION } })
    const { simulation } = grid
    const halves: PeerId[][] = [[], []]
    while (halves.some(({ length }) => length < 14)) {
      const id = simulation.drawId()
      const half = halves[peerKey(id) < 0 ? 1 : 0]!
      if (half.length < 14) half.push(grid.add(undefined, id))
    }
    await simulation.run(SETTLE_MS)
    for (const discovery of grid.up()) expect(discovery.selectionState.nodeCount % 28).toBe(0)
    for (const id of halves[0]!.slice(4)) {
      simulation.crash(id)
      await simulation.run(20_000)
    }
    await simulation.run(SETTLE_MS)
    for (let passedMs = 0; passedMs < SETTLE_MS; passedMs += 1_000) {
      await simulation.run(1_000)
      for (const discovery of grid.up()) expect(discovery.selectionState.nodeCount).toBe(18)
    }
  },
)

test('groupings follow what people ask for: a label that they look for gets borders of its own, and all is found while they move', async () => {
  const grid = new Grid({
    seed: 4,
    count: 120,
    attributes: (index) => ({ ...attributes(index), 'rack.row': index % 40, bench: (index * 17) % 97 }),
    discovery: { selection: { ...SELECTION, groupingCount: 1, attributesPerGrouping: 2 } },
  })
  const { simulation } = grid
  await simulation.run(SETTLE_MS)
  const [before] = grid.up().map(({ selectionState }) => selectionState)
  expect(before!.groupings.flat()).not.toContain('bench')
  for (let asked = 0; asked < 180; asked++) {
    const from = asked % 60
    const { found, there } = await compare(
      grid,
      `bench >= ${from} && bench < ${from + 9}`,
      ({ bench }) => (bench as number) >= from && (bench as number) < from + 9,
    )
    expect(found).toEqual(there)
    await simulation.run(1_000)
  }
  for (const { selectionState } of grid.up()) {
    expect(selectionState.epoch).toBeGreaterThan(before!.epoch)
    expect(selectionState.groupings.flat()).toContain('bench')
  }
})
