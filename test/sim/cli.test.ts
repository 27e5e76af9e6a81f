import { execFileSync, spawn } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, describe, expect, test, vi } from 'vitest'
import * as codec from '../../node/codec/index.ts'
import { runSimCommand } from '../../sim/index.ts'
import { SCENARIOS } from '../../sim/scenario/index.ts'
import { readSettings } from '../../sim/settings.ts'
import { SLOW } from '../support/long-test.ts'

const launcher = join(import.meta.dirname, '../../roost')
const folder = mkdtempSync(join(tmpdir(), 'roost-sim-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))
afterEach(() => vi.restoreAllMocks())

/** Writes a temporary file and returns its path. */
function file(name: string, text: string): string {
  const path = join(folder, name)
  writeFileSync(path, text)
  return path
}

/** Runs `roost sim` and captures its output. */
async function sim(...args: string[]): Promise<{ status: number; stdout: string; stderr: string }> {
  let [stdout, stderr] = ['', '']
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => ((stdout += String(text)), true))
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => ((stderr += String(text)), true))
  const status = await runSimCommand(args, { entry: `${launcher}.ts`, loadCodec: () => Promise.resolve(codec) })
  vi.restoreAllMocks()
  return { status, stdout, stderr }
}

test('--json prints one document with the cost and results of a run', async () => {
  const { status, stdout, stderr } = await sim('run', 'smoke', '--nodes', '50', '--seed', '7', '--json')
  expect(status).toBe(0)
  const document = JSON.parse(stdout) as Record<string, unknown>
  expect(document).toMatchObject({ scenario: 'smoke', seed: 7, nodes: 50, smoke: { crashedCount: 5 } })
  for (const name of ['wallMs', 'cpuMs', 'peakRssBytes', 'events', 'virtualMs'])
    expect(document[name]).toBeTypeOf('number')
  expect(document['traceHash']).toMatch(/^[0-9a-f]{16}$/)
  expect(stderr).toContain('replay: roost sim run smoke --nodes 50 --seed 7\n')
})

describe('an experiment file', SLOW, () => {
  const SMALL = ['churn', '--nodes', '8', '--cycles', '1', '--queries', '2', '--constrain', '1', '--share', '0.5']
  const sweep = async (...args: string[]): Promise<Record<string, any>> => {
    const { status, stdout, stderr } = await sim('sweep', ...args, '--json', '--state', join(folder, 'state'))
    expect(status, stderr).toBe(0)
    return JSON.parse(stdout)
  }

  test('is in every report, and reproduces a sweep after it has moved with its inputs', async () => {
    const [saved, page] = [join(folder, 'saved.yaml'), join(folder, 'sweep.html')]
    const population = file('hosts.csv', 'cores\n2\n8\n')
    const flags = ['--population', population, '--protocol', 'central', '--vary', 'uplink=8kbit,1Mbit', '--seeds', '1']
    const first = await sweep(...SMALL, ...flags, '--experiment', saved, '--report', page)
    const text = readFileSync(saved, 'utf8')
    expect(readFileSync(page, 'utf8')).toContain(encodeURIComponent(text))
    expect(first['experiment'].settings).toMatchObject({ nodes: '8', latency: 'uniform:20-100' })

    const portable = text.replaceAll(/\S*hosts\.csv/g, 'hosts.csv')
    const moved = file('moved.yaml', portable)
    expect(await sweep(moved, '--fresh')).toMatchObject({ reproduced: true, points: first['points'] })
    const other = await sweep(moved, '--uplink', '1Mbit')
    expect([other['reproduced'], other['points'][0].metrics]).toEqual([undefined, first['points'][1].metrics])

    file('hosts.csv', 'cores\n2\n8\n1024\n')
    const changed = await sweep(moved)
    expect(changed['reproduced']).toBe(false)
    expect(changed['warnings'].slice(0, 2)).toEqual([
      expect.stringContaining('hosts.csv has changed'),
      expect.stringContaining('results differ'),
    ])
  })

  test("reproduces a single run from that run's JSON", async () => {
    const { stdout } = await sim('run', ...SMALL, '--strict', '--json')
    expect(await sweep(file('run.json', stdout))).toMatchObject({ reproduced: true, runs: 1 })
  })

  test.each([
    ['', 'expected an object'],
    ['scenario: [', 'at line 1'],
    ['seeds: 3', 'experiment.scenario'],
    ['scenario: churn\nsettings: { node: 5 }', 'did you mean nodes?'],
    ['scenario: churn\nsettings: { state: /tmp }', 'unknown field "state"'],
    ['scenario: churn\nvary: { churn: 5% }', 'experiment.vary.churn'],
  ])('%j is refused', async (text, message) => {
    const { status, stderr } = await sim('sweep', file('bad.yaml', text))
    expect([status, stderr]).toEqual([2, expect.stringContaining(message)])
  })
})

test('a run without --seed prints a new seed that reproduces its trace', async () => {
  const runs = [
    await sim('run', 'smoke', '--nodes', '50', '--json'),
    await sim('run', 'smoke', '--nodes', '50', '--json'),
  ]
  const [first, second] = runs.map(
    ({ stdout }) => JSON.parse(stdout) as { seed: number; traceHash: string; replay: string },
  )
  expect(first!.seed).not.toBe(second!.seed)
  expect(runs[0]!.stderr).toContain(first!.replay)
  const replayed = await sim(...first!.replay.split(' ').slice(2), '--json')
  expect((JSON.parse(replayed.stdout) as { traceHash: string }).traceHash).toBe(first!.traceHash)
})

test('the replay command has the given settings, and the document adds the defaults', async () => {
  const args = ['run', 'sampling', '--nodes', '20', '--seed', '3', '--cycles', '2', '--loss', '0.1', '--codec']
  const { stdout } = await sim(...args, '--json')
  expect(JSON.parse(stdout)).toMatchObject({
    cycles: 2,
    settings: { cycles: '2', loss: '0.1', latency: 'uniform:20-100' },
    replay: 'roost sim run sampling --nodes 20 --seed 3 --cycles 2 --loss 0.1 --codec',
  })
})

test('prints text without --json', async () => {
  const { stdout } = await sim('run', 'smoke', '--nodes', '20', '--seed', '7')
  expect(stdout).toMatch(/^ {2}Trace hash +[0-9a-f]{16}$/m)
  expect(stdout).toMatch(/^Rumour\n {2}Nodes that crashed +2$/m)
})

test('--report writes an HTML page', async () => {
  const page = join(folder, 'run.html')
  const { status } = await sim('run', 'sampling', '--nodes', '30', '--cycles', '3', '--seed', '1', '--report', page)
  expect(status).toBe(0)
  expect(readFileSync(page, 'utf8')).toContain('<!doctype html>')
})

test('--csv writes the data of the plots', async () => {
  const csv = join(folder, 'run.csv')
  const { stdout } = await sim(
    'run',
    'sampling',
    '--nodes',
    '30',
    '--cycles',
    '3',
    '--seed',
    '1',
    '--csv',
    csv,
    '--json',
  )
  expect(readFileSync(csv, 'utf8')).toContain(`,3,Length,hops,${JSON.parse(stdout).sampling.pathLength},,\n`)
})

test('every share can be written as a percentage', () => {
  const read = (text: string): unknown => {
    const size = { seed: 1, nodesCount: 500 }
    const given = { churn: text, loss: text, share: text, kill: `${text}@2`, attackers: `${text}:push`, queries: '2' }
    const both = [
      readSettings(SCENARIOS.get('churn')!, given, size),
      readSettings(SCENARIOS.get('files')!, { faults: text }, size),
    ]
    return JSON.stringify(both)
  }
  expect(read('0.7%')).toEqual(read('0.007'))
  expect(read('7%')).not.toEqual(read('0.007'))
})

test('a run or sweep that exceeds the memory limit is refused before it starts, unless forced', async () => {
  const limited = (...args: string[]): ReturnType<typeof sim> => {
    vi.spyOn(process, 'constrainedMemory').mockReturnValue(1e9)
    return sim(...args, 'sampling', '--nodes', '1000000')
  }
  for (const command of ['run', 'sweep'])
    expect(await limited(command)).toMatchObject({
      status: 1,
      stdout: '',
      stderr: expect.stringContaining('SIMULATION_TOO_LARGE'),
    })
  expect(await limited('run', '--force', '--dry-run')).toMatchObject({
    status: 0,
    stdout: expect.stringMatching(/^estimate: about [\d.]+ min and [\d.]+ GB of memory/),
    stderr: expect.stringContaining('warning: the run needs about'),
  })
})

const SWEEP = ['sweep', 'churn', '--state', join(folder, 'state'), '--queries', '1']
const SELECTION = ['run', 'selection', '--nodes', '10']

describe('invalid input fails with USAGE, exit status 2 and nothing on stdout', () => {
  const trace = file('trace.csv', 'node,start_s,end_s\na,0,10\nb,later,20\n')
  const machines = file('machines.csv', 'cores,site\n8,x\n8\n')
  const queries = file('queries.jsonl', '{"where": "true"}\n{"where": "Cores >="}\n')
  const late = file('late.csv', 'node,start_s,end_s\na,0,1\na,5,9\n')

  test.each([
    ['an unknown scenario', ['run', 'storm'], 'unknown scenario "storm"'],
    ['a misspelt scenario', ['run', 'masacre'], 'did you mean massacre?'],
    ['too few nodes', ['run', 'smoke', '--nodes', '1'], '"1" is not a whole number from 2'],
    ['too many nodes', ['run', 'overlay', '--nodes', '1000000'], 'to 500'],
    ['a fractional node count', ['run', 'smoke', '--nodes', '2.5'], '"2.5" is not a whole number'],
    ['a non-numeric seed', ['run', 'smoke', '--seed', 'x'], '--seed: "x"'],
    ['no cycles', ['run', 'sampling', '--cycles', '0'], '--cycles: "0"'],
    ['a kill share above 1', ['run', 'massacre', '--kill', '1.5@2'], '--kill: "1.5" is not a share'],
    ['a kill without a cycle', ['run', 'massacre', '--kill', '0.5'], 'is not SHARE@CYCLE'],
    [
      'a kill after the last cycle',
      ['run', 'massacre', '--cycles', '5', '--kill', '0.5@9'],
      'cycle 9 of 0.5@9 is after the last cycle (5)',
    ],
    ['total message loss', ['run', 'sampling', '--loss', '1'], '--loss: "1" is not a share'],
    ['an unknown latency model', ['run', 'smoke', '--latency', 'slow'], '--latency: "slow"'],
    ['an unknown churn model', ['run', 'churn', '--churn', 'sky'], '--churn: "sky" is not a share'],
    ['a malformed trace', ['run', 'churn', '--churn', trace], `${trace}, line 3: "later"`],
    [
      'a trace that starts with no nodes',
      ['run', 'churn', '--nodes', '5', '--churn', `${late}@2s`],
      'no node is up at second 0',
    ],
    [
      'a malformed inventory',
      [...SELECTION, '--population', machines],
      `${machines}, line 3: expected 2 cells, found 1`,
    ],
    ['a missing inventory', [...SELECTION, '--population', 'none.csv'], '--population: cannot find file none.csv'],
    [
      'a uniform population without dimensions',
      [...SELECTION, '--population', 'uniform:'],
      '"uniform:" needs a number',
    ],
    ['a malformed query file', [...SELECTION, '--queries', queries], `${queries}, line 2`],
    ['no queries', [...SELECTION, '--queries', '0'], '--queries: "0"'],
    ['more attributes than there are', [...SELECTION, '--constrain', '17'], 'from 0 to 16'],
    ['a query share of 0', [...SELECTION, '--share', '0'], '--share: "0" is not a share above 0'],
    [
      '--share with a query file',
      [...SELECTION, '--queries', queries, '--share', '0.1'],
      '--share applies only to generated queries',
    ],
    ['zero nodes wanted', [...SELECTION, '--want', '0'], '--want: '],
    [
      'a setting of another scenario',
      ['run', 'smoke', '--kill', '0.5@1'],
      '--kill: the scenario smoke does not support this flag',
    ],
    ['two codec modes', ['run', 'smoke', '--codec', '--strict'], 'use only one of them'],
    ['a report in a missing directory', ['run', 'smoke', '--report', '/nowhere/run.html'], '--report: cannot write'],
    ['a report path that is a directory', ['run', 'smoke', '--report', folder], '--report: cannot write'],
    ['a percentage that is too large', ['run', 'churn', '--churn', '21%'], 'from 0 to 0.2 (20%)'],
    ['an output that is an input', ['run', 'churn', '--churn', late, '--csv', late], 'is also an input'],
    ['two outputs in one file', [...SWEEP, '--csv', late, '--report', late], 'is also the file of --report'],
    ['--vary without values', [...SWEEP, '--vary', 'churn'], 'expected NAME=VALUE,VALUE'],
    ['a misspelt --vary', [...SWEEP, '--vary', 'chrun=0'], 'did you mean churn?'],
    ['varied seeds', [...SWEEP, '--vary', 'seed=1,2'], 'use --seeds'],
    ['an empty value', [...SWEEP, '--vary', 'churn=0,'], 'a value is empty'],
    ['a repeated value', [...SWEEP, '--vary', 'churn=0.01,1%'], '1% repeats another value'],
    ['a setting varied twice', [...SWEEP, '--vary', 'churn=0', '--vary', 'churn=1%'], 'varied twice'],
    ['a fixed setting that is varied', [...SWEEP, '--vary', 'queries=1,2'], '--queries is also given'],
    [
      'an invalid last point',
      [...SWEEP, '--vary', 'cycles=9,3', '--vary', 'kill=5%@1,5%@5'],
      'at cycles=3 kill=5%@5: ',
    ],
    ['an unknown protocol in a sweep', [...SWEEP, '--vary', 'protocol=roost,centrl'], 'at protocol=centrl: '],
    ['an empty start in a sweep', [...SWEEP, '--vary', `churn=0,${late}@2s`], 'no node is up at second 0'],
    ['a sweep over a device', [...SWEEP, '--population', '/dev/null'], 'is not a regular file'],
    ['too many runs', [...SWEEP, '--vary', 'churn=0,1%', '--seeds', '6000'], 'the sweep has 12000 runs'],
    ['an unknown metric', [...SWEEP, '--metric', 'recal'], 'no number named recal'],
    ['--where without a grid', [...SWEEP, '--where', 'true'], '--where requires --on-grid'],
    ['a state directory that is a file', [...SWEEP, '--state', late], 'cannot save results in'],
    ['an unknown flag', ['run', 'smoke', '--frob'], "unknown option '--frob'"],
    ['no scenario', ['run'], "missing required argument 'scenario'"],
    ['an unknown command', ['walk'], "unknown command 'walk'"],
  ])('%s', async (_, args, words) => {
    const { status, stdout, stderr } = await sim(...args)
    expect(stderr).toContain(words)
    expect(stderr).toContain('(USAGE)')
    expect(status).toBe(2)
    expect(stdout).toBe('')
  })

  test('--json reports the error with file and line', async () => {
    const { status, stderr } = await sim(...SELECTION, '--population', machines, '--json')
    expect(status).toBe(2)
    expect(JSON.parse(stderr)).toMatchObject({ code: 'USAGE', file: machines, line: 3 })
  })
})

test('list shows every scenario with its settings', async () => {
  const { status, stdout } = await sim('list', '--json')
  expect(status).toBe(0)
  const { scenarios } = JSON.parse(stdout) as { scenarios: { name: string; settings: object }[] }
  expect(scenarios.map(({ name }) => name)).toEqual([...SCENARIOS.keys()])
  expect(scenarios.find(({ name }) => name === 'massacre')!.settings).toMatchObject({ kill: '0.5@10', loss: '' })
})

test('accepts --json before the command', () => {
  const printed = (...args: string[]): unknown => JSON.parse(execFileSync(launcher, args, { stdio: 'pipe' }).toString())
  expect(printed('--json', 'sim', 'list')).toHaveProperty('scenarios')
  expect(printed('--json', 'sim', 'run', 'smoke', '--nodes', '20', '--seed', '1')).toMatchObject({ nodes: 20 })
})

test('ctrl-c ends a run with 130 and nothing on stdout', async () => {
  const child = spawn(launcher, ['sim', 'run', 'sampling', '--nodes', '2000', '--cycles', '100000', '--seed', '1'])
  let [stdout, stderr] = ['', '']
  child.stdout.on('data', (text) => (stdout += String(text)))
  const status = new Promise((resolve) => child.on('exit', (code, signal) => resolve(code ?? signal)))
  await new Promise<void>((resolve) => {
    child.stderr.on('data', (text) => {
      stderr += String(text)
      if (stderr.includes('replay:')) resolve()
    })
  })
  child.kill('SIGINT')
  expect(await status).toBe(130)
  expect(stderr).toMatch(/^estimate: about .* of memory$/m)
  expect(stderr).toContain('interrupted')
  expect(stdout).toBe('')
})

test('the heap limit is 16 GiB unless NODE_OPTIONS sets one', () => {
  const probe = file(
    'heap.cjs',
    "console.log('%d', require('node:v8').getHeapStatistics().heap_size_limit); process.exit()",
  )
  const heapGib = (options: string): number => {
    const env = { ...process.env, NODE_OPTIONS: `--require ${probe} ${options}` }
    return Math.floor(Number(execFileSync(launcher, ['sim', 'list'], { env, encoding: 'utf8' })) / 2 ** 30)
  }
  expect(heapGib('')).toBe(16)
  expect(heapGib('--max-old-space-size=3072')).toBe(3)
})
