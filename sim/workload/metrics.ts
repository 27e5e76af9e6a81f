import { mean, quantile } from '../metrics/index.ts'
import type { Scheduled } from './central.ts'

/** Quality metrics of a schedule. */
export interface ScheduleMetrics {
  readonly jobs: number
  /** The time from becoming ready to starting. */
  readonly waitMs: { readonly mean: number; readonly p50: number; readonly p99: number }
  /** The jobs' bounded slowdown (see `boundedSlowdown`). */
  readonly slowdown: { readonly mean: number; readonly p50: number; readonly p99: number }
  /** The share of cores that are busy, from the first arrival to the last completion. */
  readonly utilisation: number
  readonly makespanMs: number
  /** Jain's index of the users' mean slowdowns: 1 if all are equal, and 1/n if one user bears all of it. */
  readonly fairness: number
}

/** The minimum run time used for slowdowns, so that tiny jobs do not dominate the mean. */
const SLOWDOWN_BOUND_MS = 10_000

export function measureSchedule(scheduled: readonly Scheduled[], cores: number): ScheduleMetrics {
  const waits = scheduled.map(({ readyMs, startMs }) => startMs - readyMs)
  const slowdowns = scheduled.map(boundedSlowdown)
  const firstMs = scheduled.reduce((least, { readyMs }) => Math.min(least, readyMs), Infinity)
  const lastMs = scheduled.reduce((most, { endMs }) => Math.max(most, endMs), 0)
  const makespanMs = scheduled.length === 0 ? 0 : lastMs - firstMs
  const workMs = scheduled.reduce((sum, { job, startMs, endMs }) => sum + job.cores * (endMs - startMs), 0)
  return {
    jobs: scheduled.length,
    waitMs: spread(waits),
    slowdown: spread(slowdowns),
    utilisation: makespanMs === 0 ? 0 : workMs / (cores * makespanMs),
    makespanMs,
    fairness: jain(meansByUser(scheduled, slowdowns)),
  }
}

/**
 * Returns response time divided by run time, with run times raised to `SLOWDOWN_BOUND_MS`. The result is at least 1
 * (Feitelson et al., JSSPP 1997).
 */
export function boundedSlowdown({ readyMs, startMs, endMs }: Scheduled): number {
  return Math.max(1, (endMs - readyMs) / Math.max(endMs - startMs, SLOWDOWN_BOUND_MS))
}

/**
 * Returns Jain's fairness index, or 1 for no values (Jain, Chiu and Hawe, "A quantitative measure of fairness and
 * discrimination", DEC-TR-301, 1984).
 */
export function jain(values: readonly number[]): number {
  const squares = values.reduce((sum, value) => sum + value * value, 0)
  const sum = values.reduce((total, value) => total + value, 0)
  return squares === 0 ? 1 : (sum * sum) / (values.length * squares)
}

function meansByUser(scheduled: readonly Scheduled[], slowdowns: readonly number[]): number[] {
  const byUser = new Map<number, number[]>()
  for (const [index, { job }] of scheduled.entries()) {
    const own = byUser.get(job.user) ?? []
    own.push(slowdowns[index]!)
    byUser.set(job.user, own)
  }
  return Array.from(byUser.values(), mean)
}

function spread(values: readonly number[]): { mean: number; p50: number; p99: number } {
  return { mean: mean(values), p50: quantile(values, 0.5), p99: quantile(values, 0.99) }
}
