import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, stablePort, type Member } from '../../support/machines.ts'
import { whyUnavailable } from '../../support/test-cluster.ts'

/** n1 is the owner's. n2 and n3 belong to other members, and isolate the owner's jobs. */
describe.skipIf(whyUnavailable(['snakemake', 'fusermount3', 'bwrap']))('jobs that submit jobs', () => {
  const machines: Machine[] = []
  let members: readonly Member[]
  let here: Machine

  beforeAll(async () => {
    members = await gridOf(3, machines, stablePort, { all: 'plugins: { aem: { cores: 3 } }' })
    here = members[0]!.machine
  })

  afterAll(() => Promise.all(machines.map((machine) => machine.end())))

  async function outputOf(node: string, lines: readonly string[], ...options: string[]): Promise<string[]> {
    const { status, stdout, stderr } = await here.run(
      'run',
      '--where',
      `Name == "${node}"`,
      ...options,
      ['set -e', ...lines].join('\n'),
    )
    expect(status, stdout + stderr).toBe(0)
    return stdout.trim().split('\n')
  }

  const probe = (): string => `roost run --where 'Name == "n1"' 'test -e ${here.userDir} && echo host || echo isolated'`

  test("a child is trusted like its owner if only the owner's machines submitted it", async () => {
    expect(await outputOf('n1', [probe()], '--children', '1')).toEqual(['host'])
  })

  test("squeue lists a job's children by their owner's Unix name and member name", async () => {
    const lines = [
      'id=$(sbatch --parsable -H -J child --wrap true)',
      'SLURM_JOB_USER=submitter squeue -h -o %j -u submitter',
      `name=$(curl -sS --unix-socket "$ROOST_SOCKET" http://roost/members | cut -d'"' -f10)`,
      'USER=other squeue -h -o %j -u "$name"',
      'scancel $id',
    ]
    expect(await outputOf('n2', lines, '--children', '1')).toEqual(['child', 'child'])
  })

  test.each(['n1', 'n2'])('a batch script on %s submits the next leg, within the first allowance', async (node) => {
    const script = [
      '#!/bin/sh',
      `#SBATCH --nodelist=${node}`,
      'echo leg $1',
      'sbatch -Q --wait leg.sh $(($1 + 1)) 2>&1',
    ]
    const lines = await outputOf(
      node,
      [
        `printf '%s\\n' '${script.join("' '")}' >leg.sh`,
        'sbatch -Q --wait leg.sh 1 || true',
        'for id in $(sacct -nXP -o jobid); do roost logs $id; done',
      ],
      '--children',
      '2',
    )
    expect(lines.join('\n')).not.toContain('does not submit')
    expect(lines.join('\n')).toMatch(/leg 2\n[^]*may submit 2 jobs; it has submitted 2/)
  })

  test("an isolated job uses its children and none of its owner's other jobs", async () => {
    const other = await here.ask('/v1/jobs', { job: { run: 'true', hold: true } })
    const folder = join(here.home, 'project')
    mkdirSync(folder)
    cpSync(join(import.meta.dirname, '../../../clients/python/src/roost'), join(folder, 'roost'), { recursive: true })
    writeFileSync(
      join(folder, 'main.py'),
      [
        'import roost',
        'grid = roost.connect()',
        'first = grid.run("echo python >made", here=True)',
        'second = grid.run("cat made", here=True, after=first)',
        'second.wait()',
        'print(second.logs().strip(), len(grid.list_jobs(all=True)))',
      ].join('\n'),
    )
    const lines = await outputOf(
      'n2',
      [
        probe(),
        '(cd project; python3 main.py)',
        'id=$(sbatch --parsable --hold -J held --wrap true)',
        'squeue -h -o %j; scancel $id; roost wait $id >&2 || sacct -nXP -j $id -o State',
        `! roost cancel ${other.id} 2>errors; ! roost run true 2>>errors; grep -o '([A-Z_]*)' errors`,
      ],
      ...['--children', '4', '--children-cores', '2', '--in', folder],
    )
    expect(lines).toEqual(['isolated', 'python 3', 'held', 'CANCELLED', '(JOB_NOT_FOUND)', '(QUOTA_EXCEEDED)'])
    const { jobs } = await here.json('ps', '--all', '--parent', '@last')
    expect(jobs).toHaveLength(4)
    expect((await here.ask(`/v1/aem/jobs/${jobs[1].id}/results`)).folder.isLocal).toBe(false)
    expect((await here.run('rerun', jobs[1].id)).stderr).toContain('cannot be submitted again')
    expect(JSON.stringify(await here.json('vo', 'audit'))).toContain(`parent=${jobs[0].parent}`)
  })

  test("Snakemake runs as a job while its owner's daemon is stopped, after its own node's has restarted", async () => {
    const [owner, worker, third] = members as [Member, Member, Member]
    await here.json('fs', 'mk', 'work')
    await here.json('fs', 'put', join(import.meta.dirname, 'workflows/Snakefile'), 'work:/Snakefile')
    // The parent takes all cores of n2, so its children run on n3.
    const run = `cd /mnt/work
      while sinfo -hN -n n1 -o %T | grep -q idle; do sleep 2; done
      snakemake --slurm -j 2 --scheduler greedy --max-status-checks-per-second 1 && grep ROOST result.txt`
    const job = { run, cores: 3, children: 2, where: 'Name == "n2"', mounts: ['work:/=/mnt/work'] }
    const { id } = await here.ask('/v1/jobs', { job })
    await here.ask(`/v1/jobs/${id}/wait?until=started`)
    await worker.machine.kill(worker.daemon)
    await worker.machine.up()
    await here.kill(owner.daemon, 'SIGTERM')
    const hasEnded = async () => (await third.machine.ask(`/aem/jobs/${id}`).catch(() => ({}))).endedAtMs !== undefined
    await until('the workflow has ended', hasEnded, 240_000)
    await here.up()
    const { stdout, stderr } = await here.run('logs', id)
    expect(stdout, stderr).toBe('ROOST\n')
    const { jobs } = await here.ask(`/aem/jobs?all=true&details=true&parent=${id}`)
    expect(jobs).toMatchObject(Array(2).fill({ state: 'done', nodes: [third.id] }))
  })
})
