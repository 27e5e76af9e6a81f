import type { GpuDevice, GpuGroup } from '../attributes/index.ts'

/** The GPUs of this machine. */
export interface Gpus {
  readonly devices: readonly GpuDevice[]
  /** Why the last detection or sample failed, if it did. */
  readonly problem: string | undefined
  /** Returns why a device cannot run programs at present, if that is known. */
  faultOf?(device: GpuDevice): string | undefined
  /** Measures the load by device id, omitting devices that cannot be measured. A faulty driver can block it for long. */
  sample(): Promise<ReadonlyMap<string, GpuLoad>>
  /** Sets which GPUs the node's attributes describe, instead of all detected ones. Labels still take precedence. */
  advertise(select: (devices: readonly GpuDevice[]) => readonly GpuGroup[]): void
}

export interface GpuLoad {
  readonly usedBytes?: number | undefined
  readonly utilizationPercent?: number | undefined
  /** The processes that have a compute context on the device, as far as the driver reports them. */
  readonly processes: readonly GpuProcess[]
}

export interface GpuProcess {
  readonly pid: number
  readonly name: string
  readonly usedBytes?: number | undefined
}
