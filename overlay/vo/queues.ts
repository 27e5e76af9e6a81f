import { shape, type ShapeOf } from '../env/index.ts'
import { nearest, RoostError } from '../error/index.ts'
import { accessListShape } from './access-list.ts'

export const QUEUE_EXPRESSION_CHARS_MAX = 2_048

const expression = shape.optional(shape.text(QUEUE_EXPRESSION_CHARS_MAX))
const amount = shape.optional(shape.integer(0))

/** The settings of a named queue. Cores, memory and GPUs are per node. */
export const queueSettingsShape = shape.record({
  where: expression,
  rank: expression,
  /** Both the default and the highest priority of its jobs. */
  priority: shape.optional(shape.integer(-1_000, 1_000)),
  /** Default: every member. */
  allow: shape.optional(accessListShape),
  defaultTimeMs: amount,
  defaultCores: amount,
  defaultMemoryBytes: amount,
  defaultGpus: amount,
  maxTimeMs: amount,
  maxCores: amount,
  maxMemoryBytes: amount,
  maxGpus: amount,
  maxNodes: amount,
})
export type QueueSettings = ShapeOf<typeof queueSettingsShape>
export type NamedQueue = QueueSettings & { readonly name: string }

/** Returns the queue of this name, or throws `RECORD_NOT_FOUND`. */
export function requireQueue(queues: readonly NamedQueue[], name: string): NamedQueue {
  const queue = queues.find((one) => one.name === name)
  if (queue) return queue
  const guess = nearest(
    name,
    queues.map((one) => one.name),
  )
  throw new RoostError('RECORD_NOT_FOUND', `there is no queue "${name}"`, {
    hint: guess ? `did you mean ${guess}?` : 'list the queues with `roost vo queue ls`',
  })
}
