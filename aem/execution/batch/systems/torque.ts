import { RoostError } from '../../../../overlay/index.ts'
import type { BatchRequest } from '../batch-system.ts'
import { bytesOf, mebibytesOf, secondsOf } from './amounts.ts'
import type { Host } from './hosts.ts'
import { option } from './option.ts'
import { pbsSystem, type Attributes } from './pbs-family.ts'

/** The adapter for Torque 4 and later, which lists finished jobs for a few minutes. */
export const torque = pbsSystem({
  name: 'torque',
  mark: 'qchkpt',
  hasHistory: false,
  resourceOptions,
  // JOB_EXEC_OVERLIMIT_* in pbs_job.h: memory, wall time and CPU time.
  ends: { '-10': 'oom', '-11': 'timeout', '-12': 'timeout' },
  readHost,
})

function resourceOptions({ cores, isSpread, memoryBytes = 0, timeMs, gpus, isExclusive }: BatchRequest): string[] {
  if (gpus && isSpread)
    throw new RoostError('UNIT_FAILED', `Torque has no host with ${cores} cores, and a job with GPUs cannot span hosts`)
  return [
    ...option('-l', isSpread ? `procs=${cores}` : `nodes=1:ppn=${cores}${gpus ? `:gpus=${gpus.count}` : ''}`),
    ...(isExclusive ? ['-n'] : []),
    ...option('-l', memoryBytes > 0 && `mem=${mebibytesOf(memoryBytes)}mb`),
    ...option('-l', timeMs !== undefined && `walltime=${secondsOf(timeMs)}`),
  ]
}

function readHost({ np, state, jobs, status = '' }: Attributes): Host {
  const cores = Number(np ?? 0)
  const measured = Object.fromEntries(status.split(',').map((pair) => pair.split('=')))
  const memoryBytes = bytesOf(measured['physmem'])
  // Both values include swap.
  const usedBytes = bytesOf(measured['totmem']) - bytesOf(measured['availmem'])
  return {
    cores,
    freeCores: state === 'free' ? cores - takenCores(jobs) : 0,
    memoryBytes,
    freeMemoryBytes: Math.max(0, memoryBytes - usedBytes),
  }
}

/** Counts the cores in `0/17.front,1/17.front`, which some versions print as `0-1/17.front`. */
function takenCores(jobs = ''): number {
  const ranges = jobs.matchAll(/(?<=^|,\s*)(\d+)(?:-(\d+))?(?=[/,])/g)
  return [...ranges].reduce((count, [, first, last = first]) => count + Number(last) - Number(first) + 1, 0)
}
