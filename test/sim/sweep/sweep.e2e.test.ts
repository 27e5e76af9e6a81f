import type { ChildProcess } from 'node:child_process'
import { copyFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { Machine, type Outcome, until } from '../../support/machine.ts'

const machine = new Machine()
const pathOf = (name: string): string => join(machine.home, name)
const read = (name: string): string => (existsSync(pathOf(name)) ? readFileSync(pathOf(name), 'utf8') : '')
const SWEEP = ['sim', 'sweep', './gated.mjs', '--seeds', '3', '--jobs', '1']

/** Logs each run. Seed 2 waits while the file `gate` exists; with `broken`, seed 1 throws and seed 3 dies. */
const GATED = `import { appendFileSync, existsSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { home } from './home.mjs'
export default {
  name: 'gated', summary: 'waits', nodes: { min: 1, max: 9, default: 1 }, settings: {},
  async play({ simulation: { seed } }) {
    process.on('exit', () => appendFileSync(home + '/ended', String(seed)))
    appendFileSync(home + '/started', String(seed))
    console.log('a stray line')
    while (seed === 2 && existsSync(home + '/gate')) await setTimeout(20)
    if (seed === 1 && existsSync(home + '/broken')) throw new Error('planted')
    if (seed === 3 && existsSync(home + '/broken')) process.exit(7)
    return { gated: { seedCount: seed } }
  },
}`

beforeAll(async () => {
  writeFileSync(pathOf('gated.mjs'), GATED)
  writeFileSync(pathOf('home.mjs'), `export const home = ${JSON.stringify(machine.home)}`)
  await machine.up()
})
beforeEach(() => {
  for (const name of ['started', 'ended', 'gate', 'broken', '.cache/roost/sweeps'])
    rmSync(pathOf(name), { force: true, recursive: true })
})
afterAll(() => machine.end())

/** Starts the sweep and signals it during its second run. */
async function interrupt(signal: NodeJS.Signals, ...flags: string[]): Promise<Outcome> {
  writeFileSync(pathOf('gate'), '')
  let child: ChildProcess | undefined
  const ended = machine.runWith({ onSpawn: (spawned) => (child = spawned) }, ...SWEEP, ...flags)
  await until('the second run has started', () => read('started').includes('2'))
  child!.kill(signal)
  return ended
}

test.each(['SIGINT', 'SIGKILL'] as const)('resumes after %s without repeating a finished run', async (signal) => {
  const interrupted = await interrupt(signal)
  if (signal === 'SIGKILL') await until('the orphaned worker has exited', () => read('ended') === '12')
  else
    expect(interrupted).toMatchObject({ status: 130, stderr: expect.stringContaining('repeat the command to resume') })
  rmSync(pathOf('gate'))
  expect(await machine.json(...SWEEP)).toMatchObject({
    resumed: 1,
    points: [{ metrics: { 'gated.seedCount': { n: 3, mean: 2 } } }],
  })
  expect(read('started')).toBe('1223')
})

test('reattaches to its array job after SIGKILL', async () => {
  await interrupt('SIGKILL', '--on-grid')
  rmSync(pathOf('gate'))
  expect(await machine.json(...SWEEP, '--on-grid')).toMatchObject({ points: [{ runs: 3 }] })
  expect([...read('started')].sort()).toEqual(['1', '2', '3'])
})

test('replaces an array job that was cancelled while the sweep was interrupted', async () => {
  const { stderr } = await interrupt('SIGINT', '--on-grid')
  expect(stderr).toContain('repeat the command to resume')
  const { jobs } = await machine.json('ps')
  for (const { id } of jobs) for (const command of ['cancel', 'wait']) await machine.run(command, id)
  rmSync(pathOf('gate'))
  expect(await machine.json(...SWEEP, '--on-grid')).toMatchObject({ points: [{ runs: 3 }] })
  expect(read('started').match(/2/g)).toHaveLength(2)
})

test('names the flag that makes the array job invalid', async () => {
  const { status, stderr } = await machine.run(...SWEEP, '--on-grid', '--time', 'soon')
  expect(stderr).toContain('roost: --time: ')
  expect(status).toBe(2)
})

test.each([[[]], [['--on-grid']]])('reports failed runs, exits with 1 and repeats only those: %j', async (flags) => {
  writeFileSync(pathOf('broken'), '')
  const { status, stdout, stderr } = await machine.run(...SWEEP, ...flags, '--json', '--runs-csv', 'runs.csv')
  expect(status, stderr).toBe(1)
  expect(stderr).toContain('2 of 3 runs failed')
  expect(JSON.parse(stdout).failures).toMatchObject([
    { error: expect.stringContaining('planted'), replay: 'roost sim run ./gated.mjs --nodes 1 --seed 1' },
    { error: expect.stringMatching(/\b7\b/), seed: 3 },
  ])
  expect(read('runs.csv')).toMatch(/\n1,failed,,\n2,ok,\w+,2\n3,failed,,\n$/)
  rmSync(pathOf('broken'))
  expect(await machine.json(...SWEEP)).toMatchObject({ resumed: 1, failures: [] })
})

test('the grid, this machine and `sim run` agree, with a protocol module and an input file', async () => {
  copyFileSync(join(import.meta.dirname, '../../../examples/sim/flood.mjs'), pathOf('flood.mjs'))
  writeFileSync(pathOf("lab's $machines.csv"), 'cores,gpus\n2,0\n8,1\n16,4\n')
  const settings = [
    'churn',
    '--population',
    "lab's $machines.csv",
    ...'--nodes 10 --cycles 2 --queries 4 --constrain 1 --share 30%'.split(' '),
  ]
  const outputsOf = async (...flags: string[]): Promise<string[]> => {
    const line =
      '--vary protocol=roost,./flood.mjs:hops=3 --seeds 2 --csv a.csv --runs-csv b.csv --report c.html --fresh'
    expect(await machine.json('sim', 'sweep', ...settings, ...line.split(' '), ...flags)).toMatchObject({
      runs: 4,
      resumed: 0,
    })
    return ['a.csv', 'b.csv', 'c.html'].map(read)
  }
  expect(await outputsOf('--on-grid')).toEqual(await outputsOf())
  const { traceHash } = await machine.json('sim', 'run', ...settings, '--protocol', 'roost', '--seed', '2')
  expect(read('b.csv')).toContain(`\nroost,2,ok,${traceHash},`)
})

test('warns about results that are not finite', async () => {
  const results = '{ gated: { ratio: seed === 2 ? NaN : seed, waitMs: seed === 3 ? Infinity : seed } }'
  writeFileSync(pathOf('odd.mjs'), GATED.replace('{ gated: { seedCount: seed } }', results))
  const { warnings } = await machine.json('sim', 'sweep', './odd.mjs', '--seeds', '3', '--jobs', '1')
  expect(warnings).toEqual([
    expect.stringContaining('In 1 of 3 runs: The result gated.ratio is NaN'),
    expect.stringContaining('In 1 of 3 runs: The result gated.waitMs is Infinity'),
  ])
})
