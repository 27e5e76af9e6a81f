import type { Descriptor } from '../descriptor/index.ts'
import { RANK_COUNT, type RankRange, type RankTable } from './borders.ts'
import {
  candidatesOf,
  designGroupings,
  GROUPING_DEFAULTS,
  servedShare,
  type GroupingLimits,
} from './grouping-design.ts'
import { coordinatesOf } from './keys.ts'
import { indexLayout } from './layout-index.ts'
import type { Layout } from './layout.ts'
import type { Popularity } from './popularity.ts'
import type { Sample } from './sample.ts'
import { statisticsOf, unsureIn } from './statistics.ts'

/**
 * The probability of detecting drift in an unchanged grid, per sample and over all attributes. It is low enough for
 * years of sampling.
 */
const FALSE_ALARM_SHARE = 1e-12
/** The accepted probability that a layout's own sample, which is drawn once, is unrepresentative. */
const BAD_LAYOUT_SHARE = 1e-6

/** The default minimum sample size. A layout that claims a smaller sample is treated as having this size. */
const SAMPLE_COUNT_MIN = 64
const ASKED_WEIGHT_MIN = 8

/**
 * Returns how far a sample differs from a layout beyond sampling error, in [0, 1). It is the largest Kolmogorov-Smirnov
 * statistic over the attributes, minus the error bounds of both samples (Dvoretzky-Kiefer-Wolfowitz, with Massart's
 * constant).
 */
export function driftOf(layout: Layout, sample: Sample): number {
  const { tables } = indexLayout(layout)
  const coordinates = sample.descriptors().map((descriptor) => coordinatesOf(layout, descriptor))
  if (coordinates.length === 0 || tables.length === 0) return 0
  const greatest = tables.map((table, index) =>
    deviationOf(
      table,
      coordinates.map(({ ranges }) => ranges[index]!),
    ),
  )
  const samplingError =
    samplingErrorOf(coordinates.length, FALSE_ALARM_SHARE / tables.length) +
    samplingErrorOf(Math.max(layout.sampleCount, SAMPLE_COUNT_MIN), BAD_LAYOUT_SHARE / tables.length)
  return Math.max(0, Math.max(...greatest) - samplingError)
}

/** Returns the sampling error that is exceeded only with the given probability. */
function samplingErrorOf(count: number, probability: number): number {
  return Math.sqrt(Math.log(2 / probability) / (2 * count))
}

/**
 * Returns an attribute's largest deviation. For a value covering borders i to j, a fraction (i - 1)/64 to i/64 of nodes
 * should be below it, and j/64 to (j + 1)/64 at or below it. The second check applies only if it covers several ranks.
 */
function deviationOf(table: RankTable, ranges: readonly RankRange[]): number {
  const lasts = new Uint16Array(RANK_COUNT)
  const between = new Uint16Array(RANK_COUNT)
  for (const { first, last } of ranges) {
    lasts[last]!++
    if (first === last) between[last]!++
  }
  let greatest = 0
  let at = 0
  let count = 0
  const countUntil = (rank: number): number => {
    while (at < rank) count += lasts[at++]!
    return count
  }
  for (const { first, last } of table.spread) {
    const below = countUntil(first) / ranges.length
    greatest = Math.max(greatest, outside(below, (first - 1) / RANK_COUNT, first / RANK_COUNT))
    if (first === last) continue
    const upTo = (countUntil(last + 1) - between[last]!) / ranges.length
    greatest = Math.max(greatest, outside(upTo, last / RANK_COUNT, (last + 1) / RANK_COUNT))
  }
  return greatest
}

function outside(share: number, min: number, max: number): number {
  return Math.max(0, min - share, share - max)
}

/** The improvement in query coverage, from 0 to 1, that justifies moving all nodes to new cells. */
const SERVED_GAIN_MIN = 0.25

/**
 * Returns whether a new layout is needed: the machines have drifted, an attribute has become ambiguous, or new
 * groupings would serve queries clearly better. Sampling error alone does not trigger it, nor does the sample from
 * which the layout was just built.
 *
 * `depth` is the number of key bits that select a cell. A grouping's attributes take turns in the key, so only the
 * first `depth` of them narrow a search.
 */
export function isWorthMoving(
  layout: Layout,
  sample: Sample,
  popularity: Popularity,
  limits: GroupingLimits & { readonly sampleCountMin?: number } = GROUPING_DEFAULTS,
  depth: number = Infinity,
): boolean {
  const descriptors = sample.descriptors()
  if (descriptors.length < (limits.sampleCountMin ?? SAMPLE_COUNT_MIN)) return false
  const unsure = unsureIn(descriptors)
  if (layout.groupings.flat().some((name) => unsure.has(name))) return true
  return driftOf(layout, sample) > 0 || wouldServeBetter(layout, descriptors, popularity, limits, depth)
}

function wouldServeBetter(
  layout: Layout,
  descriptors: readonly Descriptor[],
  popularity: Popularity,
  limits: GroupingLimits,
  depth: number,
): boolean {
  const asked = popularity.summary()
  const weight = asked.reduce((sum, set) => sum + set.weight, 0)
  if (weight < ASKED_WEIGHT_MIN && layout.groupings.length > 0) return false
  const statistics = statisticsOf(descriptors)
  const unsure = new Set([...statistics.unsure, ...layout.unsure])
  const candidates = candidatesOf({ ...statistics, unsure })
  if (layout.groupings.length === 0) return candidates.length > 0
  const worths = new Map(candidates.map(({ name, worth }) => [name, worth]))
  const served = (groupings: readonly (readonly string[])[]): number => {
    const effective = groupings.map((names) => names.slice(0, depth))
    return asked.reduce((sum, set) => sum + (set.weight / weight) * servedShare(set, effective, worths, limits), 0)
  }
  return served(designGroupings(candidates, asked, limits)) - served(layout.groupings) >= SERVED_GAIN_MIN
}
