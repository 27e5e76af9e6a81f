import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parseJobText, type JobText } from '../../../aem/description/index.ts'
import { runText } from './run-text.ts'

const PER_NODE = '#ROOST batch: false'
const read = (...lines: string[]): JobText =>
  parseJobText(['#!/bin/sh', ...lines].join('\n'), 'job.sh', undefined, { directory: '/project', env: { MINE: '1' } })

test('`batch: false` gives a job without a folder or inherited variables', () => {
  const { description } = read('#SBATCH -N 2 -n 4 --gres=gpu:a100:2 --export=ALL,A=1 -D sub -i in', PER_NODE)
  expect(description.tasks).toBeUndefined()
  expect(description).toMatchObject({
    nodes: 2,
    cores: 2,
    where: '(Gpus >= 2) && (regexp("a100", GpuModel, "i"))',
    env: { A: '1' },
    stage: { in: ['sub/in'], out: [] },
  })
  expect(description.env).not.toHaveProperty('MINE')
})

test('`batch: false` sets the SLURM_ variables and file names of the first release', () => {
  const job = read(
    '#SBATCH -n 4 -c 2 -a 3-9:2 -o %8j-%A-%3a-%N',
    PER_NODE,
    'echo $SLURM_JOB_ID $SLURM_ARRAY_JOB_ID $SLURM_ARRAY_TASK_ID $SLURM_ARRAY_TASK_COUNT $SLURM_NTASKS',
    'echo $SLURM_CPUS_PER_TASK $SLURM_CPUS_ON_NODE $SLURM_JOB_NUM_NODES $SLURM_JOB_NAME $SLURM_PROCID',
  )
  const { sandbox } = runText(job, { env: { ROOST_JOB: 'k3x_5', ROOST_ARRAY_INDEX: '5', ROOST_ARRAY_COUNT: '4' } })
  expect(readFileSync(join(sandbox, 'k3x_5-k3x-5-node'), 'utf8')).toBe('k3x_5 k3x 5 4 4\n2 8 1 job.sh 0\n')
})

test.each(['srun ./a', 'time mpirun ./a'])('a checkpointed script with %j runs once', (line) => {
  const { description } = read('#SBATCH -N 2', '#ROOST checkpoint: true', line)
  expect(description.tasks).toBeDefined()
})

test.each(['#SBATCH -N 2', '#PBS -N a\n#ROOST nodes: 2'])('a checkpointed script runs on every node: %j', (lines) => {
  const { description, notes } = read(lines, '#ROOST checkpoint: true')
  expect([description.nodes, description.tasks]).toEqual([2, undefined])
  expect(notes.at(-1)).toContain('runs on every node')
})

test.each([
  [`#PBS -l nodes=2\n${PER_NODE}`, false],
  ['#ROOST cores: 2\necho ${SLURM_JOB_ID:-none}', false],
  ['# no srun here\ndate', false],
  ['echo $SLURM_JOB_ID', true],
  ['#ROOST batch: true', true],
  ['#SBATCH -c 2\n#ROOST checkpoint: true', true],
])('%j is a batch script: %s', (text, expected) => {
  expect(read(text).description.tasks !== undefined).toBe(expected)
})

test('`batch` must be a boolean', () => {
  expect(() => read('#ROOST batch: never')).toThrow(/job.sh:2:\d+: batch: expected true or false/)
})
