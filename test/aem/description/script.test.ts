import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { parseJobText, type JobText } from '../../../aem/description/index.ts'
import { asRoostError, type RoostError } from '../../../overlay/index.ts'
import { runText } from './run-text.ts'

const read = (...lines: string[]): JobText => parseJobText(lines.join('\n'), 'dir/job.sh')

function errorOf(...lines: string[]): RoostError {
  try {
    read(...lines)
  } catch (thrown) {
    return asRoostError(thrown)
  }
  throw new Error(`accepted: ${lines.join('\n')}`)
}

describe('a script', () => {
  test('runs with the interpreter on its first line', () => {
    const job = read('#!/usr/bin/perl -l', '#ROOST name: greet', 'print "hello " . (4 x 2)')
    expect(job.description).toMatchObject({ name: 'greet', nodes: 1, cores: 1 })
    expect(runText(job).stdout).toBe('hello 44\n')
  })

  test('is named after its file by default', () => {
    expect(read('#!/bin/sh', 'date').description.name).toBe('job.sh')
  })

  test('takes job fields from #ROOST lines', () => {
    const job = read(
      '#!/bin/sh',
      '#ROOST where: Cores >= 2',
      '#ROOST limits:',
      '#ROOST   time: 1h',
      '# anything',
      '#ROOST stage: { in: [a.txt] }',
      'cat a.txt',
    )
    expect(job.description).toMatchObject({
      where: 'Cores >= 2',
      limits: { timeMs: 3_600_000 },
      stage: { in: ['a.txt'] },
    })
    expect(job.notes).toEqual([])
  })

  test('refuses a #ROOST line after the first command, except in a script that it writes', () => {
    expect(errorOf('#!/bin/sh', 'set -e', '#ROOST isolate: true').message).toMatch(/job.sh:3:.*above the first command/)
    expect(read('#!/bin/sh', 'cat <<END', '#ROOST isolate: true', 'END').description.isolate).toBeUndefined()
  })

  test('warns about directives after the first command', () => {
    const job = read('#!/bin/sh', 'date', '#SBATCH --no-such-option')
    expect(job.notes).toEqual(['dir/job.sh:3:8: #SBATCH: ignored because it comes after the first command'])
  })

  test.each([
    ['an unknown field', ['#!/bin/sh', '#ROOST limits: { tme: 2h }'], 'JOB_MALFORMED', 2, 18, 'tme'],
    ['a bad expression', ['#!/bin/sh', '#ROOST where: Cores >= && 2'], 'EXPRESSION_MALFORMED', 2, 24, 'expected'],
    ['another command', ['#!/bin/sh', '#ROOST run: date'], 'JOB_MALFORMED', 2, 13, 'the job runs the script itself'],
    ['Windows line endings', ['#!/bin/sh\r', '\r'], 'JOB_MALFORMED', 1, 1, 'dos2unix'],
    ['no interpreter', ['#SBATCH -n 2', 'date'], 'JOB_MALFORMED', 1, 1, '#!/bin/sh'],
    ['an unknown option', ['#!/bin/sh', '#SBATCH -n 2 --tme=3'], 'JOB_MALFORMED', 2, 14, '--tme'],
    ['an unknown letter', ['#!/bin/sh', '#SBATCH -Z 2'], 'JOB_MALFORMED', 2, 9, '-Z'],
    ['a missing value', ['#!/bin/sh', '#SBATCH --time'], 'JOB_MALFORMED', 2, 9, '--time'],
    ['an open quote', ['#!/bin/sh', '#SBATCH -J "a b'], 'JOB_MALFORMED', 2, 12, 'quote'],
    ['an unsupported option', ['#!/bin/sh', '#SBATCH --bb=1'], 'JOB_FIELD_UNSUPPORTED', 2, 9, '--bb'],
    ['an empty range', ['#!/bin/sh', '#SBATCH -a 9-1'], 'JOB_MALFORMED', 2, 9, '--array'],
    ['too many nodes', ['#!/bin/sh', '#SBATCH -N 100000'], 'JOB_MALFORMED', 2, 9, '--nodes: expected a whole number'],
    ['an unknown VISHNU directive', ['#!/bin/sh', '#% vishnu_memroy=3'], 'JOB_MALFORMED', 2, 4, 'vishnu_memroy'],
    ['an invalid VISHNU time', ['#!/bin/sh', '#% vishnu_wallclocklimit=soon'], 'JOB_MALFORMED', 2, 4, 'HH:MM:SS'],
  ])('with %s is rejected at the right position', (_what, lines, code, line, column, words) => {
    const error = errorOf(...lines, 'date')
    expect({ code: error.code, line: error.line, column: error.column }).toEqual({ code, line, column })
    expect(error.message).toContain(`dir/job.sh:${line}:${column}: `)
    expect(error.message).toContain(words)
    expect(error.data?.['source']).toBe([...lines, 'date'].join('\n'))
  })
})

describe('#SBATCH', () => {
  test('translates resource options', () => {
    const job = read(
      '#!/bin/bash',
      '#SBATCH --job-name "two words"  # a comment',
      '#SBATCH -N2 -n 8 --cpus-per-task=3 --mem-per-cpu=100M -t 1-12',
      '#SBATCH --gres=gpu:a100:2 --dependency=afterok:k3x:m4y,afterany:n5z --no-requeue',
      '#SBATCH --reservation=course',
      'date',
    )
    expect(job.description).toMatchObject({
      name: 'two words',
      nodes: 2,
      cores: 12,
      limits: { memoryBytes: 1_200 * 2 ** 20, timeMs: 36 * 3_600_000 },
      gpus: { count: 2, model: 'a100' },
      retries: { nodeLoss: 0 },
      reservation: 'course',
      after: [
        { job: 'k3x', on: 'done' },
        { job: 'm4y', on: 'done' },
        { job: 'n5z', on: 'any' },
      ],
    })
    expect(job.notes).toEqual([])
  })

  test.each([
    ['90', 5_400],
    ['90:30', 5_430],
    ['1:30:00', 5_400],
    ['2-12', 216_000],
    ['1-0:30', 88_200],
    ['1-0:0:5', 86_405],
  ])('--time=%s is %i s', (text, seconds) => {
    expect(read('#!/bin/sh', `#SBATCH --time=${text}`).description.limits.timeMs).toBe(seconds * 1_000)
  })

  test('warns about ignored options', () => {
    const { notes } = read('#!/bin/sh', '#SBATCH -p long --mail-type=END', '#SBATCH --export=ALL,A=1')
    expect(notes.map((note) => note.split(': ')[1])).toEqual(['--partition', '--mail-type'])
  })

  test('translates mail options', () => {
    const job = read('#!/bin/sh', '#SBATCH --mail-user=ada@example.org --mail-type=BEGIN,fail,REQUEUE')
    expect(job.description.notify).toEqual({ mail: 'ada@example.org', on: ['begin', 'fail'] })
    expect(job.notes).toEqual([expect.stringContaining('mail type REQUEUE is ignored')])
    expect(read('#!/bin/sh', '#SBATCH --mail-user=ada --mail-type=NONE').description.notify).toBeUndefined()
    const invalid = read('#!/bin/sh', '#SBATCH --mail-user=-ada --mail-type=ALL')
    expect(invalid.description.notify).toBeUndefined()
    expect(invalid.notes).toEqual([expect.stringContaining('not an email address')])
  })

  test('stages the --input file', () => {
    const job = read('#!/bin/sh', '#SBATCH --input=in.txt -o out', 'cat')
    const { sandbox } = runText(job, { inputs: { 'in.txt': 'read' } })
    expect(readFileSync(join(sandbox, 'out'), 'utf8')).toBe('read')
    expect(job.description.stage.in).toEqual(['in.txt'])
  })

  test('redirects output to files that can be fetched', () => {
    const job = read('#!/bin/sh', "#SBATCH -J a -o 'logs/%x of-%j.txt'", 'echo out; echo err >&2')
    expect(job.description.stage.out).toEqual(['logs/* of-*.txt'])
    const { sandbox } = runText(job)
    expect(readFileSync(join(sandbox, 'logs/a of-1234.txt'), 'utf8')).toBe('out\nerr\n')
  })
})

describe('VISHNU directives', () => {
  test('set the resources and name', () => {
    const job = read(
      '#!/bin/sh',
      '#% vishnu_job_name=first',
      '#% vishnu_working_dir="data"',
      '#% vishnu_output=out',
      '#% vishnu_error = err',
      '#% vishnu_wallclocklimit=01:00:00',
      '#% vishnu_nbNodesAndCpuPerNode=2:3',
      '#% vishnu_memory=512',
      '#% vishnu_queue=long',
      '#% vishnu_mailNotification= ERROR',
      '#% vishnu_notify_user=ada@example.org',
      '#% vishnu_group=physics',
      'date',
    )
    expect(job.description).toMatchObject({
      name: 'first',
      workdir: 'data',
      nodes: 2,
      cores: 3,
      memoryBytes: 512 * 2 ** 20,
      limits: { timeMs: 3_600_000 },
      stage: { out: ['data/out', 'data/err'] },
      notify: { mail: 'ada@example.org', on: ['fail'] },
    })
    expect(job.notes.map((note) => note.split(': ')[1])).toEqual([
      'vishnu_queue',
      'vishnu_group',
      'vishnu_nbNodesAndCpuPerNode',
    ])
  })

  test('set the VISHNU_ variables and CPU limit', () => {
    const job = read(
      '#!/bin/sh',
      '#% vishnu_nb_cpu=2',
      '#% vishnu_cput=00:01:40',
      'echo $VISHNU_BATCHJOB_ID $VISHNU_BATCHJOB_NAME $VISHNU_BATCHJOB_NUM_NODES',
      'wc -l <$VISHNU_BATCHJOB_NODEFILE; ulimit -t',
    )
    expect(runText(job).stdout).toBe('k3x job.sh 1\n2\n100\n')
  })
})
