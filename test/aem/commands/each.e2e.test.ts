import { hash } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Machine } from '../../support/machine.ts'
import { gridOf } from '../../support/machines.ts'
import { Project } from './project.ts'

const machines: Machine[] = []
let owner: Machine
let other: Machine
/** Selects the machine of the other member. */
const REMOTE = '--where=far'

beforeAll(async () => {
  // The worker is no replica, so it has only the files that it fetches.
  ;[owner, other] = (await gridOf(2, machines, {}, 'plugins: { aem: { copies: 1 } }')).map(
    ({ machine }) => machine,
  ) as [Machine, Machine]
  await other.run('node', 'label', 'far=true')
})
afterAll(async () => {
  await Promise.all(machines.map((machine) => machine.end()))
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
})

test('--each-row fills in cells, and rerun --failed uses a corrected row', async () => {
  const table = (seed: string): string => `\uFEFFout file;seed\r\n$(a) b;1\r\nc ;${seed}\r\n`
  const project = new Project(owner, { 'runs.csv': table('x') })
  const first = await project.sh(`roost run ${REMOTE} --each-row runs.csv 'expr {seed} + 1 && echo {seed} >{out file}'`)
  expect(first, first.stderr).toMatchObject({ status: 2, stdout: '2\n' })
  expect(first.stderr).toMatch(/runs.csv:3: "c " starts or ends with a space[^]*failed: out file=c seed=x/)
  project.write('runs.csv', table('5').replace('\n', '\nnew;9\r\n'))
  const moved = await project.sh('roost rerun @last --failed')
  expect(moved).toMatchObject({ status: 7, stderr: expect.stringContaining('cannot repeat out file=c seed=x') })
  project.write('runs.csv', table('5'))
  expect(await project.sh('roost rerun @last --failed')).toMatchObject({ status: 0, stdout: '6\n' })
  expect([project.read('$(a) b'), project.read('c ')]).toEqual(['1\n', '5\n'])
})

test('--tag and --keep-order label and sort the output of run, rerun and logs, with a retried element once', async () => {
  const project = new Project(owner, { list: 'slow one\nb\nc\n' })
  // The first element ends last, on its second attempt.
  const command = `'echo $ROOST_ATTEMPT; printf end; [ {#} != 1 ] || { sleep 1; [ $ROOST_ATTEMPT = 2 ]; }'`
  const stdout = 'slow one\t2\nslow one\tend\nb\t1\nb\tend\nc\t1\nc\tend\n'
  for (const words of [`run --retry 1 --each-line list ${command}`, 'rerun @last', 'logs @last', 'logs -f @last']) {
    const result = await project.sh(`roost ${words.replace(' ', ' --tag -k ')}`)
    expect(result, `${words}: ${result.stderr}`).toMatchObject({ status: 0, stdout })
  }
  expect((await project.sh('roost logs --tag @last_2')).stdout).toBe('b\t1\nb\tend\n')
  expect((await project.sh('roost logs -f --tag @last_3')).stdout).toBe('c\t1\nc\tend\n')
  expect((await project.sh('roost run --tag -k --array 0-4:4 -- echo x')).stdout).toBe('0\tx\n4\tx\n')
  for (const words of ['--tag', '-k', '-a 1 --tag --label', '-a 1 -k --detach'])
    expect((await project.sh(`roost run ${words} -- true`)).status, words).toBe(2)
})

test('--commands runs each line, --detach prints the id, and ps --node finds the job', async () => {
  const project = new Project(owner, { todo: '# two\necho {} | tee a\necho started; sleep 600\n' })
  const detached = await project.sh(`roost run ${REMOTE} --detach --commands todo`)
  expect(detached.stdout, detached.stderr).toMatch(/^\w+\n$/)
  const id = detached.stdout.trim()
  await project.start('roost', 'logs', '-f', `${id}_2`).printed(/started/)
  expect((await project.sh(`roost wait ${id}_1 >&2 && roost logs ${id}_1`)).stdout).toBe('{}\n')
  const list = async (query: string) => (await owner.ask(`/aem/jobs?prefix=${id}&all=true&${query}`)).jobs
  const [{ placedOn, controller }] = await list('placedOn=true')
  const node = await owner.ask(`/nodes/${placedOn.nodes[0]}`)
  expect(node.attributes.far).toBe(true)
  expect((await other.run('ps', '--node', node.id)).stdout).toMatch(/NODE[^]*todo +running/)
  expect(await list(`node=${controller}`)).toEqual([])
  await project.sh(`roost cancel ${id}; roost wait ${id}`)
  expect(await list(`node=${node.id}`)).toMatchObject([{ state: 'cancelled', placedOn }])
})

test('--own-input gives each element only its own directory, also in a reused sandbox', async () => {
  // Only arrays of over 64 elements reuse sandboxes.
  const names = Array.from({ length: 80 }, (_, at) => String(at + 1))
  // Element 40 leaves too much for its sandbox to be reused.
  const script =
    'echo $(ls in) $(cat $1/x) $ROOST_PEERS; echo more >>$1/x; [ $1 != in/40 ] || head -c 2000000 /dev/zero >big'
  const project = new Project(owner, {
    'fit.sh': script,
    ...Object.fromEntries(names.map((name) => [`in/${name}/x`, name])),
  })
  const { status, stdout, stderr } = await project.sh(`roost run ${REMOTE} --own-input --each 'in/*' -- sh fit.sh`)
  expect(status, stderr).toBe(0)
  expect(stderr).not.toContain('delet')
  const lines = stdout
    .trim()
    .split('\n')
    .map((line) => line.split(' '))
  expect(lines.map((words) => words.slice(0, -1).join()).sort()).toEqual(names.map((name) => `${name},${name}`).sort())
  expect(new Set(lines.map((words) => words.at(-1))).size).toBeLessThan(names.length)
  expect(names.map((name) => project.read(`in/${name}/x`))).toEqual(names.map((name) => `${name}more\n`))
})

test('--own-input is suggested for large inputs, and a worker then neither fetches nor counts the others', async () => {
  const large = new Uint8Array(40 * 1024 ** 2)
  const project = new Project(owner, {
    'in/a': 'mine',
    'in/c': 'theirs',
    'in/b': large,
    'job.yaml': 'run: wc -c\neach: in/*',
  })
  expect((await project.sh('roost submit --dry-run job.yaml')).stderr).toContain('add --own-input')
  const outcome = await project.sh(`roost run ${REMOTE} --own-input --each 'in/*' -a 1 --disk-limit 1MiB -- wc -c`)
  expect(outcome, outcome.stderr).toMatchObject({ status: 0, stdout: '4 in/a\n' })
  expect(outcome.stderr).not.toContain('add --own-input')
  const stored = readdirSync(other.home, { recursive: true }).join()
  expect(['mine', 'theirs'].map((text) => stored.includes(hash('sha256', text).slice(8)))).toEqual([true, false])
})

test('the API takes rows, and names a missing cell', async () => {
  const { path: directory } = new Project(owner, { a: 'A', b: 'B' })
  const job = { run: 'cat *; echo {n}', each: { 'own-input': true } }
  const rows = [
    { file: 'a', n: 1 },
    { n: 2, file: 'b' },
  ]
  await expect(owner.ask('/v1/jobs', { job, directory, rows: [...rows, { n: 3 }] })).rejects.toThrow('row 3 has no')
  const { id } = await owner.ask('/v1/jobs', { job, directory, rows })
  await owner.run('wait', id)
  expect((await owner.run('logs', `${id}_2`)).stdout).toBe('B2\n')
})
