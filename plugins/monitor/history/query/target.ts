import type { Caller, MeteredJob, NodeInfo, UnitMeters } from '../../../../overlay/contract/index.ts'
import { asRoostError, nearest, RoostError, resolveNode } from '../../../../overlay/index.ts'
import type { Reach } from '../../shared/index.ts'
import type { MetricHistory, TargetQuery } from '../schemas.ts'

const JOB_ID = /^[0-9a-hjkmnp-tv-z]{26}(_\d+)?$/
const JOB_PREFIX = /^[0-9a-hjkmnp-tv-z]{1,26}(_\d+)?$/i

export interface TargetDependencies {
  readonly host: Reach
  readonly units: Pick<UnitMeters, 'findJob'> | undefined
}

/** The subject of a query, and the nodes that have its history. */
export interface Target {
  readonly about: MetricHistory['target']
  readonly nodes: readonly NodeInfo[]
  /** Set if any node may have a part of it. `nodes` then has only those that the census lists. */
  readonly isGridWide?: boolean
  readonly hasEnded?: boolean
  /** Set if nothing known has this name. It applies unless a forgotten node has left some history. */
  readonly notFound?: RoostError
}

/** Finds what a request asks about. A job may ask only about itself. */
export async function resolveTarget(
  dependencies: TargetDependencies,
  { node, job, target }: TargetQuery,
  { caller, signal }: { readonly caller: Caller; readonly signal: AbortSignal },
): Promise<Target> {
  const [text, other] = [node, job, target].filter((one) => one !== undefined)
  if (other !== undefined) throw new RoostError('USAGE', 'give only one of node, job and target')
  if (caller.job) {
    if (text === undefined || text === caller.job.id) return jobTarget(dependencies, caller.job.id, signal)
    throw new RoostError('DENIED', 'a job may read only its own metrics', { hint: 'leave out node, job and target' })
  }
  if (job !== undefined) return jobTarget(dependencies, job, signal)
  const { nodes } = await dependencies.host.grid.census()
  const named = nodes.filter(({ id, name }) => id === text || name === text)
  if (text === undefined || (target === 'grid' && named.length === 0))
    return { about: { type: 'grid' }, nodes, isGridWide: true }
  let failure: RoostError | undefined
  if (named.length === 0 && target !== undefined && JOB_PREFIX.test(target))
    try {
      return await jobTarget(dependencies, target, signal)
    } catch (thrown) {
      if (asRoostError(thrown).code !== 'JOB_NOT_FOUND') failure = asRoostError(thrown)
    }
  try {
    const found = resolveNode(text, nodes)
    return { about: { type: 'node', id: found.id, name: found.name }, nodes: [found] }
  } catch (thrown) {
    if (asRoostError(thrown).code !== 'NODE_NOT_FOUND') throw thrown
  }
  const guess = nearest(
    text,
    nodes.map(({ name }) => name),
  )
  failure ??= new RoostError('NODE_NOT_FOUND', `no ${target ? 'node or job' : 'node'} matches "${text}"`, {
    hint: guess ? `did you mean ${guess}?` : 'see `roost nodes` and `roost ps --all`, or use `grid` for the totals',
  })
  return { about: { type: 'node', name: text }, nodes: [], notFound: failure }
}

/** Finds a job. Its history outlives its log, so a full id is looked for on all nodes even if the job is not found. */
export async function jobTarget(
  { host, units }: TargetDependencies,
  text: string,
  signal: AbortSignal,
): Promise<Target> {
  const { nodes: known } = await host.grid.census()
  let job: MeteredJob
  try {
    if (!units) throw new RoostError('JOB_NOT_FOUND', `cannot look up job ${text}: the job plugin is not running`)
    job = await units.findJob(text, signal)
  } catch (thrown) {
    if (!JOB_ID.test(text)) throw thrown
    return { about: { type: 'job', id: text }, nodes: known, isGridWide: true, notFound: asRoostError(thrown) }
  }
  const nodes = job.nodes && [...new Set(job.nodes)].map((id) => known.find((node) => node.id === id) ?? unlisted(id))
  return {
    about: { type: 'job', id: job.id, name: job.name },
    nodes: nodes ?? known,
    isGridWide: !nodes,
    hasEnded: job.hasEnded,
  }
}

export function ambiguous(text: string, ids: string[]): RoostError {
  return new RoostError('ID_AMBIGUOUS', `"${text}" matches ${ids.length} nodes`, {
    data: { ids },
    hint: `use an id, such as ${ids.slice(0, 2).join(' or ')}`,
  })
}

/** Describes a node that is not in the census, so that it is still tried. */
function unlisted(id: string): NodeInfo {
  return { id, name: id, state: 'alive', sinceMs: 0, attributes: {}, addresses: [], sequence: 0 }
}
