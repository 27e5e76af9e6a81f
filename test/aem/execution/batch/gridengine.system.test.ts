import { writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { BATCH_SYSTEMS, BatchQueue } from '../../../../aem/execution/index.ts'
import { GridEngineCluster, whyNoGridEngine } from '../../../support/gridengine.ts'
import { until } from '../../../support/machine.ts'
import { ask } from '../../../support/test-cluster.ts'
import { orderFor } from '../fixture.ts'
import { runInBatch, startBatchLauncher } from './fixture.ts'
import { testSubmitLimit, testUnitsIn, withCluster } from './suite.ts'

const cluster = new GridEngineCluster()

withCluster(cluster, whyNoGridEngine(), () => {
  testUnitsIn(cluster, { submits: 'qsub', name: 'JOB_NAME', refusal: 'job requests unknown queue "absent"' })

  testSubmitLimit(cluster, 'only 2 jobs are allowed per user', (count) => cluster.limitJobs(count))

  test('do not support exec', async () => {
    const { launcher } = await startBatchLauncher('gridengine')
    const order = orderFor('sleep 300')
    await launcher.start(order)
    expect(() => launcher.runningUnit(order.unitId)).toThrow('cannot run a command inside a gridengine job')
  })

  test('consume GPUs, which still count towards the total', async () => {
    const complexes = `${cluster.directory}/complexes`
    writeFileSync(complexes, `${ask('qconf', '-sc')}\ngpu gpu INT <= YES JOB 0 0\n`)
    ask('qconf', '-Mc', complexes)
    ask('qconf', '-aattr', 'exechost', 'complex_values', 'gpu=2', 'localhost')
    const { launcher } = await startBatchLauncher('gridengine')
    await launcher.start(orderFor('sleep 300', { gpus: { count: 2 } }))
    expect(ask('qhost', '-F', 'gpu')).toContain('gpu=0')
    const queue = new BatchQueue(BATCH_SYSTEMS['gridengine']!, { options: [] })
    expect(await queue.listGpus('all.q')).toEqual([{ count: 2 }])
  })

  test('report the time limit of their queue', async () => {
    const started = await startBatchLauncher('gridengine', { partition: 'short' })
    expect(await runInBatch(started, orderFor('sleep 300'))).toEqual({ kind: 'timeout' })
  })

  test('count as load on one node the size of the queue', async () => {
    cluster.clear()
    const { launcher } = await startBatchLauncher('gridengine')
    await until('nothing runs', () => launcher.attributes()['FreeCores'] === 8)
    expect(launcher.attributes()).toMatchObject({
      BatchSystem: 'gridengine',
      Partition: 'all.q',
      Cores: 8,
      QueuedJobs: 0,
    })
    await launcher.start(orderFor('sleep 300', { cores: 3, memoryBytes: 100 * 1_048_576 }))
    ask('qsub', '-h', '-b', 'y', 'true')
    await until('it shows', () => launcher.attributes()['FreeCores'] === 5 && launcher.attributes()['QueuedJobs'] === 1)
  })
})
