import { drawsFor, weighted } from '../population/index.ts'
import type { WorkloadJob } from './workload.ts'

/**
 * Generates jobs with the main features of cluster logs (Lublin and Feitelson, JPDC 63(11), 2003; Feitelson, "Workload
 * Modeling for Computer Systems Performance Evaluation", 2015). A quarter are serial, and most others use a power of
 * two cores. Run times span four orders of magnitude, limits are overestimated several times, and a few users submit
 * most jobs. Arrivals are a Poisson process with no daily cycle.
 */
export function syntheticWorkload(count: number, seed: number): WorkloadJob[] {
  let submitMs = 0
  return Array.from({ length: count }, (_, index) => {
    const rng = drawsFor(seed, 'job', index)
    submitMs += -MEAN_GAP_MS * Math.log(1 - rng.real())
    const runMs = RUN_MS_MIN * (RUN_MS_MAX / RUN_MS_MIN) ** rng.real()
    return {
      id: index + 1,
      submitMs,
      cores: weighted(CORES, rng.real()),
      runMs,
      limitMs: runMs * (1 + (OVERESTIMATE_MAX - 1) * rng.real()),
      memoryBytes: 0,
      user: weighted(USERS, rng.real()),
      after: [],
      thinkMs: 0,
    }
  })
}

const MEAN_GAP_MS = 60_000
const RUN_MS_MIN = 5_000
const RUN_MS_MAX = 50_000_000
const OVERESTIMATE_MAX = 5

/** Core counts with their weights. */
const CORES = [
  [1, 25],
  [2, 12],
  [3, 3],
  [4, 16],
  [6, 3],
  [8, 16],
  [12, 2],
  [16, 13],
  [32, 10],
] as const
const USERS = Array.from({ length: 20 }, (_, index) => [index, 1 / (index + 1)] as const)
