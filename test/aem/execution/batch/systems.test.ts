import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { BatchJob, BatchRequest, Cluster, BatchTarget } from '../../../../aem/execution/batch/batch-system.ts'
import { BATCH_SYSTEMS, BatchQueue, recogniseBatchSystem } from '../../../../aem/execution/index.ts'
import { temporaryDirectory } from '../fixture.ts'
import { providePrograms } from './fixture.ts'
import { recordedQueue } from './recorded.ts'

/**
 * Tests the adapters against the outputs in `recorded/`. Only those of Slurm and Grid Engine were recorded; the rest
 * follow the manuals. htcondor.system.test.ts checks that adapter against a real pool.
 */

const MIB = 1_048_576

/** Returns the batch job name of the unit whose id starts with this digit. */
const nameOf = (first: number): string => `roost-${first}gxt0w9d3h5n7q2s8v1z6c0kje.1.0`

/** The name of a batch array. */
const ARRAY = 'roost-3gxt0w9d3h5n7q2s8v1z6c0kje.89abcdef'

interface Expected {
  readonly jobs: readonly BatchJob[]
  /** The job history, by label. */
  readonly history?: Readonly<Record<string, BatchJob | undefined>>
  readonly cluster: Cluster
}

const EXPECTED: Record<string, Expected> = {
  slurm: {
    jobs: [
      { id: '3_2', name: ARRAY, task: 2, state: 'ended', reason: 'FAILED' },
      {
        id: '3_4',
        name: ARRAY,
        task: 4,
        state: 'queued',
        waitsFor: 'Resources',
        startsAtMs: Date.parse('2026-12-20T14:17:53'),
      },
      {
        id: '7',
        name: nameOf(5),
        state: 'queued',
        waitsFor: 'Priority',
        startsAtMs: Date.parse('2026-12-20T14:27:00'),
      },
      { id: '2', name: nameOf(4), state: 'running' },
      { id: '3_3', name: ARRAY, task: 3, state: 'running' },
      { id: '3_1', name: ARRAY, task: 1, state: 'running' },
      { id: '1', name: nameOf(7), state: 'ended', reason: 'TIMEOUT', end: 'timeout' },
      { id: '8', name: nameOf(6), state: 'queued', reason: 'PartitionTimeLimit' },
    ],
    cluster: {
      partition: 'main',
      cores: 8,
      freeCores: 0,
      hostCores: 4,
      hostMemoryBytes: 1_000 * MIB,
      memoryBytes: 2_000 * MIB,
      freeMemoryBytes: 0,
      queuedCount: 2,
      freeAtMs: Date.parse('2026-12-20T14:27:53'),
    },
  },
  pbs: {
    jobs: [
      { id: '4101.front', name: nameOf(4), state: 'running' },
      {
        id: '4102.front',
        name: nameOf(5),
        state: 'queued',
        waitsFor: 'Not Running: Insufficient amount of resource: ncpus',
      },
      {
        id: '4103.front',
        name: nameOf(6),
        state: 'queued',
        reason: 'Can Never Run: Insufficient amount of resource: mem (R: 4tb A: 128gb T: 128gb)',
      },
    ],
    history: {
      [nameOf(8)]: { id: '4090.front', name: nameOf(8), state: 'ended', reason: 'exit status -29', end: 'timeout' },
      [nameOf(9)]: undefined,
    },
    cluster: {
      partition: 'workq',
      cores: 32,
      freeCores: 12,
      hostCores: 16,
      hostMemoryBytes: 32_768 * MIB,
      memoryBytes: 65_536 * MIB,
      freeMemoryBytes: 32_568 * MIB,
      queuedCount: 2,
    },
  },
  torque: {
    jobs: [
      { id: '812.front', name: nameOf(4), state: 'running' },
      { id: '813.front', name: nameOf(5), state: 'queued' },
      { id: '814.front', name: nameOf(6), state: 'ended', reason: 'exit status -11', end: 'timeout' },
    ],
    cluster: {
      partition: 'batch',
      cores: 24,
      freeCores: 11,
      hostCores: 8,
      memoryBytes: 32_768 * MIB,
      freeMemoryBytes: 30_720 * MIB,
      queuedCount: 1,
    },
  },
  gridengine: {
    jobs: [
      { id: '1003', name: nameOf(4), state: 'running' },
      { id: '1006.1', name: ARRAY, task: 1, state: 'running' },
      { id: '1006.3', name: ARRAY, task: 3, state: 'running' },
      { id: '1005', name: nameOf(6), state: 'queued', reason: 'state Eqw' },
      { id: '1006.4', name: ARRAY, task: 4, state: 'queued' },
      { id: '1004', name: nameOf(5), state: 'queued', waitsFor: 'it is on hold' },
    ],
    history: {
      [nameOf(7)]: { id: '1001', name: nameOf(7), state: 'ended', reason: 'exit status 3' },
      [nameOf(8)]: {
        id: '1002',
        name: nameOf(8),
        state: 'ended',
        reason: 'qmaster enforced h_rt, h_cpu, or h_vmem limit',
        end: 'timeout',
      },
      [`${ARRAY}#2`]: { id: '1006', name: ARRAY, task: 2, state: 'ended', reason: 'exit status 4' },
      [`${ARRAY}#1`]: undefined,
      [nameOf(9)]: undefined,
    },
    cluster: {
      partition: 'all.q',
      cores: 8,
      freeCores: 0,
      hostCores: 8,
      hostMemoryBytes: Math.round(23.5 * 1_024 * MIB),
      memoryBytes: Math.round(23.5 * 1_024 * MIB),
      freeMemoryBytes: 0,
      queuedCount: 3,
    },
  },
  htcondor: {
    jobs: [
      { id: '71.0', name: nameOf(4), state: 'running' },
      { id: '72.0', name: nameOf(5), state: 'queued' },
      {
        id: '73.0',
        name: nameOf(6),
        state: 'ended',
        reason: expect.stringContaining('over cgroup memory limit'),
        end: 'oom',
      },
      { id: '74.0', name: nameOf(7), state: 'queued', waitsFor: 'it is on hold' },
      { id: '75.3', name: '', state: 'queued' },
    ],
    history: {
      [nameOf(8)]: { id: '60.0', name: nameOf(8), state: 'ended', reason: 'exit status 3' },
      [nameOf(9)]: {
        id: '61.0',
        name: nameOf(9),
        state: 'ended',
        reason: 'Job exceeded allowed execute duration of 0+00:10:00',
        end: 'timeout',
      },
    },
    cluster: {
      partition: 'pool',
      cores: 24,
      freeCores: 12,
      hostCores: 16,
      hostMemoryBytes: 32_768 * MIB,
      memoryBytes: 49_152 * MIB,
      freeMemoryBytes: 30_720 * MIB,
      queuedCount: 7,
    },
  },
  lsf: {
    jobs: [
      { id: '501', name: nameOf(4), state: 'running' },
      { id: '502', name: nameOf(5), state: 'queued' },
      { id: '503', name: nameOf(6), state: 'ended', reason: 'DONE' },
      {
        id: '504',
        name: nameOf(7),
        state: 'ended',
        reason: 'TERM_MEMLIMIT: job killed after reaching LSF memory usage limit',
        end: 'oom',
      },
    ],
    cluster: {
      partition: 'normal',
      cores: 32,
      freeCores: 12,
      hostCores: 16,
      hostMemoryBytes: 32_256 * MIB,
      memoryBytes: 64_512 * MIB,
      freeMemoryBytes: 30_720 * MIB,
      queuedCount: 9,
    },
  },
  loadleveler: {
    jobs: [
      { id: 'front.2101.0', name: nameOf(4), state: 'running' },
      { id: 'front.2102.0', name: nameOf(5), state: 'queued' },
      { id: 'front.2103.0', name: nameOf(6), state: 'ended', reason: 'state RM' },
    ],
    cluster: {
      partition: 'No_Class',
      cores: 24,
      freeCores: 18,
      hostCores: 16,
      hostMemoryBytes: 32_768 * MIB,
      memoryBytes: 65_536 * MIB,
      freeMemoryBytes: 32_768 * MIB,
      queuedCount: 1,
    },
  },
}

const systems = Object.entries(EXPECTED)

test('detects a system by its commands, and Slurm despite its compatibility wrappers', () => {
  const recognised = (...programs: string[]): string | undefined => {
    const directory = temporaryDirectory()
    for (const program of programs) writeFileSync(join(directory, program), '', { mode: 0o755 })
    return recogniseBatchSystem(`/absent:${directory}`)?.name
  }
  expect(recognised('qsub', 'qstat', 'pbsnodes', 'pbs_rstat')).toBe('pbs')
  expect(recognised('qsub', 'qstat', 'pbsnodes', 'qchkpt')).toBe('torque')
  expect(recognised('qsub', 'qstat', 'qhost')).toBe('gridengine')
  expect(recognised('qsub', 'bsub', 'sbatch')).toBe('slurm')
  expect(recognised('qsub')).toBeUndefined()
})

test.each(systems)('%s: parses job states and reasons', async (system, { jobs }) => {
  const listing = await recordedQueue(system).list()
  expect([...listing.jobs.values()]).toEqual(jobs)
})

test.each(systems.filter(([, { history }]) => history))('%s: parses the job history', async (system, { history }) => {
  const queue = recordedQueue(system)
  for (const [label, job] of Object.entries(history!)) expect(await queue.findInHistory(label)).toEqual(job)
})

test.each(systems)("%s: parses the partition's resources", async (system, { cluster }) => {
  expect(await recordedQueue(system).refresh()).toEqual(cluster)
  expect(await recordedQueue(system, { partition: 'absent' }).refresh()).toMatchObject({
    partition: undefined,
    cores: 0,
  })
})

test('a PBS queue with dedicated nodes counts only those', async () => {
  const cluster = await recordedQueue('pbs', { partition: 'long' }).refresh()
  expect(cluster).toMatchObject({ partition: 'long', cores: 32, freeCores: 32, queuedCount: 1 })
})

test('an LSF queue counts its listed hosts and host groups', async () => {
  const cluster = await recordedQueue('lsf', { partition: 'large' }).refresh()
  expect(cluster).toMatchObject({ partition: 'large', cores: 80, freeCores: 76, hostCores: 64, queuedCount: 0 })
})

const request: BatchRequest = {
  name: 'roost-u',
  script: '/units/u/batch-script',
  directory: '/units/u',
  output: '/units/u/batch-output',
  cores: 1,
  isSpread: false,
}
const large = { ...request, cores: 4, memoryBytes: 1_000 * MIB, timeMs: 90_000 }
const array = { ...request, tasksCount: 12 }

/** The expected arguments for a minimal job, a job with resources and a partition, and a multi-host job. */
const SUBMISSIONS: Record<string, [string, string, string]> = {
  pbs: [
    'qsub -N roost-u -o /units/u/batch-output -j oe -S /bin/sh -m n -r n -l select=1:ncpus=1 /units/u/batch-script',
    '-l select=1:ncpus=4:mem=1000mb -l walltime=120 -q main -A physics -x y',
    '-l select=4:ncpus=1:mem=250mb',
  ],
  torque: [
    'qsub -N roost-u -o /units/u/batch-output -j oe -S /bin/sh -m n -r n -l nodes=1:ppn=1 /units/u/batch-script',
    '-l nodes=1:ppn=4 -l mem=1000mb -l walltime=120 -q main -A physics -x y',
    '-l procs=4 -l mem=1000mb',
  ],
  gridengine: [
    'qsub -N roost-u -wd /units/u -o /units/u/batch-output -j y -S /bin/sh -m n -r n -q all.q /units/u/batch-script',
    '-pe smp 4 -l mem_free=1000M -l h_rt=120 -q main -P physics -x y',
    '-pe mpi 4 -l mem_free=250M',
  ],
  lsf: [
    'bsub -J roost-u -cwd /units/u -o /units/u/batch-output -rn -n 1 -R span[hosts=1] /units/u/batch-script',
    '-n 4 -R span[hosts=1] -R rusage[mem=1000MB/host] -M 1000MB! -W 2 -q main -P physics -x y',
    '-n 4 -R rusage[mem=250MB/task] -M 1000MB!',
  ],
}

test.each(Object.entries(SUBMISSIONS))(
  "%s: passes the unit's resources on submission",
  (system, [plain, placed, spread]) => {
    const words = (job: BatchRequest, place: BatchTarget): string => {
      const { program, arguments: options } = BATCH_SYSTEMS[system]!.submit(job, place)
      return [program, ...options].join(' ')
    }
    expect(words(request, { options: [] })).toBe(plain)
    expect(words(large, { partition: 'main', account: 'physics', options: ['-x', 'y'] })).toContain(placed)
    expect(words({ ...large, isSpread: true }, { options: [] })).toContain(spread)
  },
)

test.each([
  ['slurm', '--array=1-12'],
  ['gridengine', '-t 1-12'],
])('%s: passes the array size on submission', (system, words) => {
  expect(BATCH_SYSTEMS[system]!.submit(array, { options: [] }).arguments.join(' ')).toContain(` ${words} `)
})

test("htcondor: passes the unit's resources and rejects multi-host jobs", () => {
  const { htcondor } = BATCH_SYSTEMS
  const place = { account: 'physics', options: ['requirements=HasAvx2'] }
  const { program, arguments: words } = htcondor!.submit(large, place)
  expect([program, words.slice(-2)]).toEqual(['condor_submit', ['-queue', '1']])
  const lines = ['executable=/units/u/batch-script', 'batch_name=roost-u', 'request_cpus=4', 'request_memory=1000']
  expect(words).toEqual(expect.arrayContaining([...lines, 'accounting_group=physics', 'requirements=HasAvx2']))
  expect(() => htcondor!.submit({ ...large, isSpread: true }, place)).toThrow('no host with 4 cores')
})

test("loadleveler: passes the unit's resources in a command file", async () => {
  const programs = providePrograms({ llsubmit: '[ "$*" = - ] && cat >job' })
  await new BatchQueue(BATCH_SYSTEMS['loadleveler']!, { options: ['group = staff'] }).submit(large)
  const lines = readFileSync(join(programs, 'job'), 'utf8').split('\n')
  expect(lines).toEqual(expect.arrayContaining(['# @ executable = /units/u/batch-script', '# @ class = No_Class']))
  expect(lines).toEqual(
    expect.arrayContaining(['# @ node = 1', '# @ tasks_per_node = 4', '# @ wall_clock_limit = 120']),
  )
  expect(lines).toContain('# @ resources = ConsumableMemory(250mb)')
  expect(lines.slice(-3)).toEqual(['# @ group = staff', '# @ queue', ''])
})

test('treats "no job found" as an empty list, and other failures as errors', async () => {
  const queue = new BatchQueue(BATCH_SYSTEMS['lsf']!, { options: [] })
  const programs = providePrograms({ bjobs: 'cat said >&2; exit 255' })
  writeFileSync(join(programs, 'said'), 'No job found\n')
  expect((await queue.list()).jobs.size).toBe(0)
  writeFileSync(join(programs, 'said'), 'LSF is down. Please wait ...\n')
  await expect(queue.list()).rejects.toThrow('bjobs: LSF is down')
})

test.each([
  ['SPECIAL_EXIT', 'JobHeldUser', { state: 'queued', waitsFor: 'JobHeldUser' }],
  ['EXPEDITING', 'None', { state: 'queued' }],
  ['A_FUTURE_STATE', 'None', { state: 'running' }],
  ['NODE_FAIL', 'None', { state: 'ended', reason: 'NODE_FAIL' }],
  ...['QOSMaxWallDurationPerJobLimit', 'PartitionConfig', 'AssocMaxMemPerNode', 'QOSMinGRES', 'AccountNotAllowed'].map(
    (reason) => ['PENDING', reason, { state: 'queued', reason }] as const,
  ),
  ...[
    'QOSMaxJobsPerUserLimit',
    'AssocGrpCpuLimit',
    'AssocMaxJobsLimit',
    'PartitionNodeLimit',
    'PartitionDown',
    'InvalidAccount',
  ].map((waitsFor) => ['PENDING', waitsFor, { state: 'queued', waitsFor }] as const),
])('slurm: classifies the state %s with the reason %s', (state, reason, job) => {
  expect(BATCH_SYSTEMS['slurm']!.readJobs(`1 ${state} roost-u N/A ${reason}`)).toEqual([
    { id: '1', name: 'roost-u', ...job },
  ])
})

test.each([
  ['slurm', 'BUSY', 'sbatch: error: QOSMaxSubmitJobPerUserLimit'],
  ['slurm', 'BUSY', 'sbatch: error: Slurm job queue full, sleeping and retrying'],
  ['slurm', 'UNIT_FAILED', 'sbatch: error: QOSMaxWallDurationPerJobLimit (job submit limit, size and/or time limits)'],
  ['pbs', 'BUSY', "qsub: would exceed queue generic's per-user limit of jobs in 'Q' state"],
  ['pbs', 'UNIT_FAILED', 'qsub: would exceed per-user limit on resource ncpus in complex'],
  ['torque', 'BUSY', 'qsub: Maximum number of jobs already in queue for user'],
  ['lsf', 'BUSY', 'User <grid>: Pending job threshold reached. Job not submitted.'],
])('%s: takes a refusal for %s if it says %j', async (system, code, message) => {
  const programs = providePrograms({ [BATCH_SYSTEMS[system]!.programs[0]!]: 'cat said >&2; exit 1' })
  writeFileSync(join(programs, 'said'), message)
  await expect(new BatchQueue(BATCH_SYSTEMS[system]!, { options: [] }).submit(request)).rejects.toMatchObject({ code })
})

test.each(['pbs', 'torque'])('%s: lists jobs without a job history, even if one has just ended', async (system) => {
  const programs = providePrograms({
    qselect: 'echo 1.front 2.front',
    qstat: `[ "$1" = -x ] && exit 0
printf 'Job Id: 1.front\\n    Job_Name = roost-u\\n    job_state = Q\\n'; cat said >&2; exit 153`,
  })
  const queue = new BatchQueue(BATCH_SYSTEMS[system]!, { options: [] })
  writeFileSync(join(programs, 'said'), 'qstat: Unknown Job Id 2.front\n')
  expect([...(await queue.list()).jobs.values()]).toEqual([{ id: '1.front', name: 'roost-u', state: 'queued' }])
  expect(await queue.findInHistory('roost-v')).toBeUndefined()
  writeFileSync(join(programs, 'said'), 'qstat: Unknown Job Id 2.front\nqstat: cannot connect to server\n')
  await expect(queue.list()).rejects.toThrow('cannot connect')
})

test.each(['gridengine', 'htcondor', 'lsf', 'loadleveler'])(
  '%s: refuses more memory than any host has',
  async (system) => {
    const queue = recordedQueue(system)
    await queue.refresh()
    await expect(queue.submit({ ...request, memoryBytes: 2 ** 40 })).rejects.toThrow('would wait forever')
  },
)

test("htcondor: knows a host's size while its slots are being updated", () => {
  const slots = [{ Machine: 'c01', State: 'Unclaimed', Cpus: 0, Memory: 0, TotalCpus: 8, TotalMemory: 1_024 }]
  const cluster = BATCH_SYSTEMS['htcondor']!.readCluster([JSON.stringify(slots), ''], { options: [] })
  expect(cluster).toMatchObject({ hostCores: 8, hostMemoryBytes: 1_024 * MIB, freeCores: 0 })
})
