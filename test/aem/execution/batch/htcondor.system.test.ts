import { expect, test } from 'vitest'
import type { UnitOrder } from '../../../../aem/protocol/index.ts'
import { HtcondorPool, whyNoHtcondor } from '../../../support/htcondor.ts'
import { until } from '../../../support/machine.ts'
import { ask } from '../../../support/test-cluster.ts'
import { orderFor } from '../fixture.ts'
import { runInBatch, startBatchLauncher } from './fixture.ts'
import { stdoutOf, testSubmitLimit, testUnitsIn, withCluster } from './suite.ts'

const pool = new HtcondorPool()
const MIB = 1_048_576

function applyTo({ unitId }: UnitOrder, program: string): void {
  ask(program, '-constraint', `JobBatchName == "roost-${unitId}"`)
}

withCluster(pool, whyNoHtcondor(), () => {
  test("get the memory that they request, or their cores' share of the host", async () => {
    const started = await startBatchLauncher('htcondor')
    expect(started.launcher.attributes()).toMatchObject({ Partition: 'pool', Cores: 8, Memory: 8_192 * MIB })
    const run = 'grep "^Memory =" "$_CONDOR_MACHINE_AD"'
    const orders = [
      orderFor(run, { cores: 2 }),
      orderFor(run, { memoryBytes: 256 * MIB }),
      orderFor(run, { exclusive: true }),
    ]
    for (const order of orders) await runInBatch(started, order)
    expect(orders.map((order) => stdoutOf(started, order))).toEqual(
      [2_048, 256, 8_192].map((size) => `Memory = ${size}\n`),
    )
    await expect(started.launcher.start(orderFor('true', { memoryBytes: 90_000 * MIB }))).rejects.toThrow(
      'would wait forever: it needs 90000 MiB',
    )
  })

  test('get TERM and leave the queue if they are held, evicted or removed, and never count as a success', async () => {
    const started = await startBatchLauncher('htcondor')
    const exits = ['condor_hold', 'condor_vacate_job', 'condor_rm'].map(async (program) => {
      const order = orderFor('trap "echo saved; exit 0" TERM; echo ready; while :; do sleep 1; done')
      const phase = (): string | undefined => pool.jobsOf(`roost-${order.unitId}`)[0]
      await started.launcher.start(order)
      await until('it runs', () => stdoutOf(started, order) === 'ready\n' && phase() === 'runs')
      applyTo(order, program)
      const exit = await started.exitOf(order.unitId)
      expect(stdoutOf(started, order)).toBe('ready\nsaved\n')
      await until('its batch job has ended', () => phase() === 'ended')
      return exit
    })
    expect(await Promise.all(exits)).toEqual([
      { kind: 'vanished', reason: 'its batch job was evicted: it is on hold' },
      { kind: 'vanished', reason: 'its batch job was evicted' },
      { kind: 'signalled', signal: 'TERM' },
    ])
  })

  test('wait while they are held in the queue, and can catch INT', async () => {
    const started = await startBatchLauncher('htcondor')
    const order = orderFor('trap "exit 9" INT; kill -s INT $$')
    pool.open(false)
    const running = runInBatch(started, order)
    await until('it waits', () => pool.jobsOf(`roost-${order.unitId}`).length > 0)
    applyTo(order, 'condor_hold')
    pool.open(true)
    await expect
      .poll(() => started.launcher.waitOf(order.unitId))
      .toEqual({ system: 'htcondor', reason: 'it is on hold' })
    applyTo(order, 'condor_release')
    expect(await running).toEqual({ kind: 'exited', code: 9 })
  })

  testUnitsIn(pool, {
    submits: 'condor_submit',
    name: `(sed -n 's/^JobBatchName = "\\(.*\\)"/\\1/p' "$_CONDOR_JOB_AD")`,
    refusal: 'HTCondor has no partition "absent"',
  })

  testSubmitLimit(pool, 'MAX_JOBS_PER_OWNER', (count) => pool.limitJobs(count))
})
