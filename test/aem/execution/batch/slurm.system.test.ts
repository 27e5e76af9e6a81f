import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { BATCH_SYSTEMS, BatchQueue } from '../../../../aem/execution/index.ts'
import { Project } from '../../commands/project.ts'
import { Machine, until } from '../../../support/machine.ts'
import { ENFORCES_MEMORY, whyNoSlurm, SlurmCluster } from '../../../support/slurm.ts'
import { ask } from '../../../support/test-cluster.ts'
import { execIn, orderFor } from '../fixture.ts'
import { runInBatch, startBatchLauncher } from './fixture.ts'
import { testUnitsIn, withCluster } from './suite.ts'

const cluster = new SlurmCluster()
cluster.hasGpus = true
const MIB = 1_048_576

withCluster(cluster, whyNoSlurm(), () => {
  const limited = { order: orderFor('sleep 300'), root: join(cluster.directory, 'limited') }

  // Slurm checks time limits every 30 s, so a later test verifies the outcome.
  test('keep running while the daemon is down', async () => {
    const { launcher } = await startBatchLauncher('slurm', limited)
    await launcher.start(limited.order)
    const id = ask('squeue', '--noheader', `--name=roost-${limited.order.unitId}`, '--format=%i').trim()
    ask('scontrol', 'update', `JobId=${id}`, 'EndTime=now+2')
  })

  test('span hosts if one is too small', async () => {
    const started = await startBatchLauncher('slurm')
    const order = orderFor('exit "$SLURM_JOB_NUM_NODES"', { cores: 6 })
    expect(await runInBatch(started, order)).toEqual({ kind: 'exited', code: 2 })
  })

  test('get GPUs of the requested model, and a whole host', async () => {
    const started = await startBatchLauncher('slurm')
    const run = '[ "$CUDA_VISIBLE_DEVICES" = 0,1 ] && exit "$SLURM_CPUS_ON_NODE"'
    const gpus = { count: 2, model: 'A100' }
    expect(await runInBatch(started, orderFor(run, { gpus }))).toEqual({ kind: 'exited', code: 1 })
    expect(await runInBatch(started, orderFor(run, { gpus, exclusive: true }))).toEqual({ kind: 'exited', code: 4 })
    const queue = new BatchQueue(BATCH_SYSTEMS['slurm']!, { options: [] })
    expect(await queue.listGpus('main')).toEqual([{ count: 2, model: 'a100_40gb' }])
  })

  test('pass binary data to and from scp', async () => {
    const machine = new Machine({ SLURM_CONF: process.env['SLURM_CONF']! })
    onTestFinished(() => machine.end())
    machine.configure('plugins: { aem: { batch: { system: slurm, partition: main } } }')
    await machine.up()
    const project = new Project(machine, {
      job: 'run: sleep 1000',
      blob: new Uint8Array(1_000_000).map((_, at) => at % 257),
    })
    const { status, stderr } = await project.sh(
      `roost submit job && roost ssh --print-config >config && scp -F config blob roost-last: &&
       ssh -F config roost-last '[ -t 1 ] || cat blob' | cmp - blob`,
    )
    await project.sh('roost cancel @last; roost wait @last')
    expect(status, stderr).toBe(0)
  })

  test('perform the runs of a simulator sweep', async () => {
    const machine = new Machine({ SLURM_CONF: process.env['SLURM_CONF']! })
    onTestFinished(() => machine.end())
    machine.configure('plugins: { aem: { batch: { system: slurm, partition: main } } }')
    await machine.up()
    const sweep = ['sim', 'sweep', 'smoke', '--nodes', '20', '--seeds', '2']
    const onGrid = await machine.json(...sweep, '--on-grid', '--where', 'BatchSystem == "slurm"')
    expect(onGrid.points).toMatchObject([{ runs: 2 }])
    expect(onGrid).toEqual(await machine.json(...sweep, '--fresh'))
  })

  test('support exec, with and without a terminal', async () => {
    const started = await startBatchLauncher('slurm')
    const order = orderFor('sleep 300', { env: { COLOUR: "it's red" } })
    await started.launcher.start(order)
    const { work } = started.launcher.directoryOf(order.unitId)
    const heard = await execIn(started, order, 'echo "$COLOUR"; pwd; echo "$ROOST_UNIT" >&2; exit 5')
    expect(heard).toEqual({ stdout: `it's red\n${work}\n`, stderr: `${order.unitId}\n`, code: 5 })
    const terminal = { rows: 30, columns: 90, type: 'dumb' }
    expect(await execIn(started, order, 'stty size; exit 6', terminal)).toMatchObject({ stdout: '30 90\r\n', code: 6 })
  })

  test.skipIf(!ENFORCES_MEMORY)('report running out of memory', async () => {
    const started = await startBatchLauncher('slurm')
    // Only the child is killed; the shell exits normally.
    const order = orderFor('perl -e \'"a" x 200_000_000\'; exit 3', { limits: { memoryBytes: 50 * MIB } })
    expect(await runInBatch(started, order)).toEqual({ kind: 'oom' })
  })

  test("fail with the reason if they exceed the partition's time limit", async () => {
    const { launcher } = await startBatchLauncher('slurm', { partition: 'short' })
    const order = orderFor('true', { limits: { timeMs: 3_600_000 } })
    await expect(launcher.start(order)).rejects.toThrow('the batch job would wait forever: PartitionTimeLimit')
    await until('its batch job is cancelled', () => cluster.jobsOf(`roost-${order.unitId}`)[0] === 'ended')
  })

  test('run through a configured daemon with their files, and survive its restart', async () => {
    const machine = new Machine({ SLURM_CONF: process.env['SLURM_CONF']! })
    onTestFinished(() => machine.end())
    machine.configure('plugins: { aem: { batch: { system: slurm, partition: main } } }')
    const daemon = await machine.up()
    writeFileSync(join(machine.home, 'words'), 'one two three')
    const isThere = ['--where', 'BatchSystem == "slurm" && Cores == 8']
    const files = ['--in', 'words', '--out', 'count']
    const counted = await machine.run(
      'run',
      ...isThere,
      ...files,
      'wc -w <words >count; echo $SLURM_JOB_PARTITION; exit 3',
    )
    expect(counted).toMatchObject({ status: 3, stdout: 'main\n' })
    expect(await machine.run('get', '@last', '--to', '.')).toMatchObject({ status: 0 })
    expect(readFileSync(join(machine.home, 'count'), 'utf8').trim()).toBe('3')
    const inFolder = await machine.run('run', ...isThere, '--here', '--yes', 'cp words ~/copy && cp ~/copy again')
    expect(inFolder).toMatchObject({ status: 0 })
    expect(readFileSync(join(machine.home, 'again'), 'utf8')).toBe('one two three')
    const { checks } = await machine.ask('/doctor')
    expect(checks).toContainEqual({
      name: 'slurm',
      state: 'ok',
      detail: expect.stringContaining('of 8 cores free in main'),
    })

    const job = (id: string): Promise<any> => machine.ask(`/aem/jobs/${id}`)
    const go = join(machine.home, 'go')
    writeFileSync(join(machine.home, 'runs'), `#!/bin/sh\nuntil [ -e ${go} ]; do sleep 0.1; done; exit 4\n`)
    const { id: runs } = await machine.json('submit', 'runs')
    await until('it runs', async () => (await job(runs)).state === 'running')
    cluster.open(false)
    onTestFinished(() => cluster.open(true))
    writeFileSync(join(machine.home, 'waits'), '#!/bin/sh\nexit 6\n')
    const { id: waits } = await machine.json('submit', 'waits')
    await until('it waits', () => ask('squeue', '--noheader', '--states=PENDING').includes('roost'))
    const shown = await machine.json('show', waits)
    expect(shown).toMatchObject({
      state: 'matched',
      why: expect.stringContaining('it is queued in slurm: PartitionDown'),
    })
    await machine.kill(daemon)
    writeFileSync(go, '')
    await machine.up()
    cluster.open(true)
    await until('both end', async () => (await job(runs)).state === 'failed' && (await job(waits)).state === 'failed')
    expect([(await job(runs)).exitCode, (await job(waits)).exitCode]).toEqual([4, 6])
  })

  test('report a Slurm time limit that was reached while the daemon was down', async () => {
    const { launcher, exitOf } = await startBatchLauncher('slurm', limited)
    await launcher.recover()
    expect(await exitOf(limited.order.unitId)).toEqual({ kind: 'timeout' })
  })

  test('count as load on one node the size of the partition', async () => {
    cluster.clear()
    onTestFinished(() => cluster.clear())
    const { launcher } = await startBatchLauncher('slurm')
    await until('nothing runs', () => launcher.attributes()['FreeCores'] === 8)
    const idle = { Cores: 8, Memory: 2_000 * MIB, FreeMemory: 2_000 * MIB, QueuedJobs: 0 }
    expect(launcher.attributes()).toMatchObject({ BatchSystem: 'slurm', Partition: 'main', ...idle })
    await launcher.start(orderFor('sleep 300', { cores: 3, memoryBytes: 100 * MIB }))
    ask('sbatch', '--hold', '--output=/dev/null', '--wrap=true')
    await until('it shows', () => launcher.attributes()['FreeCores'] === 5 && launcher.attributes()['QueuedJobs'] === 1)
    expect(launcher.attributes()).toMatchObject({ ...idle, FreeMemory: 1_900 * MIB, QueuedJobs: 1 })
    for (const cores of [1, 4])
      ask('sbatch', '--output=/dev/null', `--cpus-per-task=${cores}`, '--time=10', '--wrap=sleep 100')
    const isExpected = (seconds: unknown): boolean => Number(seconds) > 500 && Number(seconds) <= 600
    await until('the node reports a wait time', () => isExpected(launcher.attributes()['WaitTime']))
    const short = await startBatchLauncher('slurm', { partition: 'short' })
    expect(short.launcher.attributes()).toMatchObject({ Partition: 'short', Cores: 4, Memory: 1_000 * MIB })
  })

  testUnitsIn(cluster, {
    submits: 'sbatch',
    name: 'SLURM_JOB_NAME',
    refusal: 'sbatch: error: invalid partition specified: absent',
  })
})
