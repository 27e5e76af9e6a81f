import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { SBATCH_OPTIONS } from '../../../aem/description/index.ts'
import type { Machine } from '../../support/machine.ts'
import { gridOf } from '../../support/machines.ts'
import { SlurmCluster, whyNoSlurm } from '../../support/slurm.ts'

const ROOST = join(import.meta.dirname, '../../../roost')
const VARIABLES = `env | grep -E '^(MY_.*|SLURM_(JOB_(NAME|NUM_NODES|CPUS_PER_NODE|USER)|NNODES|NPROCS|NTASKS.*|TASKS_PER_NODE|CPUS_.*|MEM_PER_NODE|ARRAY_TASK_.*|PROCID|NODEID|LOCALID|SUBMIT_HOST))=' | sort`

interface Case {
  /** `@DIR@` stands for the submit directory. */
  readonly script: string
  readonly status: number
  readonly options?: readonly string[]
  readonly args?: readonly string[]
}

const CASES: Readonly<Record<string, Case>> = {
  'defaults, arguments, paths and bytes': {
    status: 3,
    args: ['a b', '--epochs=1'],
    script: `#!/bin/bash
  # An indented comment does not end the directives.
#SBATCH --job "two words"#comment
#SBATCH -c2 --mem 200mb --export=ALL,MY_SET=1
${VARIABLES}
#SBATCH --ntasks=2
printf '[%s]' "$@" gr\xF6\xDFe >&2
cat @DIR@/data "$SLURM_SUBMIT_DIR/data" >@DIR@/sub/twice
cat sub/twice; echo more >>data; exit 3`,
  },
  'an array with file name patterns': {
    status: 0,
    options: ['--array=12,8', '-J', 'part'],
    script: `#!/bin/sh\n#SBATCH -J other --mem=200 -o sub/%x-%A_%3a-%n-%t-%s-%u.out -e @DIR@/%a.err\n${VARIABLES}; echo $SLURM_ARRAY_JOB_ID >&2`,
  },
  'tasks that need two nodes': {
    status: 0,
    script: `#!/bin/sh\n#SBATCH --ntasks=4 -c 2 --mem=500\n${VARIABLES}\nsrun sh -c 'echo $SLURM_NODEID >task-$SLURM_PROCID'`,
  },
  'a long Perl script with input, appended output and no exported variables': {
    status: 0,
    script: `#!/usr/bin/perl\n#SBATCH -D sub -i ../data -o log --open-mode=append --export=MY_SET=2 --mem=200\nprint <STDIN>, "[$ENV{MY_VALUE}][$ENV{MY_SET}]";\n#${'x'.repeat(150_000)}`,
  },
}

describe.skipIf(whyNoSlurm())('Slurm scripts', () => {
  const cluster = new SlurmCluster()
  const machines: Machine[] = []
  beforeAll(() => Promise.all([cluster.start(), gridOf(2, machines, {}, { all: 'plugins: { aem: { cores: 4 } }' })]))
  afterAll(() => Promise.all([cluster.stop(), ...machines.map((machine) => machine.end())]))

  /** Submits a script from a new directory, and returns the exit status and the directory's files afterwards. */
  async function outcomeOf([program, ...words]: readonly string[], { script, options = [], args = [] }: Case) {
    const cwd = mkdtempSync(join(machines[0]!.home, 'project-'))
    mkdirSync(join(cwd, 'sub'))
    for (const [name, content] of Object.entries({
      job: `${script.replaceAll('@DIR@', cwd)}\n`,
      data: '1\n',
      'sub/log': 'old\n',
    }))
      writeFileSync(join(cwd, name), content, 'latin1')
    const env = { ...machines[0]!.env, SLURM_CONF: process.env['SLURM_CONF'], MY_VALUE: 'x y' }
    const child = spawn(program!, [...words, '--wait', '--parsable', ...options, 'job', ...args], { cwd, env })
    const [stdout, stderr, [status]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
    expect(stdout, stderr).toMatch(/^\d+\n$/)
    const number = stdout.trim()
    const files = readdirSync(cwd, { recursive: true, encoding: 'utf8' })
      .filter((name) => name !== 'job' && statSync(join(cwd, name)).isFile())
      .map((name) => {
        const content = readFileSync(join(cwd, name), 'latin1')
        return [
          name.replace(new RegExp(`(?<=slurm-|part-)${number}`), 'ID'),
          name.endsWith('.err') ? content.replace(number, 'ID') : content,
        ]
      })
    return { status, files: Object.fromEntries(files) }
  }

  test.each(Object.entries(CASES))('give the same files and exit code as in Slurm: %s', async (_, one) => {
    const [slurm, roost] = await Promise.all([outcomeOf(['sbatch'], one), outcomeOf([ROOST, 'submit'], one)])
    expect(slurm.status).toBe(one.status)
    expect(roost).toEqual(slurm)
  })

  test('can name every option in the help of sbatch', () => {
    const names = execFileSync('sbatch', ['--help'], { encoding: 'utf8' }).match(/(?<=^ {2}(?:-\w, | {4})--)[\w-]+/gm)
    expect(names).toContain('array')
    expect(names!.filter((name) => !SBATCH_OPTIONS.some((option) => option.name === name))).toEqual([])
  })

  test('can depend on a job at another controller by its number', async () => {
    const [one, other] = machines as [Machine, Machine]
    for (const { home } of machines) writeFileSync(join(home, 'job.yaml'), 'run: exit $ROOST_ARRAY_INDEX\narray: 0-1')
    const number = (await one.run('submit', '--parsable', '--hold', 'job.yaml')).stdout.trim()
    const { id } = await other.json('submit', `--dependency=aftercorr:${number},afternotok:${number}_1`, 'job.yaml')
    await one.json('release', number)
    await other.run('wait', id)
    const element = await other.json('show', `${id}_1`)
    expect(await one.json('show', String(element.number))).toMatchObject({ id: `${id}_1`, state: 'cancelled' })
    expect((await other.json('show', `${id}_0`)).state).toBe('done')
  })
})
