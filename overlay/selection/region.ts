import { prefixMatches, type Regions } from '../layout/index.ts'
import { SLOT_BITS, SLOT_COUNT } from './contacts.ts'
import { DEPTH_MAX, slotOf } from './grouping.ts'
import type { Region } from './question.ts'

/** Whether a key lies in the region. */
export function isInRegion(key: number, region: Region): boolean {
  return prefixMatches(key, region.key, region.depth) && ((region.skip >>> partOf(key, region.depth)) & 1) === 0
}

/** Returns which of a region's eight parts contains a key. */
function partOf(key: number, depth: number): number {
  return slotOf(key, depth - 1)
}

/** Returns a mask of a prefix's parts that are outside the region or cannot contain a match. */
export function skipped(key: number, depth: number, region: Region, regions: Regions): number {
  let skip = 0
  for (let part = 0; part < SLOT_COUNT; part++) {
    const within = keyOfPart(key, depth, part)
    const partDepth = Math.min(depth + SLOT_BITS, DEPTH_MAX)
    if (!isInRegion(within, region) || regions.overlaps(within, partDepth) === 'none') skip |= 1 << part
  }
  return skip
}

/** Returns `key` with the slot bits after its first `depth` bits set to `part`. */
export function keyOfPart(key: number, depth: number, part: number): number {
  const shift = DEPTH_MAX - depth - SLOT_BITS
  if (shift < 0) return key
  return (key & ~((SLOT_COUNT - 1) << shift)) | (part << shift)
}

/** The `skip` mask that excludes an entire region. */
export const ALL_PARTS = (1 << SLOT_COUNT) - 1
