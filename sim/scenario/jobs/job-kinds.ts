import { mean, quantile } from '../../metrics/index.ts'
import type { Scheduled, WorkloadJob } from '../../workload/index.ts'
import type { Section } from '../scenario.ts'

/** The time limit up to which a job counts as short. Backfill favours such jobs. */
const SHORT_MS_MAX = 10_000

/** The kinds of job whose waits are reported. Each job is of one kind by size and of one by time limit. */
const KINDS: Readonly<Record<string, (job: WorkloadJob, nodesCount: number) => boolean>> = {
  oneCore: ({ cores }) => cores === 1,
  oneNode: ({ cores }, nodesCount) => cores > 1 && nodesCount === 1,
  smallGang: (_, nodesCount) => nodesCount > 1 && nodesCount <= 4,
  largeGang: (_, nodesCount) => nodesCount > 4,
  shortLimit: ({ limitMs = Infinity }) => limitMs <= SHORT_MS_MAX,
  longLimit: ({ limitMs = Infinity }) => limitMs > SHORT_MS_MAX,
}

/** Compares the grid's waiting times with EASY's for each kind of job that occurs, to show which kind starves. */
export function waitsByKind(
  grid: readonly Scheduled[],
  easy: readonly Scheduled[],
  nodesCountOf: (job: WorkloadJob) => number,
): Section {
  const rows = Object.entries(KINDS).flatMap(([kind, includes]) => {
    const waitsIn = (schedule: readonly Scheduled[]): number[] =>
      schedule.filter(({ job }) => includes(job, nodesCountOf(job))).map(({ readyMs, startMs }) => startMs - readyMs)
    const [waits, easyWaits] = [waitsIn(grid), waitsIn(easy)]
    if (waits.length === 0) return []
    const row = {
      jobs: waits.length,
      meanMs: mean(waits),
      p99Ms: quantile(waits, 0.99),
      easyMeanMs: mean(easyWaits),
      easyP99Ms: quantile(easyWaits, 0.99),
    }
    return [[kind, row] as const]
  })
  return Object.fromEntries(rows)
}
