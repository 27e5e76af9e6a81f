import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { JOB_STATES } from '../../../aem/protocol/index.ts'
import { Machine, type Outcome } from '../../support/machine.ts'
import { Project } from './project.ts'

const [m1, m2] = [new Machine({ ROOST_NAME: 'm1' }), new Machine({ ROOST_NAME: 'm2' })]
const ON_M2 = ['--where', 'Name == "m2"']

beforeAll(async () => {
  await m1.up()
  await m2.up('--join', (await m1.json('invite')).ticket)
  await m1.untilAlive(2)
  await m1.json('run', '--', 'true')
}, 120_000)

afterAll(() => Promise.all([m1.end(), m2.end()]))

/** Creates a Git repository, and returns it with a function that runs jobs on m2 from there. */
function project(files: Record<string, string> = {}): { cwd: string; run: (...words: string[]) => Promise<Outcome> } {
  const cwd = mkdtempSync(join(m1.home, 'project-'))
  execFileSync('git', ['init', '--quiet'], { cwd })
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text)
  return { cwd, run: (...words) => m1.runWith({ cwd }, 'run', ...ON_M2, ...words) }
}

test('a routine run prints its id and machine, and what came back', async () => {
  const { run } = project({ a: '1', b: '2' })
  expect((await run('--here', 'cp a out')).stderr).toMatch(/^job \w{26} on m2\nfetched 1 file \(out\)\n$/)
  expect((await run('--each', '[ab]', '--', 'cp', '{}', '{}.out')).stderr).toMatch(
    /^job \w{26} \(2 elements\)\nfetched 2 files .*\n$/,
  )
  expect((await run('--here', '--verbose', 'true')).stderr).toMatch(/^sent .*\nnot sent .*\.git\/\n/)
})

test('a job that has to wait prints its id first', async () => {
  const { stderr } = await m1.run('run', '--where', 'Cores > 9999', '--queue-timeout', '1s', '--', 'true')
  expect(stderr).toMatch(/^job \w{26}\nqueued: /m)
})

test('a note about a folder comes once, and again when it changes, after a failure and with --json', async () => {
  const { cwd, run } = project({ '.env': 'KEY=1' })
  expect((await run('--here', 'true')).stderr).toContain('not sent (credentials): .env;')
  expect((await run('--here', 'true')).stderr).toMatch(/^job .*\n$/)
  expect((await run('--here', 'false')).stderr).toContain('not sent (credentials): .env;')
  expect((await run('--here', '--json', 'true')).stderr).toContain('not sent (credentials): .env;')
  writeFileSync(join(cwd, '.netrc'), 'machine a password b')
  expect((await run('--here', 'true')).stderr).toContain('not sent (credentials): .env, .netrc;')
})

test("-q prints only the job's output, unless the command fails", async () => {
  const { run } = project({ '.env': 'KEY=1' })
  expect(await run('-q', '--here', 'echo out; echo err >&2; touch new')).toEqual({
    status: 0,
    stdout: 'out\n',
    stderr: 'err\n',
  })
  expect(await run('-q', 'exit 3')).toMatchObject({
    status: 3,
    stderr: expect.stringMatching(/^job \w{26} failed: exited with 3\n$/),
  })
  expect(await run('-q', '--here', '--out', 'absent', 'true')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('absent'),
  })
})

test.each([[['--', 'no-solver', '-v']], [['no-solver -v']], [['--array', '1-2', '--', 'no-solver', '-v']]])(
  'a missing program is reported with its machine: %j',
  async (words) => {
    expect((await project().run(...words)).stderr).toContain('no-solver was not found on m2; bring it with')
  },
)

test('wait names the machine that lacks a program', async () => {
  const id = (await project().run('--detach', '--', 'no-solver')).stdout.trim()
  expect(await m1.run('wait', id)).toMatchObject({
    status: 127,
    stderr: expect.stringContaining('not found on m2; bring it'),
  })
})

test('the note about the active environment comes once', async () => {
  const folder = new Project(m1, { 'v/pyvenv.cfg': '', 'v/bin/true': '' })
  const run = (): Promise<Outcome> => folder.sh('VIRTUAL_ENV=$PWD/v roost run -- true </dev/null')
  expect((await run()).stderr).toContain('the active environment')
  expect((await run()).stderr).toMatch(/^job .*\n$/)
})

test('a path outside the folder, or a link to one, gets a hint that works', async () => {
  mkdirSync(join(m1.home, 'scratch'))
  writeFileSync(join(m1.home, 'scratch/x.csv'), 'rows\n')
  const { cwd, run } = project({ 'read.sh': 'cat ../scratch/x.csv' })
  expect((await run('--here', 'sh read.sh')).stderr).toContain(
    'add `--in ../scratch/x.csv`, and have the job read it as x.csv',
  )
  expect((await run('--here', '--in', '../scratch/x.csv', 'cat x.csv')).stdout).toBe('rows\n')
  symlinkSync('../scratch', join(cwd, 'link'))
  expect((await run('--here', 'cat link/x.csv')).stderr).toMatch(/may have failed .*: link; .*add --in LINK/)
  expect((await run('--here', '--in', 'link', 'cat link/x.csv')).stdout).toBe('rows\n')
})

test('find names a machine that misses one condition', async () => {
  await m1.json('node', 'label', 'Rack=1')
  await m2.json('node', 'label', 'Rack=2')
  await expect
    .poll(async () => (await m1.run('find', 'Cores >= 1 && Rack < 2')).stderr, { timeout: 60_000 })
    .toContain('m2 misses only `Rack < 2`: it has Rack = 2')
})

test('completion knows job ids, states, machines and volumes', async () => {
  const completed = async (...words: string[]): Promise<string[]> =>
    (await m1.json('completion', 'bash', '--', ...words)).candidates.map(({ word }: { word: string }) => word)
  const { id } = await m1.json('run', '--', 'true', '1')
  await m1.json('fs', 'create', 'home')
  expect(await completed('logs', id.slice(0, 6))).toEqual([id.slice(0, 10)])
  for (const command of ['diff', 'get'])
    expect((await m1.json('completion', 'bash', '--', command, '@last', id.slice(0, 6))).candidates).toEqual([
      { word: id.slice(0, 10), about: 'true 1, done' },
    ])
  expect((await completed('ps', '--node', '')).sort()).toEqual(['m1', 'm2'])
  expect(await completed('ps', '--state', '')).toEqual(JOB_STATES)
  expect(await completed('ps', '--state', 'queued,ru')).toEqual(['queued,running'])
  expect(await completed('fs', 'health', '')).toEqual(['home'])
  expect(await completed('fs', 'ls', 'h')).toEqual(['home:/'])
})
