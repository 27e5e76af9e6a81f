import type { UnitSize } from '../jobspec/index.ts'
import { demandOn, type UnitGpu, type UnitOrder } from '../model/index.ts'
import type { WorkerPorts, OfferedGpu } from '../ports/index.ts'
import { shareIn, WHOLE_GPU, type Demand, type Resources } from '../scheduling/index.ts'

type InventoryPorts = Pick<WorkerPorts, 'capacity' | 'gpus' | 'isCluster'>

/** Translates between a node's hardware and the amounts that the scheduler counts. */
export class NodeInventory {
  readonly #ports: InventoryPorts
  /** A live view of everything that the node offers. */
  readonly total: Resources
  /** A live view of the total without the GPUs that are busy outside roost. */
  readonly usable: Resources

  constructor(ports: InventoryPorts) {
    this.#ports = ports
    this.total = liveView(ports, () => WHOLE_GPU)
    this.usable = liveView(ports, ({ isBusy }) => (isBusy ? 0 : WHOLE_GPU))
  }

  get devices(): readonly OfferedGpu[] {
    return this.#ports.gpus?.list() ?? []
  }

  demandOf(size: UnitSize): Demand {
    return demandOn({ cores: this.total.cores, devices: this.devices, isCluster: this.#ports.isCluster }, size)
  }

  /** Records a unit's allocation in its order, where the launcher and a restarted daemon find it. */
  completeOrder(order: UnitOrder, allocated: Resources): UnitOrder {
    const { gpus, seesGpus } = order
    const devices = this.devices
      .filter(({ id }) => shareIn(allocated, id) > 0)
      .map(({ isBusy: _isBusy, uuid: _uuid, ...device }): UnitGpu =>
        gpus?.memoryBytes && device.memoryBytes ? { ...device, sharedBytes: gpus.memoryBytes } : device,
      )
    const isRestricted = devices.length > 0 || gpus?.count === 0 || (this.#ports.gpus?.hidesDevices && !seesGpus)
    return { ...order, cores: allocated.cores, ...(isRestricted && { devices }) }
  }

  /** Returns the attributes that advertise the GPUs in `free`. */
  gpuAttributes(free: Resources): Readonly<Record<string, number>> {
    const { devices } = this
    if (devices.length === 0) return {}
    const freeBytes = Math.max(
      ...devices.map(({ id, memoryBytes = NaN }) => (shareIn(free, id) / WHOLE_GPU) * memoryBytes),
    )
    return {
      FreeGpus: devices.filter(({ id }) => shareIn(free, id) === WHOLE_GPU).length,
      ...(!Number.isNaN(freeBytes) && { FreeGpuMemory: Math.round(freeBytes) }),
    }
  }
}

function liveView({ capacity, gpus }: InventoryPorts, shareOf: (device: OfferedGpu) => number): Resources {
  return {
    get cores() {
      return capacity.cores
    },
    get memoryBytes() {
      return capacity.memoryBytes
    },
    get gpus() {
      const devices = gpus?.list()
      return devices?.length ? Object.fromEntries(devices.map((device) => [device.id, shareOf(device)])) : undefined
    },
  }
}
