import { SAMPLING_DEFAULTS } from '../../../overlay/sampling/index.ts'
import type { Stage } from '../scenario.ts'

/** A scenario's cycle lasts as long as a cycle of peer sampling. */
export const CYCLE_MS = SAMPLING_DEFAULTS.cycleMs

/** The steps per cycle. Gradual changes and interrupts are handled between steps. */
export const PIECE_COUNT = 20
/** The minimum real time between progress lines. */
export const TELL_MS = 2_000

export interface CyclesOptions {
  readonly count: number
  /** The label for progress lines. */
  readonly what: string
  readonly onStart?: (cycle: number) => void
  readonly onPiece?: () => void
  readonly onEnd?: (cycle: number) => void
}

/**
 * Runs `count` cycles, numbered from 1, and reports progress. Calls `onStart` before each cycle, `onStep` before each
 * step and `onEnd` after each cycle.
 */
export async function runCycles(stage: Stage, options: CyclesOptions): Promise<void> {
  const { count, what, onStart, onPiece, onEnd } = options
  const tell = tellerOf(stage)
  for (let cycle = 1; cycle <= count; cycle++) {
    onStart?.(cycle)
    for (let piece = 0; piece < PIECE_COUNT; piece++) {
      onPiece?.()
      await stage.simulation.run(CYCLE_MS / PIECE_COUNT)
      tell(`${what}: cycle ${cycle} of ${count}`)
    }
    onEnd?.(cycle)
  }
}

/** Returns a function that prints progress and the recent event rate, at most once per `PROGRESS_INTERVAL_MS`. */
export function tellerOf({ simulation, progress }: Stage): (howFar: string) => void {
  let toldMs = performance.now()
  let toldEvents = simulation.counts.events
  return (howFar) => {
    const sinceMs = performance.now() - toldMs
    if (sinceMs < TELL_MS) return
    const { events } = simulation.counts
    progress(`${howFar}, ${Math.round((events - toldEvents) / sinceMs)},000 events per second`)
    toldMs = performance.now()
    toldEvents = events
  }
}
