import { RoostError, type GpuGroup } from '../../../../overlay/index.ts'
import {
  ON_HOLD,
  type BatchJob,
  type BatchRequest,
  type BatchSystem,
  type Cluster,
  type BatchTarget,
} from '../batch-system.ts'
import { mebibytesOf, MIB, secondsOf } from './amounts.ts'
import { clusterOf, type Host } from './hosts.ts'

const JOB_FIELDS =
  'ClusterId,ProcId,JobBatchName,JobStatus,NumJobStarts,ExitCode,ExitSignal,HoldReason,HoldReasonCode,LastHoldReason,LastHoldReasonCode'
const GPU_FIELDS = 'TotalGPUs,GPUs_DeviceName,GPUs_GlobalMemoryMb'

/** The adapter for HTCondor 9 and later. */
export const htcondor: BatchSystem = {
  name: 'htcondor',
  mark: 'condor_submit',
  programs: ['condor_submit', 'condor_q', 'condor_history', 'condor_rm', 'condor_status'],
  variables: ['CONDOR_', '_CONDOR_'],
  submit: (request, target) => ({
    program: 'condor_submit',
    arguments: [...descriptionOf(request, target), '-queue', '1'],
    busyMessage: /MAX_JOBS_(PER_OWNER|SUBMITTED)/,
  }),
  cancel: (ids) => ({ program: 'condor_rm', arguments: ids }),
  jobs: { program: 'condor_q', arguments: ['-json', '-attributes', JOB_FIELDS] },
  readJobs,
  history: {
    find: (name) => ({
      program: 'condor_history',
      arguments: ['-json', '-attributes', JOB_FIELDS, '-limit', '1', '-constraint', `JobBatchName == "${name}"`],
    }),
    read: readJobs,
  },
  cluster: [
    {
      program: 'condor_status',
      arguments: ['-json', '-attributes', 'Machine,State,Cpus,Memory,TotalCpus,TotalMemory'],
    },
    { program: 'condor_status', arguments: ['-schedd', '-json', '-attributes', 'Name,TotalIdleJobs'] },
  ],
  readCluster: ([slots = '', schedulers = ''], { partition }) => readCluster(slots, schedulers, partition),
  gpus: {
    command: { program: 'condor_status', arguments: ['-json', '-attributes', GPU_FIELDS] },
    read: (output) => readAds(output).map(readGpus),
  },
}

/**
 * The memory of a unit that requests none, in MiB: its cores' share of the slot. HTCondor's default is 128. The share is
 * rounded down to that size, because HTCondor would round it up, and the slot's last core could then not be used.
 */
const MEMORY_SHARE = 'max({1, int(TARGET.TotalSlotMemory * RequestCpus / TARGET.TotalSlotCpus / 128)}) * 128'

/** Returns the lines of a submit description, which condor_submit also accepts as arguments. */
function descriptionOf(request: BatchRequest, { partition = POOL, account, options }: BatchTarget): string[] {
  const { name, script, directory, output, cores, isSpread, memoryBytes = 0, timeMs, gpus, isExclusive } = request
  if (partition !== POOL)
    throw new RoostError('UNIT_FAILED', `HTCondor has no partition "${partition}"`, {
      hint: 'remove `partition` from `plugins.aem.batch`',
    })
  if (isSpread)
    throw new RoostError('UNIT_FAILED', `HTCondor has no host with ${cores} cores, and a job cannot span hosts`)
  return [
    `executable=${script}`,
    `batch_name=${name}`,
    `initialdir=${directory}`,
    `output=${output}`,
    `error=${output}`,
    'should_transfer_files=no',
    'notification=never',
    // A job held by the system has failed and would otherwise stay in the queue.
    `periodic_remove=JobStatus == ${HELD} && HoldReasonCode =!= ${BY_USER}`,
    `request_cpus=${isExclusive ? `max({${cores}, int(TARGET.TotalCpus)})` : cores}`,
    ...(gpus ? gpuLines(gpus) : []),
    `request_memory=${memoryBytes > 0 ? mebibytesOf(memoryBytes) : MEMORY_SHARE}`,
    ...(timeMs === undefined ? [] : [`allowed_execute_duration=${secondsOf(timeMs)}`]),
    ...(account === undefined ? [] : [`accounting_group=${account}`]),
    ...options,
  ]
}

/** Returns the lines that request GPUs. A model or memory size needs HTCondor 10. */
function gpuLines({ count, model, memoryBytes }: GpuGroup): string[] {
  const conditions = [
    model && `DeviceName == ${JSON.stringify(model)}`,
    memoryBytes && `GlobalMemoryMb >= ${mebibytesOf(memoryBytes)}`,
  ].filter(Boolean)
  return [`request_gpus=${count}`, ...(conditions.length > 0 ? [`require_gpus=${conditions.join(' && ')}`] : [])]
}

function readGpus({ TotalGPUs: count = 0, GPUs_DeviceName: model, GPUs_GlobalMemoryMb: memory }: Ad): GpuGroup {
  return {
    count: Number(count),
    ...(typeof model === 'string' && { model }),
    ...(typeof memory === 'number' && { memoryBytes: memory * MIB }),
  }
}

/** A ClassAd as JSON. Undefined attributes are absent. */
type Ad = Readonly<Record<string, string | number | undefined>>

/** Parses a JSON list of ads. Some versions print nothing for an empty list. */
function readAds(output: string): readonly Ad[] {
  return output.trim() === '' ? [] : (JSON.parse(output) as Ad[])
}

function readJobs(output: string): BatchJob[] {
  return readAds(output).map(readJob)
}

/** Values of JobStatus. */
const [IDLE, REMOVED, COMPLETED, HELD] = [1, 3, 4, 5]
/** Values of HoldReasonCode (condor_holdcodes.h). */
const BY_USER = 1
const HOLDS: Readonly<Record<string, BatchJob['end']>> = { 34: 'oom', 46: 'timeout', 47: 'timeout' }

function readJob(ad: Ad): BatchJob {
  const job = {
    id: `${ad['ClusterId']}.${ad['ProcId']}`,
    name: String(ad['JobBatchName'] ?? ''),
    ...(Number(ad['NumJobStarts']) > 1 && { isRestarted: true as const }),
  }
  const status = ad['JobStatus']
  const why = ad['HoldReasonCode'] ?? ad['LastHoldReasonCode']
  if (status === IDLE) return { ...job, state: 'queued' }
  if (status === HELD && why === BY_USER) return { ...job, state: 'queued', waitsFor: ON_HOLD }
  if (status === COMPLETED) {
    const reason = ad['ExitSignal'] === undefined ? `exit status ${ad['ExitCode']}` : `signal ${ad['ExitSignal']}`
    return { ...job, state: 'ended', reason }
  }
  if (status !== HELD && status !== REMOVED) return { ...job, state: 'running' }
  const end = HOLDS[String(why)]
  const reason = String(ad['HoldReason'] ?? ad['LastHoldReason'] ?? 'it was removed')
  return { ...job, state: 'ended', reason, ...(end && { end }) }
}

/** The partition name under which the whole pool is advertised, since HTCondor has no partitions. */
const POOL = 'pool'

function readCluster(slots: string, schedulers: string, wanted = POOL): Cluster {
  const machines = Map.groupBy(readAds(slots), (slot) => slot['Machine'])
  const queuedCount = readAds(schedulers).reduce((total, { TotalIdleJobs = 0 }) => total + Number(TotalIdleJobs), 0)
  return clusterOf(wanted === POOL ? POOL : undefined, [...machines.values()].map(readHost), queuedCount)
}

/**
 * Reads a host from its slots. A partitionable slot reports only its remaining resources. Slots are updated one by one,
 * so their sum is briefly wrong when a job starts or ends, and the totals come from the host's own attributes.
 */
function readHost(slots: readonly Ad[]): Host {
  const free = slots.filter(({ State }) => State === 'Unclaimed')
  const sum = (some: readonly Ad[], field: string): number =>
    some.reduce((total, slot) => total + Number(slot[field] ?? 0), 0)
  return {
    cores: Number(slots[0]?.['TotalCpus'] ?? sum(slots, 'Cpus')),
    freeCores: sum(free, 'Cpus'),
    memoryBytes: Number(slots[0]?.['TotalMemory'] ?? sum(slots, 'Memory')) * MIB,
    freeMemoryBytes: sum(free, 'Memory') * MIB,
  }
}
