import { describe, expect, test } from 'vitest'
import { peerKey, shuffle, type Attributes, type PeerId } from '../../../overlay/index.ts'
import { Grid } from './grid.ts'
import { SEED, sweep } from '../../support/seed.ts'
import { SLOW } from '../../support/long-test.ts'

/** Small cells, so that 100 nodes behave like a much larger grid with normal cells. */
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

/** Returns a grid two cycles after ten nodes restarted and ten identical nodes joined, splitting their cell. */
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

/** Returns a grid `sinceMs` after `goneCount` of its 160 nodes crashed simultaneously. */
async function gridAfterCrashes(
  seed: number,
  { goneCount, sinceMs } = { goneCount: 80, sinceMs: SETTLE_MS },
): Promise<Grid> {
  const grid = await settledGrid(seed)
  const { simulation } = grid
  for (const id of shuffle([...simulation.ids], simulation.rng).slice(0, goneCount)) simulation.crash(id)
  await simulation.run(sinceMs)
  return grid
}

/** Runs a query from a random node and returns the actual and the expected results. */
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
  test('converges on one layout and answers queries exactly', async () => {
    const grid = await settledGrid(seed)
    const states = grid.up().map((discovery) => discovery.selectionState)
    expect(new Set(states.map(({ layout }) => layout)).size).toBe(1)
    expect(states[0]!.epoch).toBeGreaterThanOrEqual(1)
    expect(states[0]!.groupings.flat()).toEqual(expect.arrayContaining(['cores', 'memory', 'site']))
    await expectAllFound(grid)
  })

  test('finds exactly the survivors after half of the nodes crash', SLOW, async () => {
    await expectAllFound(await gridAfterCrashes(seed))
  })

  test('finds a node by its new attributes, and not its old ones, within seconds', SLOW, async () => {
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

  test('finds new and restarted nodes within two cycles', SLOW, async () => {
    const grid = await joinedGrid(seed)
    const joined = await compare(grid, 'Cores == 48', ({ Cores }) => Cores === 48)
    expect(joined.found).toEqual(joined.there)
    expect(joined.found.length).toBe(10)
    const { found, there } = await compare(grid, 'true', () => true)
    expect(found).toEqual(there)
  })
})

// Most contacts for neighbouring cells are dead. With seed 7, no referral names a cell's only survivor. With seed 5,
// a responder has no contact left for a cell.
test.each([25, 7, 8, 5])('queries find all survivors soon after most nodes crash (seed %i)', SLOW, async (seed) => {
  const grid = await gridAfterCrashes(seed, { goneCount: 112, sinceMs: 30_000 })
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

test('the first layout is used only after its cells have had time to fill', SLOW, async () => {
  const grid = new Grid({ seed: 1, count: 160, attributes, discovery: { selection: SELECTION } })
  const states = () => grid.up().map(({ selectionState }) => selectionState)
  await grid.simulation.until(() => states().every(({ layout }) => layout !== 0), SETTLE_MS)
  expect(states().filter(({ layout, isLayoutUsed }) => layout === 0 || isLayoutUsed)).toEqual([])
  await grid.simulation.run(2 * SELECTION.layoutSettleMs)
  expect(states().filter(({ isLayoutUsed }) => !isLayoutUsed)).toEqual([])
})

test('a half that missed the cause of a cell split stops answering for the other half', SLOW, async () => {
  const { found, there } = await compare(await joinedGrid(3380529260), 'Cores == 48', ({ Cores }) => Cores === 48)
  expect(found).toEqual(there)
})

test('a new node that is alone in its cell is introduced to later arrivals', SLOW, async () => {
  const grid = await joinedGrid(1_014)
  for (let asked = 0; asked < 4; asked++) {
    const { found, there } = await compare(grid, 'Cores == 48', ({ Cores }) => Cores === 48)
    expect(found).toEqual(there)
  }
})

test('a search ends with enough results or no candidates left, never by timeout', SLOW, async () => {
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

test('a node gets complete results 500 ms after joining', SLOW, async () => {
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

// Views still contain nodes that died before the merge. With the second seed, counting them would cause a new split.
test.each([[5], [38]])(
  'a depleted cell merges with its sibling on all nodes, and dead nodes stay out (seed %i)',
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

test('a frequently queried label joins a grouping, and results stay complete during the change', SLOW, async () => {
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

test('a grid of a few cells answers exactly without a layout, and makes one when it has grown', SLOW, async () => {
  // As with the defaults, up to four home cells need no layout.
  const selection = { ...SELECTION, layoutCostRatio: SELECTION.cellCountMax / 4 }
  const grid = new Grid({ seed: 1, count: 56, attributes, discovery: { selection } })
  const layouts = () => new Set(grid.up().map(({ selectionState }) => selectionState.layout))
  await grid.simulation.run(2 * SETTLE_MS)
  expect(grid.up().every((node) => node.hasSeveralCells())).toBe(true)
  expect(layouts()).toEqual(new Set([0]))
  await expectAllFound(grid)
  while (grid.ids.length < 120) grid.add()
  await grid.simulation.run(SETTLE_MS)
  expect(layouts().size).toBe(1)
  expect(grid.up().every(({ selectionState }) => selectionState.isLayoutUsed)).toBe(true)
  await expectAllFound(grid)
})
