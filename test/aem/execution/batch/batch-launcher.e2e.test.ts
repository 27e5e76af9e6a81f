import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { until } from '../../../support/machine.ts'
import { orderFor, temporaryDirectory } from '../fixture.ts'
import { FULL_SLURM, providePrograms, runInBatch, startBatchLauncher } from './fixture.ts'

test('a batch system whose programs are missing gives nothing, and says what to do', async () => {
  const { PATH } = process.env
  process.env['PATH'] = temporaryDirectory()
  onTestFinished(() => void (process.env['PATH'] = PATH))
  const { launcher } = await startBatchLauncher('slurm')
  expect(launcher.capacity).toEqual({ cores: 0, memoryBytes: 0 })
  expect(launcher.checks()).toMatchObject([
    { name: 'slurm', state: 'failed', detail: expect.stringContaining('is not on the PATH of the daemon') },
  ])
  expect(launcher.checks()[0]!.hint).toMatch(/^install the programs/)
})

test('elements of an array go one by one to a batch system that takes no arrays', async () => {
  const programs = providePrograms(FULL_SLURM)
  const { launcher } = await startBatchLauncher('slurm')
  const elements = [1, 2, 3].map((index) => orderFor('true', { array: { index, count: 3 } }))
  for (const order of elements) launcher.start(order).catch(() => undefined)
  const submitted = (): string[] => {
    const calls = join(programs, 'submitted')
    return existsSync(calls) ? readFileSync(calls, 'utf8').match(/(?<=--job-name=roost-)\S+/g)! : []
  }
  await until('all are there', () => submitted().length === 3)
  expect(submitted().toSorted()).toEqual(elements.map(({ unitId }) => unitId))
  expect(await launcher.waitOf(elements[2]!.unitId)).toEqual({ system: 'slurm', reason: 'Priority' })
})

/** PBS as far as one job needs it: it runs at once, and is listed no more when it has `ended`, at its time limit. */
const PBS = {
  qsub: 'echo "$2" >name; for script; do :; done; setsid "$script" >/dev/null 2>&1 & echo $! >job',
  qselect: 'case $* in -x*) echo 1.front ;; *) [ -e ended ] || echo 1.front ;; esac',
  qstat: `[ -e ended ] && state=F || state=R
printf 'Job Id: 1.front\\n    Job_Name = %s\\n    job_state = %s\\n    Exit_status = -29\\n' "$(cat name)" $state`,
}

test('a unit that its batch system has ended without a trace ends as that remembers it', async () => {
  const programs = providePrograms(PBS)
  const { launcher, exitOf } = await startBatchLauncher('pbs')
  const order = orderFor('sleep 300')
  await launcher.start(order)
  process.kill(Number(readFileSync(join(programs, 'job'), 'utf8')), 'SIGKILL')
  writeFileSync(join(programs, 'ended'), '')
  expect(await exitOf(order.unitId)).toEqual({ kind: 'timeout' })
})

test.each([false, true])('a shelved unit has its output until it is forgotten (restart: %s)', async (isRestarted) => {
  providePrograms(PBS)
  const first = await startBatchLauncher('pbs')
  const order = orderFor('echo kept')
  await runInBatch(first, order)
  const { launcher } = isRestarted ? await startBatchLauncher('pbs', { root: first.root }) : first
  if (isRestarted) expect(await launcher.recover(() => true)).toEqual([])
  else launcher.unload(order.unitId)
  const stdout = launcher.directoryOf(order.unitId).stream('stdout')
  expect(readFileSync(stdout, 'utf8')).toBe('kept\n')
  expect(launcher.orderOf(order.unitId)).toMatchObject({ owner: order.owner })
  await launcher.forget(order.unitId)
  expect(existsSync(stdout)).toBe(false)
  expect(() => launcher.directoryOf(order.unitId)).toThrow('has left nothing')
})
