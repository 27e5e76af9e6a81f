import { SAMPLING_DEFAULTS } from '../../../overlay/sampling/index.ts'
import type { ScenarioContext } from '../scenario.ts'

/** A scenario's cycle lasts as long as a cycle of peer sampling. */
export const CYCLE_MS = SAMPLING_DEFAULTS.cycleMs

/** The steps per cycle. Gradual changes and interrupts are handled between steps. */
export const STEP_COUNT = 20
/** The minimum real time between progress lines. */
export const PROGRESS_INTERVAL_MS = 2_000

export interface CyclesOptions {
  readonly count: number
  /** The label for progress lines. */
  readonly what: string
  readonly onStart?: (cycle: number) => void
  readonly onStep?: () => void
  readonly onEnd?: (cycle: number) => void
}

/**
 * Runs `count` cycles, numbered from 1, and reports progress. Calls `onStart` before each cycle, `onStep` before each
 * step and `onEnd` after each cycle.
 */
export async function runCycles(context: ScenarioContext, options: CyclesOptions): Promise<void> {
  const { count, what, onStart, onStep, onEnd } = options
  const report = progressReporter(context)
  for (let cycle = 1; cycle <= count; cycle++) {
    onStart?.(cycle)
    for (let step = 0; step < STEP_COUNT; step++) {
      onStep?.()
      await context.simulation.run(CYCLE_MS / STEP_COUNT)
      report(`${what}: cycle ${cycle} of ${count}`)
    }
    onEnd?.(cycle)
  }
}

/** Returns a function that prints progress and the recent event rate, at most once per `PROGRESS_INTERVAL_MS`. */
export function progressReporter({ simulation, progress }: ScenarioContext): (howFar: string) => void {
  let reportedMs = performance.now()
  let reportedEvents = simulation.counts.events
  return (howFar) => {
    const sinceMs = performance.now() - reportedMs
    if (sinceMs < PROGRESS_INTERVAL_MS) return
    const { events } = simulation.counts
    const rate = 1_000 * Math.round((events - reportedEvents) / sinceMs)
    progress(`${howFar}, ${rate.toLocaleString('en-US')} events per second`)
    reportedMs = performance.now()
    reportedEvents = events
  }
}
