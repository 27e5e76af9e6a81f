import type { GpuGroup } from '../../../overlay/index.ts'
import { isSuitableGpu, type UnitOrder } from '../../protocol/index.ts'

/** Returns the most GPUs of each kind on any one host, which is what a unit can get. */
export function mostPerHost(groups: readonly GpuGroup[]): GpuGroup[] {
  const ascending = groups.filter(({ count }) => count > 0).sort((one, other) => one.count - other.count)
  return [...new Map(ascending.map((group) => [`${group.model} ${group.memoryBytes}`, group])).values()]
}

/** Translates a unit's GPU request into the cluster's terms. */
export function batchGpusOf({ gpus }: Pick<UnitOrder, 'gpus'>, cluster: readonly GpuGroup[]): GpuGroup | undefined {
  if (!gpus?.count) return undefined
  const { count } = gpus
  const memoryBytes = Math.max(gpus.memoryBytes ?? 0, gpus.minMemoryBytes ?? 0)
  const model = gpus.model && cluster.findLast((group) => isSuitableGpu(gpus, group))?.model
  return { count, ...(model && { model }), ...(memoryBytes > 0 && { memoryBytes }) }
}
