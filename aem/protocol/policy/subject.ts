import { NO_TIME_LIMIT_SECONDS, type Attributes, type PolicyRequest } from '../../../overlay/index.ts'
import {
  allocatedBytes,
  elementCountOf,
  formatImageReference,
  isRegistryImage,
  isStaged,
  parseImageReference,
} from '../jobspec/index.ts'
import type { JobDescription, Span } from '../jobspec/index.ts'
import { usesUnallocatedGpus, type JobView, type UnitOrder } from '../model/index.ts'
import { networkBootDenialOf, type SubmittedJob } from './network-boot.ts'

/** The facts about a job that policies see. A controller takes them from the job, and a worker from its verified order. */
export interface PolicySubject {
  readonly owner: string
  readonly job: JobDescription | UnitOrder
  readonly nodes: number
  readonly arraySize: number
  readonly reserved: Span | undefined
  readonly seesGpus: boolean
  readonly image: string
  /** Why network-booted nodes must not get the job. Only a controller can enforce that, so an order has no such reason. */
  readonly networkBootDenial?: string | undefined
}

export function subjectOf(view: SubmittedJob & Pick<JobView, 'owner' | 'size' | 'reserved'>): PolicySubject {
  const { owner, description: job, size = job.nodes, reserved = job.reserve } = view
  const array = job.wholeArray ?? job.array
  return {
    owner,
    job,
    nodes: size,
    arraySize: array ? elementCountOf(array) : 1,
    reserved,
    seesGpus: usesUnallocatedGpus(job),
    image: imageOf(job.container, (name) => isStaged(name, job.stage)),
    networkBootDenial: networkBootDenialOf(view),
  }
}

export function subjectOfOrder(order: UnitOrder): PolicySubject {
  const { owner, peers, absent = [], array, reserved, seesGpus = false, inputs, remoteInputs = [] } = order
  return {
    owner,
    job: order,
    // While a reservation moves, it has two units on each node.
    nodes: new Set(peers.filter((_, index) => index === order.index || !absent.includes(index))).size,
    arraySize: array?.count ?? 1,
    reserved,
    seesGpus,
    image: imageOf(order.container, (name) => [...inputs, ...remoteInputs].some((input) => input.name === name)),
  }
}

/** Builds the request. If a job takes a whole node or sees all its GPUs, the node's attributes give the real size. */
export function requestOf(subject: PolicySubject, node: Attributes = {}): PolicyRequest {
  const { owner: member, job, nodes, arraySize, reserved, seesGpus, image } = subject
  const { name, exclusive = false, priority = 0, limits } = job
  const cores = exclusive ? Math.max(job.cores, countOf(node['JobCores'] ?? node['Cores'])) : job.cores
  const gpus = job.gpus?.count ?? (exclusive || seesGpus ? countOf(node['Gpus']) : 0)
  const memoryBytes = allocatedBytes(job)
  const size = { name, nodes, cores, totalCores: nodes * cores, gpus, totalGpus: nodes * gpus, memoryBytes, exclusive }
  if (reserved) {
    const attributes = { ...size, durationSeconds: Math.ceil((reserved.untilMs - reserved.fromMs) / 1_000) }
    return { member, action: 'job.reserve', resource: { type: 'Reservation', id: name, attributes } }
  }
  const timeLimitSeconds = limits.timeMs ? Math.ceil(limits.timeMs / 1_000) : NO_TIME_LIMIT_SECONDS
  const attributes = { ...size, timeLimitSeconds, image, priority, arraySize, queue: job.queue?.name ?? '' }
  return { member, action: 'job.submit', resource: { type: 'Job', id: name, attributes } }
}

/** Reads a count that a peer has advertised. */
function countOf(value: unknown): number {
  return typeof value === 'number' && value > 0 ? Math.min(Math.ceil(value), 2 ** 31) : 0
}

/** Gives each image one spelling, and keeps a job's own file from posing as an image that a node offers. */
function imageOf(container: string | undefined, isInput: (name: string) => boolean): string {
  if (container === undefined) return ''
  if (isInput(container)) return `file:${container}`
  return isRegistryImage(container) ? formatImageReference(parseImageReference(container)) : container
}
