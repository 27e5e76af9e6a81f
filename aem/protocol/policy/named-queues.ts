import { grantsAccess, requireQueue, RoostError, type NamedQueue } from '../../../overlay/index.ts'
import { bytesText, spanText } from '../base/index.ts'
import { allocatedBytes, mergeFields, readDescription, type JobDescription, type JobFields } from '../jobspec/index.ts'
import { usesUnallocatedGpus } from '../model/index.ts'
import type { CommonPorts } from '../ports/index.ts'

/**
 * A named queue is a set of defaults and limits in the roster, not a waiting line. The client copies the defaults into
 * a job before it is signed, so later changes to the queue leave the job alone. The controller checks the limits.
 */

export type QueuePorts = Pick<CommonPorts, 'namedQueues' | 'groupsOf'>

/** Returns a job's fields with a queue's condition, and with its defaults for whatever the job leaves open. */
export function applyQueue(raw: JobFields, queue: NamedQueue): JobFields {
  const job = readDescription(raw)
  const { name, where, rank, priority, defaultCores = 0, defaultGpus, defaultMemoryBytes, maxMemoryBytes } = queue
  const timeMs = queue.defaultTimeMs ?? queue.maxTimeMs
  const isOpen = (field: string): boolean => (raw[field] ?? undefined) === undefined
  // A batch script always sets `cores`, but describes its tasks only if it asks for some.
  const hasCores = job.tasks ? job.cores > 1 || Object.keys(job.tasks).length > 0 : !isOpen('cores')
  return mergeFields(
    { ...raw, queue: { name, ...(where !== undefined && { where }) } },
    {
      ...(rank !== undefined && isOpen('rank') && { rank }),
      ...(priority !== undefined && isOpen('priority') && { priority }),
      ...(defaultCores > job.cores && !hasCores && { cores: defaultCores }),
      ...(defaultGpus && isOpen('gpus') && !job.gpus && { gpus: defaultGpus }),
      ...(defaultMemoryBytes && allocatedBytes(job) === 0 && { memory: defaultMemoryBytes }),
      limits: {
        ...(timeMs && !job.limits.timeMs && { time: timeMs / 1_000 }),
        ...(maxMemoryBytes && !job.limits.memoryBytes && { memory: maxMemoryBytes }),
      },
    },
  )
}

interface Limit {
  readonly setting: Extract<keyof NamedQueue, `max${string}` | 'priority'>
  readonly label: string
  /** Returns what a job asks for, which is infinite if only the node bounds it. */
  readonly of: (job: JobDescription) => number
  readonly text?: (amount: number) => string
}

const LIMITS: readonly Limit[] = [
  { setting: 'maxTimeMs', label: 'time', of: ({ limits }) => limits.timeMs ?? Infinity, text: spanText },
  { setting: 'maxNodes', label: 'nodes', of: ({ nodes }) => nodes },
  { setting: 'maxCores', label: 'cores', of: ({ exclusive, cores }) => (exclusive ? Infinity : cores) },
  { setting: 'maxMemoryBytes', label: 'memory', of: allocatedBytes, text: bytesText },
  { setting: 'maxMemoryBytes', label: 'memory', of: ({ limits }) => limits.memoryBytes ?? Infinity, text: bytesText },
  {
    setting: 'maxGpus',
    label: 'GPUs',
    of: (job) => job.gpus?.count ?? (job.exclusive || usesUnallocatedGpus(job) ? Infinity : 0),
  },
  { setting: 'priority', label: 'priority', of: ({ priority = 0 }) => priority },
]

/**
 * Throws unless a job's queue admits it. For a change to a job, `before` is its current description, and only the
 * amounts that grow are checked.
 */
export function requireWithinQueue(
  ports: QueuePorts,
  owner: string,
  job: JobDescription,
  before?: JobDescription,
): void {
  if (!job.queue) return
  const limits = LIMITS.filter(({ of }) => !before || of(job) > of(before))
  if (limits.length === 0) return
  const queue = requireQueue(ports.namedQueues(), job.queue.name)
  if (queue.allow && !grantsAccess(queue.allow, owner, ports.groupsOf(owner)))
    throw new RoostError('DENIED', `you may not use queue ${queue.name}`, {
      hint: 'ask an admin for access, or choose another queue from `roost vo queue ls`',
    })
  if (!before && job.queue.where !== queue.where)
    throw new RoostError('CONFLICT', `the job lacks the current condition of queue ${queue.name}`, {
      hint: 'the queue may just have changed; submit the job again',
    })
  for (const { setting, label, of, text = String } of limits) {
    const [asked, max = Infinity] = [of(job), queue[setting]]
    if (asked <= max) continue
    const request = asked === Infinity ? 'all that a node allows' : text(asked)
    throw new RoostError(
      'DENIED',
      `queue ${queue.name} limits ${label} to ${text(max)}, but the job asks for ${request}`,
      {
        hint: 'ask for less, or choose another queue from `roost vo queue ls`',
      },
    )
  }
}
