import { readdirSync } from 'node:fs'
import { readProcessFile, type ProcessRow } from '../metering/index.ts'

/** A unit that wants to run is starved below this share of one core. At the lowest priority, it gets about 0.3%. */
const CORE_SHARE_MIN = 0.05
/** How long that must last. A shorter time reports sooner, but also reports every build that the owner runs. */
export const STARVED_AFTER_MS = 60_000

export interface CpuDemand {
  readonly atMs: number
  /** The CPU time of the unit's processes and their reaped children. */
  readonly cpuMs: number
  /** Returns whether any thread is ready to run. A unit that sleeps or waits for input is not starved. */
  readonly isRunnable: () => boolean
}

/** Follows one unit's CPU time to find out whether it is starved. */
export class StarvationMeter {
  #last: CpuDemand | undefined
  #sinceMs: number | undefined

  /** How long the unit has been starved, or undefined if it is not. */
  get starvedMs(): number | undefined {
    const starvedMs = this.#last && this.#sinceMs !== undefined ? this.#last.atMs - this.#sinceMs : 0
    return starvedMs >= STARVED_AFTER_MS ? starvedMs : undefined
  }

  note(demand: CpuDemand): void {
    const last = this.#last ?? demand
    this.#last = demand
    const isDeprived = demand.cpuMs - last.cpuMs < CORE_SHARE_MIN * (demand.atMs - last.atMs) && demand.isRunnable()
    this.#sinceMs = isDeprived ? (this.#sinceMs ?? last.atMs) : undefined
  }
}

export function cpuDemandOf(processes: readonly ProcessRow[], atMs: number): CpuDemand {
  const times = processes.flatMap(({ own, ofChildren }) => [own, ofChildren])
  return {
    atMs,
    cpuMs: times.reduce((sum, { userMs, systemMs }) => sum + userMs + systemMs, 0),
    isRunnable: () => processes.some(({ state }) => state === 'R') || processes.some(hasRunnableThread),
  }
}

function hasRunnableThread({ pid }: ProcessRow): boolean {
  try {
    const isRunnable = (thread: string): boolean =>
      /\) R [^)]*$/.test(readProcessFile(pid, `task/${thread}/stat`) ?? '')
    return readdirSync(`/proc/${pid}/task`).some(isRunnable)
  } catch {
    // The process has ended.
    return false
  }
}
