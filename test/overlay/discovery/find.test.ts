import { beforeAll, describe, expect, test } from 'vitest'
import type { Attributes, Candidate, FindOptions, FindResult, PeerId, Query } from '../../../overlay/index.ts'
import { uniformLatency } from '../../../sim/engine/index.ts'
import { Grid } from './grid.ts'

const LAN = uniformLatency({ minMs: 0.2, maxMs: 3 })
const FIND: FindOptions = { timeoutMs: 10_000 }

async function settled(options: ConstructorParameters<typeof Grid>[0]): Promise<Grid> {
  const grid = new Grid({ latency: LAN, ...options })
  expect(await grid.agreesWithin(60_000)).toBe(true)
  return grid
}

/** Runs a search and records the virtual time at which each candidate is reported. */
async function watched(
  grid: Grid,
  query: Query,
  options: FindOptions = FIND,
): Promise<{ reported: { candidate: Candidate; atMs: number }[]; result: FindResult; startMs: number }> {
  const reported: { candidate: Candidate; atMs: number }[] = []
  const startMs = grid.simulation.nowMs
  const onCandidate = (candidate: Candidate): void =>
    void reported.push({ candidate, atMs: grid.simulation.nowMs - startMs })
  const result = await grid.ask(() => grid.up()[0]!.find(query, { ...options, onCandidate }))
  return { reported, result, startMs }
}

describe('candidates', () => {
  test('are streamed as they reply, without waiting for unresponsive nodes', async () => {
    const grid = await settled({ count: 12 })
    for (const id of grid.ids.slice(8)) grid.simulation.pause(id, 'held')
    const { reported, result } = await watched(grid, { where: 'true', count: 12 }, { timeoutMs: 1_500 })
    expect(reported.length).toBe(8)
    for (const { atMs } of reported) expect(atMs).toBeLessThan(20)
    expect(result.candidates).toEqual(reported.map(({ candidate }) => candidate))
    expect(result.explanation).toMatchObject({ reason: 'deadline', complete: false, silentCount: 4 })
    expect(result.explanation.elapsedMs).toBeCloseTo(1_500, 0)
  })

  test("include the node's name and all its attributes", async () => {
    const grid = await settled({ count: 3 })
    grid.up()[2]!.offer('test', () => ({ FreeCores: 1 }))
    const { reported } = await watched(grid, { where: 'FreeCores == 1', count: 3 })
    expect(reported.map(({ candidate }) => candidate)).toEqual([
      { id: grid.ids[2], name: 'node2', attributes: { Cores: 6, FreeCores: 1 }, rank: 0 },
    ])
  })

  test('of a ranked query are reported at the end, best first', async () => {
    const grid = await settled({ count: 8 })
    const { reported, result } = await watched(grid, { where: 'true', rank: 'Cores', count: 4 })
    expect(reported.map(({ candidate }) => candidate.rank)).toEqual([7, 7, 6, 6])
    expect(result.candidates).toEqual(reported.map(({ candidate }) => candidate))
  })
})

describe('a search among named nodes', () => {
  test('contacts only those nodes', async () => {
    const grid = await settled({ count: 6 })
    const among = new Set<PeerId>([grid.ids[0]!, grid.ids[4]!])
    const { result } = await watched(grid, { where: 'true', count: 6 }, { ...FIND, among })
    expect(new Set(result.candidates.map(({ id }) => id))).toEqual(among)
    expect(result.explanation).toMatchObject({ askedCount: 2, complete: true })
  })

  test('returns nothing if the nodes are unknown', async () => {
    const grid = await settled({ count: 2 })
    const { result } = await watched(grid, { where: 'true', count: 6 }, { ...FIND, among: new Set(['nobody']) })
    expect(result).toMatchObject({ candidates: [], explanation: { reason: 'nobody-left', askedCount: 0 } })
  })
})

describe('an explanation', () => {
  test('shows that a small grid is searched without contacting other cells', async () => {
    const grid = await settled({ count: 9, attributes: (index) => ({ Cores: index < 3 ? 2 : 8 }) })
    await grid.simulation.run(15_000)
    const { result } = await watched(grid, { where: 'Cores >= 4', count: 20 })
    expect(result.explanation).toMatchObject({
      boxes: ['Cores >= 4'],
      grouping: [],
      cellCount: 1,
      contactCount: 0,
      roundTripCount: 0,
      heldCount: 9,
      consideredCount: 9,
      ruledOutCount: 3,
      askedCount: 6,
      confirmedCount: 6,
      complete: true,
      reason: 'nobody-left',
    })
  })
})

describe('a grid of many cells', () => {
  const NODE_COUNT = 150
  const attributes = (index: number): Attributes => ({ Cores: 1 + (index % 64), Os: index % 3 === 0 ? 'LINUX' : 'BSD' })

  /** A settled grid with about 20 nodes per cell. Tests that pause nodes must resume them. */
  let grid: Grid
  beforeAll(async () => {
    grid = new Grid({
      latency: LAN,
      count: NODE_COUNT,
      attributes,
      discovery: { selection: { cellCountMax: 32, cellCountMin: 8, layoutSettleMs: 10_000 } },
    })
    await grid.simulation.run(180_000)
  })
  /** Pauses all nodes except the querying one while `act` runs. */
  async function whileHeld(act: () => Promise<void>): Promise<void> {
    for (const id of grid.ids.slice(1)) grid.simulation.pause(id, 'held')
    await act()
    for (const id of grid.ids.slice(1)) grid.simulation.resume(id)
  }

  test('streams all matches and reports which cells were searched', async () => {
    const expected = grid.ids.filter((_, index) => 1 + (index % 64) >= 48 && index % 3 === 0)
    const { reported, result } = await watched(grid, { where: 'Cores >= 48 && Os == "linux"', count: NODE_COUNT })
    expect(new Set(result.candidates.map(({ id }) => id))).toEqual(new Set(expected))
    expect(reported.length).toBe(expected.length)
    expect(reported[0]!.atMs).toBeLessThan(reported.at(-1)!.atMs)
    const { explanation } = result
    expect(explanation).toMatchObject({ reason: 'nobody-left', complete: true, failedCount: 0 })
    expect(explanation.contactCount).toBeGreaterThan(0)
    expect(explanation.cellCount).toBeGreaterThan(1)
    expect(explanation.roundTripCount).toBeGreaterThan(0)
    expect(explanation.heldCount).toBeLessThan(NODE_COUNT)
  })

  test('finds a newly added label on a node in another cell', async () => {
    grid.simulation.act(0, () => grid.up()[120]!.update({ attributes: { ...attributes(120), colour: 'teal' } }))
    await grid.simulation.run(3_000)
    const { result } = await watched(grid, { where: 'colour == "teal"', count: 5 })
    expect(result.candidates.map(({ id }) => id)).toEqual([grid.ids[120]])
    expect(result.explanation).toMatchObject({ complete: true, reason: 'nobody-left' })
  })

  test('meets its deadline when other cells do not respond', () =>
    whileHeld(async () => {
      const { result } = await watched(grid, { where: 'Cores >= 48', count: NODE_COUNT }, { timeoutMs: 1_100 })
      expect(result.explanation.reason).toBe('deadline')
      expect(result.explanation.elapsedMs).toBeCloseTo(1_100, 0)
    }))

  test('stops promptly when aborted', () =>
    whileHeld(async () => {
      const abort = new AbortController()
      grid.simulation.act(150, () => abort.abort())
      const startMs = grid.simulation.nowMs
      const search = watched(grid, { where: 'true', count: NODE_COUNT }, { ...FIND, signal: abort.signal })
      await expect(search).rejects.toMatchObject({ code: 'CANCELLED' })
      expect(grid.simulation.nowMs - startMs).toBeLessThan(200)
    }))
})

test("continuous searches stay within the peers' rate limits", async () => {
  const grid = await settled({ count: 3 })
  const searcher = async (): Promise<number[]> => {
    const counts: number[] = []
    while (counts.length < 50)
      counts.push((await grid.up()[0]!.find({ where: 'true', count: 3 }, FIND)).candidates.length)
    return counts
  }
  const counts = await grid.ask(() => Promise.all(Array.from({ length: 16 }, searcher)))
  expect(new Set(counts.flat())).toEqual(new Set([3]))
})
