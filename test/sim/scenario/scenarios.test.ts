// @module-tag slow
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import * as codec from '../../../node/codec/index.ts'
import { play, type PlayOptions, type Report } from '../../../sim/play.ts'
import { playJobs } from '../../../sim/scenario/jobs/jobs.ts'
import { SCENARIOS, type ScenarioContext } from '../../../sim/scenario/index.ts'
import { settingsInForce, type GivenSettings } from '../../../sim/settings.ts'
import { casePath } from '../cases.ts'
import { longTest } from '../../support/long-test.ts'
import { searchSeeds } from '../../support/planted-bugs.ts'
import { NEEDS_CASES } from '../../support/cases.ts'

const [machines, queries, log] = [
  'machines/grid5000-2026.csv',
  'machines/range-queries-2026.jsonl',
  'workload/FIT-jaros2.swf',
].map(casePath)

async function run(
  name: string,
  nodesCount: number,
  given: GivenSettings = {},
  { seed = 1, codecMode = 'plain' }: Partial<Pick<PlayOptions, 'seed' | 'codecMode'>> = {},
): Promise<Report> {
  return await play(SCENARIOS.get(name)!, { nodesCount, seed, codecMode, given, progress: () => {} })
}

test('overlay: nodes agree after joining, losing half and regaining it, and a query finds all matches', async () => {
  const { sections } = await run('overlay', 24, {}, { seed: 3, codecMode: 'strict' })
  expect(sections['overlay']).toMatchObject({
    joinAgreement: 1,
    killedCount: 12,
    lossAgreement: 1,
    returnAgreement: 1,
    recall: 1,
    wrongCount: 0,
    refusedCount: 0,
  })
})

test('sampling: views resemble a random graph, and the report has every metric', async () => {
  const { sections } = await run('sampling', 300, { cycles: '6' })
  const figures = sections['sampling']! as Record<string, number>
  expect(figures).toMatchObject({ deadLinkShare: 0, components: 1, outsideLargest: 0, attackerShare: 0, eclipsed: 0 })
  expect(figures['inDegreeSd']).toBeLessThan(4.5)
  expect(figures['clustering']! / figures['clusteringRandom']!).toBeLessThan(1.1)
  expect(figures['pathLength']).toBeGreaterThan(1)
  expect(sections['sampling']!['series']).toMatchObject({ cycle: [1, 2, 3, 4, 5, 6], components: [1, 1, 1, 1, 1, 1] })
})

test('massacre: the survivors stay connected and drop dead links', async () => {
  const { sections } = await run('massacre', 200, { cycles: '25', kill: '0.5@2' })
  expect(sections['massacre']).toMatchObject({ killedCount: 100, connectedAfterCycles: 1 })
  expect(sections['sampling']).toMatchObject({ components: 1, outsideLargest: 0 })
  const { deadLinkShare } = sections['sampling']!['series'] as Record<string, number[]>
  expect(deadLinkShare![0]).toBe(0)
  expect(deadLinkShare![1]).toBeGreaterThan(0.1)
  expect(deadLinkShare!.at(-1)).toBeLessThan(0.01)
})

longTest('selection: attackers reduce recall slightly but cause no wrong results', async () => {
  const given = { cycles: '2', share: '0.1', want: 'all', queries: '40', start: 'established' }
  const { selection, sampling } = (await run('selection', 1_200, { ...given, attackers: '0.1' })).sections
  expect(selection).toMatchObject({ wrong: 0 })
  expect(selection!['recallSettled']).toBeGreaterThan(0.98)
  expect(sampling!['attackerShare']).toBeCloseTo(0.1, 1)
})

test.each(['partition', 'swizzle', 'flash-crowd'])('%s: can be combined with churn and kills', async (name) => {
  const { sections } = await run(name, 40, { cycles: '44', churn: '0.01', kill: '0.2@3', queries: '20' })
  expect(sections['sampling']).toMatchObject({ components: 1 })
  expect(sections['membership']!['detections']).toBeGreaterThan(0)
})

test('membership: detects all failures without false positives', async () => {
  const { sections } = await run('membership', 30, { cycles: '8', kill: '0.1@2' })
  const { detections, detectMs, falsePositives, bytesPerNodePerSecond } = sections['membership']! as {
    detections: number
    detectMs: { p50: number; p99: number }
    falsePositives: number
    bytesPerNodePerSecond: number
  }
  expect(detections).toBe(3 * 27)
  expect(falsePositives).toBe(0)
  expect(detectMs.p50).toBeGreaterThan(0)
  expect(detectMs.p99).toBeLessThan(20_000)
  expect(bytesPerNodePerSecond).toBeGreaterThan(0)
})

test('selection: a small grid answers locally with full recall', async () => {
  const { sections } = await run('selection', 40, { cycles: '4', queries: '20', share: '0.1', want: 'all' })
  expect(sections['selection']).toMatchObject({
    queries: 20,
    recall: 1,
    recallSettled: 1,
    satisfied: 1,
    wrong: 0,
    roundTrips: { p99: 0 },
  })
})

// With the default cells, a node knows the half of the grid that is its home cell. Smaller ones make groupings worthwhile.
test.each([
  ['roost', 0.45, 0.65],
  ['roost:cellSize=256', 0.75, 1.25],
])('selection: an established grid has full recall with %s', async (protocol, knownShareMin, knownShareMax) => {
  const given = { cycles: '1', queries: '40', share: '0.05', want: 'all', start: 'established', protocol }
  const { sections } = await run('selection', 600, given)
  const { contacts, stateDescriptors } = sections['selection'] as unknown as Record<string, Record<string, number>>
  expect(sections['selection']).toMatchObject({ queries: 40, recall: 1, satisfied: 1, wrong: 0 })
  expect(stateDescriptors!['p50']).toBeGreaterThan(600 * knownShareMin)
  expect(stateDescriptors!['p50']).toBeLessThan(600 * knownShareMax)
  expect(contacts!['mean']).toBeGreaterThan(1)
  expect(contacts!['mean']).toBeLessThan(protocol === 'roost' ? 3 : 8)
})

test('churn: recall stays high while 10% of the nodes are replaced per cycle', async () => {
  const { sections } = await run('churn', 40, { cycles: '6', churn: '0.1', queries: '30', share: '0.2' })
  const { recallSettled, wrong, queries, askersLost } = sections['selection']! as Record<string, number>
  expect(wrong).toBe(0)
  expect(queries! + askersLost!).toBe(30)
  expect(recallSettled).toBeGreaterThan(0.95)
  expect(sections['membership']!['detections']).toBeGreaterThan(100)
})

test('selection: the grid stays connected and answers queries after losing half of its nodes', async () => {
  const given = { cycles: '24', kill: '0.5@2', queries: '48', share: '0.3', want: 'all' }
  const { selection, sampling } = (await run('selection', 40, given)).sections
  const series = selection!['series'] as Record<string, number[]>
  expect(sampling).toMatchObject({ components: 1 })
  expect(series['up']!.at(-1)).toBe(20)
  expect(series['recall']!.slice(-3)).toEqual([1, 1, 1])
  expect(series['stateDescriptorsMax']!.at(-1)).toBeLessThan(series['stateDescriptorsMax']![0]!)
})

test('churn: nodes follow a trace', async () => {
  const trace = join(mkdtempSync(join(tmpdir(), 'roost-trace-')), 'sessions.csv')
  onTestFinished(() => rmSync(dirname(trace), { recursive: true }))
  writeFileSync(trace, 'node,start_s,end_s\na,0,99\nb,0,7\nb,17,99\nc,12,99\n')
  const { sections } = await run('churn', 30, { cycles: '4', churn: trace, queries: '8', share: '0.3' })
  expect(sections['selection']!['series']).toMatchObject({ up: [20, 10, 20, 30] })
})

test('runs real queries on a real inventory, and replays a real job log', NEEDS_CASES, async () => {
  const { selection } = (await run('selection', 60, { cycles: '2', population: machines!, queries: queries! })).sections
  expect(selection).toMatchObject({ satisfied: 1, wrong: 0 })
  const given = { cycles: '4', workload: log!, discovery: 'oracle' }
  const { jobs, fcfs, easy } = (await run('jobs', 20, given)).sections
  expect(jobs!['submitted']).toBeGreaterThan(0)
  for (const section of [jobs, fcfs, easy])
    expect(section).toMatchObject({ ran: jobs!['submitted'], fairness: expect.any(Number) })
})

test('attack: attackers get no more than their share of the views', async () => {
  const { attack } = (await run('attack', 100, { cycles: '6' })).sections
  expect(attack).toMatchObject({ attack: 'push', eclipsedMax: 0 })
  expect(attack!['attackerShareMax']).toBeGreaterThan(0.05)
  expect(attack!['attackerShareMax']).toBeLessThan(0.12)
})

test('partition: the halves find each other again', async () => {
  const { sections } = await run('partition', 24, { cycles: '50', queries: '40', share: '0.3' })
  expect(sections['sampling']).toMatchObject({ components: 1 })
  expect(sections['partition']!['foundCycle']).toBeTypeOf('number')
})

test('flash-crowd: queries find all nodes that joined at once', async () => {
  const { sections } = await run('flash-crowd', 60, { cycles: '22', queries: '30', share: '0.2' })
  expect(sections['flash-crowd']).toMatchObject({ firstCount: 3, crowdCount: 57 })
  expect(sections['flash-crowd']!['foundCycle']).toBeTypeOf('number')
})

test('swizzle: the grid is connected after all links return', async () => {
  const { sections } = await run('swizzle', 18, { cycles: '44', queries: '30', share: '0.3' })
  expect(sections['swizzle']).toMatchObject({ stoppedCount: 6, healedCycle: 22 })
  expect(sections['sampling']).toMatchObject({ components: 1 })
})

test('jobs: every job runs once and finishes under faults', async () => {
  const given = { cycles: '10', workload: '120', faults: '0.1' }
  const { sections } = await run('jobs', 10, given)
  const { crashes, powerCuts, waitMs, utilisation } = sections['jobs']! as Record<string, number> & {
    waitMs: { mean: number }
  }
  expect(sections['jobs']).toMatchObject({ submitted: 120, ran: 120 })
  expect(crashes! + powerCuts!).toBeGreaterThan(2)
  expect(waitMs.mean).toBeGreaterThan(0)
  expect(utilisation).toBeGreaterThan(0.3)
  expect(sections['easy']!['ran']).toBe(120)
  const calm = (await run('jobs', 10, { ...given, faults: '0', start: 'established' })).sections['jobs']!
  expect(calm).toMatchObject({ ran: 120, crashes: 0 })
})

test('jobs: most finish with oracle discovery while controllers crash and nodes leave', async () => {
  const given = { cycles: '12', workload: '60', faults: '0.05', churn: '0.02', discovery: 'oracle' }
  const { sections, settings } = await run('jobs', 40, given, { seed: 1 })
  const figures = sections['jobs']! as Record<string, number>
  expect(figures['ran']).toBeGreaterThan(50)
  expect(figures['departures']).toBeGreaterThanOrEqual(9)
  for (const name of ['takeovers', 'clockJumps', 'isolations', 'partitions']) expect(figures[name]).toBeGreaterThan(0)
  expect(settings).not.toHaveProperty('start')
  await expect(run('jobs', 40, { ...given, start: 'grown' })).rejects.toMatchObject({ code: 'USAGE' })
})

test('jobs: reports the jobs that churn loses, apart from the check that brings machines back', async () => {
  const given = { cycles: '8', workload: '20', faults: '0', churn: '0.2', discovery: 'oracle' }
  const { sections } = await run('jobs', 8, given)
  const { ran, lost, stranded, unaccepted } = sections['jobs'] as Record<string, number>
  expect(ran).toBeLessThan(15)
  expect(ran! + lost! + stranded! + unaccepted!).toBe(20)
  expect(sections['healing']!['revived']).toBeGreaterThan(0)
})

test.each([
  ['attempts of a job never overlap', { ignoresLeases: true }],
  ['no core is used twice', { earlyExits: true }],
])('jobs: the invariant "%s" catches the bug %o', async (invariant, bugs) => {
  const planted = { ...SCENARIOS.get('jobs')!, play: (context: ScenarioContext) => playJobs(context, bugs) }
  const given = { cycles: '12', workload: '20', faults: '0.02', discovery: 'oracle' }
  const playSeed = (seed: number): Promise<Report> =>
    play(planted, { nodesCount: 20, seed, codecMode: 'plain', given, progress: () => {} })
  // With some seeds, another invariant catches the bug first.
  const ignores = ({ message }: Error): boolean => !message.includes(invariant)
  await expect(searchSeeds(playSeed, { last: 60, ignores })).rejects.toThrow(invariant)
})

test('omits the settings of generated queries if queries come from a file', () => {
  const { selection } = Object.fromEntries(SCENARIOS)
  expect(settingsInForce(selection!, { want: '5' })).toMatchObject({ constrain: '3', share: '0.0125', want: '5' })
  expect(settingsInForce(selection!, { queries: 'some.jsonl' })).not.toHaveProperty('constrain')
})

describe('a run is a function of its seed', () => {
  const SMALL: readonly (readonly [name: string, nodes: number, given: GivenSettings])[] = [
    ['sampling', 60, { cycles: '2', churn: '0.05' }],
    ['churn', 16, { cycles: '2', queries: '5', share: '0.3', churn: '0.1' }],
    ['churn', 16, { cycles: '2', queries: '5', share: '0.3', churn: 'skype06', latency: 'coordinates:80' }],
  ]

  test.each(SMALL)('%s with %s nodes, %o', async (name, nodes, given) => {
    const [one, again, other] = [
      await run(name, nodes, given),
      await run(name, nodes, given),
      await run(name, nodes, given, { seed: 2 }),
    ]
    expect(again.traceHash).toBe(one.traceHash)
    expect(again.sections).toEqual(one.sections)
    expect(other.traceHash).not.toBe(one.traceHash)
  })

  test('and gives the same metrics through the codec', async () => {
    const given = { cycles: '2', queries: '5', share: '0.3' }
    const [plain, bytes] = [await run('selection', 16, given), await run('selection', 16, given, { codecMode: codec })]
    for (const name of ['recall', 'satisfied', 'wrong', 'contacts', 'findMs', 'stateDescriptors'])
      expect(bytes.sections['selection']![name]).toEqual(plain.sections['selection']![name])
  })
})

longTest('sampling: in-degrees even out soon after the grid grows 20-fold', async () => {
  const { sections } = await run('sampling', 10_000, { cycles: '15' })
  const { inDegreeSd, clustering, clusteringRandom } = sections['sampling'] as Record<string, number>
  expect(inDegreeSd).toBeLessThan(4.5)
  expect(clustering! / clusteringRandom!).toBeLessThan(1.1)
})

longTest('massacre: isolated survivors rejoin after 90% of the nodes fail', async () => {
  const { sections } = await run('massacre', 20_000, { cycles: '30', kill: '0.9@10' })
  expect(sections['sampling']!['outsideLargest']).toBeLessThan(0.001)
})
