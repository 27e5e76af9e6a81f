// @module-tag slow
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Neighbours } from '../../../sim/files/neighbours.ts'
import { outlineOf, textOf, valuesOf, type Values } from '../../../sim/report/index.ts'
import { SECTIONS } from '../../../sim/report/labels/lookup.ts'
import { SCENARIOS } from '../../../sim/scenario/index.ts'
import { simulate, type SimulateOptions } from '../../../sim/simulate.ts'
import { Repair } from '../../../xfs/protocol/index.ts'

const QUERIES = { nodes: 30, cycles: 6, queries: 12, share: 0.3, churn: 0.02, protocol: 'roost' }
const MEMBERS = { nodes: 20, cycles: 10, kill: '0.2@2' }
const JOBS = { nodes: 8, cycles: 6, workload: 40, faults: 0, discovery: 'oracle' }
const SURVIVAL = { nodes: 6, cycles: 24, workload: 24, runtime: '30s', discovery: 'oracle' }

/** A scenario, an easy run, what makes it hard, and the measures that must then rise or fall. */
const PAIRS: [string, SimulateOptions, SimulateOptions, { rise?: string[]; fall?: string[] }][] = [
  [
    'churn',
    QUERIES,
    { protocol: 'roost:cellSize=8', loss: 0.6 },
    {
      fall: ['selection.satisfied', 'selection.recallSettled'],
      rise: [
        'selection.contacts.mean',
        'selection.contactsWithChecks.mean',
        'selection.findMs.p50',
        'selection.stateDescriptors.p50',
        'selection.stateDescriptors.max',
        'cost.sentBytesPerNodePerSecond',
        'cost.busiestNodeBytesPerSecond',
        'membership.falsePositives',
      ],
    },
  ],
  [
    'churn',
    { ...QUERIES, protocol: 'full', uplink: '10Mbit' },
    { uplink: '16kbit', buffer: '1kB' },
    { rise: ['uplink.delayMs.p99', 'uplink.droppedShare'] },
  ],
  ['membership', MEMBERS, { loss: 0.5 }, { rise: ['membership.detectMs.p50', 'membership.bytesPerNodePerSecond'] }],
  [
    'overlay',
    { nodes: 10 },
    { loss: 0.65 },
    { rise: ['overlay.joinMs', 'overlay.detectMs', 'overlay.returnMs'], fall: ['overlay.recall'] },
  ],
  [
    'massacre',
    { nodes: 300, cycles: 30, kill: '0.3@2', protocol: 'roost:view=8' },
    { kill: '0.95@2', protocol: 'roost:gossipMs=60000' },
    { rise: ['massacre.deadUnderPercentAfterCycles', 'sampling.deadLinkShare'] },
  ],
  [
    'massacre',
    { nodes: 300, cycles: 12, kill: '0.3@2' },
    { kill: '0.8@2', protocol: 'roost:view=4' },
    { rise: ['massacre.connectedAfterCycles'] },
  ],
  [
    'attack',
    { nodes: 40, cycles: 4, attackers: 0.05 },
    { cycles: 8, attackers: 0.5, protocol: 'roost:view=4' },
    {
      rise: [
        'attack.attackerShareMax',
        'attack.eclipsedMax',
        'sampling.attackerShare',
        'shuffles.attackerShare',
        'sampling.pathLength',
      ],
    },
  ],
  [
    'sampling',
    { nodes: 200, cycles: 3 },
    { nodes: 40, churn: 0.2 },
    { rise: ['sampling.clustering', 'sampling.inDegreeSd'] },
  ],
  ...['partition', 'swizzle', 'flash-crowd'].map((name): (typeof PAIRS)[number] => [
    name,
    { nodes: 20, cycles: 16, queries: 16, share: 0.5 },
    { loss: 0.9 },
    { rise: [`${name}.connectedCycle`, `${name}.foundCycle`] },
  ]),
  ['smoke', { nodes: 20 }, { nodes: 100 }, { rise: ['smoke.spreadMs', 'smoke.sentCount', 'smoke.lostCount'] }],
  [
    'replica',
    { nodes: 6, cycles: 12, kill: '0.1@2' },
    { kill: '0.9@6', latency: 'constant:200', loss: 0.2 },
    {
      rise: [
        'replica.takeoverMs.p50',
        'replica.operationMs.p50',
        'replica.operationMs.p99',
        'replica.unavailableShare',
      ],
    },
  ],
  [
    'slow-stores',
    { nodes: 8, cycles: 1 },
    { cycles: 4, latency: 'uniform:50-200' },
    { rise: ['aloneMs.p99', 'hedgedMs.p99', 'hedgedMs.p50', 'files.secondRequests'] },
  ],
  [
    'files',
    { nodes: 5, cycles: 2, faults: 0 },
    { faults: 0.5, latency: 'uniform:20-80', loss: 0.1 },
    { fall: ['files.answered'] },
  ],
  [
    'jobs',
    JOBS,
    { faults: 0.5 },
    {
      rise: ['jobs.waitMs.mean', 'jobs.waitMs.p99', 'jobs.slowdown.mean'],
      fall: ['jobs.utilisation', 'jobs.fairness'],
    },
  ],
  ['jobs', JOBS, { churn: 0.2 }, { fall: ['jobs.completedShare'] }],
  [
    'job-survival',
    { ...SURVIVAL, session: '30d' },
    { session: '1m' },
    { fall: ['survival.completedShare'], rise: ['survival.lost', 'survival.stranded', 'survival.delay.p99'] },
  ],
]

/** These sections need hand-made calendars, or another process. Their own tests make them come out bad. */
const TESTED_ELSEWHERE = /^(lab|offline|fixedMajority|oldPolicy|directory|jobRecords|jobEvents|routing)\./

/** A time that is missing or negative was never reached, which is the worst result. */
function figureOf(values: Values, path: string): number {
  const value = values[path]
  expect(value, path).not.toBeUndefined()
  return value === null || Number(value) < 0 ? Infinity : Number(value)
}

test.each(PAIRS)('%s %o gets worse with %o', async (name, easy, change, { rise = [], fall = [] }) => {
  const run = async (options: SimulateOptions) => valuesOf((await simulate(name, options)).sections)
  const [good, bad] = [await run(easy), await run({ ...easy, ...change })]
  for (const path of rise) expect.soft(figureOf(bad, path), path).toBeGreaterThan(1.05 * figureOf(good, path))
  for (const path of fall) expect.soft(figureOf(bad, path), path).toBeLessThan(0.95 * figureOf(good, path))
})

// The grace period makes up most of this time, so no setting of the network moves it by more than seeds do.
test('files.replacedMs gets worse if a death is noticed late', async () => {
  const lateMs = 10 * 60_000
  const run = async () => {
    const { sections } = await simulate('files', { nodes: 5, cycles: 2, faults: 0 })
    return figureOf(valuesOf(sections), 'files.replacedMs')
  }
  const good = await run()
  const { get } = Neighbours.prototype
  const spy = vi.spyOn(Neighbours.prototype, 'get').mockImplementation(function (this: Neighbours, id) {
    const node = get.call(this, id)
    return node?.state === 'dead' ? { ...node, sinceMs: node.sinceMs + lateMs } : node
  })
  onTestFinished(() => spy.mockRestore())
  expect(await run()).toBeGreaterThan(good + lateMs / 2)
})

// Faults also leave fewer files to repair, so they can move this time either way.
test('files.repairedMs gets worse if repair misses most of its rounds', async () => {
  const run = async () => {
    const { sections } = await simulate('files', { nodes: 5, cycles: 2, faults: 0 })
    return figureOf(valuesOf(sections), 'files.repairedMs')
  }
  const good = await run()
  const { round } = Repair.prototype
  let roundsCount = 0
  const spy = vi.spyOn(Repair.prototype, 'round').mockImplementation(async function (this: Repair, ...args) {
    return ++roundsCount % 20 === 0 && round.apply(this, args)
  })
  onTestFinished(() => spy.mockRestore())
  expect(await run()).toBeGreaterThan(2 * good)
})

test('every headline measure has a run in which it comes out bad', () => {
  const tested = new Set(PAIRS.flatMap(([, , , { rise = [], fall = [] }]) => [...rise, ...fall]))
  tested.add('files.replacedMs').add('files.repairedMs')
  const headlines = [...SECTIONS.values()].flatMap((style) => style.headlines ?? [])
  expect(headlines.filter((path) => !tested.has(path) && !TESTED_ELSEWHERE.test(path))).toEqual([])
})

describe.each(['partition', 'swizzle', 'flash-crowd'])('the recovery cycle of %s', (name) => {
  const run = async (options: SimulateOptions) => {
    const report = await simulate(name, { nodes: 20, cycles: 16, share: 0.5, seed: 1, ...options })
    const { recall } = report.sections['selection']!['series'] as { recall: (number | null)[] }
    const text = textOf(outlineOf(report, SCENARIOS.get(name)!)).replaceAll(/\s+/g, ' ')
    return { recall, text, foundCycle: report.sections[name]!['foundCycle'] as number | null }
  }

  test('is followed only by full recall of all live matches', async () => {
    const { recall, foundCycle } = await run({ queries: 160, protocol: 'roost', seed: 2 })
    expect(Math.min(...recall.map(Number))).toBeLessThan(1)
    expect(foundCycle).toBe(recall.findLastIndex((share) => share! < 1) + 2)
  })

  test('is reached by queries that want one machine', async () => {
    expect((await run({ queries: 32, want: 1 })).foundCycle).toBeTypeOf('number')
  })

  test('is a cycle with a query, and comes with a warning after cycles without one', async () => {
    const { recall, foundCycle, text } = await run({ queries: 2, protocol: 'central' })
    expect(recall[foundCycle! - 1]).toBe(1)
    expect(text).toContain('may have recovered unnoticed')
  })
})

test('a partition that never heals has no verdict on recovery', async () => {
  const report = await simulate('partition', { nodes: 8, cycles: 1, queries: 4, share: 0.5 })
  expect(outlineOf(report, SCENARIOS.get('partition')!).findings).toContain('No query tested recovery.')
})

test('files loses a machine that has something to repair', async () => {
  const { sections } = await simulate('files', { seed: 5 })
  expect(sections['files']!['replacedMs']).toBeGreaterThan(0)
})

test.each([
  ['jobs', { ran: 0, waitMs: { mean: 0, p99: 0 }, slowdown: { mean: 0 }, utilisation: 0, fairness: 1 }],
  ['survival', { completed: 0, delay: { p99: 0 } }],
  ['replica', { answered: 0, takeovers: 0, operationMs: { p50: 0, p99: 0 }, takeoverMs: { p50: 0 } }],
  ['files', { replacedMs: 0 }],
])('%s has no headline figure for an empty sample', (name, section) => {
  const values = valuesOf({ [name]: section })
  const figures = SECTIONS.get(name)!.headlines!.flatMap((path) => (path in values ? [values[path]] : []))
  expect(new Set(figures)).toEqual(new Set([null]))
})

test('a report lists the help that its grid got', async () => {
  const report = await simulate('jobs', { ...JOBS, workload: 2, cycles: 1 })
  expect(textOf(outlineOf(report, SCENARIOS.get('jobs')!))).toMatch(/would not get\n- Replica groups[^]*- An oracle/)
})

test('job-survival warns if jobs are stranded only because the grid is full', async () => {
  const options = { ...SURVIVAL, nodes: 4, cycles: 2, session: '365d', copies: 1, workload: 600, runtime: '1m' }
  const { warnings } = await simulate('job-survival', options)
  expect(warnings?.join(' ')).toContain('only waiting for a free core')
})
