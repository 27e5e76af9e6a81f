import type { Descriptor } from '../descriptor/index.ts'
import type { Box } from './boxes.ts'
import { groupingKeys, KEY_BITS } from './keys.ts'
import type { Layout } from './layout.ts'
import { regionsOf, type Regions } from './regions.ts'

export interface GroupingChoice {
  readonly groupingIndex: number
  readonly regions: Regions
  /** Share of all cells of the grouping that the query is expected to touch. */
  readonly share: number
}

export interface ChoiceOptions {
  /** The local cell depth in each grouping, which suggests about 2^depth cells. */
  readonly depths: readonly number[]
  /**
   * A uniform sample of nodes. Attributes such as cores and memory are correlated, so much of a grouping is empty and a
   * sample predicts better than the ranks.
   */
  readonly sampled?: readonly Descriptor[]
}

/**
 * The smallest node sample from which a query's overlap is estimated. A smaller one is less reliable than the layout's
 * quantiles alone.
 */
const SAMPLED_COUNT_MIN = 32

/**
 * Returns a layout's groupings, sorted by how little of them the query overlaps. Other cells may be deeper than the
 * local one, so the overlap at full depth breaks ties.
 */
export function rankGroupings(layout: Layout, boxes: readonly Box[], options: ChoiceOptions): GroupingChoice[] {
  return layout.groupings
    .map((_, groupingIndex) => {
      const regions = regionsOf(layout, groupingIndex, boxes)
      return { groupingIndex, regions, share: shareOf(layout, groupingIndex, regions, options) }
    })
    .sort((one, other) => one.share - other.share || keyCountOf(one) - keyCountOf(other))
}

function keyCountOf({ regions }: GroupingChoice): number {
  return regions.cellCount(KEY_BITS)
}

/**
 * Estimates the overlap from the sample, assuming equal cell sizes. The ranks break ties and replace a small sample.
 */
function shareOf(
  layout: Layout,
  groupingIndex: number,
  regions: Regions,
  { depths, sampled = [] }: ChoiceOptions,
): number {
  const depth = depths[groupingIndex] ?? 0
  const ofRanks = regions.cellCount(depth) / 2 ** depth
  if (sampled.length < SAMPLED_COUNT_MIN) return ofRanks
  const touched = sampled.filter(
    (descriptor) => regions.overlaps(groupingKeys(layout, descriptor)[groupingIndex]!, depth) !== 'none',
  )
  return (touched.length + ofRanks) / (sampled.length + 1)
}
