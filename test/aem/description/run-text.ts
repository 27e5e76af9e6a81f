import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect } from 'vitest'
import type { JobText } from '../../../aem/description/index.ts'
import { argumentsOf } from '../../../aem/execution/command-line.ts'
import { temporaryDirectory } from '../execution/fixture.ts'

/**
 * Runs a job's command in a temporary sandbox, with the given inputs and roost's variables. Returns its stdout and the
 * sandbox.
 */
export function runText(
  { description, secrets }: JobText,
  { env = {}, inputs = {} }: { env?: Readonly<Record<string, string>>; inputs?: Readonly<Record<string, string>> } = {},
): { stdout: string; sandbox: string } {
  const root = temporaryDirectory()
  const [sandbox, tmp] = [join(root, 'work'), join(root, 'tmp')]
  for (const directory of [sandbox, tmp]) mkdirSync(directory)
  for (const [name, text] of Object.entries(inputs)) {
    mkdirSync(dirname(join(sandbox, name)), { recursive: true })
    writeFileSync(join(sandbox, name), text, { mode: 0o700 })
  }
  const { run, workdir = '.' } = description
  const cwd = join(sandbox, workdir)
  mkdirSync(cwd, { recursive: true })
  const [program, ...words] = argumentsOf(run)
  const { stdout, stderr, status } = spawnSync(program!, words, {
    cwd,
    encoding: 'utf8',
    env: {
      PATH: process.env['PATH'],
      HOME: sandbox,
      TMPDIR: tmp,
      ...secrets,
      ...description.env,
      ROOST_SANDBOX: sandbox,
      ROOST_FOLDER: sandbox,
      ROOST_JOB: 'k3x',
      SLURM_JOB_ID: '1234',
      SLURM_JOB_NAME: description.name,
      ROOST_JOB_NAME: description.name,
      ROOST_INDEX: '0',
      ROOST_COUNT: String(description.nodes),
      ROOST_CORES: String(description.cores),
      ROOST_NODE: 'node',
      ...env,
    },
  })
  expect({ stderr, status }).toEqual({ stderr: '', status: 0 })
  return { stdout, sandbox }
}
