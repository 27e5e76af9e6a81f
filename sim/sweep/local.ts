import type { Children } from './child.ts'
import { failure, type Outcome, parseOutcome, PHASE_MARKER, type Run } from './outcome.ts'
import type { Point } from './plan.ts'

/** The hidden command that performs one run of a sweep. */
export const WORKER_COMMAND = 'sweep-run'
/** The launcher's heap limit for `roost sim`. */
export const HEAP_FLAG = '--max-old-space-size=16384'

export interface Capacity {
  readonly jobCount: number
  readonly memoryBytes: number
}

/** Returns the memory to set aside for a run. A module's need is unknown, so it gets about that of roost's protocols. */
export function memoryFor({ cost, task }: Point): number {
  return cost?.memoryBytes ?? 300e6 + 50_000 * Math.min(task.nodes, 20_000)
}

/**
 * Performs runs in order, as many at once as cores and memory allow. A run that does not fit is passed by smaller ones,
 * and runs alone if necessary. Once a point has finished a run, its measured peak replaces the estimate.
 */
export async function runPool(
  runs: readonly Run[],
  capacity: Capacity,
  perform: (run: Run) => Promise<Outcome>,
): Promise<void> {
  const waiting = [...runs]
  const running = new Map<Run, Promise<void>>()
  const peaks = new Map<Point, number>()
  const needOf = ({ point }: Run): number => peaks.get(point) ?? memoryFor(point)
  const finish = async (run: Run): Promise<void> => {
    const outcome = await perform(run)
    if ('values' in outcome) peaks.set(run.point, Math.max(peaks.get(run.point) ?? 0, outcome.peakRssBytes))
    running.delete(run)
  }
  while (waiting.length + running.size > 0) {
    const freeBytes = [...running.keys()].reduce((left, run) => left - needOf(run), capacity.memoryBytes)
    const at = waiting.findIndex((run) => running.size === 0 || needOf(run) <= freeBytes)
    if (at < 0 || running.size >= capacity.jobCount) await Promise.race(running.values())
    else for (const run of waiting.splice(at, 1)) running.set(run, finish(run))
  }
}

/** Performs a run in a process of its own, because a simulation changes V8's settings and may exhaust its heap. */
export async function runInChild(
  { key, task }: Run,
  entry: string,
  children: Children,
  onPhase: (text: string) => void,
): Promise<Outcome> {
  const flags = /max.old.space.size/.test(process.env['NODE_OPTIONS'] ?? '') ? [] : [HEAP_FLAG]
  let outcome: Outcome | undefined
  const { status, stderr } = await children.run(
    [...flags, entry, 'sim', WORKER_COMMAND, JSON.stringify({ key, task })],
    (line) => {
      if (line.startsWith(PHASE_MARKER)) onPhase(line.slice(PHASE_MARKER.length))
      else outcome ??= parseOutcome(key, line)
    },
  )
  const how = typeof status === 'number' ? `exited with ${status}` : `was killed by ${status}`
  return outcome ?? failure(`the process ${how}${status === 'SIGKILL' ? ', possibly for lack of memory' : ''}`, stderr)
}
