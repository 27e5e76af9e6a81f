import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Machine } from '../../support/machine.ts'
import { gridOf } from '../../support/machines.ts'
import { Project } from './project.ts'

const machines: Machine[] = []
let owner: Machine

beforeAll(async () => {
  owner = (await gridOf(1, machines))[0]!.machine
})
afterAll(async () => {
  await Promise.all(machines.map((machine) => machine.end()))
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
})

const SPLIT = 'rm -rf parts; mkdir -p parts; split -l1 in parts/; ls parts/* >list; (echo part; cat list) >table'

function pipeline(...jobs: readonly object[]): string {
  return jobs.map((job) => JSON.stringify({ stage: { here: true }, ...job })).join('\n---\n')
}

test.each([
  ['parts/*', '{}'],
  [{ lines: 'list' }, '{}'],
  [{ table: 'table' }, '{part}'],
])('a pipeline runs over %j as the step before it leaves them', async (each, item) => {
  const jobs = pipeline(
    { name: 'split', run: SPLIT },
    { name: 'fit', each, run: `mkdir -p out; cp ${item} out/{#}`, after: 'split' },
    { name: 'sum', run: 'cat out/* >sum', after: 'fit' },
  )
  const project = new Project(owner, { jobs, in: '1\n2\n' })
  const dry = await project.sh('roost submit --dry-run jobs')
  expect(dry).toMatchObject({ status: 0, stderr: expect.stringContaining('items of fit will be listed') })
  for (const text of ['1\n2\n', '1\n2\n3\n']) {
    project.write('in', text)
    const { status, stderr } = await project.sh('roost submit --wait jobs')
    expect([status, project.read('sum')], stderr).toEqual([0, text])
  }
})

test("a followed run waits for a queued job, and the items are its results plus the user's edits", async () => {
  const project = new Project(owner, { job: pipeline({ run: 'echo >parts/new' }), 'parts/old': '', 'parts/kept': '' })
  const first = (await project.sh('roost submit --hold job')).stdout.trim()
  const sweep = project.start('roost', 'run', '-k', '--after', first, '--each', 'parts/*', '--', 'echo')
  await sweep.printed(/waiting for job/)
  await project.sh(`rm parts/old; touch parts/mine; roost job release ${first}`)
  const { status, stdout, stderr } = await sweep.ended
  expect([status, stdout], stderr).toEqual([0, 'parts/kept\nparts/mine\nparts/new\n'])
})

test('--detach waits only if nothing matches yet, and says so', async () => {
  const project = new Project(owner, { job: pipeline({ run: SPLIT }), in: '1\n2\n', table: 'a,b\n1,2,3\n' })
  const first = (await project.sh('roost submit --hold job')).stdout.trim()
  const malformed = await project.sh(`roost run --detach --after ${first} --each-row table -- echo {a}`)
  expect(malformed).toMatchObject({ stdout: '', stderr: expect.stringContaining('table:2') })
  const sweep = project.start('roost', 'run', '--detach', '--after', first, '--each', 'parts/*', '--', 'cat')
  await sweep.printed(/waiting for job .* has no items yet/)
  await project.sh(`roost job release ${first}`)
  const { status, stdout, stderr } = await sweep.ended
  expect(status, stderr).toBe(0)
  expect((await project.sh(`roost logs -f -k ${stdout}`)).stdout).toBe('1\n2\n')
})

test.each([
  ['parts/*', 'created 1 file (parts/ac)'],
  [{ lines: 'list' }, 'rewrote list'],
])('submit lists %j at once, and the array fails if the step before it changes that', async (each, change) => {
  const jobs = pipeline(
    { name: 'split', run: SPLIT, hold: true },
    { name: 'fit', each, run: 'mkdir -p out; cp {} out/{/}', after: 'split' },
    { name: 'sum', run: 'cat out/* >sum', after: 'fit' },
  )
  const project = new Project(owner, { jobs, in: '1\n2\n' })
  await project.sh(`roost run --here '${SPLIT}'`)
  const submit = async (): Promise<string[]> => {
    const ids = (await project.sh('roost submit jobs')).stdout.trim().split('\n')
    await project.sh(`roost job release ${ids[0]}`)
    return ids
  }
  const same = await project.sh(`roost get --wait ${(await submit())[2]}`)
  expect(same.status, same.stderr).toBe(0)
  project.write('in', '1\n2\n3\n')
  const [, fit, sum] = await submit()
  for (const [command, status] of [
    [`wait ${fit}`, 1],
    [`get --wait ${sum}`, 7],
    [`get ${fit}`, 7],
    [`rerun --same ${fit}`, 1],
  ] as const)
    expect(await project.sh(`roost ${command}`)).toMatchObject({ status, stderr: expect.stringContaining(change) })
  expect(await project.sh(`roost rerun ${fit} && cat out/*`)).toMatchObject({ status: 0, stdout: '1\n2\n3\n' })
})

test('an array whose elements follow their counterparts fails if those add items', async () => {
  const jobs = pipeline(
    { name: 'make', array: '1', run: 'echo >parts/new' },
    { name: 'fit', each: 'parts/*', run: 'cat {}', after: [{ job: 'make', on: 'corresponding' }] },
  )
  const outcome = await new Project(owner, { jobs, 'parts/old': '' }).sh('roost submit --wait jobs')
  expect(outcome).toMatchObject({ status: 1, stderr: expect.stringContaining('created 1 file (parts/new)') })
})

test("the check sees an earlier array's results in the directories of their items", async () => {
  const jobs = pipeline(
    { name: 'make', array: '1-2', run: 'echo $ROOST_ARRAY_INDEX >plot.txt' },
    { name: 'top', each: '*.txt', run: 'cat {}', after: 'make' },
    { name: 'below', each: 'by-item/*/plot.txt', run: 'cat {}', after: 'make' },
  )
  const project = new Project(owner, { jobs, 'a.txt': '', 'by-item/old/plot.txt': '' })
  const [, top, below] = (await project.sh('roost submit jobs')).stdout.split('\n')
  expect(await project.sh(`roost wait ${top}`)).toMatchObject({ status: 0 })
  expect(await project.sh(`roost wait ${below}`)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('created 2 files'),
  })
})

test('the results of a job that has ended match, fetched or not, but not after the user has deleted them', async () => {
  const project = new Project(owner, { in: '1\n2\n' })
  const first = (await project.sh(`roost run --detach --here '${SPLIT}' && roost wait @last >&2`)).stdout.trim()
  const sweep = `roost run -k --after ${first} --each 'parts/*' -- cat`
  expect(await project.sh(sweep)).toMatchObject({ status: 0, stdout: '1\n2\n' })
  expect(await project.sh(`rm parts/aa; ${sweep}`)).toMatchObject({ status: 0, stdout: '2\n' })
  const typo = await project.sh(sweep.replace('parts', 'prats'))
  expect(typo).toMatchObject({ stdout: '', stderr: expect.stringContaining('no file matches prats/*') })
})

test('results that cannot change the items are not fetched, and --detach does not wait for them', async () => {
  const project = new Project(owner, { job: pipeline({ run: 'echo built >tool' }), 'data/a': '' })
  const first = (await project.sh('roost submit --hold job')).stdout.trim()
  const sweep = `roost run --after ${first} --each 'data/*'`
  const early = (await project.sh(`${sweep} --detach -- cat tool`)).stdout.trim()
  // The element sees the submitter's folder before the command fetches anything at its end.
  const late = await project.sh(`roost job release ${first} >&2; ${sweep} -- sh -c 'cat tool; ls ${project.path}' sh`)
  expect(late).toMatchObject({ status: 0, stdout: 'built\ndata\njob\n' })
  const followed = await project.sh(`roost logs -f ${early} && roost wait ${early} >&2`)
  expect(followed).toMatchObject({ status: 0, stdout: 'built\n' })
})

test('after a failed step the array is cancelled, and its rerun lists the items of the repaired step', async () => {
  const jobs = pipeline(
    { name: 'split', run: `test -e fixed || exit 3; ${SPLIT}` },
    { name: 'fit', each: 'parts/*', run: 'cat {}', after: 'split' },
  )
  const project = new Project(owner, { jobs, in: '1\n2\n' })
  const [split, fit] = (await project.sh('roost submit jobs')).stdout.split('\n')
  expect((await project.sh(`roost wait ${fit}`)).status).toBe(6)
  expect((await project.sh(`roost rerun --same --no-deps ${fit}`)).stderr).toContain('before it had any items')
  const repaired = await project.sh(`touch fixed; roost rerun -d ${split} >&2; roost rerun -k --failed ${fit}`)
  expect(repaired, repaired.stderr).toMatchObject({ status: 0, stdout: '1\n2\n' })
})

test('a pipeline submits its other jobs before it waits, and Ctrl-C leaves them and says so', async () => {
  const jobs = pipeline(
    { name: 'split', run: 'true', hold: true },
    { name: 'fit', each: 'parts/*', run: 'cat {}', after: 'split' },
    { name: 'other', run: 'true' },
  )
  const project = new Project(owner, { jobs })
  const submitting = project.start('roost', 'submit', 'jobs')
  await submitting.printed(/waiting for job/)
  submitting.child.kill('SIGINT')
  const { status, stderr } = await submitting.ended
  expect(status).not.toBe(0)
  expect(stderr).toMatch(/split was submitted[^]*fit was not submitted[^]*other was submitted/)
  const [, split] = /split was submitted as job (\w+)/.exec(stderr)!
  expect((await project.sh(`roost job release ${split} && roost wait ${split}`)).status).toBe(0)
})

test('an array is not submitted if the results that it needs conflict with an edit', async () => {
  const project = new Project(owner, { list: 'a\n' })
  const first = (await project.sh(`roost run --detach --here 'echo b >list'`)).stdout.trim()
  const sweep = `roost run --after ${first} --each-line list -- echo`
  const refused = await project.sh(`echo mine >list; ${sweep}`)
  expect(refused).toMatchObject({ status: 7, stdout: '', stderr: expect.stringContaining('was not submitted') })
  expect(await project.sh(sweep)).toMatchObject({ status: 0, stdout: 'mine\n' })
})
