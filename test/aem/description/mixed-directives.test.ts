import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { parseJobText, type JobText } from '../../../aem/description/index.ts'
import { runText } from './run-text.ts'

const BODY = 'echo first line; echo err >&2; echo second line'
const read = (...directives: string[]): JobText => parseJobText(['#!/bin/sh', ...directives, BODY].join('\n'), 'job')

test.each([
  '#SBATCH -o 1234.log -e 1234.log',
  '#SBATCH -o 1234.log -e ./1234.log',
  '#SBATCH -o %j.log -e %J.log',
  '#SBATCH -J 1234 -o %x.log -e %j.log',
  '#SBATCH -o 1234.log -e %j.log',
  '#% vishnu_output=1234.log\n#% vishnu_error=1234.log',
  '#% vishnu_output=1234.log\n#SBATCH -e 1234.log',
])('stdout and stderr can share a file: %j', (directives) => {
  const { sandbox } = runText(read(directives), { inputs: { '1234.log': 'stale' } })
  expect(readFileSync(join(sandbox, '1234.log'), 'utf8')).toBe('first line\nerr\nsecond line\n')
})

describe('#ROOST next to #SBATCH', () => {
  test.each([
    ['stage: { in: [data], out: [model] }', { in: ['data', 'in'], out: ['model', 'log'] }],
    ['stage: { in: [./in], out: [log] }', { in: ['in'], out: ['log'] }],
    ['stage: { in: [], out: }', { in: ['in'], out: ['log'] }],
    ['stage:', { in: ['in'], out: ['log'] }],
    ['stage: { to: "home:/a" }', { in: ['in'], out: ['log'], to: 'home:/a' }],
    ['workdir: sub', { in: ['sub/in'], out: ['sub/log'] }],
  ])('keeps the --input and --output files with %s', (field, stage) => {
    expect(read('#SBATCH -i in -o log', `#ROOST ${field}`).description.stage).toEqual({ ...stage, here: true })
  })

  test.each(['b', '[a, b]', '{ job: b }'])('adds after: %s to --dependency', (after) => {
    const { description } = read('#SBATCH -d afterok:a', `#ROOST after: ${after}`)
    expect(description.after?.map(({ job }) => job).toSorted()).toEqual(['a', 'b'])
  })

  test('reports each value that it overrides', () => {
    const job = read('#SBATCH -c 2 -t 5 --mem=1 -J a', '#ROOST { name: a, cores: 4, limits: { time: 1h } }')
    expect(job.description).toMatchObject({ cores: 4, limits: { timeMs: 3_600_000, memoryBytes: 2 ** 20 } })
    expect(job.notes).toEqual([
      expect.stringContaining('cores: overrides --cpus-per-task on line 2'),
      expect.stringContaining('limits.time: overrides --time on line 2'),
    ])
  })

  test('fills in %a for an array that it declares', () => {
    const { sandbox } = runText(read('#SBATCH -o %a.log', '#ROOST array: 1-9'), { env: { SLURM_ARRAY_TASK_ID: '7' } })
    expect(readFileSync(join(sandbox, '7.log'), 'utf8')).toContain('first line')
  })
})

describe('directives of other batch systems', () => {
  test.each([
    ['#PBS -N a\n#PBS -J 1-9', '#PBS: 2 PBS directives are ignored'],
    ['#$ -pe smp 8', '#$: this Grid Engine directive is ignored'],
    ['#BSUB -n 8', '#BSUB: this LSF directive is ignored'],
    ['# @ job_name = a\n#@queue', '# @: 2 LoadLeveler directives are ignored'],
    ['#OAR -l core=2', '#OAR: this OAR directive is ignored'],
  ])('are reported in a Slurm script: %j', (directives, note) => {
    expect(read(directives, '#SBATCH -c 1').notes).toEqual([expect.stringContaining(`job:2:1: ${note}`)])
    expect(parseJobText(`${directives}\nrun: date`, 'job').description.run).toBe('date')
  })

  test('are not confused with ordinary comments', () => {
    expect(read('#$Id$', '# @param count', '##PBS -N a', '#$HOME/bin/tool -v').notes).toEqual([])
  })
})

test('CR line endings are accepted in YAML and rejected in a script, instead of hiding settings', () => {
  expect(parseJobText('run: date # now\rcores: 2\r', 'job').description.cores).toBe(2)
  expect(() => parseJobText('#!/bin/sh\r#SBATCH -c 2\rdate\r', 'job')).toThrow('mac2unix')
})
