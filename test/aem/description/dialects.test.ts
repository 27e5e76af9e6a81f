import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import {
  orderJobs,
  parseJobText,
  parseJobTexts,
  type JobText,
  type ReadOptions,
} from '../../../aem/description/index.ts'
import { runText } from './run-text.ts'

const GIB = 2 ** 30
const script = (...lines: string[]): string => ['#!/bin/sh', ...lines, ''].join('\n')
const read = (text: string, options?: ReadOptions): JobText => parseJobText(text, 'job.sh', undefined, options)

test.each([
  [
    '#PBS -l nodes=2:ppn=8:gpus=1,walltime=1:00:00,mem=16gb',
    {
      nodes: 2,
      cores: 8,
      gpus: { count: 1 },
      tasks: { count: 16 },
      limits: { timeMs: 3_600_000, memoryBytes: 8 * GIB },
    },
  ],
  [
    '#PBS -lselect=3:ncpus=8:mpiprocs=2:mem=4gb -l place=scatter:excl',
    { nodes: 3, cores: 8, exclusive: true, tasks: { count: 6, cores: 4 }, limits: { memoryBytes: 4 * GIB } },
  ],
  ['#PBS -l select=2:ncpus=2 -l place=pack', { nodes: 1, cores: 4, tasks: { count: 2 } }],
  ['#PBS -l select=1:ncpus=2:mpiprocs=8', { cores: 2, tasks: { count: 8 } }],
  ['#PBS -l procs=4,pmem=1gb,walltime=90', { cores: 4, limits: { timeMs: 90_000, memoryBytes: 4 * GIB } }],
  ['#PBS -l ncpus=4:mem=1gb,\\\n  ngpus=2', { cores: 4, gpus: { count: 2 }, limits: { memoryBytes: GIB } }],
  ['#PBS -t 1-9%2 -r n', { array: { indexes: '1-9', atOnce: 2 }, retries: { nodeLoss: 0 } }],
  [
    '#PBS -W depend=afterok:1234567890.head,afterany:1234567891[]',
    {
      after: [
        { job: '1234567890', on: 'done' },
        { job: '1234567891', on: 'any' },
      ],
    },
  ],
  ['#PBS -v A=1,B="x,y" -m be -M a@lab.example', { env: { A: '1', B: 'x,y' }, notify: { on: ['begin', 'end'] } }],
  [
    '#$ -pe smp 8 -l h_rt=1::,h_vmem=2G # per slot',
    { nodes: 1, cores: 8, limits: { timeMs: 3_600_000, memoryBytes: 16 * GIB } },
  ],
  ['set -e\n#$ -t 2-10:2 -tc 3', { array: { indexes: '2-10:2', atOnce: 3 } }],
  ['#$ -l gpu=true,gpu_type=a100,mem_free=1G', { gpus: { count: 1, model: 'a100' }, memoryBytes: GIB }],
  [
    '#BSUB -J "fold[1-10]%2" -W 1:30',
    { name: 'fold', array: { indexes: '1-10', atOnce: 2 }, limits: { timeMs: 5_400_000 } },
  ],
  ['#BSUB -n 8 -R "span[ptile=4] rusage[mem=2048]"', { nodes: 2, cores: 4, memoryBytes: 2 * GIB }],
  ['#BSUB -gpu "num=2:gmodel=TeslaV100:gmem=8G"', { gpus: { count: 2, model: 'V100', minMemoryBytes: 8 * GIB } }],
  [
    '# @ node = 2\n# @ tasks_per_node = 2\n# @ resources = ConsumableCpus(3) ConsumableMemory(1 gb)\n# @ wall_clock_limit = 10:00, 9:00\n# @ queue',
    { nodes: 2, cores: 6, limits: { timeMs: 600_000, memoryBytes: 2 * GIB } },
  ],
])('translates %j', (directives, expected) => {
  const { description, notes } = read(script(directives, 'true'))
  expect(description).toMatchObject({ stage: { here: true }, tasks: {}, ...expected })
  expect(notes).toEqual([])
})

test.each([
  ['#PBS -N a -J 1-4', '$PBS_JOBID $PBS_ARRAY_INDEX $(wc -l <$PBS_NODEFILE)', 'a.o77.3', '77[3] 3 3'],
  ['#PBS -N a -t 1-4 -j eo -e logs/', '$PBS_ARRAYID', 'logs/a.e77-3', '3'],
  [
    '#$ -N a -t 1-9:2 -pe mpi 3 -o $JOB_NAME-$TASK_ID%.log',
    '$SGE_TASK_ID $SGE_TASK_LAST $NSLOTS $(cut -c1-4 $PE_HOSTFILE)',
    'a-3%.log',
    '3 9 3 n1 2 n2 1',
  ],
  ['#BSUB -J a[1-4] -o %J.%I.txt', '$LSB_JOBINDEX $LSB_HOSTS, $LSB_MCPU_HOSTS', '77.3.txt', '3 n1 n1 n2, n1 2 n2 1'],
  [
    '# @ job_name = a\n# @ output = $(job_name).$(jobid)\n# @ error = $(output)\n# @ queue',
    '$LOADL_PROCESSOR_LIST',
    'a.78',
    'n1 n1 n2',
  ],
])('%j gets its variables and output file', (directives, words, file, expected) => {
  const env = {
    ROOST_JOB_NUMBER: '77',
    ROOST_ARRAY_INDEX: '3',
    ROOST_TASKS: '3',
    ROOST_TASKFILE: 'hosts',
    SLURM_JOB_ID: '78',
    SLURM_JOB_NAME: 'a',
    SLURM_ARRAY_JOB_ID: '77',
    SLURM_ARRAY_TASK_ID: '3',
  }
  const { sandbox } = runText(read(script(directives, `echo ${words}`)), { env, inputs: { hosts: 'n1\nn1\nn2\n' } })
  expect(readFileSync(join(sandbox, file), 'utf8')).toBe(`${expected}\n`)
})

test.each([
  '#$Id$',
  '#$ ./job.sh -N 3',
  '#$ -v prints more',
  '#$ -h',
  'echo "\n#$ -cwd\n" >inner',
  '#$ -- note',
  '# @author = Ada',
  'cat >inner <<END\n#$ -cwd\n#PBS -N a\nEND',
])('%j leaves an ordinary script alone', (comment) => {
  const job = read(script(comment, 'echo ran'))
  expect(job.description.stage.here).toBeUndefined()
  expect(runText(job).stdout).toBe('ran\n')
})

test('reports every problem at once', () => {
  const text = script('#PBS -l walltime=soon,mem=lots', '#PBS -Z', '#PBS -l select=1:ncpus=1+2:ncpus=4', '#PBS -J 9-1')
  expect(() => read(text)).toThrow(
    /5 problems:\n.*:2:.*soon.*\n.*:2:.*lots.*\n.*:3:.*unknown qsub.*\n.*:4:.*differ.*\n.*:5:/,
  )
})

test('warns about everything that has no effect', () => {
  const { notes } = read(
    script('#PBS -q long -A lab', '#PBS -l waltime=9,model=sky', '#BSUB -n 2', 'aprun a', '#PBS -N late'),
  )
  expect(notes).toEqual(
    [
      'did you mean `walltime`',
      '`model=sky` is ignored',
      '-q, -A: no effect',
      'aprun: ',
      'after the first command',
      'LSF directive is ignored',
    ].map((text) => expect.stringContaining(text)),
  )
})

test('accepts a script without an interpreter line or with CRLF, and finds its modules', () => {
  const { description } = read('\r\n#BSUB -n 2\r\nmodule load gcc/12\r\n')
  expect(description.cores).toBe(2)
  expect(JSON.stringify(description.modules)).toContain('gcc/12')
  expect(description.run).toContain('#!/usr/bin/env bash\n\n#BSUB -n 2\nmodule load gcc/12\n')
})

test("exports the submitter's variables only if the batch system would", () => {
  const sent = (directive: string): unknown => read(script(directive), { env: { MODE: 'fast' } }).secrets?.['MODE']
  expect(['#PBS -V', '#$ -cwd -v MODE', '#BSUB -n 1'].map(sent)).toEqual(['fast', 'fast', 'fast'])
  expect(['#PBS -N a', '#BSUB -env none', '#BSUB -env "all, ~MODE"'].map(sent)).toEqual([
    undefined,
    undefined,
    undefined,
  ])
})

describe('dependencies', () => {
  const jobs = () => [
    { id: 'b', name: 'prep2', hasEnded: false },
    { id: 'a', name: 'prep1', hasEnded: true },
  ]

  test('can name jobs', () => {
    const after = (directive: string): unknown => read(script(directive), { jobs }).description.after
    expect(after('#$ -hold_jid prep*')).toEqual([{ job: 'b', on: 'any' }])
    expect(after(`#BSUB -w 'done("prep1") && exit(prep2)'`)).toEqual([
      { job: 'a', on: 'done' },
      { job: 'b', on: 'failed' },
    ])
    expect(() => after('#BSUB -w other')).toThrow('none of your jobs')
  })

  test('link the steps of a LoadLeveler script, which inherit keywords', () => {
    const lines = ['step_name = one', 'total_tasks = 2', 'queue', 'step_name = two', 'dependency = (one == 0)', 'queue']
    const steps = parseJobTexts(script(...lines.map((line) => `# @ ${line}`)), 'job.ll')
    expect(steps.map(({ description }) => [description.name, description.cores])).toEqual([
      ['one', 2],
      ['two', 2],
    ])
    expect(orderJobs(steps)[1]?.after).toMatchObject([{ job: steps[0], on: 'done' }])
  })
})
