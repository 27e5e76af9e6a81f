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
    new RegExp(
      `unfetched +${basename(project.path)} +faster +SEED=2 sh fit.sh fast .*\\n.* - +\\S+ +main +SEED=1 sh fit.sh slow`,
    ),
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

test('the folder is compared as a new run would be sent it', async () => {
  const outside = new Project(owner, { 'shared/x': '1', 'scratch/y': '1' })
  const project = new Project(owner, { '.gitignore': 'data/\n', 'data/a': '1', 'a.csv': '' })
  await ok(project, `git init -q && ln -s ${outside.path}/scratch scr && ln -s "$PWD/a.csv" absolute`)
  const inputs = `--in data --in scr --in ../${basename(outside.path)}/shared`
  await ok(project, `roost run ${REMOTE} ${inputs} --each '*.csv' 'echo {}; cat data/* scr/y shared/x >all' >scores`)
  await ok(project, 'roost diff @last --exit-code >report && rm report')
  expect(await json(project, 'roost origin all')).toMatchObject({ item: 'a.csv', isCurrent: true })

  project.write('data/b', '2')
  outside.write('shared/x', '2')
  const changes = [
    { name: 'data/b', change: 'added' },
    { name: 'shared/x', change: 'changed' },
  ]
  expect((await json(project, 'roost diff @last')).inputs).toMatchObject(changes)
  expect((await json(project, 'roost origin all')).changedInputs).toMatchObject(changes)

  await ok(project, `roost run --here ${REMOTE} 'echo 1 >other'`)
  expect(await ok(project, 'roost origin other')).toMatch(
    /as far as is known\n.*not compared: the target of the link scr/,
  )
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
  expect((await here.sh(`roost get ${three} three`)).status).toBe(7)
  await ok(here, `roost get ${three} three --to copies && cd "$(mktemp -d -p ..)" && roost get ${three} three`)
})

test('a job without a folder stays in its project, and is fetched once all its files are', async () => {
  const [here, there] = [new Project(owner), new Project(owner)]
  for (const project of [here, there]) await ok(project, 'git init -q')
  const submit = async (command: string) => (await ok(there, `roost run -d ${REMOTE} --out n '${command}'`)).trim()
  const [declared, more] = [await submit('echo 1 >n'), await submit('echo 1 | tee n >undeclared')]
  const areFetched = () =>
    Promise.all([declared, more].map(async (id) => (await json(there, `roost show ${id}`)).results.isFetched))
  await ok(there, `roost wait ${declared} ${more}`)
  expect((await here.sh('roost get @last')).status).toBe(7)
  expect(await ok(here, 'roost get --unfetched')).toBe('')
  await ok(there, `roost get ${declared} && roost get ${more}`)
  expect(await areFetched()).toEqual([true, false])
  await ok(there, 'roost get --unfetched')
  expect([await areFetched(), there.read(`${more.slice(0, 10)}/undeclared`)]).toEqual([[true, true], '1\n'])
})

test("a sweep whose elements agree updates the earlier one's item directories", async () => {
  const project = new Project(owner, { 'a.csv': 'a', 'b.csv': 'b' })
  await ok(project, `roost run ${REMOTE} --each '*.csv' 'cp {} verdict'`)
  await ok(project, `roost run ${REMOTE} --each '*.csv' --env SEED=2 'echo PASS >verdict; : {}'`)
  expect(await ok(project, 'cat verdict by-item/*/verdict')).toBe('PASS\n'.repeat(3))
  await ok(project, 'roost diff @last --exit-code')
  expect(await ok(project, 'roost ps --all')).toContain('SEED=2 echo PASS >verdict; : {} (each *.csv)')
})

test('an element that writes a file as it got it has a result', async () => {
  const project = new Project(owner, { 'data/a.csv': 'a', 'data/b.csv': 'b' })
  await ok(project, `roost run ${REMOTE} --here 'cp -p data/a.csv v'`)
  await ok(project, `roost run ${REMOTE} --each 'data/*' --results o 'cp -p {} v'`)
  expect(await ok(project, 'grep -r . o | sort')).toBe('o/a/v:a\no/b/v:b\n')
})

test('items get directories, also after a partial rerun and in a later job', async () => {
  const project = new Project(owner, { 'data/a.csv': 'a', 'data/b.csv': '' })
  await ok(project, `git init -qb main && ${GIT} commit -qm one --allow-empty`)
  expect((await project.sh(`roost run ${REMOTE} --each 'data/*' 'test -s {} && cp {} plot'`)).status).toBe(1)
  expect(project.read('plot')).toBe('a')
  project.write('data/b.csv', 'b')
  const { status, stderr } = await project.sh('git switch -qc fix && roost rerun @last --failed')
  expect(status, stderr).toBe(0)
  expect(stderr).toMatch(/ran on main, and the folder is on fix[^]*moved into the directory of its item: plot/)
  expect([readdirSync(project.path), project.read('by-item/a/plot'), project.read('by-item/b/plot')]).toEqual([
    ['.git', 'by-item', 'data'],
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
