import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { until } from '../../../support/machine.ts'
import { orderFor, temporaryDirectory } from '../fixture.ts'
import { FULL_SLURM, providePrograms, runInBatch, startBatchLauncher } from './fixture.ts'
import { elementFor } from './suite.ts'

test('offers no capacity and gives a hint if the batch commands are missing', async () => {
  const { PATH } = process.env
  process.env['PATH'] = temporaryDirectory()
  onTestFinished(() => void (process.env['PATH'] = PATH))
  const { launcher } = await startBatchLauncher('slurm')
  expect(launcher.capacity).toEqual({ cores: 0, memoryBytes: 0 })
  expect(launcher.checks()).toMatchObject([
    { name: 'slurm', state: 'failed', detail: 'sbatch, squeue, scancel, sinfo are not on the PATH of the daemon' },
  ])
  expect(launcher.checks()[0]!.hint).toMatch(/^install the batch system's client commands/)
})

test('submits elements one by one if the batch system rejects arrays', async () => {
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

test('names a missing command that only a submission would need', async () => {
  const { PATH } = process.env
  const programs = providePrograms({ llq: '', llcancel: '', llclass: '', llstatus: '' })
  process.env['PATH'] = programs
  onTestFinished(() => void (process.env['PATH'] = PATH))
  const { launcher } = await startBatchLauncher('loadleveler')
  expect(launcher.checks()).toMatchObject([{ state: 'failed', detail: 'llsubmit is not on the PATH of the daemon' }])
})

/** A mock Slurm that never starts a job, and refuses more than two in the site's own words. */
const LIMITED_SLURM = {
  ...FULL_SLURM,
  scancel: '',
  squeue: 'cat queue 2>/dev/null; true',
  sbatch: `case $* in --test-only*) exit ;; *--array*) exit 1 ;; esac
[ "$(cat queue 2>/dev/null | wc -l)" -lt 2 ] || [ -e raised ] || { echo 'two are enough' >&2; exit 1; }
echo "1 PENDING \${1#*=} N/A Priority" >>queue`,
}

test('keeps the accepted elements of an array, and submits the others when there is room', async () => {
  const queue = join(providePrograms(LIMITED_SLURM), 'queue')
  const { launcher } = await startBatchLauncher('slurm', { pollMs: 50 })
  const elements = [1, 2, 3].map((index) => elementFor(index, 'true'))
  const failures: unknown[] = []
  for (const order of elements) launcher.start(order).catch((thrown) => failures.push(thrown))
  await until('the third is refused', () => launcher.checks()[0]!.detail.includes('two are enough'))
  const accepted = readFileSync(queue, 'utf8')
  const third = elements.find(({ unitId }) => !accepted.includes(unitId))!
  expect(await launcher.waitOf(third.unitId)).toMatchObject({ reason: 'not accepted yet (sbatch: two are enough)' })
  writeFileSync(join(queue, '../raised'), '')
  await until('it is submitted', () => readFileSync(queue, 'utf8').includes(third.unitId))
  expect(readFileSync(queue, 'utf8').match(/PENDING/g)).toHaveLength(3)
  expect(failures).toEqual([])
})

test('believes that a batch job cannot start only if the reason lasts', async () => {
  // The reason passes twice before it stays.
  const squeue = `case $* in *--me*) [ -e submitted ] || exit 0 ;; *) exit ;; esac
echo >>listings; reason=BadConstraints
case $(wc -l <listings) in 3 | 6) reason=Priority ;; esac
echo "1 PENDING $(cat submitted) N/A $reason"`
  const sbatch = '[ "$1" = --test-only ] || echo "${1#*=}" >submitted'
  const programs = providePrograms({ ...FULL_SLURM, sbatch, squeue, scancel: '' })
  const { launcher } = await startBatchLauncher('slurm', { pollMs: 20 })
  await expect(launcher.start(orderFor('true'))).rejects.toThrow('would wait forever: BadConstraints')
  expect(readFileSync(join(programs, 'listings'), 'utf8').length).toBeGreaterThanOrEqual(9)
})

test('fails the rest of an array once one of its elements cannot start, unless they ask for something else', async () => {
  const sbatch = LIMITED_SLURM.sbatch.replace('Priority', 'PartitionTimeLimit')
  const queue = join(providePrograms({ ...LIMITED_SLURM, sbatch }), 'queue')
  const { launcher } = await startBatchLauncher('slurm', { pollMs: 500 })
  const fails = (index: number): Promise<void> =>
    expect(launcher.start(elementFor(index, 'true'))).rejects.toThrow('would wait forever: PartitionTimeLimit')
  // The mock never makes room, so only the first two are submitted.
  await Promise.all([1, 2, 3, 4].map(fails))
  await fails(5)
  const changed = { ...elementFor(6, 'true'), cores: 2 }
  writeFileSync(queue, '')
  launcher.start(changed).catch(() => undefined)
  await until('it is submitted', () => readFileSync(queue, 'utf8').includes(changed.unitId))
})

test.each(['after', 'during'])(
  'removes a batch job at the stop if it was cancelled %s its submission',
  async (when) => {
    const sbatch = `[ "$1" = --test-only ] && exit; touch asked; until [ -e go ]; do sleep 0.05; done; ${FULL_SLURM.sbatch}`
    const programs = providePrograms({ ...FULL_SLURM, sbatch, scancel: 'echo "$*" >cancelled' })
    const { launcher } = await startBatchLauncher('slurm', { pollMs: 600_000 })
    const order = orderFor('true')
    const ending = expect(launcher.start(order)).rejects.toThrow('stopped before it started')
    if (when === 'after') writeFileSync(join(programs, 'go'), '')
    await until('it is submitted', () => existsSync(join(programs, when === 'after' ? 'submitted' : 'asked')))
    await launcher.signal(order.unitId, 'TERM')
    await ending
    const closing = launcher.close()
    writeFileSync(join(programs, 'go'), '')
    await closing
    expect(readFileSync(join(programs, 'cancelled'), 'utf8')).toBe('1\n')
  },
)

/**
 * A mock PBS that starts one job at once. Once the file `ended` exists, the job appears only in the history, as timed
 * out.
 */
const PBS = {
  qsub: 'echo "$2" >name; for script; do :; done; setsid "$script" >/dev/null 2>&1 & echo $! >job',
  qselect: 'case $* in -x*) echo 1.front ;; *) [ -e ended ] || echo 1.front ;; esac',
  qstat: `[ -e ended ] && state=F || state=R
printf 'Job Id: 1.front\\n    Job_Name = %s\\n    job_state = %s\\n    Exit_status = -29\\n' "$(cat name)" $state`,
}

test('takes the exit reason from the history if a batch job leaves no exit record', async () => {
  const programs = providePrograms(PBS)
  const { launcher, exitOf } = await startBatchLauncher('pbs')
  const order = orderFor('sleep 300')
  await launcher.start(order)
  process.kill(Number(readFileSync(join(programs, 'job'), 'utf8')), 'SIGKILL')
  writeFileSync(join(programs, 'ended'), '')
  expect(await exitOf(order.unitId)).toEqual({ kind: 'timeout' })
})

test('loses a unit that was killed and put back in the queue, and deletes its batch job', async () => {
  const qstat = PBS.qstat.replace('state=F', 'state=H')
  const programs = providePrograms({ ...PBS, qselect: 'echo 1.front', qstat, qdel: 'touch deleted' })
  const { launcher, exitOf } = await startBatchLauncher('pbs')
  const order = orderFor('sleep 300')
  await launcher.start(order)
  process.kill(Number(readFileSync(join(programs, 'job'), 'utf8')), 'SIGKILL')
  writeFileSync(join(programs, 'ended'), '')
  expect(await exitOf(order.unitId)).toEqual({ kind: 'vanished', reason: 'its batch job was evicted: it is on hold' })
  await until('the batch job is deleted', () => existsSync(join(programs, 'deleted')))
})

test('reports the exit code if the batch system starts the script from a shell', async () => {
  providePrograms({ ...PBS, qsub: PBS.qsub.replace('setsid', () => `setsid sh -c '"$0"; true'`) })
  expect(await runInBatch(await startBatchLauncher('pbs'), orderFor('true'))).toEqual({ kind: 'exited', code: 0 })
})

test.each([false, true])(
  'keeps the output of an unloaded unit until it is forgotten (restart: %s)',
  async (isRestarted) => {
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
    expect(() => launcher.directoryOf(order.unitId)).toThrow('has no files on this node')
  },
)
