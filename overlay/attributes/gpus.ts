import type { Attributes } from './attributes.ts'
import { attributeOf } from './lookup.ts'

/** A GPU, or a MIG instance of one. */
export interface GpuDevice {
  /** The device's name on its machine: `1` for an NVIDIA card, `1.0` for its first MIG instance, or `amd0`. */
  readonly id: string
  readonly vendor: 'nvidia' | 'amd'
  /** The card's number in the vendor's tools. */
  readonly index: number
  readonly uuid?: string
  readonly model?: string
  readonly memoryBytes?: number
  /** The version of NVIDIA's driver, such as `550.54.14`. */
  readonly driver?: string
  /** NVIDIA's compute capability, such as 8.6. */
  readonly capability?: number
  /** The entry in `CUDA_VISIBLE_DEVICES` or `ROCR_VISIBLE_DEVICES` that selects the device. */
  readonly selector: string
  /** The files in /dev that belong to this device and not to the whole driver. */
  readonly files: readonly string[]
}

/** GPUs of the same model and size. */
export interface GpuGroup extends Pick<GpuDevice, 'model' | 'memoryBytes' | 'driver' | 'capability'> {
  readonly vendor?: GpuDevice['vendor']
  readonly count: number
}

const MIB = 1_048_576
/** Limits that keep `GpuDevices` small enough for a descriptor. */
const GROUPS_COUNT_MAX = 16
const MODEL_CHARS_MAX = 80
const UNKNOWN_MODEL = 'GPU'

export function groupGpus(devices: readonly Omit<GpuGroup, 'count'>[]): GpuGroup[] {
  const groups = Map.groupBy(devices, ({ model, memoryBytes }) => `${model} ${memoryBytes}`)
  return Array.from(groups.values(), (alike) => ({ ...alike[0], count: alike.length }))
}

/**
 * Describes a node's GPUs. `GpuModel`, `GpuMemory` and `GpuCapability` are those of the largest card that has one;
 * `GpuDevices` lists all kinds.
 */
export function gpuAttributes(groups: readonly GpuGroup[]): Attributes {
  const sorted = groups.toSorted((one, other) => (other.memoryBytes ?? 0) - (one.memoryBytes ?? 0))
  const [largest] = sorted
  const [driver] = sorted.flatMap((group) => group.driver ?? [])
  const [capability] = sorted.flatMap((group) => group.capability ?? [])
  const vendors = [...new Set(groups.flatMap(({ vendor }) => vendor ?? []))]
  return {
    Gpus: groups.reduce((sum, { count }) => sum + count, 0),
    ...(largest?.model && { GpuModel: largest.model.slice(0, MODEL_CHARS_MAX) }),
    ...(largest?.memoryBytes && { GpuMemory: largest.memoryBytes }),
    ...(largest && { GpuDevices: groups.slice(0, GROUPS_COUNT_MAX).map(gpuGroupText) }),
    ...(vendors.length > 0 && { GpuVendors: vendors }),
    ...(driver && { GpuDriver: driver }),
    ...(capability && { GpuCapability: capability }),
  }
}

/** Formats an entry of `GpuDevices`: `2 x NVIDIA A10 (23028 MiB)`. Other nodes parse this text. */
export function gpuGroupText({ count, model = UNKNOWN_MODEL, memoryBytes }: GpuGroup): string {
  return `${count} x ${model.slice(0, MODEL_CHARS_MAX)}${memoryBytes ? ` (${Math.ceil(memoryBytes / MIB)} MiB)` : ''}`
}

/** Returns a node's GPUs. `Gpus`, `GpuModel` and `GpuMemory`, which may be labels, fill in what was not detected. */
export function gpuGroupsOf(attributes: Attributes): GpuGroup[] {
  const [count, model, memoryBytes, entries] = ['Gpus', 'GpuModel', 'GpuMemory', 'GpuDevices'].map((name) =>
    attributeOf(attributes, name),
  )
  if (typeof count !== 'number' || count <= 0) return []
  const declared = {
    ...(typeof model === 'string' && { model }),
    ...(typeof memoryBytes === 'number' && memoryBytes > 0 && { memoryBytes }),
  }
  if (!Array.isArray(entries)) return [{ ...declared, count }]
  return entries.map((entry: string) => {
    const [, number = 0, name = UNKNOWN_MODEL, mebibytes] = /^(\d+) x (.*?)(?: \((\d+) MiB\))?$/.exec(entry) ?? []
    return {
      ...declared,
      count: Math.min(count, Number(number)),
      ...(name !== UNKNOWN_MODEL && { model: name }),
      ...(mebibytes !== undefined && { memoryBytes: Number(mebibytes) * MIB }),
    }
  })
}
