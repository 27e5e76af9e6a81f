import type { WorkloadJob } from './workload.ts'

export interface Fit {
  /** The time from the first submission to the last. */
  readonly durationMs: number
  /** The total number of cores. */
  readonly cores: number
  /** Wider jobs are narrowed to this many cores. */
  readonly coresMax: number
  /** The offered load: the share of the cores that the jobs would keep busy in the long run. */
  readonly load: number
}

/**
 * Rescales a workload, for example to replay weeks of a log in minutes. One factor scales arrival times, and another
 * scales run times and limits. Run times are capped at a quarter of the duration, so that no single job dominates.
 */
export function fitWorkload(jobs: readonly WorkloadJob[], { durationMs, cores, coresMax, load }: Fit): WorkloadJob[] {
  const spanMs = Math.max(1, (jobs.at(-1)?.submitMs ?? 0) - (jobs[0]?.submitMs ?? 0))
  const pace = durationMs / spanMs
  const longestMs = durationMs / 4
  const narrow = jobs.map((job) => ({ ...job, cores: Math.min(job.cores, coresMax), runMs: Math.max(1, job.runMs) }))
  const loadOf = (length: number): number =>
    narrow.reduce((sum, job) => sum + job.cores * Math.min(job.runMs * length, longestMs), 0) / (cores * durationMs)
  // At this factor even the shortest job hits the cap. A small workload may still fall short of the load.
  const lengthMax = longestMs / Math.min(...narrow.map(({ runMs }) => runMs))
  const length = factorFor((factor) => loadOf(factor) >= load, lengthMax)
  return narrow.map((job) => ({
    ...job,
    submitMs: job.submitMs * pace,
    runMs: Math.max(1, Math.round(Math.min(job.runMs * length, longestMs))),
    ...(job.limitMs !== undefined && { limitMs: Math.max(LIMIT_MS_MIN, Math.ceil(job.limitMs * length)) }),
    thinkMs: job.thinkMs * pace,
  }))
}

/** The shortest time limit that a user would set. */
const LIMIT_MS_MIN = 1_000

/** Bisects for the smallest sufficient factor. Returns `factorMax` if none suffices. */
function factorFor(isEnough: (factor: number) => boolean, factorMax: number): number {
  let [low, high] = [0, factorMax]
  for (let step = 0; step < HALVINGS; step++) {
    const middle = (low + high) / 2
    if (isEnough(middle)) high = middle
    else low = middle
  }
  return high
}

const HALVINGS = 50
