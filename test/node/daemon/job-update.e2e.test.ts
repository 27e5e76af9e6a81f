import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { slurmShell } from '../../aem/slurm/shell.ts'
import { until, type Machine } from '../../support/machine.ts'
import { gridOf, type Member } from '../../support/machines.ts'

const machines: Machine[] = []
afterEach(() => Promise.all(machines.map((machine) => machine.end())))

test("jobs on another member's machine are updated, and their start estimates follow", async () => {
  const config = { all: 'plugins: { aem: { cores: 1 } }' }
  const [{ machine: own }, worker] = (await gridOf(2, machines, {}, config)) as [Member, Member]
  const submit = async (run: string): Promise<string> =>
    (await own.ask('/v1/jobs', { job: { run, where: 'Name == "n2"', tasks: 1, limits: { time: '1h' } } })).id
  const untilIs = (id: string, state: string): Promise<void> =>
    until(`a job is ${state}`, async () => (await own.ask(`/aem/jobs/${id}`)).state === state, 60_000)
  const update = async (...words: string[]): Promise<string> => {
    const { status, stdout, stderr } = await own.run('job', 'update', ...words)
    return `${status} ${stdout}${stderr}`
  }
  const running = await submit('sleep 900')
  await untilIs(running, 'running')
  const queued = await submit('echo $SLURM_MEM_PER_NODE')
  await untilIs(queued, 'queued')

  expect(await update(running, '--time', '2w')).toMatch(/time limit 14 d/)
  expect(await update(running, '--time', '2:00:00')).toMatch(/time limit 2 h\n$/)
  expect(await update(running, '--time', '1:30')).toMatch(/^[1-9].*invalid time "1:30"/)
  expect(await update(running, '--time', '12h')).toMatch(/^0 \w+ updated: time limit 12 h\n$/)
  expect(await update(running, '--time', '12x')).toMatch(/^[1-9].*invalid time "12x"/)
  expect(await update(running, '--time', '720')).toMatch(/^[1-9].*has no unit/)
  expect(await update(queued, '--cores', '999')).toMatch(/^[1-9].*could never start/)
  expect((await worker.machine.run('job', 'update', queued, '--priority', '1')).stderr).toContain('only its owner')
  const script = `scontrol update jobid=${running} TimeLimit+=60; scontrol update job ${queued} MinMemoryNode=300
    roost why ${queued}; roost ps; squeue --start; roost events ${running}; roost vo audit --action job.update`
  const { stdout, stderr } = await slurmShell(own, script, { cwd: own.home })
  expect(stdout, stderr).toContain('expected to start in about 13 h, based on the time limits of the jobs on n2\n')
  expect(stdout).toMatch(/queued .* in 1[23] h/)
  expect(stdout).toMatch(/ PD \d{4}-\d\d-\d\dT/)
  expect(stdout).toContain('revision 4 sets its time limit')
  expect(stdout).toContain('revision=3 timeMs=43200000')

  const rules = `forbid (principal, action == Action::"job.submit", resource) when { resource.timeLimitSeconds > 86400 };`
  writeFileSync(join(own.home, 'policy.cedar'), rules)
  await own.json('vo', 'policy', 'set', 'policy.cedar')
  expect(await update(running, '--time', '2d')).toMatch(/^[1-9].*DENIED/)

  await worker.machine.kill(worker.daemon)
  await worker.machine.up()
  // The restarted daemon has to reach the old shim. The limit counts from the start.
  await until('the limit is shortened', async () => {
    const time = (Date.now() - (await own.ask(`/aem/jobs/${running}`)).startedAtMs) / 1_000 + 3
    return (await own.ask(`/v1/jobs/${running}/update`, { time }).catch(() => ({}))).id === running
  })
  await untilIs(running, 'timeout')
  await untilIs(queued, 'done')
  expect((await own.run('logs', queued)).stdout).toBe('300\n')
})

test('updates succeed while control of their job passes to its worker', async () => {
  const [{ machine }] = (await gridOf(2, machines)) as [Member, Member]
  const job = { run: 'sleep 900', where: 'Name == "n2"', limits: { time: '1h' } }
  const { id } = await machine.ask('/v1/jobs', { job })
  let hasMoved = false
  const updates = (async () => {
    let time = 4_000
    do await machine.ask(`/v1/jobs/${id}/update`, { time: ++time })
    while (!hasMoved && time < 4_900)
    return time
  })()
  const moved = until('the worker controls it', async () =>
    (await machine.run('events', id)).stdout.includes('taken-over'),
  )
  const [time] = await Promise.all([updates, moved.finally(() => (hasMoved = true))])
  expect((await machine.json('show', id)).changes.timeMs).toBe(time * 1_000)
  expect((await machine.run('cancel', id)).status).toBe(0)
})
