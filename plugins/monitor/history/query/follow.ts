import { setTimeout as sleep } from 'node:timers/promises'
import { boundedJson } from '../../../../lib/http/index.ts'
import type { NodeInfo } from '../../../../overlay/contract/index.ts'
import { askNodes } from '../../shared/index.ts'
import { searchOf } from '../client/index.ts'
import { ANSWER_BYTES_MAX, measureOf, rowsOf, updateShape } from '../model/index.ts'
import type { MetricEvent } from '../schemas.ts'
import type { QueryDependencies } from './gather.ts'
import { jobTarget, type Target } from './target.ts'

/** The pause between two rounds grows with the number of nodes, up to the sampling interval. */
const PAUSE_MS_PER_NODE = 1_000

/**
 * Yields the samples of a target until the signal aborts or the job ends. It polls each node with a cursor, so nodes
 * keep no state for subscribers, and a subscription outlasts restarts and follows a job to other nodes.
 */
export async function* follow(
  dependencies: QueryDependencies,
  { about }: Target,
  name: string | undefined,
  signal: AbortSignal,
): AsyncGenerator<MetricEvent> {
  const { host, intervalMs } = dependencies
  const job = about.type === 'job' ? about.id : undefined
  const cursors = new Map<string, number>()
  let silent = new Set<string>()
  yield { type: 'start', target: about }
  while (!signal.aborted) {
    const { nodes, hasEnded } = job
      ? await jobTarget(dependencies, job, signal)
      : {
          nodes: (await host.grid.census()).nodes.filter(({ id }) => about.type === 'grid' || id === about.id),
          hasEnded: false,
        }
    // A unit may start and end between two rounds, so a job's new node is asked for all its recent frames.
    const afterOf = ({ id }: NodeInfo): number | undefined => cursors.get(id) ?? (job ? 0 : undefined)
    const { answers, unreached } = await askNodes(host, {
      nodes,
      signal,
      path: (node) => `/monitor/metrics/recent?${searchOf({ job, name, after: afterOf(node) })}`,
      read: async (response) => updateShape(await boundedJson(response, ANSWER_BYTES_MAX), 'update'),
    })
    if (signal.aborted) return
    for (const { node, value } of answers) {
      cursors.set(node.id, value.cursor)
      for (const row of value.frames.flatMap((frame) => rowsOf(frame, value.stepMs)))
        yield { type: 'sample', node: node.name, ...row, measure: measureOf(row.name) }
    }
    for (const entry of unreached) if (!silent.has(entry.node)) yield { type: 'unreached', ...entry }
    silent = new Set(unreached.map(({ node }) => node))
    if (hasEnded) return yield { type: 'end' }
    const pauseMs = Math.min(intervalMs, Math.max(1, nodes.length) * PAUSE_MS_PER_NODE)
    await sleep(pauseMs, undefined, { signal }).catch(() => {})
  }
}
