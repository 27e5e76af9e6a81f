import { cpSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Machine, until } from '../../support/machine.ts'
import { TestInternet, whyNoNamespaces } from '../../support/namespaces.ts'
import { CONDA_BIN, hasCondaPackages } from '../../support/python.ts'
import { whyUnavailable } from '../../support/test-cluster.ts'
import { slurmShell } from './shell.ts'

const missing = whyNoNamespaces() ?? whyUnavailable(['snakemake', 'fusermount3', 'bwrap'])
const WORKFLOWS = join(import.meta.dirname, 'workflows')
const SNAKEMAKE = 'snakemake --slurm -j 2 --scheduler greedy --max-status-checks-per-second 1 >&2 && cat result.txt'

describe.skipIf(missing || !hasCondaPackages('submitit', 'dask-jobqueue', 'parsl'))('unmodified engines', () => {
  let internet: TestInternet
  let through: readonly string[]
  let machine: Machine

  beforeAll(async () => {
    // Dask and Parsl look for a route to the internet.
    internet = new TestInternet()
    // Unlike `ip netns exec`, this keeps all commands in one mount namespace.
    through = ['nsenter', `--net=/run/netns/${internet.publicHost().through.at(-1)}`]
    machine = new Machine({}, through)
    cpSync(WORKFLOWS, join(machine.home, 'shared'), { recursive: true })
    mkdirSync(join(machine.home, 'mounted'))
    machine.configure(`plugins: { aem: { cores: 4, copies: 1, shared: [${machine.home}/shared] } }`)
    await machine.up()
  })

  afterAll(async () => {
    await slurmShell(machine, 'scancel --me; roost fs unmount mounted', { cwd: machine.home, through })
    await machine.end()
    internet.end()
  })

  async function expectOutput(script: string, output: string): Promise<void> {
    const env = { PATH: `${CONDA_BIN}:${process.env['PATH']}` }
    const { status, stdout, stderr } = await slurmShell(machine, script, { cwd: machine.home, env, through })
    expect({ status, stdout }, stderr).toEqual({ status: 0, stdout: `${output}\n` })
    await until('the engine has left no job', async () => (await machine.ask('/aem/jobs')).jobs.length === 0)
  }

  test.each([
    ['submitit', 'python with_submitit.py', 'slurm [8, 9] True'],
    ['dask-jobqueue', 'python with_dask.py', '10 True'],
    ['Parsl', 'python with_parsl.py', "12 ['RUNNING']"],
    ['Snakemake', SNAKEMAKE, 'ROOST'],
  ])('%s runs in a shared directory', (_, command, output) => expectOutput(`cd shared && ${command}`, output))

  test('submitit runs in a mounted volume', async () => {
    await machine.json('fs', 'mk', 'work')
    await machine.json('fs', 'mount', 'work', 'mounted')
    await expectOutput(`cd mounted && python ${WORKFLOWS}/with_submitit.py`, 'slurm [8, 9] True')
  })
})
