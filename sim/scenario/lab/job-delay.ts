// Compares each long job with the same job under nohup, started at the same moment on the same machine.
import type { Process } from '../../jobs/index.ts'
import { divide, quantile, sum } from '../../metrics/index.ts'
import type { Section } from '../scenario.ts'
import type { LongJob, Period } from './calendar.ts'
import type { Downtime } from './lab-grid.ts'

/** The target for the delay of a job whose machine stays up. */
const DELAY_MAX = 1.02

/** A process of a long job, with the downtimes of its machine in order. */
export interface Attempt {
  readonly process: Process
  readonly downtimes: readonly Downtime[]
}

export interface JobHistory {
  readonly job: LongJob
  readonly isDone: boolean
  readonly attempts: readonly Attempt[]
}

/** Measures the delays of the jobs on one machine, and the time for which any job was frozen. */
export function measureDelays(histories: readonly JobHistory[]): Section {
  const started = histories.filter(({ job, attempts }) => job.nodesCount === 1 && attempts.length > 0).map(compare)
  const done = started.filter(({ isDone }) => isDone)
  const steady = started.filter(({ isSteady }) => isSteady)
  const attempts = histories.flatMap((history) => history.attempts)
  const frozenMs = sum(attempts.flatMap((one) => one.process.frozen.map((period) => awakeMs(one, period))))
  const aliveMs = sum(attempts.map((one) => awakeMs(one, { fromMs: one.process.beganMs, untilMs: Infinity })))
  return {
    delay: summarize(done.map(({ delay }) => delay)),
    steadyDelay: summarize(steady.filter(({ isDone }) => isDone).map(({ delay }) => delay)),
    steadyJobs: steady.length,
    lateSteadyJobs: steady.filter(({ isDone, delay }) => !isDone || delay > DELAY_MAX).length,
    frozenMs: Math.round(frozenMs),
    frozenShare: divide(frozenMs, aliveMs),
    delays: started.map(({ isDone, delay }) => (isDone ? delay : null)),
  }
}

/**
 * Returns when a job ends under nohup. A suspend pauses it. After a shutdown, its user starts it again as soon as the
 * machine is back, from where it was if it can resume.
 */
export function nohupEndMs({ runMs, canResume }: LongJob, startMs: number, downtimes: readonly Downtime[]): number {
  let [atMs, leftMs] = [startMs, runMs]
  for (const { fromMs, untilMs, kind } of downtimes) {
    if (untilMs <= atMs) continue
    if (fromMs >= atMs + leftMs) break
    leftMs = kind === 'shutdown' && !canResume ? runMs : leftMs - Math.max(0, fromMs - atMs)
    atMs = untilMs
  }
  return atMs + leftMs
}

function compare({ job, isDone, attempts }: JobHistory): { isDone: boolean; isSteady: boolean; delay: number } {
  const [first] = attempts.toSorted((one, other) => one.process.beganMs - other.process.beganMs)
  const startMs = first!.process.beganMs
  const endMs = Math.max(...attempts.map(({ process }) => process.endedMs))
  const nohupMs = nohupEndMs(job, startMs, first!.downtimes)
  return { isDone, isSteady: nohupMs === startMs + job.runMs, delay: (endMs - startMs) / (nohupMs - startMs) }
}

/** Returns for how much of a period a process existed on a machine that was awake. */
function awakeMs({ process, downtimes }: Attempt, { fromMs, untilMs }: Period): number {
  const endMs = Math.min(untilMs, process.endedMs)
  const asleep = downtimes
    .filter(({ kind }) => kind === 'sleep')
    .map((sleep) => Math.max(0, Math.min(endMs, sleep.untilMs) - Math.max(fromMs, sleep.fromMs)))
  return endMs - fromMs - sum(asleep)
}

function summarize(delays: readonly number[]): Record<'p50' | 'max', number | null> {
  return delays.length > 0 ? { p50: quantile(delays, 0.5), max: quantile(delays, 1) } : { p50: null, max: null }
}
