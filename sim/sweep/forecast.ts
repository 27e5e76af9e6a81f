import { type Cost, roughText } from '../estimate/index.ts'
import { quantityText } from '../report/index.ts'
import { type Capacity, memoryFor } from './local.ts'
import type { Run } from './outcome.ts'

/** The estimated cost of a set of runs. Times leave out the `unknownCount` runs of modules. */
export interface Forecast extends Cost {
  readonly cpuMs: number
  readonly runMemoryBytes: number
  readonly parallelCount: number
  readonly unknownCount: number
}

export function forecastOf(runs: readonly Run[], { jobCount, memoryBytes }: Capacity, coreCount: number): Forecast {
  const times = runs.flatMap(({ point }) => point.cost?.timeMs ?? [])
  const cpuMs = times.reduce((sum, timeMs) => sum + timeMs, 0)
  const runMemoryBytes = Math.max(0, ...runs.map(({ point }) => memoryFor(point)))
  const parallelCount = Math.max(1, Math.min(jobCount, runs.length, Math.floor(memoryBytes / runMemoryBytes)))
  return {
    timeMs: Math.round(Math.max(cpuMs / Math.min(parallelCount, coreCount), ...times)),
    memoryBytes: parallelCount * runMemoryBytes,
    cpuMs,
    runMemoryBytes,
    parallelCount,
    unknownCount: runs.length - times.length,
  }
}

export function forecastText(forecast: Forecast, isOnGrid: boolean): string {
  const { timeMs, memoryBytes, cpuMs, runMemoryBytes, parallelCount, unknownCount } = forecast
  if (cpuMs === 0) return unknownCount > 0 ? 'no estimate: the cost of a module is not known' : 'nothing left to run'
  const cost = isOnGrid
    ? `${roughText(cpuMs, 'ms')} of CPU time, and up to ${roughText(runMemoryBytes, 'bytes')} of memory per run`
    : `${roughText(timeMs, 'ms')} and ${roughText(memoryBytes, 'bytes')} of memory, with ${quantityText(parallelCount, 'runs')} at a time`
  return `estimate: about ${cost}${unknownCount > 0 ? `, plus the time of ${quantityText(unknownCount, 'runs')} of modules` : ''}`
}
