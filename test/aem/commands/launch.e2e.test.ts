import { once } from 'node:events'
import { createServer } from 'node:net'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Machine } from '../../support/machine.ts'
import { gridOf } from '../../support/machines.ts'
import { findFreePort } from '../../support/ports.ts'
import { Project } from './project.ts'

const machines: Machine[] = []
let owner: Machine
let other: Machine
/** Selects the machine of the other member. */
const REMOTE = '--where=far'

function pipeline(...steps: object[]): string {
  return steps.map((step) => JSON.stringify({ ...step, where: 'far', stage: { here: true } })).join('\n---\n')
}

beforeAll(async () => {
  ;[owner, other] = (await gridOf(2, machines)).map(({ machine }) => machine) as [Machine, Machine]
  await other.run('node', 'label', 'far=true')
})
afterAll(async () => {
  await Promise.all(machines.map((machine) => machine.end()))
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
})

test('--each merges results and names failures, and rerun --failed uses the fixed input', async () => {
  const project = new Project(owner, {
    '.gitignore': 'data\n',
    'data/$(a) b.csv': 'good',
    'data/z.csv': 'bad',
    'fit.sh': 'grep -q good "$1" || exit 3; echo "$ROOST_ARRAY_INDEX of $ROOST_ARRAY_COUNT" | tee "$2.txt"',
  })
  const first = await project.sh(`roost run ${REMOTE} --each data/*.csv -- sh fit.sh {} {/.}`)
  expect(first).toMatchObject({ status: 3, stdout: '1 of 2\n' })
  expect(first.stderr).toMatch(/1\/2 done, 1 failed[^]*failed: data\/z.csv: [^]*roost rerun \w+ --failed/)
  expect(project.read('$(a) b.txt')).toBe('1 of 2\n')
  project.write('data/z.csv', 'good')
  const same = JSON.parse((await project.sh('roost rerun @last --failed --same --json')).stdout)
  expect(same.failed).toMatchObject([{ index: 2, item: 'data/z.csv', exitCode: 3 }])
  expect(await project.sh('cd / && roost rerun @last --failed')).toMatchObject({ status: 0, stdout: '2 of 2\n' })
  expect(project.read('z.txt')).toBe('2 of 2\n')
  expect((await other.run('rerun', same.id)).stderr).toContain('only its owner')
  await expect(other.ask(`/aem/jobs/${same.id}/inputs/%2Fitems`)).rejects.toThrow('only its owner may read')
})

test('rerun --failed uses a corrected line, and reads secrets again', async () => {
  const project = new Project(owner, { list: 'ok1\ntypo\n' })
  expect((await project.sh(`KEY=a roost run --secret KEY --each-line list 'echo {} $KEY | grep ok'`)).status).toBe(1)
  project.write('list', 'ok1\nok2\n')
  expect(await project.sh('KEY=b roost rerun @last --failed')).toMatchObject({ status: 0, stdout: 'ok2 b\n' })
})

test("rerun keeps a batch script's variables, and the last --env overrides them", async () => {
  const project = new Project(owner, { job: '#!/bin/sh\n#SBATCH -t 5\necho $LR >>out\n' })
  const reruns = ['', '--env LR=2', '--env LR=3', '--env LR=2'].map(
    (option) => `roost rerun @last ${option}; cat out >>seen`,
  )
  const outcome = await project.sh(['LR=1 roost submit --wait job; cat out >>seen', ...reruns].join(' && '))
  expect(project.read('seen'), outcome.stderr).toBe('1\n1\n2\n3\n2\n')
  expect(outcome.stderr).not.toContain('removed')
})

test('rerun warns if the active environment is not the one that the job had', async () => {
  const project = new Project(owner, {
    'a/pyvenv.cfg': 'version = 3.11.1\n',
    'b/pyvenv.cfg': 'version = 3.12.1\n',
  })
  const inVenv = (name: string, command: string) => project.sh(`VIRTUAL_ENV="$PWD/${name}" roost ${command}`)
  const { stdout: id, stderr } = await inVenv('a', 'run -d --where false --env-from active true')
  const [same, changed] = [await inVenv('a', `rerun -d ${id.trim()}`), await inVenv('b', `rerun -d ${id.trim()}`)]
  expect([same.status, changed.status], stderr).toEqual([0, 0])
  expect(same.stderr).not.toContain('environment differs')
  expect(changed.stderr).toContain('environment differs')
})

test('rerun asks before it signs a job that this machine has no record of', async () => {
  const project = new Project(owner)
  const { id } = JSON.parse((await project.sh('roost run --json -- echo again')).stdout)
  const rerun = `XDG_STATE_HOME="$PWD/state" roost rerun ${id}`
  expect((await project.sh(rerun)).stderr).toMatch(/comes from another machine: .*again[^]*--yes/)
  expect(await project.sh(`${rerun} --yes`)).toMatchObject({ status: 0, stdout: 'again\n' })
})

test.each(['roost run --secret HOME -- echo again', `echo 'run: echo again' | roost submit --wait -`])(
  'rerun repeats `%s` and its rerun without asking',
  async (command) => {
    const outcome = await new Project(owner).sh(
      `${command} >/dev/null && roost rerun @last && roost rerun --same @last`,
    )
    expect(outcome).toMatchObject({ status: 0, stdout: 'again\nagain\n' })
  },
)

test('a pipeline is repaired by rerunning its steps from the corrected file', async () => {
  const text = (run: string): string =>
    `name: a\nrun: ${run}\n---\nname: b\nrun: cat x\nafter: a\nstage: { from: { x: "job:a/x" } }`
  const project = new Project(owner, { 'jobs.yaml': text('exit 1') })
  const [a, b] = (await project.sh('roost submit --wait jobs.yaml')).stdout.split('\n')
  expect((await project.sh(`roost rerun ${b}`)).stderr).toContain('repeat that first')
  project.write('jobs.yaml', text('echo fixed >x'))
  expect((await project.sh(`roost rerun --detach ${a}`)).stderr).toContain('jobs.yaml has changed')
  expect(await project.sh(`roost rerun ${b}`)).toMatchObject({ status: 0, stdout: 'fixed\n' })
})

test("rerun --same starts from the files of a dependency's rerun", async () => {
  const project = new Project(owner, { source: 'old\n' })
  const a = (await project.sh("roost submit --wrap 'cp source made'")).stdout.trim()
  const b = (await project.sh(`roost submit --dependency=afterok:${a} --wrap 'cat made'`)).stdout.trim()
  expect((await project.sh(`roost wait ${b}`)).status).toBe(0)
  project.write('source', 'new\n')
  await project.sh(`roost rerun --detach ${a} && roost rerun --same --detach ${b} && roost wait @last`)
  expect((await project.sh('roost logs @last')).stdout).toBe('new\n')
})

test.each(['b', 'a b'])('rerun --same of a job after %s keeps the deletions of a repeated step', async (after) => {
  const project = new Project(owner, {
    'jobs.yaml': pipeline(
      { name: 'a', run: 'mkdir o; touch o/kept o/temporary' },
      { name: 'b', run: 'rm -f o/temporary; echo $ROOST_JOB >o/id', after: 'a' },
      { name: 'c', run: 'ls o; cat o/id', after: after.split(' ') },
    ),
  })
  const [, b, c] = (await project.sh('roost submit --wait jobs.yaml')).stdout.split('\n')
  const again = (await project.sh(`roost rerun --detach ${b}`)).stdout
  const outcome = await project.sh(`roost rerun --same ${c}`)
  expect(outcome, outcome.stderr).toMatchObject({ status: 0, stdout: `id\nkept\n${again}` })
})

test('rerun --same lacks a result that the original lacked, after another dependency was repeated', async () => {
  const project = new Project(owner, {
    'jobs.yaml': pipeline(
      { name: 'a', run: 'mkdir o; touch o/kept o/gone' },
      { name: 'b', run: 'true' },
      { name: 'c', run: 'ls o', after: ['a', 'b'] },
    ),
  })
  const [, b, c] = (await project.sh('roost submit --wait jobs.yaml')).stdout.split('\n')
  const second = (await project.sh(`rm o/gone; roost rerun --detach ${c}`)).stdout.trim()
  const outcome = await project.sh(`roost rerun ${b} && roost rerun --same ${second}`)
  expect(outcome, outcome.stderr).toMatchObject({ status: 0, stdout: 'kept\n' })
})

test('a dependant and get have the newest result of every element after several partial reruns', async () => {
  const project = new Project(owner, {
    'el.sh': 'i=$ROOST_ARRAY_INDEX; echo half >part$i; grep -q $i good && echo $i$(cat tag) >part$i',
    good: '1 4',
    tag: 'a',
    'jobs.yaml': pipeline(
      { name: 'el', run: 'sh el.sh', array: '1-4' },
      { name: 'sum', run: 'cat part* >sum', after: 'el' },
    ),
  })
  const [array, sum] = (await project.sh('roost submit jobs.yaml && roost wait @last')).stdout.split('\n')
  const repeat = (what: string, tag: string) =>
    project.sh(`echo ${tag} >tag; roost rerun --detach ${what} && roost wait @last`)
  project.write('good', '1 2 3 4')
  await repeat(`${array}_2`, 'b')
  expect((await project.sh(`roost rerun ${sum}`)).stderr).toContain('these elements failed: 3')
  await repeat(`${array} --failed`, 'c')
  await repeat(`${array}_2`, 'd')
  const summed = await project.sh(`roost rerun ${sum}`)
  expect([summed.status, project.read('sum')], summed.stderr).toEqual([0, '1a\n2d\n3c\n4a\n'])
  await repeat(`${array}_4`, 'e')
  for (const _ of [1, 2])
    expect(await project.sh(`roost get ${array} --to all >&2 && cat all/part?`)).toMatchObject({
      status: 0,
      stdout: '1a\n2d\n3c\n4e\n',
    })
  expect(await project.sh(`roost rerun ${sum} && cat sum`)).toMatchObject({ status: 0, stdout: '1a\n2d\n3c\n4e\n' })
})

test('rerun --failed repeats only the elements whose newest run failed, with their corrected lines', async () => {
  const project = new Project(owner, { list: 'ok1\nbad2\nbad3\n' })
  const element = `'echo {} $V; echo {} | grep -q ok'`
  const id = (await project.sh(`roost run -d --env V=1 --each-line list ${element} && roost wait @last >&2`)).stdout
  const again = `roost rerun --failed ${id.trim()}`
  project.write('list', 'ok1\nok2\nbad3\n')
  await project.sh(`${again} --env V=2`)
  const waiting = (await project.sh(`${again} -d --where false`)).stdout.trim()
  expect((await project.sh(again)).stderr).toContain(`nothing to repeat: its rerun ${waiting.slice(0, 10)}`)
  await project.sh(`roost cancel ${waiting}; roost wait ${waiting}`)
  project.write('list', 'ok1\nok2\nok3\n')
  expect(await project.sh(again)).toMatchObject({ status: 0, stdout: 'ok3 1\n' })
  for (const command of [again, `${again}_2`])
    expect(await project.sh(command)).toMatchObject({
      status: 0,
      stdout: '',
      stderr: expect.stringContaining('is done'),
    })
})

test.each(['', '--array 1-2'])('a whole rerun settles --failed, and is named to a new dependant %s', async (array) => {
  const project = new Project(owner, {})
  const id = (await project.sh(`roost run -d ${array} 'test "$OK"' && roost wait @last >&2`)).stdout.trim()
  const outcome = await project.sh(`roost rerun ${id} --env OK=1 && roost rerun ${id} --failed`)
  expect(outcome).toMatchObject({ status: 0, stderr: expect.stringContaining('nothing to repeat') })
  expect((await project.sh(`roost run -d --after ${id} true`)).stderr).toContain('never met; depend on its rerun')
})

test('rerun --failed continues each element from its newest run', async () => {
  const project = new Project(owner, {})
  const element = `'i=$ROOST_ARRAY_INDEX; echo $V >>state$i; test $V -gt $i || sleep 60'`
  const first = `roost run -d --here --resume --time 3s --array 1-2 --env V=1 ${element} && roost wait @last >&2`
  const again = `roost rerun --failed ${(await project.sh(first)).stdout.trim()}`
  const outcome = await project.sh(`${again} -d --env V=2 && roost wait @last; ${again} --env V=3 --time 0:01:00`)
  const got = await project.sh('roost get @last >&2; cat state1 state2')
  expect(got.stdout, outcome.stderr).toBe('1\n2\n1\n2\n3\n')
})

/** Element 2 writes two chunks and fails, until the file `fixed` exists. Then it writes the first, unless that is there. */
const CHUNKS = {
  'el.sh': `i=$ROOST_ARRAY_INDEX
    if [ $i = 2 -a ! -e fixed ]; then echo old | tee 2a.part >2b.part; exit 1; fi
    [ -e "$i"a.part ] || echo $i >"$i"a.part`,
}
const SHOW_CHUNKS = `roost run ${REMOTE} --here --after $R 'cat *.part'`

test.each(['$J --failed', '$J"_2"', '$J --failed --same'])(
  'rerun %s replaces all files of an element that was not fetched',
  async (what) => {
    const project = new Project(owner, CHUNKS)
    const outcome = await project.sh(
      `J=$(roost run ${REMOTE} -d --here --array 1-2 'test -z "$OK" || touch fixed; sh el.sh'); roost wait $J >&2
      R=$(roost rerun -d ${what} --env OK=1) && ${SHOW_CHUNKS} && ${SHOW_CHUNKS} && cat *.part &&
      roost get $J --to ../$J >&2 && cat ../$J/*.part`,
    )
    expect(outcome, outcome.stderr).toMatchObject({ status: 0, stdout: '1\n2\n'.repeat(4) })
    expect(outcome.stderr).not.toMatch(/changed here|still has/)
  },
)

test('the fetched files that a repeated element was sent stay among its results, and are named', async () => {
  const project = new Project(owner, CHUNKS)
  const outcome = await project.sh(
    `roost run ${REMOTE} --here --array 1-2 sh el.sh; touch fixed
    roost rerun @last --failed && roost get @last --to all >&2 && cat all/*.part`,
  )
  expect(outcome, outcome.stderr).toMatchObject({ status: 0, stdout: '1\nold\nold\n' })
  expect(outcome.stderr).toContain('still has 2 files (2a.part, 2b.part) from an earlier run')
})

test('a repeated element continues from its files after the time limit, also for get and a dependant', async () => {
  const project = new Project(owner, {
    'el.sh': 'i=$ROOST_ARRAY_INDEX; [ -e "$i"a.part ] && exec cp "$i"a.part "$i"b.part; echo $i >"$i"a.part; sleep 60',
  })
  const outcome = await project.sh(
    `J=$(roost run ${REMOTE} -d --here --resume --time 3s --array 1-1 sh el.sh); roost wait $J >&2
    R=$(roost rerun -d $J --failed --time 0:01:00) && ${SHOW_CHUNKS} && cat *.part`,
  )
  expect(outcome, outcome.stderr).toMatchObject({ status: 0, stdout: '1\n1\n'.repeat(2) })
})

test.each(['roost get $J', ':'])("a repeated element keeps another one's version of a file after `%s`", async (get) => {
  const project = new Project(owner, {
    'el.sh': 'i=$ROOST_ARRAY_INDEX; [ $i = 1 -o -e fixed ] && echo $i >result',
  })
  const outcome = await project.sh(
    `J=$(roost run ${REMOTE} -d --here --array 1-2 sh el.sh); (roost wait $J; ${get}) >&2; touch fixed
    roost rerun $J --failed; for _ in 1 2; do roost get $J >&2; echo $? $(ls -d result* 2>/dev/null) $(cat by-item/[12]/result); done`,
  )
  expect(outcome.stdout, outcome.stderr).toBe('0 1 2\n'.repeat(2))
  expect(outcome.stderr).toContain('several elements wrote result')
})

test("a dependant gets its predecessor's result, even if another job's is in the folder", async () => {
  const project = new Project(owner, {})
  const run = `roost run ${REMOTE} --here`
  const first = (await project.sh(`${run} -d 'echo a >model; echo x >same' && roost wait @last >&2`)).stdout.trim()
  await project.sh(`${run} 'echo b >model; echo x >same'`)
  const read = `${run} -d --after ${first} cat model >&2 && roost wait @last >&2 && roost logs @last`
  expect((await project.sh(read)).stdout).toBe('a\n')
})

test('a dependant refuses a partial rerun whose other elements have no note', async () => {
  const project = new Project(owner, {
    'jobs.yaml': pipeline({ name: 'el', run: 'pwd', array: '1-2' }, { run: 'pwd', after: 'el' }),
  })
  const state = 'export XDG_STATE_HOME="$PWD/.cache"'
  const [array, last] = (await project.sh(`${state}; roost submit --wait jobs.yaml`)).stdout.split('\n')
  // Release 0.3 gave a rerun no labels, and noted only that it follows the array.
  project.write('part.yaml', pipeline({ name: 'el', run: 'pwd', array: '1-2', only: 2 }))
  const part = (await project.sh(`${state}; roost submit --wait part.yaml`)).stdout.trim()
  project.write(`.cache/roost/history/${array}.rerun`, JSON.stringify(part))
  const outcome = await project.sh(`${state}; roost rerun ${last}`)
  expect(outcome).toMatchObject({ status: 7, stderr: expect.stringContaining('has only some elements') })
})

test("rerun keeps a script's variables only if they are the ones that this machine signed", async () => {
  const project = new Project(owner, { job: '#!/bin/sh\n#SBATCH -t 5\necho "${RATE:-default}" >rate' })
  const id = (await project.sh('RATE=0.1 roost submit --wait job')).stdout.trim()
  expect(await project.sh(`roost rerun ${id} >&2 && cat rate`)).toMatchObject({ stdout: '0.1\n' })
  await project.sh(`sed -i 's/"variables":"/&0/' "\${XDG_STATE_HOME:-$HOME/.local/state}/roost/history/${id}"`)
  expect(await project.sh(`roost rerun ${id} >&2 && cat rate`)).toMatchObject({
    stdout: 'default\n',
    stderr: expect.stringContaining('cannot verify the variables'),
  })
})

test('a machine without a record of a partial rerun finds it in the grid', async () => {
  const project = new Project(owner, { a: '1\n', b: 'x\n' })
  const element = `'echo half >{}.out; grep -q x {} || cp {} {}.out; cmp {} {}.out'`
  const array = (
    await project.sh(`roost run ${REMOTE} -d --each '[ab]' ${element} && roost wait @last >&2`)
  ).stdout.trim()
  project.write('b', '5\n')
  const rerun = (await project.sh(`roost rerun -d ${array} --failed && roost wait @last >&2`)).stdout.trim()
  const elsewhere = (command: string) => project.sh(`export XDG_STATE_HOME="$(mktemp -dp "$HOME")"; ${command}`)
  for (const id of [array, rerun])
    expect(await elsewhere(`roost get ${id} --to ../${id} >&2 && cat ../${id}/?.out`)).toMatchObject({
      stdout: '1\n5\n',
    })
  expect(await elsewhere(`roost run ${REMOTE} --here --after ${rerun} 'cat ?.out'`)).toMatchObject({ stdout: '1\n5\n' })
})

test('a file from an element and get follow partial reruns of an array without a folder', async () => {
  const project = new Project(owner, {
    'a.yaml': 'run: echo $TAG >out\narray: 1-2\nenv: { TAG: a }\nstage: { out: [out] }',
  })
  const array = (await project.sh('roost submit a.yaml')).stdout.trim()
  project.write(
    'b.yaml',
    `run: cat x y\nafter: ${array}\nstage: { from: { x: "job:${array}_1/out", y: "job:${array}_2/out" } }`,
  )
  const reader = (await project.sh('roost submit --wait b.yaml')).stdout.trim()
  const rerun = (await project.sh(`roost rerun --detach ${array}_2 --env TAG=b`)).stdout.trim()
  expect(await project.sh(`roost rerun ${reader}`)).toMatchObject({ status: 0, stdout: 'a\nb\n' })
  expect(await project.sh(`roost get ${rerun} >&2 && cat 1/out 2/out`)).toMatchObject({ status: 0, stdout: 'a\nb\n' })
})

test('parallel steps that change one file conflict, until the user merges their versions', async () => {
  const project = new Project(owner, {
    'jobs.yaml': pipeline(
      { name: 'a', run: 'echo a >table' },
      { name: 'b', run: 'echo b >>table; echo x >same', after: 'a' },
      { name: 'c', run: 'echo c >>table; echo x >same', after: 'a' },
      { name: 'd', run: 'cat table', after: ['b', 'c'] },
    ),
  })
  const { status, stdout, stderr } = await project.sh('roost submit --wait jobs.yaml')
  const [, b, c, d] = stdout.split('\n')
  expect(status).not.toBe(0)
  expect(stderr).toMatch(/table was also written by job \w+, whose results this job did not get/)
  expect(stderr).toContain(`jobs ${b} and ${c} wrote different contents to "table" in parallel`)
  expect((await project.sh('cat table table.roost-*')).stdout).toBe('a\nb\na\nc\n')
  project.write('table', 'merged\n')
  expect(await project.sh(`roost rerun ${d}`)).toMatchObject({ status: 0, stdout: 'merged\n' })
})

test('steps that follow each other may change one file, also if only one branch is repeated', async () => {
  const project = new Project(owner, {
    'jobs.yaml': pipeline(
      { name: 'a', run: 'echo $ROOST_JOB >id; echo a >table' },
      { name: 'b', run: 'echo b >>table', after: 'a' },
      { name: 'c', run: 'echo c >other', after: 'a' },
      { name: 'd', run: 'cat id table other', after: ['b', 'c'] },
    ),
  })
  const [a, b, , d] = (await project.sh('roost submit jobs.yaml && roost wait @last')).stdout.split('\n')
  const again = (await project.sh(`roost rerun --detach ${a}`)).stdout
  const outcome = await project.sh(`roost rerun --detach ${b} >&2 && roost rerun ${d}`)
  expect(outcome, outcome.stderr).toMatchObject({ status: 0, stdout: `${again}a\nb\nc\n` })
})

test.each([
  ['rm o/b', 'o/a:a'],
  ['mv o/b o/c', 'o/a:a o/c:b'],
  ['mv o/a o/b', 'o/b:a'],
  ['echo mine >o/b; touch -t 200101010000 o/b', 'o/a:a o/b:mine'],
  ['echo mine >o/b', 'o/a:a o/b:mine'],
])('later jobs see `%s` on fetched results', async (change, seen) => {
  const show = 'echo $(grep -H . o/*)'
  const project = new Project(owner, {
    '.gitignore': 'o\n',
    'jobs.yaml': pipeline(
      { name: 'a', run: 'mkdir o; echo a >o/a; echo first >o/b' },
      { name: 'b', run: 'echo b >o/b', after: 'a' },
      { name: 'c', run: show, after: 'b' },
    ),
  })
  const [, b, c] = (await project.sh('roost submit --wait jobs.yaml')).stdout.split('\n')
  const outcome = await project.sh(
    `${change}; roost rerun ${c} && roost rerun --same @last && roost run --here --after ${b} '${show}'`,
  )
  expect(outcome, outcome.stderr).toMatchObject({ status: 0, stdout: `${seen}\n`.repeat(3) })
})

test('results that the folder does not send reach a later job', async () => {
  const project = new Project(owner, {
    '.roostignore': 'big\n',
    'jobs.yaml': pipeline(
      { name: 'a', run: 'touch big small temporary; ln -s /bin/sh link' },
      { name: 'b', run: 'rm temporary', after: 'a' },
      { name: 'c', run: 'ls big link', after: 'b' },
    ),
  })
  const again = await project.sh('roost submit --wait jobs.yaml >&2 && roost rerun @last')
  expect(again, again.stderr).toMatchObject({ status: 0, stdout: 'big\nlink\n' })
  expect(await project.sh('rm small; roost rerun @last')).toMatchObject({ status: 0, stdout: 'big\nlink\n' })
})

test('a later job gets the change to a partly fetched one, and the rest of its results', async () => {
  const project = new Project(owner, { input: '' })
  const id = (await project.sh("roost run --here --detach 'touch a b'")).stdout.trim()
  const later = `roost run --here --after ${id} ls a b`
  const untouched = `roost run --here --detach --after ${id} ls a b && roost wait @last`
  expect((await project.sh(`roost wait ${id} && roost get ${id} a && ${untouched}`)).status).toBe(0)
  expect(await project.sh(`rm a; ${later}`)).toMatchObject({ status: 2, stdout: 'b\n' })
})

test('a continued job does not get back a result that the user deleted', async () => {
  const project = new Project(owner, {})
  await project.sh(`roost run --here --resume --time 3s 'test "$LAST" && exec ls; touch bad good; sleep 60'`)
  const outcome = await project.sh('rm bad; roost rerun @last --env LAST=1 --time 0:01:00')
  expect(outcome, outcome.stderr).toMatchObject({ status: 0, stdout: 'good\n' })
})

test('a job that ran out of time names the command that continues it, again and again', async () => {
  const project = new Project(owner, { '.gitignore': 'state\n' })
  const first = await project.sh(
    `roost run ${REMOTE} --here --resume --time 3s 'test -z "$FAIL" || exit 3; echo step >>state; wc -l <state; test "$LAST" || sleep 60'`,
  )
  expect(first).toMatchObject({ status: 124, stdout: '1\n' })
  const [, command] = /continue from its files with `(.*)`/.exec(first.stderr)!
  expect(await project.sh(command!)).toMatchObject({ status: 124, stdout: '2\n' })
  // A run that fails does not lose the work of those before it.
  expect(await project.sh('roost rerun @last --env FAIL=1')).toMatchObject({ status: 3, stdout: '' })
  const last = await project.sh('roost rerun @last --env FAIL= --env LAST=1 --time 0:01:00')
  expect(last).toMatchObject({ status: 0, stdout: '3\n' })
  expect(project.read('state')).toBe('step\n'.repeat(3))
})

test('a job that gave up at the warning of its time limit is continued too', async () => {
  const project = new Project(owner, {})
  const script = 'cat state && exit; trap "echo saved >state; exit 99" USR1; sleep 60 & wait'
  expect((await project.sh(`roost run --resume --time 60s --signal USR1@56 '${script}'`)).status).toBe(99)
  expect(await project.sh('roost rerun @last')).toMatchObject({ status: 0, stdout: 'saved\n' })
})

test('run --after starts from the files of the job that it waits for', async () => {
  const project = new Project(owner, { data: 'old\n' })
  await project.sh(`roost run ${REMOTE} --detach --here 'echo new >data'`)
  expect((await project.sh(`roost run ${REMOTE} --here --after @last 'cp data result'`)).status).toBe(0)
  expect(project.read('result')).toBe('new\n')
})

test.each([
  ['a batch script', '#!/bin/sh\n#SBATCH -t 5\ntouch ~/model'],
  ['an array without a folder', 'run: test $ROOST_ARRAY_INDEX = 2 || touch ../model\narray: 1-2\nwhere: far =!= true'],
  ['a job that is killed', 'run: touch ../model; sleep 60\nlimits: { time: 2s }\nwhere: far =!= true'],
])('submit --wait, wait and get warn of the files that %s leaves outside its folder', async (_, job) => {
  const project = new Project(owner, { job })
  for (const command of ['submit --wait job', 'wait @last', 'get @last'])
    expect((await project.sh(`roost ${command}`)).stderr.match(/are not fetched/g), command).toHaveLength(1)
})

test('files in HOME and /tmp arrive only on request, in their own directories, and reach no later job', async () => {
  const project = new Project(owner, { input: '' })
  const write = 'mkdir ~/runs; echo model >~/runs/a.pt; echo state >/tmp/state; echo out >out'
  expect((await project.sh(`roost run ${REMOTE} --here '${write}'`)).stderr).toMatch(/`roost get \w+ '~' \/tmp`/)
  expect((await project.sh('roost get @last --list')).stdout).toMatch(/ out\n.* \/tmp\/state\n.* ~\/runs\/a.pt\n$/)
  expect((await project.sh('roost get @last; ls')).stdout).toBe('out\ninput\nout\n')
  const id = JSON.parse((await project.sh('roost show @last --json')).stdout).id
  const later = await project.sh(`roost run ${REMOTE} --here --after ${id} 'find . ~ -type f | sort'`)
  expect(later.stdout).toBe('./input\n./out\n')
  expect((await project.sh(`roost get ${id} '~/*/*.pt' --to one`)).stdout).toBe('one/roost-home/runs/a.pt\n')
  expect((await project.sh(`roost get ${id} /tmp/other`)).status).not.toBe(0)
  expect(await project.sh(`roost get ${id} --all`)).toMatchObject({ status: 0, stderr: '' })
  expect(['roost-home/runs/a.pt', 'roost-tmp/state'].map((name) => project.read(name))).toEqual(['model\n', 'state\n'])
})

test('a Slurm script without directives runs in its folder', async () => {
  const project = new Project(owner, { job: '#!/bin/sh\ncd $SLURM_SUBMIT_DIR\nsort data >res\n', data: 'd\n' })
  await project.sh('roost submit --wait job')
  expect(project.read('res')).toBe('d\n')
})

test('--fresh names the earlier results that it still sends', async () => {
  const project = new Project(owner, { '.gitignore': 'ignored\n' })
  await project.sh(`roost run ${REMOTE} --here 'touch state ignored'`)
  expect((await project.sh(`roost run ${REMOTE} --here --fresh true`)).stderr).toContain(
    'that Git does not ignore: state;',
  )
})

test('a Slurm script gets its arguments, its item and the overridden options', async () => {
  const script = '#!/bin/sh\n#SBATCH -J old -o %x-%a.out\necho {} $SLURM_JOB_NAME "$@"\n'
  const project = new Project(owner, { 'job.sh': script, 'a.csv': '' })
  const outcome = await project.sh(`roost submit --name new --each '*.csv' job.sh --input {} --wait -- --name x`)
  expect(outcome.status, outcome.stderr).toBe(0)
  expect(project.read('new-1.out')).toBe('{} new --input a.csv --name x\n')
})

test('-i forwards binary input to its end, and input without it gets a note', async () => {
  const project = new Project(owner, { blob: new Uint8Array(3_000_000).map((_, at) => at % 257) })
  expect((await project.sh(`roost run ${REMOTE} -i cat <blob | cmp - blob`)).status).toBe(0)
  expect(await project.sh('yes | roost run -i -- head -1')).toMatchObject({ status: 0, stdout: 'y\n' })
  expect(await project.sh('echo x | roost run cat')).toMatchObject({
    stdout: '',
    stderr: expect.stringContaining('use -i'),
  })
})

test('a job does not mistake a killed client for the end of its input', async () => {
  const client = new Project(owner).start('roost', 'run', REMOTE, '-i', 'cat')
  client.child.stdin.write('started\n')
  await client.printed(/^started/)
  const id = await client.printed(/^job (\w{26})/m)
  client.child.kill('SIGKILL')
  expect((await owner.run('wait', id)).status).toBe(129)
  expect((await owner.run('show', id)).stdout).toContain('its connection to `roost run` was lost')
})

test('the job is cancelled when nothing reads its output', async () => {
  const { stderr } = await new Project(owner).sh(
    `{ roost run 'while echo y; do sleep 0.1; done'; echo $? >&2; } | head -1`,
  )
  expect(stderr).toMatch(/cancelled: its output is no longer read\n141\n$/)
})

test('--port refuses a busy port, and leaves the port to a job on the same machine', async () => {
  const port = await findFreePort()
  const server = createServer().listen(port, '127.0.0.1')
  await once(server, 'listening')
  expect((await owner.run('run', '--port', String(port), 'true')).stderr).toContain('PORT_TAKEN')
  await once(server.close(), 'close')
  const { stderr } = await new Project(owner).sh(`roost run --where "far =!= true" -i --port ${port} cat`)
  expect(stderr).toContain('the job runs on this machine')
})
