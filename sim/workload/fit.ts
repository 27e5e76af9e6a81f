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
  /** The log that the jobs come from, unless they are generated. */
  readonly file?: string | undefined
}

/**
 * Rescales a workload, for example to replay weeks of a log in minutes. One factor scales arrival times, and another
 * scales run times and limits. Run times are capped at a quarter of the duration, so that no single job dominates.
 *
 * If there are too few jobs for the load, a log keeps the ratios of its run times, and generated jobs all run to the cap.
 */
export function fitWorkload(jobs: readonly WorkloadJob[], fit: Fit): WorkloadJob[] {
  const { pace, length, longestMs } = scaleOf(jobs, fit)
  return jobs.map((job) => ({
    ...job,
    cores: Math.min(job.cores, fit.coresMax),
    submitMs: job.submitMs * pace,
    runMs: Math.max(1, Math.round(Math.min(runMsOf(job) * length, longestMs))),
    ...(job.limitMs !== undefined && { limitMs: Math.max(LIMIT_MS_MIN, Math.ceil(job.limitMs * length)) }),
    thinkMs: job.thinkMs * pace,
  }))
}

/** Describes what `fitWorkload` changes in a log, and any workload's failure to reach the load. */
export function fitWarnings(jobs: readonly WorkloadJob[], fit: Fit): string[] {
  const { file, coresMax } = fit
  const { pace, length, longestMs, shortLoad } = scaleOf(jobs, fit)
  const shortfall =
    shortLoad === undefined
      ? []
      : [`Demand is only ${rounded(shortLoad)} times capacity, not ${fit.load}. Use more jobs or fewer --nodes.`]
  if (file === undefined) return shortfall
  const report = (isChanged: (job: WorkloadJob) => boolean, change: string): string[] => {
    const count = jobs.filter(isChanged).length
    return count === 0 ? [] : [`${file}: ${count} of ${jobs.length} jobs ${change}.`]
  }
  return [
    `${file}: to fit the run, submit times were multiplied by ${rounded(pace)}, and run times and limits by ${rounded(length)}.`,
    ...shortfall,
    ...report(
      (job) => Math.round(runMsOf(job) * length) > Math.round(longestMs),
      `were then cut to ${longestMs / 1_000} s, a quarter of the run`,
    ),
    ...report((job) => job.runMs * length < 1, 'were then lengthened to 1 ms'),
    ...report(({ limitMs = Infinity }) => limitMs * length < LIMIT_MS_MIN, 'had their limit raised to 1 s'),
    ...report(({ cores }) => cores > coresMax, `were narrowed to ${coresMax} cores, the most that a job gets here`),
  ]
}

interface Scale {
  /** The factor for submit times. */
  readonly pace: number
  /** The factor for run times and limits. */
  readonly length: number
  readonly longestMs: number
  /** The load that results, if the one asked for is out of reach. */
  readonly shortLoad?: number
}

function scaleOf(jobs: readonly WorkloadJob[], { durationMs, cores, coresMax, load, file }: Fit): Scale {
  const spanMs = Math.max(1, (jobs.at(-1)?.submitMs ?? 0) - (jobs[0]?.submitMs ?? 0))
  const pace = durationMs / spanMs
  const longestMs = durationMs / 4
  const loadOf = (length: number): number =>
    jobs.reduce((sum, job) => sum + Math.min(job.cores, coresMax) * Math.min(runMsOf(job) * length, longestMs), 0) /
    (cores * durationMs)
  // At this factor even the shortest job hits the cap.
  const lengthMax = longestMs / Math.min(...jobs.map(runMsOf))
  if (loadOf(lengthMax) >= load)
    return { pace, longestMs, length: factorFor((factor) => loadOf(factor) >= load, lengthMax) }
  const length = file === undefined ? lengthMax : longestMs / Math.max(...jobs.map(runMsOf))
  return { pace, longestMs, length, shortLoad: loadOf(length) }
}

function runMsOf({ runMs }: WorkloadJob): number {
  return Math.max(1, runMs)
}

function rounded(value: number): number {
  return Number(value.toPrecision(3))
}

/** The shortest time limit that a user would set. */
const LIMIT_MS_MIN = 1_000

/** Bisects for the smallest sufficient factor. */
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
