import type { ChildProcess } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { until, type Machine, type Outcome } from '../../../support/machine.ts'
import { shareDirectory } from '../../../support/shared-directory.ts'
import { gridOf, type Member } from '../../../support/machines.ts'
import { writeTree } from '../../execution/layout.ts'
import { treeOf } from '../../data/results/tree.ts'

const machines: Machine[] = []
let home: Member
let other: Member
let project: string

beforeAll(async () => {
  ;[home, other] = (await gridOf(2, machines)) as [Member, Member]
  project = join(home.machine.home, 'project')
})
beforeEach(() => {
  rmSync(project, { recursive: true, force: true })
  mkdirSync(project)
})
afterAll(() => Promise.all(machines.map((machine) => machine.end())))

const roost = (...args: string[]): Promise<Outcome> => home.machine.runWith({ cwd: project }, ...args)
const THERE = ['--here', '--where', 'Name == "n2"']

test('a file that was edited during the run is kept, until --force takes the result', async () => {
  writeTree(project, { notes: 'first' })
  const gate = join(await shareDirectory(other), 'gate')
  const running = roost(
    '--json',
    'run',
    ...THERE,
    `printf job >notes; touch ${gate}; while [ -e ${gate} ]; do sleep 0.1; done`,
  )
  await until('the job runs', () => existsSync(gate))
  writeTree(project, { notes: 'mine' })
  rmSync(gate)
  const { status, stdout } = await running
  const { id, conflicts } = JSON.parse(stdout)
  expect([status, treeOf(project)]).toEqual([1, { notes: 'mine', [conflicts[0].path]: 'job' }])
  // From another directory, the results still go to the job's own.
  await home.machine.json('get', id, '--force')
  expect(treeOf(project)).toEqual({ notes: 'job' })
})

test.each([
  ['run', ...THERE, '--fresh', 'printf $ROOST_JOB >model'],
  ['submit', '--wait', 'job.yaml'],
])('a second %s keeps the result that it never saw', async (...args) => {
  writeTree(project, { '.gitignore': 'model', 'job.yaml': 'run: printf $ROOST_JOB >model\nstage: { out: [model] }' })
  const first = JSON.parse((await roost('--json', ...args)).stdout)
  const { status, stdout, stderr } = await roost('--json', ...args)
  const { id, kept } = JSON.parse(stdout)
  expect([status, treeOf(project)]).toMatchObject([0, { model: id, [kept[0].path]: first.id }])
  expect(stderr).toContain(`the earlier version of model is kept as ${kept[0].path}`)
})

test('Ctrl-C brings back what was written so far', async () => {
  const started = join(await shareDirectory(other), 'started')
  let child: ChildProcess | undefined
  const options = { cwd: project, onSpawn: (spawned: ChildProcess) => (child = spawned) }
  const running = home.machine.runWith(options, 'run', ...THERE, `printf half >part; touch ${started}; sleep 600`)
  let progress = ''
  child!.stderr!.on('data', (text: string) => (progress += text))
  await until('the command follows the job', () => /^job \w{26}/m.test(progress))
  await until('the job has written its file', () => existsSync(started))
  child!.kill('SIGINT')
  expect((await running).status).not.toBe(0)
  expect(treeOf(project)).toEqual({ part: 'half' })
})

test('a chain of Slurm scripts sees the files of earlier jobs, and submit --wait fetches them all', async () => {
  const script = (options: string, body: string): string => `#!/bin/sh\n#SBATCH ${options}\n${body}\n`
  writeTree(project, {
    'map.sh': script('--array=1-3', 'i=$SLURM_ARRAY_TASK_ID; mkdir __pycache__; printf $i | tee __pycache__/x >part$i'),
    'sum.sh': script('-J sum', 'cat part* >sum'),
    'show.sh': script('-o show.log', 'cat sum part3; exit 4'),
  })
  const map = (await roost('submit', 'map.sh')).stdout.trim()
  const sum = (await roost('submit', `--dependency=afterok:${map}`, 'sum.sh')).stdout.trim()
  expect(await roost('submit', '--wait', `--dependency=afterok:${sum}`, 'show.sh')).toMatchObject({ status: 4 })
  expect(treeOf(project)).toMatchObject({ part1: '1', part2: '2', part3: '3', sum: '123', 'show.log': '1233' })
  expect(await roost('logs', '@last')).toMatchObject({ status: 0, stdout: '1233' })
  expect(await roost('get', map)).toMatchObject({ status: 0 })
})

test('get does not pass off the results of an unfinished array as complete', async () => {
  writeTree(project, { 'job.yaml': 'run: test $ROOST_ARRAY_INDEX = 1 || sleep 300\narray: 1-2\nhold: true\n' })
  await roost('submit', 'job.yaml')
  expect(await roost('get', '@last')).toMatchObject({ status: 7, stderr: expect.stringContaining('has not started') })
  await roost('release', '@last')
  await expect.poll(async () => (await roost('get', '@last')).stderr).toContain('may be incomplete')
  await roost('cancel', '@last')
  await roost('wait', '@last')
})

test('in a grid of two, results survive the node that submitted and ran the job', async () => {
  const job = { run: 'echo $ROOST_ARRAY_INDEX | tee out', array: '1-2', rank: 'Name == "n1"' }
  writeFileSync(join(project, 'job.json'), JSON.stringify(job))
  const id = (await roost('submit', 'job.json')).stdout.trim()
  expect(await roost('wait', id)).toMatchObject({ status: 0, stderr: '' })
  await home.machine.kill(home.daemon)

  const { machine } = other
  expect((await machine.run('get', id, '--all')).stderr).toContain('only its owner')
  cpSync(home.machine.userDir, machine.userDir, { recursive: true })
  expect(await machine.run('logs', id.slice(0, 10))).toMatchObject({ status: 0, stdout: '1\n2\n' })
  await machine.json('get', id, '--all')
  expect(readFileSync(join(machine.home, '2/out'), 'utf8')).toBe('2\n')
})
