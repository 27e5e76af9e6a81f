import { shape, type Shape } from '../../../overlay/index.ts'
import { GPUS_MAX, PATH_CHARS_MAX } from '../jobspec/index.ts'

/** A GPU that is allocated to a unit. */
export type UnitGpu = ReturnType<typeof unitGpu>

const FILES_COUNT_MAX = 8
const text = shape.text(PATH_CHARS_MAX)

const vendor: Shape<'nvidia' | 'amd'> = (value, at) => {
  if (value !== 'nvidia' && value !== 'amd') throw shape.malformed(at, 'nvidia or amd')
  return value
}

/** The fields that the scheduler needs of a `GpuDevice`. */
export const gpuFields = {
  id: text,
  model: shape.optional(text),
  memoryBytes: shape.optional(shape.integer(1)),
} as const

const unitGpu = shape.record({
  ...gpuFields,
  vendor,
  index: shape.integer(),
  selector: text,
  files: shape.list(text, FILES_COUNT_MAX),
  /** The unit's part of the device's memory. Absent if it has the whole device. */
  sharedBytes: shape.optional(shape.integer(1)),
})

export const unitGpus = shape.list(unitGpu, GPUS_MAX)
