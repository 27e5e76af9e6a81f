import type { BatchRequest } from '../batch-system.ts'
import { bytesOf, mebibytesOf, secondsOf } from './amounts.ts'
import type { Host } from './hosts.ts'
import { option } from './option.ts'
import { pbsSystem, type Attributes } from './pbs-family.ts'

/** The adapter for PBS Pro and OpenPBS 18 and later. */
export const pbs = pbsSystem({
  name: 'pbs',
  mark: 'pbs_rstat',
  hasHistory: true,
  detectsOversized: true,
  resourceOptions,
  // JOB_EXEC_KILL_* in job.h: virtual memory, memory, CPU time and wall time.
  ends: { '-26': 'oom', '-27': 'oom', '-28': 'timeout', '-29': 'timeout' },
  readHost,
})

/** Returns the resource options. PBS places each chunk on a single host. */
function resourceOptions({ cores, isSpread, memoryBytes = 0, timeMs, gpus, isExclusive }: BatchRequest): string[] {
  const chunks = isSpread ? cores : 1
  const memory = memoryBytes > 0 ? `:mem=${mebibytesOf(memoryBytes / chunks)}mb` : ''
  const chunk = `ncpus=${cores / chunks}${memory}`
  // The script runs on the first chunk's host, so that chunk gets the GPUs.
  const others = chunks > 1 ? `+${chunks - 1}:${chunk}` : ''
  return [
    ...option('-l', gpus ? `select=1:${chunk}:ngpus=${gpus.count}${others}` : `select=${chunks}:${chunk}`),
    ...option('-l', isExclusive && 'place=exclhost'),
    ...option('-l', timeMs !== undefined && `walltime=${secondsOf(timeMs)}`),
  ]
}

function readHost(node: Attributes): Host {
  const cores = Number(node['resources_available.ncpus'] ?? 0)
  const memoryBytes = bytesOf(node['resources_available.mem'])
  return {
    cores,
    freeCores: node['state'] === 'free' ? cores - Number(node['resources_assigned.ncpus'] ?? 0) : 0,
    memoryBytes,
    freeMemoryBytes: memoryBytes - bytesOf(node['resources_assigned.mem']),
  }
}
