import { isFinal, type JobId, type JobView } from '../../../aem/protocol/index.ts'
import type { JobNodes } from '../../jobs/index.ts'
import { CYCLE_MS, progressReporter, STEP_COUNT } from '../phases/cycles.ts'
import type { ScenarioContext } from '../scenario.ts'

/**
 * What has become of an accepted job. A lost one has ended without a result, or no machine that is up has its log. A
 * stranded one has a log on such a machine, but has not ended.
 */
export type Outcome = 'completed' | 'lost' | 'stranded'

/** How long no unfinished job may have a controller before the wait for them ends. It covers several elections. */
const UNCONTROLLED_MS_MAX = 120_000

export function outcomeOf(id: JobId, nodes: JobNodes): Outcome {
  const view = nodes.survivingView(id)
  if (view === undefined) return 'lost'
  if (!isFinal(view.state)) return 'stranded'
  return hasCompleted(view) ? 'completed' : 'lost'
}

/** A job that its own time limit has ended has had all that it asked for. */
export function hasCompleted({ state, units }: JobView): boolean {
  return state === 'done' || units.some(({ exit }) => exit?.kind === 'timeout')
}

export function countOutcomes(ids: Iterable<JobId>, nodes: JobNodes): Record<Outcome, number> {
  const counts = { completed: 0, lost: 0, stranded: 0 }
  for (const id of ids) counts[outcomeOf(id, nodes)]++
  return counts
}

/**
 * Runs until every job has ended, none of the rest has a controller, or `boundMs` has passed. Calls `onStep` as
 * `runCycles` does.
 */
export async function waitForOutcomes(
  context: ScenarioContext,
  nodes: JobNodes,
  { boundMs, onStep }: { readonly boundMs: number; readonly onStep: () => void },
): Promise<void> {
  const { simulation } = context
  const report = progressReporter(context)
  const untilMs = simulation.nowMs + boundMs
  const ended = new Set<JobId>()
  for (let controlledMs = simulation.nowMs; simulation.nowMs < Math.min(untilMs, controlledMs + UNCONTROLLED_MS_MAX);) {
    const origins = [...nodes.submitNodes.values()].flatMap(({ id, unansweredCount }) => (unansweredCount ? id : []))
    for (const [id, origin] of nodes.acknowledged) {
      if (ended.has(id)) continue
      if (isFinal(nodes.survivingView(id)?.state ?? 'queued')) ended.add(id)
      else origins.push(origin)
    }
    if (origins.length === 0) return
    const controlled = nodes.controlledOrigins()
    if (origins.some((origin) => controlled.has(origin))) controlledMs = simulation.nowMs
    for (let step = 0; step < STEP_COUNT; step++) {
      onStep()
      await simulation.run(CYCLE_MS / STEP_COUNT)
    }
    report(`waiting for ${nodes.acknowledged.size - ended.size} jobs`)
  }
}
