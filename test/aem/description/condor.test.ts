import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parseJobTexts, type JobText } from '../../../aem/description/index.ts'
import { indexesOf } from '../../../aem/protocol/jobspec/index.ts'
import { evaluate, parseExpression, scopeOf } from '../../../overlay/index.ts'
import { runText } from './run-text.ts'

const files = {
  read: (path: string) => ({ '/lab/list.txt': 'a, 1\r\n\r\nb 2\r\n', '/lab/common': 'x = shared' })[path] ?? '',
  match: () => ['in/a.dat', 'in/b.dat', 'in/old'],
  isDirectory: (path: string) => path === '/lab/in/old',
  isFile: () => true,
  isOwnDirectory: () => false,
}

const read = (text: string, args: string[] = []): readonly JobText[] =>
  parseJobTexts(text, 'job.sub', undefined, { directory: '/lab', env: { MODE: 'fast', OTHER: 'x' }, files, args })

/** Runs every queued job, and returns the arguments that each received. */
function argumentsOf(text: string, args?: string[]): string[] {
  const inputs = { show: '#!/bin/sh\nIFS="|"; printf %s "$*$A"' }
  return read(`executable = show\n${text}`, args).flatMap((job) =>
    Array.from(
      indexesOf(job.description.array ?? { indexes: '0' }),
      (index) => runText(job, { inputs, env: { ROOST_ARRAY_INDEX: String(index), ROOST_JOB_NUMBER: '77' } }).stdout,
    ),
  )
}

test.each([
  [`arguments = one \\"two\\" 'three $HOME;\nqueue`, [`one|"two"|'three|$HOME;`]],
  [`arguments = "a ""b"" 'c ''d'' e' ''"\nqueue`, [`a|"b"|c 'd' e|`]],
  [`environment = "B=1 A='x y'"\nqueue`, ['x y']],
  ['environment = B=1; A=x y\nqueue', ['x y']],
  ['arguments = $(Cluster).$(Process) v1\nqueue 2', ['77.0|v1', '77.1|v1']],
  ['arguments = a\nqueue\narguments = $(arguments)b$(ProcId)\nQueue', ['a', 'ab1']],
  ['arguments = $(Item)$(Step)\nqueue 2 in (a, b)', ['a0', 'a1', 'b0', 'b1']],
  ['arguments = $(x)\nqueue x in [1::2] a b c d', ['b', 'd']],
  ['arguments = $(y) $(x)\nqueue x,y from list.txt', ['1|a', '2|b']],
  ['queue arguments from (\n -n 1\n # skipped\n -n `2`\n)', ['-n|1', '-n|`2`']],
  ['arguments = $Fn(f) $Fnx(f) $Fp(f)\nqueue f matching files in/*', ['a|a.dat|in/', 'b|b.dat|in/']],
  [
    'n = ($(Process) + 1) * 5\narguments = $INT(n,%03d) $$([$(Process)+1]) $CHOICE(Process,x,y)\nqueue 2',
    ['005|1|x', '010|2|y'],
  ],
  ['arguments = $ENV(MODE) \\\n  $(none:usual) $(DOLLAR)(x)\nqueue', ['fast|usual|$(x)']],
  [
    'include : common\nif defined y\narguments = y\nelif defined x\narguments = $(x)\nelse\narguments = no\nendif\nqueue',
    ['shared'],
  ],
])('%j', (text, expected) => {
  expect(argumentsOf(text)).toEqual(expected)
})

test('restarts a program that exits with its checkpoint code', () => {
  const [job] = read('shell = echo run; [ -e saved ] || { touch saved; exit 85; }\ncheckpoint_exit_code = 85\nqueue')
  expect(runText(job!).stdout).toBe('run\nrun\n')
})

test.each(['#!/usr/bin/python3\nexecutable = sys.argv[1]\nqueue.put(1)', '#PBS -N a\nexecutable=./a\n$executable'])(
  '%j is a script',
  (text) => {
    expect(read(text)[0]?.isScript).toBe(true)
  },
)

test('takes macros from the command line', () => {
  expect(argumentsOf('arguments = $(size)\nqueue', ['size=9'])).toEqual(['9'])
})

test('jobs with different requests form separate arrays, indexed by process number', () => {
  const jobs = read(
    'executable = a\nrequest_cpus = 2\nRequestMemory = $(m)\nrequest_gpus = 1\ngetenv = MO*\nqueue 2 m in 512 2GB',
  )
  expect(jobs.map(({ description }) => description)).toMatchObject([
    { cores: 2, memoryBytes: 2 ** 29, gpus: { count: 1 }, array: { indexes: '0-1' } },
    { memoryBytes: 2 ** 31, array: { indexes: '2-3' } },
  ])
  expect(jobs[0]?.secrets).toEqual({ MODE: 'fast' })
})

test("requirements use HTCondor's names and units", () => {
  const [job] = read(
    'executable = a\nrequest_memory = 1G\nrequirements = OpSys == "LINUX" && Arch =?= "X86_64" && TARGET.Memory > RequestMemory\nqueue',
  )
  const matches = (Memory: number): unknown =>
    evaluate(parseExpression(job!.description.where), { my: scopeOf({ Os: 'LINUX', Arch: 'x86_64', Memory }) })
  expect([2 ** 30, 2 ** 31].map(matches)).toEqual([false, true])
})

test.each([
  ['', ['data', 'log', 'new', 'results']],
  ['transfer_output_files = moved, deep/b', ['b', 'data', 'log', 'results']],
])('file transfer flattens inputs and returns outputs (%j)', (line, names) => {
  const [job] = read(
    `executable = bin/go\ninitialdir = run\noutput = log\ntransfer_input_files = data/a, ../lib/\ntransfer_output_remaps = "moved = results/$(Process)"\n${line}\nqueue`,
  )
  const inputs = {
    'bin/go': '#!/bin/sh\necho *; mkdir deep; cat a l | tee new moved >deep/b',
    'run/data/a': 'A',
    'lib/l': 'L',
  }
  const run = join(runText(job!, { inputs }).sandbox, 'run')
  expect(readdirSync(run).toSorted()).toEqual(names)
  expect(['log', 'results/0'].map((name) => readFileSync(join(run, name), 'utf8'))).toEqual(['a go l\n', 'AL'])
})

test('a long list of items travels outside the description', () => {
  const items = Array.from({ length: 600 }, (_, index) => `data/${index * 7}.csv`).join(' ')
  const [job] = read(`executable = a\ntransfer_input_files = $(item)\nqueue in ${items}`)
  expect(job?.description.stage.in).toEqual(['data', 'a', '.condor-items-0'])
  expect(JSON.stringify(job?.raw).length).toBeLessThan(3_000)
})

test.each([
  ['universe = vm\nrequest_memory = lots\narguments = a "b"\ncron_hour = 1\nqueue 9', '4 problems'],
  ['a = $(b)\nb = $(a)\narguments = $(a)\nqueue', 'refer to each other'],
  ['queue x from ls |', 'commands are not run'],
  ['queue x in (a\nb', 'closing `)`'],
  ['arguments = $$(OpSys)\nqueue', 'cannot evaluate'],
  ['', 'no job is queued'],
])('refuses %j', (text, message) => {
  expect(() => read(`executable = a\n${text}`)).toThrow(message)
})

test('warns about misspelt commands and undefined macros', () => {
  expect(read('executable = a\nrequest_cpu = 2\narguments = $(Proces)\nqueue 3')[0]?.notes).toEqual([
    expect.stringContaining('`$(Proces)` is not defined'),
    expect.stringContaining('did you mean `request_cpus`'),
  ])
})
