import { expect, onTestFinished, test, vi } from 'vitest'
import { oneCellGrid } from '../../../support/whole-grid.ts'
import { chart, sparkline } from '../../../../plugins/monitor/commands/metrics/chart.ts'
import { csvOf } from '../../../../plugins/monitor/commands/metrics/metrics.ts'
import { charts, overview } from '../../../../plugins/monitor/commands/metrics/report.ts'
import type { MetricHistory } from '../../../../plugins/monitor/history/index.ts'
import { HOUR_MS, SPAN } from '../../../../plugins/monitor/history/model/index.ts'
import type { Recorder } from '../../../../plugins/monitor/history/recording/index.ts'
import { historyRoutes } from '../../../../plugins/monitor/history/routes.ts'
import { summarise } from '../../../../plugins/monitor/history/store/index.ts'
import { askNodes, type Reach } from '../../../../plugins/monitor/shared/index.ts'
import type { Caller, NodeInfo } from '../../../../overlay/contract/index.ts'
import { asRoostError, errorFromRecord } from '../../../../overlay/index.ts'
import { frameOf, JOB, START_MS, TestHistory } from './fixture.ts'

type Behaviour = TestHistory | 'dead' | 'left' | 'unrecorded' | (() => Promise<Response>)

const idOf = (name: string): string => `12D3KooW${name.repeat(44)}`

/** Connects the history routes of nodes with one-letter names in process, and queries them as a client would. */
function gridOf(members: Record<string, Behaviour>, wallMs = START_MS + HOUR_MS, forgotten: string[] = []) {
  const nodes = Object.entries(members).map(
    ([name, how]) =>
      ({ id: idOf(name), name, attributes: {}, state: how === 'dead' || how === 'left' ? how : 'alive' }) as NodeInfo,
  )
  const host: Reach = {
    self: idOf('z'),
    nodes: { list: () => nodes.filter(({ name }) => !forgotten.includes(name)) },
    grid: oneCellGrid(() => host.nodes.list()),
    peerFetch: (id) => (url) => serve(members[id.at(-1)!]!, String(url).replace('/monitor', ''), { via: 'peer' }),
  }
  async function serve(how: Behaviour, url: string, caller: Caller): Promise<Response> {
    if (typeof how === 'function') return how()
    const recorder = { latest: () => [] } as unknown as Recorder
    const recording = how instanceof TestHistory ? { store: how.store, copies: how.copies, recorder } : undefined
    const { signal: stopping } = new AbortController()
    const { app } = historyRoutes({
      host,
      allNodes: async () => nodes,
      runtime: { wallMs },
      intervalMs: 10_000,
      units: undefined,
      recording,
      stopping,
    })
    return app!
      .onError((error) => Response.json({ error: asRoostError(error) }, { status: 400 }))
      .request(url, {}, { caller })
  }
  async function ask(search: string, caller: Caller = { via: 'socket' }): Promise<MetricHistory> {
    const body: any = await (await serve('unrecorded', `/metrics?${search}`, caller)).json()
    if (body.error) throw errorFromRecord(body.error)
    return body
  }
  return { host, ask }
}

const meansOf = ({ series }: MetricHistory): object => Object.fromEntries(series.map(({ name, mean }) => [name, mean]))

/** Returns a history in which each element used one core between two seconds of one step. */
function withElements(spans: Record<number, [number, number]>): TestHistory {
  const history = new TestHistory()
  for (const [element, [from, to]] of Object.entries(spans)) {
    const frame = frameOf(
      START_MS + from * 1_000,
      { 'cpu.used': 1, 'custom.loss': Number(element) },
      `${JOB}_${element}.1.0`,
    )
    frame.stats[SPAN] = [1, START_MS + from * 1_000, START_MS + to * 1_000, START_MS + to * 1_000]
    history.store.add(frame)
  }
  return history
}

test('the step fits the data that exists, and gaps stay gaps', async () => {
  const a = new TestHistory().record(2)
  a.runtime.wallMs += 10_000
  const { ask } = gridOf({ a: a.record(1, () => ({ load: 8 })) })
  expect(await ask('node=a&sinceMs=0')).toMatchObject({ stepMs: 10_000, series: [{ mean: [0, 1, null, 8] }] })
  expect(await ask('node=a&points=1')).toMatchObject({
    stepMs: 60_000,
    series: [{ count: [3], min: [0], mean: [3], max: [8] }],
  })
  expect(await ask(`node=a&untilMs=${START_MS - 1}`)).toMatchObject({ timesMs: [], series: [], names: ['load'] })
  await expect(ask('node=a&sinceMs=2&untilMs=1')).rejects.toThrow('starts after it ends')
})

test('the grid adds up resources, averages sensors, and omits a step that a node has yet to sample', async () => {
  const node = (count: number, value: number): TestHistory =>
    new TestHistory().record(count, () => ({ 'cpu.used': value, 'sensor.Celsius': value, 'gpu.0.memory': 1 }))
  const { ask } = gridOf({ a: node(3, 1), b: node(2, 3) })
  expect(meansOf(await ask(''))).toEqual({ 'cpu.used': [4, 4], 'sensor.Celsius': [2, 2] })
  expect(meansOf(await ask('target=grid&name=celsius'))).toEqual({ 'sensor.Celsius': [2, 2] })
})

test.each(['', `job=${JOB}`])(
  'the query "%s" names a dead node that the failure detector has forgotten',
  async (search) => {
    const { ask } = gridOf({ a: withElements({ 1: [0, 5] }), b: 'dead' }, undefined, ['b'])
    expect((await ask(search)).unreached).toMatchObject([{ name: 'b' }])
  },
)

test("an array's total is a mean over time, even if a node answers in finer steps than the result has", async () => {
  const a = withElements({ 1: [0, 10], 2: [0, 10], 3: [0, 10], 4: [10, 20] })
  const { ask } = gridOf({ a, b: withElements({ 5: [30, 40] }) })
  expect(await ask(`job=${JOB}&name=cpu&points=2`)).toMatchObject({ stepMs: 30_000, series: [{ mean: [2, 1] }] })
})

test('units add up only while they run at the same time', async () => {
  const { ask } = gridOf({ a: withElements({ 1: [0, 5], 10: [5, 10] }), b: withElements({ 4: [0, 5] }) })
  expect((await ask(`job=${JOB}`)).series).toMatchObject([
    { name: 'cpu.used', min: [1], mean: [1.5], max: [2] },
    { name: 'custom.loss', mean: [5] },
  ])
  expect(meansOf(await ask(`job=${JOB}_1&name=loss`))).toEqual({ 'custom.loss': [1] })
  expect((await ask(`job=${JOB}&name=cpu&by=unit`)).series.map(({ node }) => node)).toEqual(['a', 'b', 'a'])
})

test('a dead node and its units are read from copies, even after it has been forgotten', async () => {
  const [a, b, dead] = [new TestHistory(), new TestHistory(), withElements({ 1: [0, 10] })]
  for (const { copies } of [a, b])
    copies.put({ id: idOf('d'), name: 'd' }, summarise(dead.record(2).store, 0, dead.runtime.wallMs))
  for (const { ask } of [gridOf({ a, b, d: 'dead' }), gridOf({ a, b }, START_MS + 99 * HOUR_MS)])
    expect(await ask('target=d')).toMatchObject({
      series: [{ mean: [0, 1, 0, 1], count: [1, 1, 1, 1] }],
      copies: [{ name: 'd', holders: ['a', 'b'] }],
    })
  const { ask } = gridOf({ a, b, d: 'dead', e: 'dead' })
  expect(meansOf(await ask(`job=${JOB}&name=cpu`))).toEqual({ 'cpu.used': [1] })
  await expect(ask('node=e')).rejects.toThrow('no metrics of e: it is down')
  await expect(ask('target=x')).rejects.toThrow('no node or job matches "x"')
})

test('every node without a valid answer is named, and none can stretch the period', async () => {
  const answer = (atMs: number, load: unknown) => async () =>
    Response.json({ stepMs: 10_000, names: [], frames: [{ atMs, stats: { load } }] })
  const { ask } = gridOf({
    a: new TestHistory().record(2),
    b: 'left',
    c: 'unrecorded',
    d: answer(START_MS, [1, 'x']),
    e: answer(0, [1, 1, 1, 1]),
  })
  const history = await ask('')
  expect(meansOf(history)).toEqual({ load: [0, 1] })
  expect(history.unreached.map(({ name, code }) => `${name} ${code}`)).toEqual([
    'b undefined',
    'c ROUTE_NOT_FOUND',
    'd MESSAGE_MALFORMED',
  ])
})

test('the deadline covers a node that never answers and one that never finishes', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const { host } = gridOf({ a: () => new Promise(() => {}), b: async () => new Response(new ReadableStream()) })
  const asked = askNodes(host, { nodes: host.nodes.list(), path: '/', read: (response) => response.text() })
  await vi.advanceTimersByTimeAsync(3_000)
  expect((await asked).unreached.map(({ code }) => code)).toEqual(['CALL_TIMEOUT', 'CALL_TIMEOUT'])
})

test('a job reads only its own metrics', async () => {
  const { ask } = gridOf({ a: withElements({ 1: [0, 5], 2: [0, 5] }).record(1) })
  const caller: Caller = { via: 'job', job: { id: `${JOB}_2`, unit: `${JOB}_2.1.0` } }
  expect(meansOf(await ask('', caller))).toEqual({ 'cpu.used': [1], 'custom.loss': [2] })
  for (const search of ['node=a', 'target=grid', `job=${JOB}_1`])
    await expect(ask(search, caller)).rejects.toMatchObject({ code: 'DENIED' })
})

test('a chart keeps a short peak visible, and fits the terminal', async () => {
  const a = new TestHistory().record(280, (index) => ({ load: index === 35 ? 8 : index < 140 ? 0 : 4, units: 2 }))
  const history = await gridOf({ a }).ask('node=a')
  const lines = chart(history.series[0]!, history, 40)
  expect([lines[0], lines[4], lines[7]]).toEqual([
    '         8 ┤   ░',
    '         4 ┤   ░          ██████████████',
    '           │▁▁▁▆▁▁▁▁▁▁▁▁▁▁██████████████',
  ])
  expect(history.series.map((series) => sparkline(series, 4))).toEqual(['▁▁▇▇', '────'])
  for (const draw of [charts, overview]) expect(Math.max(...draw(history, 60).map(({ length }) => length))).toBe(60)
})

test('CSV disarms formulas in text, but keeps negative numbers', async () => {
  const history = await gridOf({ a: new TestHistory().record(1, () => ({ load: -1 })) }).ask('node=a')
  const [, line] = csvOf({ ...history, target: { type: 'node', name: '=SUM("1",2)' } })
  expect(line).toBe(`2026-11-22T00:00:00.000Z,"'=SUM(""1"",2)",,load,number,1,-1,-1,-1\r\n`)
})
