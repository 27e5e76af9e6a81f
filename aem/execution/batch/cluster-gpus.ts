import type { GpuGroup } from '../../../overlay/index.ts'
import { isSuitableGpu, type UnitOrder } from '../../protocol/index.ts'

/** Returns the most GPUs of each kind on any one host, which is what a unit can get. */
export function mostPerHost(groups: readonly GpuGroup[]): GpuGroup[] {
  const ascending = groups.filter(({ count }) => count > 0).sort((one, other) => one.count - other.count)
  return [...new Map(ascending.map((group) => [`${group.model} ${group.memoryBytes}`, group])).values()]
}

/**
 * Translates a unit's GPU request into the cluster's terms. A job that only selects GPU nodes gets one device, because
 * the batch system would otherwise hide them all.
 */
export function batchGpusOf(
  { gpus, seesGpus }: Pick<UnitOrder, 'gpus' | 'seesGpus'>,
  cluster: readonly GpuGroup[],
): GpuGroup | undefined {
  if (!gpus?.count) return seesGpus && cluster.length > 0 ? { count: 1 } : undefined
  const { count } = gpus
  const memoryBytes = Math.max(gpus.memoryBytes ?? 0, gpus.minMemoryBytes ?? 0)
  const model = gpus.model && cluster.findLast((group) => isSuitableGpu(gpus, group))?.model
  return { count, ...(model && { model }), ...(memoryBytes > 0 && { memoryBytes }) }
}
