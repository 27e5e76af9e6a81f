import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf } from '../../support/machines.ts'
import { whyUnavailable } from '../../support/test-cluster.ts'
import { slurmShell } from './shell.ts'

const WORKFLOWS = join(import.meta.dirname, 'workflows')

/** Engines run on n1, in a mounted volume. Their jobs run on n2 and n3, which belong to other members. */
describe.skipIf(whyUnavailable(['snakemake', 'fusermount3', 'bwrap']))("workflows on other members' machines", () => {
  const machines: Machine[] = []
  let here: Machine
  let home: string

  beforeAll(async () => {
    await gridOf(3, machines, {}, { all: 'plugins: { aem: { cores: 3 } }' })
    here = machines[0]!
    // A job has a writable /tmp, which would hide a wrong use of the submitter's home.
    home = mkdtempSync('/home/roost-test-')
    mkdirSync(join(home, 'grid'))
    await here.json('node', 'pause')
    await here.json('fs', 'mk', 'work')
    await here.json('fs', 'mount', 'work', join(home, 'grid'))
  })

  afterAll(async () => {
    await shell('.', 'scancel --me')
    await here.json('fs', 'unmount', join(home, 'grid'))
    await Promise.all(machines.map((machine) => machine.end()))
    rmSync(home, { recursive: true })
  })

  async function shell(directory: string, script: string): Promise<string> {
    const env = { HOME: home, ROOST_CONFIG_DIR: here.userDir }
    const inside = `set -e; mkdir -p ${directory}; cd ${directory}\n${script}`
    const { status, stdout, stderr } = await slurmShell(here, inside, { cwd: join(home, 'grid'), env })
    expect(status, stdout + stderr).toBe(0)
    return stdout.trim()
  }

  /** Waits until a job has written a file, and then takes its machine back. Returns that machine. */
  async function evictAfter(file: string): Promise<Machine> {
    const node = await shell('.', `until [ -e ${file} ]; do sleep 0.5; done; squeue -h -o %N`)
    const machine = machines[Number(node.slice(1)) - 1]!
    await machine.json('node', 'pause', '--move-after', '0')
    return machine
  }

  test('Snakemake finishes with its profile although a machine is taken back', async () => {
    const run = `cp ${WORKFLOWS}/evicted.smk Snakefile
      snakemake --profile "$(roost slurm profile snakemake)" --scheduler greedy >&2; cat result.txt`
    const [result, evicted] = await Promise.all([shell('snakemake', run), evictAfter('snakemake/started')])
    await evicted.json('node', 'resume')
    expect(result).toBe('ATTEMPT 2')
  })

  test("an array can use the submitter's cache directory, and Snakemake 9's query names each element", async () => {
    const lines = await shell(
      'array',
      `id=$(sbatch --parsable -H -J run --array=1-2 --wrap "mkdir -p $HOME/.cache/snakemake && test \\$SLURM_ARRAY_TASK_ID = 1")
      states() { sacct -X --parsable2 --clusters all --noheader --format=JobIdRaw,State --endtime now --name run | sed "s/^$id/ID/"; }
      states; scontrol release $id; roost wait $id >&2 || true; states`,
    )
    expect(lines.split('\n')).toEqual(['ID_1|PENDING', 'ID_2|PENDING', 'ID_1|COMPLETED', 'ID_2|FAILED'])
  })

  test('a Nextflow task that loses its machine reports nothing, stays active, and starts again in a clean directory', async () => {
    await machines[2]!.json('node', 'pause')
    const id = await shell('task', `cp ${WORKFLOWS}/nextflow-task.sh .command.run; sbatch --parsable .command.run`)
    await evictAfter('task/aligned')
    await until('the task waits for a machine', async () => (await here.json('ps')).jobs[0].state === 'queued')
    const states = await shell('task', `test ! -e .exitcode; squeue --noheader -o '%i %t' -t all --only-job-state`)
    expect(states.split('\n')).toContain(`${id} S`)
    await machines[2]!.json('node', 'resume')
    const files = await shell('task', `roost wait ${id} >&2; cat aligned ../task.attempt-1/aligned .exitcode`)
    expect(files).toBe('attempt 2\nattempt 1\n0')
  })

  test('a Nextflow task that no machine can hold is refused with the reason', async () => {
    const submit = `sed '2i #SBATCH -c 512' ${WORKFLOWS}/nextflow-task.sh >.command.run; sbatch .command.run 2>said || cat said`
    expect(await shell('large', submit)).toMatch(/no machine can run the task: .*512[^]*resourceLimits/)
    expect(await shell('large', 'squeue --noheader')).toBe('')
  })

  test('a job that submits jobs can read the profiles', async () => {
    const { stdout, stderr } = await here.run('run', '--children', '1', 'cat "$(roost slurm profile nextflow)"')
    expect(stdout, stderr).toContain("executor = 'slurm'")
    expect((await here.run('slurm', 'profile', 'toil')).stderr).toContain('expected snakemake or nextflow')
  })
})
