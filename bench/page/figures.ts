import { benchmarkFigure } from './benchmark-figure.ts'
import { BENCHMARKS } from './benchmarks.ts'
import { comparison, reuse } from './comparisons.ts'
import { attackedSearches, detection, massFailure } from './failures.ts'
import type { Figure } from './figure.ts'
import { fullMembership } from './full-membership.ts'
import { lab } from './lab.ts'
import { queriesUnderChurn, queryCost } from './queries.ts'
import { survival } from './survival.ts'
import { traffic } from './traffic.ts'
import { uplinks } from './uplinks.ts'

/** These shrink with `--quick`. */
export const DISCOVERY_FIGURES: readonly Figure[] = [
  comparison,
  traffic,
  fullMembership,
  uplinks,
  queryCost,
  queriesUnderChurn,
  detection,
  massFailure,
  attackedSearches,
  reuse,
]

export const FIGURES: readonly Figure[] = [...BENCHMARKS.map(benchmarkFigure), lab, survival, ...DISCOVERY_FIGURES]
