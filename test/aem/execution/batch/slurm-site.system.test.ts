import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { BATCH_SYSTEMS, BatchQueue } from '../../../../aem/execution/index.ts'
import { until } from '../../../support/machine.ts'
import { HOSTS, SlurmCluster, whyNoSlurm } from '../../../support/slurm.ts'
import { ask, outputMatches, whyUnavailable } from '../../../support/test-cluster.ts'
import { providePrograms, startBatchLauncher } from './fixture.ts'
import { testSubmitLimit, withCluster } from './suite.ts'

/** A cluster as sites run it: with accounts, limits and a hidden partition. */
const cluster = new SlurmCluster()
cluster.hasAccounting = true
cluster.settings = `AccountingStorageEnforce=limits\nPartitionName=grid Nodes=${HOSTS[1]} Hidden=YES`

withCluster(cluster, whyNoSlurm() ?? whyUnavailable(['slurmdbd', 'mariadbd', 'setpriv']), () => {
  const untilKnown = (pattern: RegExp): Promise<void> =>
    until('the controller knows the change', () => outputMatches(pattern, 'scontrol', 'show', 'assoc_mgr'))

  testSubmitLimit(cluster, 'AssocMaxSubmitJobLimit', async (count) => {
    ask('sacctmgr', '--immediate', 'modify', 'user', 'root', 'set', `MaxSubmitJobs=${count ?? -1}`)
    if (count) await untilKnown(new RegExp(`MaxSubmitJobs=${count}`))
  })

  test('can use a hidden partition as an ordinary user', async () => {
    ask('sacctmgr', '--immediate', 'add', 'user', 'nobody', 'account=root')
    await untilKnown(/UserName=nobody/)
    const asNobody = (name: string): string =>
      `cd /; PATH='${process.env['PATH']}' exec setpriv --reuid=nobody --regid=nogroup --clear-groups ${name} "$@"`
    providePrograms(Object.fromEntries(['sbatch', 'squeue', 'sinfo'].map((name) => [name, asNobody(name)])))
    const script = join(cluster.directory, 'script')
    writeFileSync(script, '#!/bin/sh\n')
    const queue = new BatchQueue(BATCH_SYSTEMS['slurm']!, { partition: 'grid', options: ['--hold'] })
    await queue.submit({ name: 'hidden', script, directory: '/', output: '/dev/null', cores: 1 })
    const job = (await queue.list()).jobs.get('hidden')
    const resources = await queue.refresh()
    ask('scancel', '--user=nobody')
    expect(job).toMatchObject({ state: 'queued' })
    expect(resources).toMatchObject({ partition: 'grid', cores: 4, queuedCount: 1 })
  })

  test('are tried by doctor, which reports a wrong account', async () => {
    const queue = new BatchQueue(BATCH_SYSTEMS['slurm']!, { account: 'absent', options: [] })
    const { launcher } = await startBatchLauncher('slurm', { queue })
    await until('the trial is over', () => launcher.checks()[0]!.detail.includes('trial'))
    expect(launcher.checks()).toMatchObject([{ state: 'warning', detail: expect.stringContaining('Invalid account') }])
  })
})
