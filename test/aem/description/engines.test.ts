import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parseJobText, type JobText, type ReadOptions } from '../../../aem/description/index.ts'
import { temporaryDirectory } from '../execution/fixture.ts'
import { runText } from './run-text.ts'

function read(file: string, lines: readonly string[], invocation: ReadOptions = {}): JobText {
  return parseJobText(['#!/bin/sh', ...lines, ''].join('\n'), file, undefined, {
    directory: '/data/task',
    ...invocation,
  })
}

const NO_REQUEUE = '#SBATCH --no-requeue'

test.each<[string, boolean, string, string[], ReadOptions?]>([
  ["Nextflow's own", true, '.command.run', [NO_REQUEUE]],
  ["another script's", false, 'job.sh', [NO_REQUEUE]],
  ["a user's second", false, '.command.run', [NO_REQUEUE, NO_REQUEUE]],
  ["the command line's", false, '.command.run', [NO_REQUEUE], { sbatch: ['--no-requeue'] }],
  ["a task array's", false, '.command.run', ['#SBATCH --array 0-9', NO_REQUEUE]],
  ["another directory's", false, 'work/.command.run', [NO_REQUEUE]],
])('%s --no-requeue allows a restart: %s', (_, mayRestart, file, lines, invocation) => {
  expect(read(file, [...lines, 'true'], invocation).description.retries.nodeLoss > 0).toBe(mayRestart)
})

test.each<[string, Record<string, string>, string]>([
  ['1', { '.command.begin': '' }, 'partial'],
  ['2', { '.command.begin': '' }, ''],
  ['2', { '.command.begin': '', '.exitcode': '0' }, 'not run'],
])('attempt %s of a Nextflow task that finds %j sees: %s', (attempt, files, seen) => {
  const job = read('.command.run', [NO_REQUEUE, '#SBATCH -o .command.log', 'cat partial .hidden 2>/dev/null; true'])
  const inputs = { ...files, partial: 'part', '.hidden': 'ial', '.command.log': 'not run' }
  const { sandbox } = runText(job, { inputs, env: { ROOST_ATTEMPT: attempt } })
  expect(readFileSync(join(sandbox, '.command.log'), 'utf8')).toBe(seen)
  expect(readFileSync(join(seen ? sandbox : `${sandbox}.attempt-1`, 'partial'), 'utf8')).toBe('part')
})

test("a script gets the job's cache in place of the submitter's, unless the node has that", () => {
  const printed = (env: Record<string, string>, path: string): string => {
    const job = read('job.sh', ['#SBATCH -o out', `echo --cache='${path}'`], { env })
    return readFileSync(join(runText(job, { env: { ROOST_CACHE: '/run/cache' } }).sandbox, 'out'), 'utf8').trim()
  }
  const present = temporaryDirectory()
  expect(printed({ HOME: '/home/absent' }, '/home/absent/.cache/a')).toBe('--cache=/run/cache/a')
  expect(printed({ HOME: '/home/absent' }, '/home/absent/.cached')).toBe('--cache=/home/absent/.cached')
  expect(printed({ XDG_CACHE_HOME: '/absent/' }, '/absent/a')).toBe('--cache=/run/cache/a')
  expect(printed({ XDG_CACHE_HOME: present }, `${present}/a`)).toBe(`--cache=${present}/a`)
})
