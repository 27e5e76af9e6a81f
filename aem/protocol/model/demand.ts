import type { GpuDevice } from '../../../overlay/index.ts'
import { isSuitableGpu, type UnitSize } from '../jobspec/index.ts'
import { WHOLE_GPU, type Demand, type Resources } from '../scheduling/index.ts'
import { fractionOf } from './unit-gpu.ts'
import type { UnitOrder } from './unit-order.ts'

interface Machine {
  readonly cores: number
  readonly devices: readonly Pick<GpuDevice, 'id' | 'model' | 'memoryBytes'>[]
  /** Whether a batch system assigns GPUs and whole hosts. */
  readonly isCluster: boolean | undefined
}

/** Translates a unit's size into the cores and devices of one machine. */
export function demandOn(machine: Machine, { cores, memoryBytes, gpus, exclusive }: UnitSize): Demand {
  if (machine.isCluster) return { cores, memoryBytes }
  const demand = { cores: exclusive ? Math.max(cores, machine.cores) : cores, memoryBytes }
  const count = gpus?.count ?? (exclusive ? 'all' : 0)
  if (count === 0) return demand
  const shared = gpus?.memoryBytes && { sharedBytes: gpus.memoryBytes }
  const suitable = machine.devices.filter((device) => !gpus || isSuitableGpu(gpus, device))
  const options = Object.fromEntries(suitable.map((device) => [device.id, shareOf({ ...device, ...shared })]))
  return { ...demand, gpuChoice: { options, count } }
}

/** Returns the resources of a confirmed unit. */
export function allocatedTo({
  cores,
  memoryBytes = 0,
  devices,
}: Pick<UnitOrder, 'cores' | 'memoryBytes' | 'devices'>): Resources {
  if (!devices?.length) return { cores, memoryBytes }
  return { cores, memoryBytes, gpus: Object.fromEntries(devices.map((device) => [device.id, shareOf(device)])) }
}

/** Rounds down, so that three thirds fit on one device. */
function shareOf(device: Parameters<typeof fractionOf>[0]): number {
  return Math.max(1, Math.floor(fractionOf(device) * WHOLE_GPU))
}
