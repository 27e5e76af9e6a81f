import { boundedJson } from '../../../../lib/http/index.ts'
import type { NodeInfo } from '../../../../overlay/contract/index.ts'
import { RoostError, type Runtime } from '../../../../overlay/index.ts'
import { askNodes } from '../../shared/index.ts'
import { ANSWER_BYTES_MAX, COPIED_NODES_MAX, copiesShape, excerptShape, HOUR_MS, MINUTE_MS } from '../model/index.ts'
import type { Copy, Excerpt } from '../model/index.ts'
import { searchOf } from '../client/index.ts'
import type { HistoryQuery, MetricHistory, Selection } from '../schemas.ts'
import { latestFrames } from './excerpt.ts'
import { tabulate } from './table.ts'
import { ambiguous, type Target, type TargetDependencies } from './target.ts'

const TIMEOUT_MS = 5_000
/** How far the clock of another node may be ahead, as for certificates. */
const SKEW_MS_MAX = 5 * MINUTE_MS
/** The most points that all nodes together return. With more nodes, the step is coarser. */
const ALL_POINTS_MAX = 30_000

export interface QueryDependencies extends TargetDependencies {
  readonly runtime: Pick<Runtime, 'wallMs'>
  readonly intervalMs: number
  /** Returns all nodes of the grid, including those that have been down for long. */
  readonly allNodes: () => Promise<readonly NodeInfo[]>
}

/** Collects the history of a target from its nodes, and from the copies of those that do not answer. */
export async function gather(
  { host, allNodes, runtime: { wallMs } }: QueryDependencies,
  { about, nodes: listed, isGridWide, notFound }: Target,
  query: HistoryQuery,
  signal: AbortSignal,
): Promise<MetricHistory> {
  const job = about.type === 'job' ? about.id : undefined
  if (query.by && !job) throw new RoostError('USAGE', 'only the metrics of a job can be split by unit')
  const untilMs = query.untilMs ?? wallMs
  const askedMs = query.sinceMs ?? (query.lastMs === undefined ? undefined : Math.max(0, untilMs - query.lastMs))
  const sinceMs = askedMs ?? (job ? 0 : Math.max(0, untilMs - HOUR_MS))
  if (sinceMs > untilMs) throw new RoostError('USAGE', 'the period starts after it ends')
  const nodes = isGridWide ? await allNodes() : listed
  const selection: Selection = {
    ...{ job, sinceMs, name: query.name, by: query.by, stepMs: query.stepMs },
    untilMs: query.untilMs ?? wallMs + (about.type === 'grid' ? 0 : SKEW_MS_MAX),
    points: Math.min(query.points, Math.ceil(ALL_POINTS_MAX / nodes.length)),
  }
  const { answers, unreached } = await askNodes(host, {
    ...{ nodes, signal, timeoutMs: TIMEOUT_MS, path: `/monitor/metrics/local?${searchOf(selection)}` },
    read: async (response) => excerptShape(await boundedJson(response, ANSWER_BYTES_MAX), 'excerpt'),
  })
  const down = unreached.filter(({ code }) => code !== 'ROUTE_NOT_FOUND').map(({ node }) => node)
  const wanted = about.type === 'node' && notFound ? [about.name ?? ''] : down.slice(0, COPIED_NODES_MAX)
  // By default, a dead node shows its last hour, however long ago that was.
  const ofCopies = about.type === 'node' ? { ...selection, sinceMs: askedMs ?? 0 } : selection
  const others = host.grid.known().filter(({ id }) => !unreached.some(({ node }) => node === id))
  const found = wanted.length === 0 ? [] : await gatherCopies(host, others, wanted, ofCopies, signal)
  const copies = found.filter(({ excerpt }) => about.type === 'node' || excerpt.frames.length > 0)
  if (about.type === 'node' && copies.length > 1)
    throw ambiguous(
      wanted.join(),
      copies.map(({ node }) => node),
    )
  const contributions = [
    ...answers.map(({ node, value }) => ({ name: node.name, isCopy: false, excerpt: within(value, selection) })),
    ...copies.map(({ name, excerpt }) => ({ name, isCopy: true, excerpt: within(excerpt, ofCopies) })),
  ]
  const table = tabulate(contributions, selection, about.type === 'grid')
  if (notFound && table.names.length === 0) throw notFound
  const [missing] = unreached
  if (missing && about.type === 'node' && copies.length === 0)
    throw new RoostError('PEER_UNREACHABLE', `no metrics of ${missing.name}: ${missing.reason}`, {
      certain: true,
      hint:
        down.length > 0
          ? 'no reachable node has a copy of its last hour; try again when it is back'
          : "check `plugins.monitor` in that node's configuration",
    })
  const firstMs = table.timesMs[0] ?? untilMs
  const fitsData = askedMs === undefined && (job !== undefined || answers.length === 0)
  return {
    target: about,
    sinceMs: fitsData ? firstMs : sinceMs,
    untilMs: fitsData ? firstMs + table.timesMs.length * table.stepMs : untilMs,
    ...table,
    unreached,
    copies: copies.map(({ excerpt: _excerpt, ...copy }) => copy),
  }
}

/** Asks `nodes` for their copies of the `wanted` ids or names, and merges the copies of each. */
async function gatherCopies(
  host: QueryDependencies['host'],
  nodes: readonly NodeInfo[],
  wanted: readonly string[],
  selection: Selection,
  signal: AbortSignal,
): Promise<(Copy & { readonly holders: string[] })[]> {
  const { answers } = await askNodes(host, {
    ...{ nodes, signal, timeoutMs: TIMEOUT_MS },
    path: `/monitor/metrics/copies?${searchOf({ ...selection, nodes: wanted.join('\n') })}`,
    read: async (response) => copiesShape(await boundedJson(response, ANSWER_BYTES_MAX), 'copies'),
  })
  const copies = answers
    .flatMap(({ node, value }) => value.map((copy) => ({ copy, holder: node.name })))
    .filter(({ copy }) => wanted.includes(copy.node) || wanted.includes(copy.name))
    .sort((one, other) => one.copy.untilMs - other.copy.untilMs)
  return [...Map.groupBy(copies, ({ copy }) => copy.node).values()].map((versions) => {
    const newest = versions.at(-1)!.copy
    const frames = latestFrames(versions.map(({ copy }) => copy.excerpt))
    return { ...newest, holders: versions.map(({ holder }) => holder).sort(), excerpt: { ...newest.excerpt, frames } }
  })
}

/** Drops the frames that were not asked for, with which one node could stretch the time axis of all. */
function within(excerpt: Excerpt, { sinceMs, untilMs }: Selection): Excerpt {
  return { ...excerpt, frames: excerpt.frames.filter(({ atMs }) => atMs + excerpt.stepMs > sinceMs && atMs <= untilMs) }
}
