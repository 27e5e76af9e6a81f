import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { afterAll, describe, expect, test } from 'vitest'
import { seededRng } from '../../overlay/env/index.ts'
import {
  compressChurn,
  draw,
  drawResidual,
  meanOf,
  readChurn,
  readTrace,
  type SystemChurn,
} from '../../sim/churn/index.ts'
import type { LatencyModel } from '../../sim/engine/latency.ts'
import { readLatencyMatrix } from '../../sim/latency-matrix.ts'
import { SCENARIOS } from '../../sim/scenario/index.ts'
import { readSettings } from '../../sim/settings.ts'
import { simulate, type SimulateOptions } from '../../sim/simulate.ts'
import { pointsOf, readAxes } from '../../sim/sweep/index.ts'
import { SLOW } from '../support/long-test.ts'

const dir = mkdtempSync(join(tmpdir(), 'roost-experiments-'))
afterAll(() => rmSync(dir, { recursive: true }))

function fileWith(name: string, text: string | Buffer): string {
  writeFileSync(join(dir, name), text)
  return join(dir, name)
}

describe('an empty experiment', () => {
  const prices = fileWith('prices.csv', 'cores,price\n2,1.5\n4,#DIV/0!\n8,2.5\n')
  const typo = fileWith('typo.jsonl', '{"where": "prise > 1 && Gpus > 0"}')
  const short = fileWith('short.csv', 'node,start,end\na,1700000000,1700000003\n')
  test.each<[string, SimulateOptions, string]>([
    ['sampling', { churn: 'skype06' }, 'No node failed in 5 s'],
    ['sampling', { churn: '0.1%' }, 'No node failed'],
    ['sampling', { churn: short }, 'The trace ends in cycle 1'],
    ['sampling', { churn: fileWith('case.csv', 'node,start,end\na,0,2\nA,3,\n') }, 'line 3: "A" and "a"'],
    ['massacre', { kill: '1%@1' }, '--kill affected no node'],
    ['selection', { attackers: '1%', queries: 2 }, '--attackers affected no node'],
    ['selection', { queries: 2 }, 'fits in one cell'],
    ['selection', { queries: 2, connections: 'tcp', loss: '5%' }, 'does not retransmit'],
    ['partition', { nodes: 8, queries: 2 }, 'before the network healed'],
  ])('%s %o warns', async (name, options, words) => {
    expect((await simulate(name, { nodes: 4, cycles: 1, ...options })).warnings!.join()).toContain(words)
  })

  test('has no recall if nothing can match, and names the causes', async () => {
    const { sections, warnings } = await simulate('churn', { nodes: 4, cycles: 1, population: prices, queries: typo })
    expect(sections['selection']).toMatchObject({ recall: null, recallSettled: null, satisfied: null })
    expect(warnings!.join()).toMatch(
      /line 3: "#DIV\/0!".*prise; did you mean price.*attribute Gpus.*No machine matched any/,
    )
  })

  test('gets churn from time compression', async () => {
    expect((await simulate('sampling', { nodes: 8, cycles: 2, churn: 'skype06', speedup: 10_000 })).warnings).toEqual(
      [],
    )
  })
})

describe('input that is left out or changed', () => {
  const JOBS = { nodes: 4, cycles: 2, faults: 0, discovery: 'oracle' }
  /** Writes a log of two jobs, and sets the second one's fields by number, counting from 1. */
  function logWith(fields: Readonly<Record<number, number | string>>): string {
    const cells = [2, 10, 0, 30, 1, 1, 1, 1, 60, 0, 1, 1, 1, 1, 1, 1, -1, 0].map((cell, at) => fields[at + 1] ?? cell)
    return fileWith('log.swf', `; MaxProcs: 512\n1 0 0 30 1 -1 -1 1 60 -1 1 1 -1 -1 -1 -1 -1 -1\n${cells.join(' ')}\n`)
  }

  test.each(Array.from({ length: 16 }, (_, at) => at + 3))('a log runs with -1 in field %i', SLOW, async (field) => {
    const { sections } = await simulate('jobs', { ...JOBS, workload: logWith({ [field]: -1 }) })
    expect(sections['jobs']).toMatchObject({ ran: field === 4 ? 1 : 2 })
  })

  test.each([
    [{}, 'submit times were multiplied by 1, and run times and limits by 0.0833'],
    [{}, 'Demand is only'],
    [{ 4: -1 }, 'left out 1 of 2 jobs, which have no run time'],
    [{ 8: 513 }, 'left out 1 of 2 jobs, which are wider'],
    [{ 4: 61 }, 'cut the run time of 1 of 2 jobs'],
    [{ 4: 0 }, '1 of 2 jobs were then lengthened'],
    [{ 4: 1, 9: 1 }, '1 of 2 jobs had their limit raised'],
    [{ 8: 512 }, '1 of 2 jobs were narrowed'],
    [{ 10: 1_024 }, '1 of 2 jobs request memory'],
    [{ 17: 1 }, '1 of 2 jobs depend on other jobs'],
    [{ 18: '0 7' }, 'after the 18th in 1 of 2 jobs'],
  ])('is reported for a log with %o', SLOW, async (fields, words) => {
    expect((await simulate('jobs', { ...JOBS, workload: logWith(fields) })).warnings!.join()).toContain(words)
  })

  test.each([10_000, 10_001])('is reported for a log of %i jobs only if it is cut', (count) => {
    const lines = Array.from({ length: count }, (_, at) => `${at} ${at} 0 30 1${' -1'.repeat(13)}\n`)
    const given = { workload: fileWith('long.swf', lines.join('')) }
    const { warnings } = readSettings(SCENARIOS.get('jobs')!, given, { seed: 1, nodesCount: 4 })
    expect(warnings).toEqual(count > 10_000 ? [expect.stringContaining('from line 10001 on')] : [])
  })

  const racks = fileWith('racks.csv', ',cores,rack\n0,2,1.1\n1,2,1.10\n2,2,2\n')
  test.each<[SimulateOptions, string]>([
    [{ population: racks }, 'lists only 3 of 4 machines'],
    [{ population: racks }, 'ignored as row numbers'],
    [{ population: racks }, 'line 3: "1.10" and "1.1"'],
    [{ population: fileWith('five.csv', 'cores\n1\n2\n3\n4\n5\n') }, 'first 4 of 5 machines'],
    [{ population: racks, queries: fileWith('like.jsonl', `{"predicate": "rack like '1%'"}`) }, 'whose rack was read'],
    [{ queries: fileWith('wnat.jsonl', '{"where": "true", "wnat": 1}') }, 'fields were ignored: wnat'],
    [{ latency: fileWith('five.txt', '9 9 9 9 9\n'.repeat(5)) }, 'first 4 of 5 sites'],
    [{ churn: fileWith('state.csv', 'node,start,end,state\na,0,,down\n') }, 'columns were ignored: state'],
    [{ churn: fileWith('blip.csv', 'node,start,end\na,0,\nb,1,1\n') }, 'left out 1 of 2 sessions'],
    [{ churn: fileWith('one.csv', 'node,start,end\na,0,\n') }, 'covers only 1 of 4 nodes'],
  ])('is reported for %o', async (options, words) => {
    const queries = fileWith('any.jsonl', '{"where": "true"}')
    expect((await simulate('churn', { nodes: 4, cycles: 1, queries, ...options })).warnings!.join()).toContain(words)
  })

  test.each<[SimulateOptions, string]>([
    [{ workload: fileWith('log.swf.gz', gzipSync('; MaxProcs: 1')) }, 'is compressed'],
    [{ population: fileWith('m.csv.gz', gzipSync('cores')) }, 'is compressed'],
    [{ workload: fileWith('cr.swf', `1 0 0 30 1${' -1'.repeat(13)}\r`.repeat(2)) }, 'CR line endings'],
    [{ churn: fileWith('total.csv', 'node,start,end\na,0,5\nTotal,0,5\n') }, 'row of totals'],
  ])('is refused for %o', async (options, words) => {
    await expect(simulate('jobs', { ...JOBS, ...options })).rejects.toThrow(words)
  })
})

describe("roost's parameters", () => {
  const small = { nodes: 40, cycles: 3, queries: 10, share: '30%', want: 'all', start: 'established', kill: '5%@1' }

  test('each change the run, and small cells make queries route', SLOW, async () => {
    const changes = [
      '',
      ':groupings=1',
      ':view=4',
      ':view=100',
      ':gossipMs=500',
      ':exchangeMs=900',
      ':probeMs=500',
      ':suspicionMs=300',
    ]
    const hashes = new Set<string>()
    for (const change of changes) {
      const { traceHash, warnings } = await simulate('selection', { ...small, protocol: `roost:cellSize=16${change}` })
      expect(warnings!.join()).not.toContain('routing')
      hashes.add(traceHash)
    }
    expect(hashes.size).toBe(changes.length)
  })

  test('are refused if a scenario does not use them', async () => {
    await expect(simulate('massacre', { parameters: { cellSize: 16 } })).rejects.toThrow('cellSize has no effect')
    await expect(simulate('massacre', { protocol: 'central' })).rejects.toThrow('runs only roost')
  })

  test("are swept like the baselines'", () => {
    const scenario = SCENARIOS.get('churn')!
    const fixed = { queries: '1' }
    const protocolsOf = (...vary: string[]) =>
      pointsOf({ scenario, fixed, seeds: [1], mode: 'plain', axes: readAxes(vary, scenario, fixed) }).map(
        ({ task }) => task.given.protocol,
      )
    expect(protocolsOf('cellSize=16,32')).toEqual(['roost:cellSize=16', 'roost:cellSize=32'])
    expect(protocolsOf('view=10', 'protocol=roost,xtreemos')).toEqual(['roost:view=10', 'xtreemos:view=10'])
    expect(protocolsOf('view=10', 'protocol=roost,central')).toEqual(['roost:view=10', 'central'])
    expect(() => protocolsOf('view=10', 'protocol=full,central')).toThrow('has no setting "view"')
  })
})

describe('sessions', () => {
  test.each([
    ['unix.csv', 'Host,Start,End\na,1700000000,1700000060\nb,1700000030,1700000090\n'],
    ['milliseconds.csv', 'node,start,end\na,1700000000000,1700000060000\nb,1700000030000,1700000090000\n'],
    [
      'iso.csv',
      'node,start,end\na,2026-03-01 08:00,2026-03-01T09:01:00+01:00\nb,2026-03-01T08:00:30Z,2026-03-01 08:01:30\n',
    ],
    [
      'event_trace.tab',
      '# node_id\tevent_type\tevent_start_time\tevent_end_time\n1\t1\t100\t160\n1\t0\t160\t190\n2\t1\t130\t190\n',
    ],
    ['aligned.tab', 'node_id  event_start_time   event_stop_time\n  1\t  \t\t100\t \t160\n  2\t  \t\t130\t \t190\n'],
    ['pandas.csv', ',node,start,end\n0,a,0,60\n1,b,30,90\n'],
    ['r.csv', '"","node","start","end"\n"1","a",0,60\n"2","b",30,90\n'],
    [
      'postgres.csv',
      'node,start,end\na,2026-03-01 08:00:00+00,2026-03-01 09:01:00+01\nb,2026-03-01 03:00:30-05,2026-03-01 08:01:30+00\n',
    ],
    ['hosts.avt', '# comment\na 1\t0 60\nb 2\t5 5\t30 90\nc 0\n'],
  ])('are read from %s', (file, text) => {
    expect(readTrace(text, file)).toEqual([[{ startMs: 0, endMs: 60_000 }], [{ startMs: 30_000, endMs: 90_000 }]])
    expect(compressChurn(readChurn(`${fileWith(file, text)}@1m`), 10)).toEqual({
      kind: 'trace',
      nodes: [[{ startMs: 0, endMs: 3_000 }]],
    })
  })

  test("warn about a spreadsheet's day numbers", () => {
    const warnings: string[] = []
    readTrace('node,start,end\na,46082.33,46082.5\n', 'days.csv', 0, (text) => warnings.push(text))
    expect(warnings).toEqual([expect.stringContaining('read as seconds')])
  })

  test('follow a Pareto distribution, also when observed partway', () => {
    const { up, down } = readChurn('pareto:shape=2:up=20s:down=1m') as SystemChurn
    expect([meanOf(up), meanOf(down)]).toEqual([20_000, 60_000])
    const rng = seededRng(1)
    const shareOver40s = (next: typeof draw) =>
      Array.from({ length: 40_000 }, () => next(up, rng)).filter((ms) => ms > 40_000).length / 40_000
    expect(shareOver40s(draw)).toBeCloseTo(1 / 16)
    expect(shareOver40s(drawResidual)).toBeCloseTo(1 / 8)
    expect(() => readChurn('pareto:shape=1')).toThrow('above 1')
  })
})

describe('a latency matrix', () => {
  test.each([
    ['3\n0 20  40\n20 0 60\n-1 60 0\n', ''],
    ['0\t.02\t.04\n.02\t0\t.06\n.04\t.06\t0\n', '#s'],
    [',c,a,b\na,40,,20\nb,60,20,\nc,,40,60\n', ''],
    [',0,1,2\n0,0,20,40\n1,20,0,60\n2,40,60,0\n', ''],
    ['from;to;rtt\na;b;20\na;c;40\nb;c;60\n', ''],
    ['from,to,rtt_us\na,b,20000\na,c,40000\nb,c,60000\n', ''],
  ])('gives half the round trips of %j', (text, unit) => {
    const { model, warnings } = readLatencyMatrix(fileWith('rtt.txt', text) + unit)
    const delay = (model as LatencyModel).bind(1)
    expect([0, 1, 5].map((to) => delay(2, to, seededRng(1)))).toEqual([20, 30, 0.5])
    expect(warnings).toEqual([])
  })

  test.each([
    ['0 20\nslow 0\n', 'line 2: "slow" is not'],
    ['0 20 5\n20 0 5\n', 'expected 2 times'],
    ['0 0.02\n0.02 0\n', 'may not be milliseconds'],
  ])('refuses %j', (text, words) => {
    expect(() => readLatencyMatrix(fileWith('rtt.txt', text))).toThrow(words)
  })
})
