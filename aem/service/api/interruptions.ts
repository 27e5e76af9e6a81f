import type { Nodes } from '../../../overlay/contract/index.ts'
import type { Attributes, PeerId } from '../../../overlay/index.ts'
import type { BackEnd } from '../../execution/index.ts'
import {
  elementIdOf,
  findInterruption,
  findUnitInterruption,
  groupsOf,
  indexesOf,
  isFinal,
  isStarved,
  stateText,
  submittedIdOf,
  type Interrupted,
  type JobAgent,
  type JobId,
  type JobState,
  type JobView,
  type ObservedJob,
  type Observer,
  type UnitId,
} from '../../protocol/index.ts'
import type { Job } from '../http/index.ts'

export interface InterruptionSources {
  readonly nodes: Pick<Nodes, 'get' | 'hasSeveralCells'>
  readonly launcher: Pick<BackEnd, 'isFrozen' | 'isSuspended'>
  readonly agent: Pick<JobAgent, 'view'>
}

/** The fields of a job that depend on what this node sees now, and not only on the log. */
export type JobStatus = Pick<Job, 'status'> & Partial<Interrupted>

type StartedJob = ObservedJob & { readonly state: JobState }

type ElementOf = (id: JobId) => ObservedJob | undefined

/** Stands for a node that this daemon has not heard of since it started. */
const UNHEARD_NODE = { name: 'its machine', state: 'dead', attributes: {} } as const

/** Returns a job's status and, if it is not making progress although it has started, why. */
export function interruptionOf(
  job: JobView | StartedJob,
  sources: InterruptionSources,
  elementOf: ElementOf = (id) => sources.agent.view(id),
): JobStatus {
  const { state, cancelling, suspending } = job
  const interrupted = findInJobOrArray(job, observerOf(sources), elementOf)
  return { ...interrupted, status: stateText({ state, cancelling, suspending, ...interrupted }) }
}

/** Adds the status of each unit, and the acting controller, unless the job is another node's answer and has them. */
export function withUnitStatus(job: Job, sources: InterruptionSources & { readonly self: PeerId }): Job {
  if (isFinal(job.state) || !(job.isStale || sources.agent.view(submittedIdOf(job.id)))) return job
  const observer = observerOf(sources)
  const units = job.units.map((unit) => {
    const found = findUnitInterruption(job, unit, observer)
    if (!found) return unit
    return { ...unit, status: stateText({ state: 'running', ...found }), reason: found.reason }
  })
  return { ...job, units, ...(!job.isStale && { controlledBy: sources.self }) }
}

function observerOf({ nodes, launcher }: InterruptionSources): Observer {
  return {
    wallMs: Date.now(),
    nodeOf: (id) => nodes.get(id) ?? (nodes.hasSeveralCells?.() ? undefined : UNHEARD_NODE),
    isFrozen: (unitId) => launcher.isFrozen?.(unitId) === true,
  }
}

/** An array is interrupted if all that runs of it is. */
function findInJobOrArray(
  job: JobView | ObservedJob,
  observer: Observer,
  elementOf: ElementOf,
): Interrupted | undefined {
  if (!('array' in job) || !job.array) return findInterruption(job, observer)
  let first: Interrupted | undefined
  for (const part of runningPartsOf(job, elementOf)) {
    const found = part && findInterruption(part, observer)
    if (!found) return undefined
    first ??= found
  }
  return first
}

/** Yields an array's leased ranges, each as a job of one unit, and its running elements. */
function* runningPartsOf(job: JobView, elementOf: ElementOf): Generator<ObservedJob | undefined> {
  for (const { node } of job.array!.ranges) yield { ...job, units: [{ index: 0, state: 'running', node }] }
  const running = groupsOf(job.array!).find(({ state }) => state === 'running')
  for (const index of running ? indexesOf(running) : []) {
    const element = elementOf(elementIdOf(job.id, index))
    // Without a controller, the log does not learn that an element on this node has exited.
    if (!element?.units.every(({ state }) => state === 'exited')) yield element
  }
}

/** Returns why a unit on this node is standing still, if it is. `attributes` are this node's. */
export function unitInterruptionOf(
  unitId: UnitId,
  launcher: InterruptionSources['launcher'],
  attributes: Attributes | undefined,
): 'frozen' | 'suspended' | 'starved' | undefined {
  if (launcher.isFrozen?.(unitId)) return 'frozen'
  if (launcher.isSuspended?.(unitId)) return 'suspended'
  return isStarved(unitId, attributes) ? 'starved' : undefined
}
