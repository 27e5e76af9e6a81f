import type { Nodes } from '../../../overlay/contract/index.ts'
import type { Attributes } from '../../../overlay/index.ts'
import type { BackEnd } from '../../execution/index.ts'
import {
  elementIdOf,
  findInterruption,
  groupsOf,
  indexesOf,
  isStarved,
  type Interrupted,
  type JobAgent,
  type JobView,
  type ObservedJob,
  type Observer,
  type UnitId,
} from '../../protocol/index.ts'

export interface InterruptionSources {
  readonly nodes: Pick<Nodes, 'get'>
  readonly launcher: Pick<BackEnd, 'isFrozen' | 'isSuspended'>
  readonly agent: Pick<JobAgent, 'view'>
}

/** Explains why a job is not making progress although it has started. An array is interrupted if all that runs of it is. */
export function interruptionOf(
  job: JobView | ObservedJob,
  { nodes, launcher, agent }: InterruptionSources,
): Interrupted | undefined {
  const observer: Observer = {
    wallMs: Date.now(),
    nodeOf: (id) => nodes.get(id),
    isFrozen: (unitId) => launcher.isFrozen?.(unitId) === true,
  }
  if (!('array' in job) || !job.array) return findInterruption(job, observer)
  const running = groupsOf(job.array).find(({ state }) => state === 'running')
  let first: Interrupted | undefined
  for (const index of running ? indexesOf(running) : []) {
    const element = agent.view(elementIdOf(job.id, index))
    const found = element && findInterruption(element, observer)
    if (!found) return undefined
    first ??= found
  }
  return first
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
