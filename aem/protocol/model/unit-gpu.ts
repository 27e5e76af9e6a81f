import { shape } from '../../../overlay/index.ts'
import { GPUS_MAX, PATH_CHARS_MAX } from '../jobspec/index.ts'

/** A GPU that is allocated to a unit; see `GpuDevice`. */
export type UnitGpu = ReturnType<typeof unitGpu>

const FILES_COUNT_MAX = 8
const text = shape.text(PATH_CHARS_MAX)

const unitGpu = shape.record({
  id: text,
  model: shape.optional(text),
  memoryBytes: shape.optional(shape.integer(1)),
  vendor: shape.oneOf('nvidia', 'amd'),
  index: shape.integer(),
  selector: text,
  files: shape.list(text, FILES_COUNT_MAX),
  /** The unit's part of the device's memory. Absent if it has the whole device. */
  sharedBytes: shape.optional(shape.integer(1)),
})

export const unitGpus = shape.list(unitGpu, GPUS_MAX)

/** Returns the part of a device that a unit has, from 0 to 1. */
export function fractionOf({ sharedBytes, memoryBytes }: Pick<UnitGpu, 'sharedBytes' | 'memoryBytes'>): number {
  return sharedBytes && memoryBytes ? sharedBytes / memoryBytes : 1
}
