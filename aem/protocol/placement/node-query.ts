import { attributeOf, isAway, type Rng } from '../../../overlay/index.ts'
import type { JobView } from '../model/index.ts'
import type { FindAnswer, NodesPort } from '../ports/index.ts'
import { UNLIMITED_MS } from '../scheduling/index.ts'
import { allocatedBytes, requirementOf, volumeInputsOf, type JobDescription, type Placed } from '../jobspec/index.ts'
import { closureOf, conditionsOf, wantedOf } from '../why/index.ts'
import { hasLargeFolder } from './folder-locality.ts'

/**
 * Builds the query for nodes that can start a unit now. The newline ends any trailing comment in the user's expression.
 */
export function whereOf(description: JobDescription): string {
  const { cores, gpus, exclusive } = description
  const memoryBytes = allocatedBytes(description)
  const hold = [
    `FreeCores >= ${cores}`,
    memoryBytes > 0 && `FreeMemory >= ${memoryBytes}`,
    // A node that represents a batch cluster reports no free GPUs, and leaves exclusive use to its batch system.
    gpus?.count &&
      `(${gpus.memoryBytes ? `FreeGpuMemory >= ${gpus.memoryBytes}` : `FreeGpus >= ${gpus.count}`}) =!= false`,
    exclusive && '(RunningJobs == 0 || BatchSystem =!= undefined)',
  ]
    .filter(Boolean)
    .join(' && ')
  const seconds = Math.ceil((description.limits.timeMs ?? UNLIMITED_MS) / 1_000)
  return `(${requirementOf(description)}\n) && ${hold} && (FreeTime >= ${seconds}) =!= false`
}

/** Builds the query for matching nodes that accept jobs, whether busy or free. */
export function eligibleWhere(description: JobDescription): string {
  return `(${requirementOf(description)}\n) && Production =!= false`
}

/** Extends a query to exclude nodes that are known to be too small for a unit. */
export function largeEnough(where: string, description: JobDescription): string {
  const [{ cores }, memoryBytes] = [description, allocatedBytes(description)]
  const sizes = [cores > 1 && `Cores >= ${cores}`, memoryBytes > 0 && `Memory >= ${memoryBytes}`]
  return [where, ...sizes.filter(Boolean).map((size) => `(${size}) =!= false`)].join(' && ')
}

/** Returns whether this is the first attempt of a single-unit job with no preference among matching nodes. */
export function takesAnyNode({ attempt, units, description }: JobView): boolean {
  return attempt === 0 && units.length === 1 && hasNoPreference(description)
}

/** Returns whether all matching nodes suit a job equally. */
export function hasNoPreference(description: JobDescription): boolean {
  const { rank, arrangement, attached, reserve, reservation, envFrom } = description
  const isParticular = [rank, arrangement, attached, reserve, reservation, envFrom].some(
    (constraint) => constraint !== undefined,
  )
  return !isParticular && volumeInputsOf(description).length === 0 && !hasLargeFolder(description)
}

/** Returns whether the job's requirements depend on dynamic values. */
export function asksForLive(description: JobDescription): boolean {
  return conditionsOf(wantedOf(description)).some(({ isLive }) => isLive)
}

/** Returns whether `where` refers to an attribute that one of these nodes declares as dynamic. */
export function asksSensors(description: JobDescription, nodes: readonly Placed[]): boolean {
  const conditions = conditionsOf({ ...wantedOf(description), needs: [] })
  const names = new Set(conditions.flatMap((condition) => condition.names.map((name) => name.toLowerCase())))
  return nodes.some(({ attributes }) => {
    const measured = attributeOf(attributes, 'Dynamic')
    return Array.isArray(measured) && measured.some((name: string) => names.has(name.toLowerCase()))
  })
}

/** Explains why a search found too few nodes. */
export function shortageOf(
  count: number,
  { candidates, rejections }: FindAnswer,
  { takenCount, unwillingCount, badCount }: { takenCount: number; unwillingCount: number; badCount: number },
  nodes: Pick<NodesPort, 'get' | 'list'>,
): string {
  const awayCount = nodes.list?.().filter(isAway).length ?? 0
  const because = (reason: FindAnswer['rejections'][number]['reason']): number =>
    rejections.filter((rejection) => rejection.reason === reason).length
  // A node that is paused or draining reports no free cores, so only its descriptor tells it from a full one.
  const unavailable = Map.groupBy(
    rejections.filter(({ reason }) => reason === 'dynamic'),
    ({ id }) => closureOf(nodes.get(id)?.attributes ?? {}) ?? 'without enough free resources',
  )
  const parts = [
    `${count} ${count === 1 ? 'node' : 'nodes'} requested, ${candidates.length} available`,
    because('static') > 0 ? `${because('static')} ${because('static') === 1 ? 'does' : 'do'} not match \`where\`` : '',
    ...[...unavailable].map(([text, { length }]) => `${length} ${text}`).toSorted(),
    awayCount > 0 ? `${awayCount} away` : '',
    because('silent') > 0 ? `${because('silent')} did not answer` : '',
    takenCount > 0 ? `${takenCount} already in use by this job` : '',
    unwillingCount > 0 ? `${unwillingCount} refused the job` : '',
    badCount > 0 ? `${badCount} excluded after job failures or for migration` : '',
  ]
  return parts.filter((part) => part !== '').join('; ')
}

/** The node attribute that gives the priority above which the node will preempt for a job. */
export const PREEMPTS_ATTRIBUTE = 'PreemptsAbove'

/** Sorts the nodes that would preempt for this job to the front. */
export function preemptingFirst(nodes: FindAnswer['candidates'], { priority = 0 }: JobDescription): typeof nodes {
  const preempts = ({ attributes }: (typeof nodes)[number]): boolean =>
    Number(attributes[PREEMPTS_ATTRIBUTE]) < priority
  return nodes.toSorted((one, other) => Number(preempts(other)) - Number(preempts(one)))
}

/** Sorts nodes by free cores, most first. Gangs need distinct nodes, so this leaves the most nodes for the next one. */
export function emptiestFirst(nodes: FindAnswer['candidates']): typeof nodes {
  const freeCores = ({ attributes }: (typeof nodes)[number]): number => Number(attributes['FreeCores']) || 0
  return nodes.toSorted((one, other) => freeCores(other) - freeCores(one))
}

/** Shuffles nodes so that each comes first in proportion to its cores, and so to the rate at which its queue moves. */
export function shuffleBySize(nodes: FindAnswer['candidates'], rng: Rng): typeof nodes {
  const drawn = nodes.map((node) => {
    const cores = Math.max(1, Number(node.attributes['JobCores'] ?? node.attributes['Cores']) || 1)
    return { node, key: -Math.log(1 - rng.real()) / cores }
  })
  return drawn.sort((one, other) => one.key - other.key).map(({ node }) => node)
}
