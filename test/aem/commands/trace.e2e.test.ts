import { existsSync, readdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Machine } from '../../support/machine.ts'
import { gridOf } from '../../support/machines.ts'
import { Project } from './project.ts'

const machines: Machine[] = []
let owner: Machine
let other: Machine
const REMOTE = '--where=far'
const GIT = 'git -c user.name=a -c user.email=a@example.org'

beforeAll(async () => {
  ;[owner, other] = (await gridOf(2, machines)).map(({ machine }) => machine) as [Machine, Machine]
  await other.run('node', 'label', 'far=true')
})
afterAll(async () => {
  await Promise.all(machines.map((machine) => machine.end()))
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
})

async function ok(project: Project, command: string): Promise<string> {
  const { status, stdout, stderr } = await project.sh(command)
  expect(status, stderr).toBe(0)
  return stdout
}

const json = async (project: Project, command: string) => JSON.parse(await ok(project, `${command} --json`))
const detach = async (project: Project, words: string) =>
  (await ok(project, `roost run -d --here ${REMOTE} ${words}`)).trim()

test('two runs can be told apart, compared and traced', async () => {
  const project = new Project(owner, {
    'fit.sh': 'echo $1; cat rate >model; echo same >fixed\n',
    rate: '0.1\n',
    notes: '',
  })
  await ok(project, `git init -qb main && git add . && ${GIT} commit -qm one`)
  const first = await detach(project, '--env SEED=1 -- sh fit.sh slow')
  expect(await ok(project, `roost get --follow ${first}`)).toBe('slow\n')
  expect(await json(project, 'roost origin model')).toMatchObject({
    job: first,
    command: 'sh fit.sh slow',
    isCurrent: true,
  })
  expect(await ok(project, 'roost diff @last --exit-code')).toContain('no differences')

  await ok(project, 'git switch -qc faster && echo 0.5 >rate && mv model moved')
  expect(await json(project, 'roost origin moved')).toMatchObject({
    job: first,
    isEdited: false,
    isCurrent: false,
    changedInputs: [{ name: 'rate', change: 'changed' }],
  })
  expect(await json(project, 'roost diff @last')).toMatchObject({
    inputs: [{ name: 'moved', change: 'added' }, { name: 'rate' }],
    results: [{ name: 'model', change: 'removed' }],
  })
  await ok(project, 'rm moved')
  const second = await detach(project, '--env SEED=2 -- sh fit.sh fast')
  await ok(project, `roost wait ${second}`)
  expect(await ok(project, 'roost ps --all')).toMatch(
    new RegExp(`unfetched +${basename(project.path)} +faster +sh fit.sh fast .*\\n.* - +\\S+ +main +sh fit.sh slow`),
  )
  const comparison = await json(project, `roost diff ${first} ${second} --patch`)
  expect(comparison.settings.map(({ name }: { name: string }) => name)).toEqual(['command', 'branch', 'commit'])
  expect(comparison).toMatchObject({
    variables: [{ name: 'SEED', from: '1', to: '2' }],
    inputs: [
      { name: 'fixed', change: 'added' },
      { name: 'rate', patch: expect.stringContaining('-0.1\n+0.5\n') },
    ],
    results: [{ name: '(stdout)' }, { name: 'model', patch: expect.stringContaining('-0.1\n+0.5\n') }],
  })
  expect((await project.sh(`roost diff ${first} ${second} --exit-code`)).status).toBe(1)
  await ok(project, 'roost get --unfetched && echo mine >>model')
  expect(await json(project, 'roost origin model')).toMatchObject({
    job: second,
    isEdited: true,
    earlier: [{ job: first }],
  })
  expect((await project.sh('roost origin notes')).stderr).toContain('was not fetched from a job')

  // Another member sees neither commands nor files.
  expect((await other.run('ps', '--all')).stdout).not.toMatch(/fit\.sh fast|faster/)
  expect((await other.run('diff', first, second)).stderr).toContain('only its owner')
})

test('a result of a chain is outdated once the file that it got from the first step changes', async () => {
  const project = new Project(owner, { raw: '1\n' })
  const first = await detach(project, "'cp raw clean'")
  await ok(project, `roost run --here ${REMOTE} --after ${first} 'cp clean plot'`)
  expect(await json(project, 'roost origin plot')).toMatchObject({ isCurrent: true })
  await ok(project, `roost run --here ${REMOTE} 'echo 2 >clean'`)
  const { changedInputs } = await json(project, 'roost origin plot')
  expect(changedInputs).toMatchObject([{ name: 'clean', writtenBy: expect.any(String) }])
})

test('get takes several jobs, and stays out of other projects', async () => {
  const [here, there] = [new Project(owner, { main: '' }), new Project(owner, { main: '' })]
  const [one, two] = [await detach(here, "'echo 1 >one'"), await detach(here, "'echo 2 >two; exit 3'")]
  const three = await detach(there, "'echo 3 >three'")
  await ok(there, 'roost wait @last')
  expect(await here.sh('roost get @last')).toMatchObject({
    status: 7,
    stderr: expect.stringContaining('another project'),
  })
  expect((await ok(here, 'roost ps --all')).split('\n')[1]).toContain('echo 2')
  expect((await here.sh(`roost get --wait ${one} ${two.slice(0, 10)} --to copies`)).status).toBe(3)
  expect(here.read(`copies/${two.slice(0, 10)}/two`)).toBe('2\n')
  await ok(here, `roost get ${one} ${two}`)
  expect((await here.sh('roost get --unfetched')).stderr).toContain(there.path)
  expect([here.read('one'), here.read('two'), existsSync(join(there.path, 'three'))]).toEqual(['1\n', '2\n', false])
  await ok(here, `roost get ${three}`)
  expect(there.read('three')).toBe('3\n')
})

test('items get directories, also after a partial rerun and in a later job', async () => {
  const project = new Project(owner, { 'data/a.csv': 'a', 'data/b.csv': '' })
  expect((await project.sh(`roost run ${REMOTE} --each 'data/*' 'test -s {} && cp {} plot'`)).status).toBe(1)
  expect(project.read('plot')).toBe('a')
  project.write('data/b.csv', 'b')
  await ok(project, 'roost rerun @last --failed')
  expect([readdirSync(project.path), project.read('by-item/a/plot'), project.read('by-item/b/plot')]).toEqual([
    ['by-item', 'data'],
    'a',
    'b',
  ])
  expect(await json(project, 'roost origin by-item/b/plot')).toMatchObject({ job: expect.stringMatching(/_2$/) })

  project.write('runs.csv', 'rate,seed\n0.1,7\n0.5,7\n')
  const sweep = await detach(project, "--each-row runs.csv --results out 'echo {seed} >score'")
  expect(await ok(project, `roost run --here ${REMOTE} --after ${sweep} 'ls out/*/*'`)).toBe(
    'out/rate=0.1,seed=7/score\nout/rate=0.5,seed=7/score\n',
  )
  expect(project.read('out/rate=0.5,seed=7/score')).toBe('7\n')
})
