// @module-tag slow
import { describe, expect, test } from 'vitest'
import { type Scenario, simulate, type SimulateOptions, startDiscovery } from '../../../sim/library.ts'
import { syntheticPopulation } from '../../../sim/population/index.ts'
import { CellSpace } from '../../../sim/protocols/xtreemos/cell-space.ts'
import { generateQueries } from '../../../sim/queries/index.ts'
import type { summariseQueries } from '../../../sim/scenario/measurements/query-runner.ts'
import { selection } from '../../../sim/scenario/overlay/selection.ts'

const SMALL = { nodes: 60, cycles: 3, queries: 20, share: 0.2, population: 'uniform:3' }

async function measure(options: SimulateOptions): Promise<ReturnType<typeof summariseQueries>> {
  const { sections } = await simulate('selection', { ...SMALL, ...options })
  return sections['selection'] as ReturnType<typeof summariseQueries>
}

describe.each(['xtreemos', 'random-walk', 'central', 'full'])('%s', (protocol) => {
  test('finds the matches, and asks fewer nodes if it needs only some', async () => {
    const all = await measure({ protocol, want: 'all' })
    const some = await measure({ protocol, want: 2 })
    expect(all.recall).toBeGreaterThanOrEqual(protocol === 'random-walk' ? 0.98 : 1)
    expect(some.satisfied).toBe(1)
    expect(some.contactsWithChecks.mean).toBeLessThan(all.contactsWithChecks.mean / 2)
  })

  test('works on skewed machines under churn and message loss', async () => {
    const { recallSettled } = await measure({ protocol, want: 'all', population: 'synthetic', churn: 0.05, loss: 0.01 })
    expect(recallSettled).toBeGreaterThan(0.9)
  })

  test('answers although a handshake takes longer than a reply may', async () => {
    const { satisfied } = await measure({ protocol, nodes: 30, want: 2, connections: 'tcp', latency: 'constant:200' })
    expect(satisfied).toBe(1)
  })

  test('loses results in a partition and recovers', async () => {
    const { sections } = await simulate('partition', { ...SMALL, nodes: 16, cycles: 40, protocol })
    expect(sections['selection']!['recall']).toBeLessThan(1)
    expect(sections['partition']!['foundCycle']).toEqual(expect.any(Number))
  })

  test('gives the same results if messages are frozen, so nodes share no state through them', async () => {
    const options = { ...SMALL, nodes: 10, protocol, latency: 'coordinates:50' }
    expect((await simulate('churn', { ...options, strict: true })).sections).toEqual(
      (await simulate('churn', options)).sections,
    )
  })
})

test('roost has the same cost and query results with and without --strict', async () => {
  const options = { nodes: 50, seed: 3, cycles: 6, share: 0.2, protocol: 'roost:cellSize=8' }
  const [plain, strict] = [await simulate('churn', options), await simulate('churn', { ...options, strict: true })]
  expect(strict.sections['cost']).toEqual(plain.sections['cost'])
  expect(strict.sections['selection']!['findMs']).toEqual(plain.sections['selection']!['findMs'])
})

test('xtreemos visits few nodes beyond the matches of a one-dimensional range', async () => {
  const { contacts, recall } = await measure({
    protocol: 'xtreemos',
    population: 'uniform:1',
    constrain: 1,
    want: 'all',
  })
  expect(recall).toBe(1)
  expect(contacts.mean).toBeLessThan(SMALL.nodes * SMALL.share + 3)
})

test("xtreemos never prunes a match's cell, and prunes most others", () => {
  const population = syntheticPopulation(1)
  const sample = Array.from({ length: 100 }, (_, index) => population.machine(index).attributes)
  const queries = generateQueries({
    population,
    nodesCount: 100,
    seed: 1,
    queriesCount: 20,
    constrainCount: 2,
    share: 0.1,
    want: 1,
  })
  const space = new CellSpace({ sample: sample.slice(0, 50), queries: queries.map(({ where }) => where) }, 3)
  for (const { where, isMatch } of queries) {
    for (const match of sample.filter(isMatch))
      expect(sample.every((origin) => space.overlaps(where, match, space.slotBetween(origin, match)))).toBe(true)
    expect(sample.filter((machine) => space.overlaps(where, machine, space.ownSlot)).length).toBeLessThan(60)
  }
})

test("the central index counts its server's state and traffic", async () => {
  const { sections } = await simulate('selection', { ...SMALL, protocol: 'central:heartbeatMs=1000' })
  // A heartbeat has 16 bytes.
  expect(sections['cost']!['upkeepBytesPerNodePerSecond']).toBe(16)
  expect(sections['cost']!['busiestNodeBytesPerSecond']).toBeGreaterThan(16 * SMALL.nodes)
  expect(sections['selection']!['stateDescriptors']).toEqual({ p50: 1, max: SMALL.nodes })
})

test('full membership converges on the live nodes despite heavy loss', async () => {
  const options = { nodes: 60, queries: 1, protocol: 'full', cycles: 12, loss: 0.1, kill: '0.2@1' }
  const counts: number[][] = []
  const play: Scenario['play'] = async (context) => {
    const run = await startDiscovery(context)
    counts.push(run.grid.storedCounts())
    await run.play()
    counts.push(run.grid.storedCounts())
    return {}
  }
  await simulate({ ...selection, play }, options)
  expect(counts).toEqual([Array(60).fill(60), Array(48).fill(48)])
})

test('full membership sends little more than each record twice: to all nodes, and in the table of each new one', async () => {
  const options = { nodes: 200, cycles: 10, queries: 1, protocol: 'full' }
  const upkeepAt = async (churn: number): Promise<number> =>
    (await simulate('churn', { ...options, churn })).sections['cost']!['upkeepBytesPerNodePerSecond'] as number
  const [recordBytes, joinsPerSecond] = [407, 2]
  const ratio = (await upkeepAt(0.05)) / (2 * recordBytes * joinsPerSecond)
  expect(ratio).toBeGreaterThan(0.9)
  expect(ratio).toBeLessThan(1.3)
  expect(await upkeepAt(0)).toBeLessThan(50)
})

test.each([
  [{ protocol: 'xtremos' }, 'unknown protocol "xtremos"', 'did you mean xtreemos?'],
  [{ protocol: 'central:beat=1' }, 'no parameter "beat"', 'central:heartbeatMs=5000'],
  [{ protocol: 'roost:walkers=1' }, 'no parameter "walkers"', 'roost:cellSize=512'],
  [{ protocol: 'random-walk:view=8:walkers=1.5' }, '"1.5" is not a whole number from 1 to 1000', 'walkers=16'],
  [{ protocol: 'central', attackers: 0.1 }, '--attackers applies only to roost', 'help'],
  [{ protocol: 'central', start: 'established' }, '--start established applies only to roost', 'help'],
])('refuses %o', async (options, message, hint) => {
  await expect(measure(options)).rejects.toMatchObject({
    code: 'USAGE',
    message: expect.stringContaining(message),
    hint: expect.stringContaining(hint),
  })
})
