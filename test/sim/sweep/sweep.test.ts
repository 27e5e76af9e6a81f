import { mkdtempSync, readdirSync, rmSync, truncateSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { afterAll, expect, test, vi } from 'vitest'
import type { Outline, Values } from '../../../sim/report/index.ts'
import { pageOf } from '../../../sim/report/page.ts'
import { SCENARIOS } from '../../../sim/scenario/index.ts'
import {
  Countdown,
  meansCsv,
  type Outcome,
  outcomeLine,
  parseOutcome,
  pointsOf,
  readAxes,
  ResultStore,
  type Run,
  RunKeys,
  runPool,
  summarise,
  type Summary,
  sweepOutline,
  type Task,
} from '../../../sim/sweep/index.ts'

const folder = mkdtempSync(join(tmpdir(), 'roost-sweep-'))
afterAll(() => rmSync(folder, { recursive: true }))

const RESULT = { values: {}, traceHash: 'ab', cpuMs: 1, peakRssBytes: 1 }
const TASK: Task = { scenario: 'churn', nodes: 10, seed: 1, given: {}, mode: 'plain' }

function file(name: string, text: string): string {
  writeFileSync(join(folder, name), text)
  return join(folder, name)
}

/** Summarises a sweep whose results come from a function. A run without values has failed. */
function summaryOf(vary: string[], seeds: number[], measure: (task: Task) => Values | undefined): Summary {
  const scenario = SCENARIOS.get('churn')!
  const sweep = { scenario, axes: readAxes(vary, scenario, {}), fixed: { queries: '1' }, seeds, mode: 'plain' } as const
  const runs = pointsOf(sweep).flatMap((point) =>
    seeds.map((seed) => ({ key: '', point, task: { ...point.task, seed } })),
  )
  const outcomeOf = (values?: Values): Outcome => (values ? { ...RESULT, values } : { error: '<broken>' })
  return summarise(sweep, runs, new Map(runs.map((run) => [run, outcomeOf(measure(run.task))])))
}

const outlineOf = (summary: Summary): Outline => sweepOutline(summary, { metrics: [], isFull: true })

test('findings name consistent differences and ignore noise', () => {
  const summary = summaryOf(['churn=5%,0', 'nodes=10,20'], [1, 2, 3], ({ given, seed }) => ({
    'selection.findMs.p50': 100 * seed + (given.churn === '0' ? 0 : 30),
    'selection.contacts.mean': given.churn === '0' ? 4 : [1, 9, 5][seed - 1]!,
  }))
  const outline = outlineOf(summary)
  expect(outline.findings).toEqual([
    'With 20 nodes, increasing the churn from 0% to 5% raised median query latency from 200 to 230 ms.',
    'With churn 5%, increasing the grid size from 10 to 20 changed no headline result significantly; more seeds may reveal a difference.',
    'Across the points, mean contacts per query ranged from 4 to 5 requests, and median query latency ranged from 200 to 230 ms.',
  ])
  expect(meansCsv(summary)).toMatch(
    /^0\.05,10,selection\.findMs\.p50,Median query latency,ms,3,230,100(\.0+\d)?,0,478\.41\d+$/m,
  )
  expect(pageOf(outline)).toContain('Churn (% per cycle)')
})

test('the findings and the lead plot show the largest effects', () => {
  const { findings, plots } = outlineOf(
    summaryOf(['nodes=10,20', 'churn=0,5%'], [1, 2, 3], ({ given, nodes, seed }) => {
      const isCalm = given.churn === '0'
      return {
        'selection.satisfied': isCalm ? 1 : 0.9,
        'selection.contacts.mean': isCalm ? 0 : 0.09,
        'selection.findMs.p50': nodes * (isCalm ? 10 : 20),
        'cost.sentBytesPerNodePerSecond': seed + (isCalm ? 98 : 7_998),
        'cost.busiestNodeBytesPerSecond': isCalm ? 300 : 9_000,
      }
    }),
  )
  expect(findings.slice(0, 2)).toEqual([
    'With 20 nodes, increasing the churn from 0% to 5% raised total traffic per node from 100 to 8,000 bytes/s and median query latency from 200 to 400 ms, and lowered satisfied queries from 100% to 90%.',
    'With churn 5%, increasing the grid size from 10 to 20 raised median query latency from 200 to 400 ms.',
  ])
  expect(plots.slice(0, 2).map(({ title }) => title)).toEqual(['Total traffic per node', 'Satisfied queries'])
})

test('a module cannot win by the state that it declares', () => {
  const flood = join(import.meta.dirname, '../../../examples/sim/flood.mjs')
  const findingFor = (rival: string): string =>
    outlineOf(
      summaryOf([`protocol=roost,${rival}`], [1, 2], ({ given }) => ({
        'selection.satisfied': 1,
        'selection.stateDescriptors.p50': given.protocol === 'roost' ? 500 : 0,
      })),
    ).findings[0]!
  expect(findingFor('central')).toContain('lowered median self-reported state')
  expect(findingFor(flood)).toContain('changed no headline result')
})

test('the time left starts from the model, and then follows the pace of the runs', () => {
  let nowMs = 0
  using _clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  const pointOf = (timeMs: number) => ({ values: {}, task: TASK, cost: { timeMs, memoryBytes: 1 } })
  const [quick, slow] = [pointOf(1_000), pointOf(4_000)]
  const runs = [quick, slow, quick, slow].map((point): Run => ({ key: '', point, task: TASK }))
  const countdown = new Countdown(runs, 1)
  countdown.start(runs[0]!)
  nowMs = 500
  expect(countdown.leftMs).toBe(9_500)
  nowMs = 2_000
  expect([countdown.leftMs, countdown.doneShare]).toEqual([18_500, 0.08])
  countdown.finish(runs[0]!)
  expect([countdown.leftMs, countdown.doneShare]).toEqual([18_000, 0.1])
})

test('a parameter is compared within a protocol that has it', () => {
  const summary = summaryOf(['protocol=central,random-walk', 'walkers=2,8'], [1, 2], ({ given }) => ({
    'selection.findMs.p50': { central: 10, 'random-walk:walkers=2': 800 }[given.protocol!] ?? 200,
  }))
  expect(outlineOf(summary).findings).toContain(
    'With random-walk, increasing the walkers from 2 to 8 lowered median query latency from 800 to 200 ms.',
  )
})

test('intervals stay within the values that a result can take', () => {
  const summary = summaryOf([], [1, 2, 3], ({ seed }) => {
    const value = [0.1, 0.4, 0.8][seed - 1]!
    return { 'selection.satisfied': value, 'own.offsetMs': value }
  })
  expect(meansCsv(summary)).toMatch(/^selection\.satisfied,.*,0,1$/m)
  expect(meansCsv(summary)).toMatch(/^own\.offsetMs,.*,-0\.439\d+,1\.305\d+$/m)
  expect(outlineOf(summary).headlines.rows[0]).toEqual(['Satisfied queries (%)', '43.3 ± 87.2'])
})

test('failed runs and missing values are counted, and not averaged as 0', () => {
  const summary = summaryOf([], [1, 2, 3], ({ seed }) =>
    seed === 1 ? undefined : { 'selection.satisfied': seed === 2 ? null : 1 },
  )
  const outline = outlineOf(summary)
  expect(outline.findings[0]).toContain('1 of 3 runs failed')
  expect(outline.findings[1]).toBe('The means over 2 seeds were: satisfied queries 100% (n = 1).')
  expect(outline.headlines.rows).toEqual([['Satisfied queries (%)', '100 (n = 1)']])
  expect(pageOf(outline)).toMatch(/&lt;broken&gt;.*roost sim run churn --nodes 500 --seed 1 --queries 1/)
})

test('a failed run does not reverse the direction of a finding', () => {
  const summary = summaryOf(['churn=0,5%'], [1, 2, 3], ({ given: { churn }, seed }) =>
    churn !== '0' && seed === 3 ? undefined : { 'selection.findMs.p50': 100 * seed + (churn === '0' ? 0 : 30) },
  )
  expect(outlineOf(summary).findings[1]).toContain('raised median query latency from 150 to 180 ms')
})

test('a sweep with one seed or no results says so', () => {
  const once = summaryOf(['want=5,all'], [1], () => ({ 'selection.satisfied': 1 }))
  expect(pageOf(outlineOf(once))).toContain('With one seed there are no confidence intervals')
  expect(pageOf(outlineOf(summaryOf(['nodes=10,20'], [1], () => undefined)))).toContain('2 of 2 runs failed')
})

test('a key covers the parameters, the code, the inputs and what modules import', () => {
  const entry = file('roost.js', "import './chunk.js'")
  const protocol = `${file('mine.mjs', "import './helper.mjs'")}:hops=2`
  const task = {
    ...TASK,
    given: { protocol, population: file('machines.csv', ''), churn: `${file('fits.json', '')}#a`, loss: '1%' },
  }
  const keyOf = (change: Partial<Task> = {}): string => new RunKeys(entry).keyOf({ ...task, ...change })
  for (const name of ['chunk.js', 'helper.mjs']) file(name, '')
  expect(keyOf({ given: { ...task.given, loss: '0.01' } })).toBe(keyOf())
  for (const change of [
    { seed: 2 },
    { nodes: 11 },
    { mode: 'strict' },
    { scenario: 'selection' },
    { given: { ...task.given, loss: '2%' } },
  ] as const)
    expect(keyOf(change)).not.toBe(keyOf())
  for (const name of ['chunk.js', 'helper.mjs', 'machines.csv', 'fits.json']) {
    const keys = new RunKeys(entry)
    const before = keys.keyOf(task)
    file(name, 'edited')
    expect(keyOf(), name).not.toBe(before)
    expect(() => keys.requireUnchanged()).toThrow(`${name} changed during the sweep`)
  }
})

test('the store ignores damaged files and prunes unused ones', () => {
  vi.stubEnv('XDG_CACHE_HOME', folder)
  const store = new ResultStore()
  vi.unstubAllEnvs()
  store.open([])
  for (const key of ['torn', 'old', 'used']) store.write(key, RESULT)
  truncateSync(join(store.directory, 'torn'), 40)
  for (const key of ['old', 'used']) utimesSync(join(store.directory, key), 0, 0)
  new ResultStore(store.directory).open([])
  expect(readdirSync(store.directory)).toHaveLength(3)
  store.open(['used'])
  expect(['torn', 'old', 'used'].map((key) => store.read(key))).toEqual([undefined, undefined, RESULT])
})

test("a worker's outcome must be well-formed and belong to its run", () => {
  expect(parseOutcome('a', `noise${outcomeLine('a', RESULT)}noise`)).toEqual(RESULT)
  expect(parseOutcome('b', outcomeLine('a', RESULT))).toBeUndefined()
  expect(parseOutcome('a', outcomeLine('a', { ...RESULT, values: { 'a.b': {} as never } }))).toBeUndefined()
})

test.each([
  { limit: 'cores', estimate: 1, peak: 1, most: 4 },
  { limit: 'memory', estimate: 4, peak: 4, most: 2 },
  { limit: 'memory that fits no run', estimate: 20, peak: 20, most: 1 },
  { limit: 'measured memory', estimate: 20, peak: 3, most: 3 },
])('the pool is limited by $limit', async ({ estimate, peak, most }) => {
  const point = { values: {}, task: TASK, cost: { timeMs: 1, memoryBytes: estimate } }
  const runs = Array.from({ length: 8 }, (): Run => ({ key: '', point, task: TASK }))
  const counts: number[] = []
  let runningCount = 0
  await runPool(runs, { jobCount: 4, memoryBytes: 10 }, async () => {
    counts.push(++runningCount)
    await setImmediate()
    runningCount--
    return { ...RESULT, peakRssBytes: peak }
  })
  expect([counts.length, Math.max(...counts)]).toEqual([8, most])
})
