import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Machine, type Outcome } from '../../support/machine.ts'
import { HOSTS, SlurmCluster, whyNoSlurm } from '../../support/slurm.ts'
import { ask, whyUnavailable } from '../../support/test-cluster.ts'
import { bash, slurmShell } from './shell.ts'

/** Replaces job numbers with names. Their lengths differ, so the padding of those lines is removed. */
function withNames(output: string): string {
  let text = output.replaceAll(/--starttime \S+/g, '')
  for (const [, name = '', number = ''] of output.matchAll(/^id (\w+) (\d+)$/gm))
    text = text.replaceAll(new RegExp(` *(?<!\\d)${number}(?!\\d) *`, 'g'), ` <${name}> `)
  return text
}

describe.skipIf(whyNoSlurm() ?? whyUnavailable(['slurmdbd', 'mariadbd']))("Slurm's commands", () => {
  const slurm = new SlurmCluster()
  const machines: Machine[] = []
  let machine: Machine
  const shell = (script: string): Promise<Outcome> => slurmShell(machine, script, { cwd: join(machine.home, 'shared') })

  beforeAll(async () => {
    machines.push((machine = new Machine({ ROOST_NAME: HOSTS[0]! })))
    mkdirSync(join(machine.home, 'shared'))
    machine.configure(
      `plugins: { aem: { cores: 4, memoryBytes: ${1000 * 2 ** 20}, copies: 1, shared: [${machine.home}/shared] } }`,
    )
    slurm.hasAccounting = true
    await Promise.all([slurm.start(), machine.up()])
    for (const name of ['main', 'short']) ask('scontrol', 'delete', `PartitionName=${name}`)
    ask('scontrol', 'create', 'PartitionName=roost', `Nodes=${HOSTS[0]}`, 'Default=YES')
    ask('sacctmgr', '-i', 'add', 'account', 'roost')
    ask('sacctmgr', '-i', 'add', 'user', 'root', 'account=roost')
  })

  afterAll(async () => {
    await shell('scancel --me')
    await Promise.all([slurm.stop(), ...machines.map((one) => one.end())])
  })

  test('print what Slurm prints for the calls that workflow engines make', async () => {
    const script = readFileSync(join(import.meta.dirname, 'session.sh'), 'utf8')
    const env = { PATH: process.env['PATH'], SLURM_CONF: process.env['SLURM_CONF'], USER: 'root' }
    const [own, real] = await Promise.all([shell(script), bash(script, { cwd: slurm.directory, env })])
    expect(withNames(own.stdout), own.stderr + real.stderr).toBe(withNames(real.stdout))
    expect(own.stdout).not.toContain('timed out')
    expect(own.stdout).toMatch(/1: sh 2 input\nstatus 4\n$/)
  })

  // Slurm delays a requeued job by two minutes, so this is not compared.
  test('release and requeue keep the number of an array element', async () => {
    const { stdout, stderr } = await shell(`set -e
      id=$(sbatch --parsable -H -p gpu -a 7 --wrap 'echo $SLURM_JOB_ID >>runs; [ "$SLURM_RESTART_COUNT" ] || sleep 600' 2>&1)
      scontrol release $id
      until [ -s runs ] && [ "$(squeue -hj $id -o %t)" = R ]; do sleep 0.2; done
      scontrol requeue $(cat runs)
      roost wait $id >&2
      cat runs; sacct -XnPj $id -o JobIDRaw,State`)
    expect(stdout, stderr).toMatch(/^(\d{10})\n\1\n\1\|COMPLETED\n$/)
  })

  test('say when results will not appear by themselves, and leave the PATH on request', async () => {
    const { stdout, stderr } = await shell(`mkdir ../own; cd ../own; sbatch -Q --wrap true; echo ls | sbatch
      eval "$(roost slurm env --unset)"; command -v sbatch`)
    expect(stderr).toMatch(/runs in a copy.*roost get \d{10}[^]*sbatch: error: standard input is not a batch script/)
    expect(stdout).toBe('/usr/bin/sbatch\n')
  })

  test('are not taken for a cluster by a daemon that has them on its PATH', async () => {
    const { path } = await machine.json('slurm', 'env')
    const gateway = new Machine({ PATH: path, SLURM_CONF: process.env['SLURM_CONF']! })
    machines.push(gateway)
    gateway.configure('plugins: { aem: { batch: { partition: roost } } }')
    await gateway.up()
    expect((await gateway.run('run', 'command -v sbatch')).stdout).toBe('/usr/bin/sbatch\n')
    expect(slurm.jobsOf('roost')).toHaveLength(1)
  })
})
