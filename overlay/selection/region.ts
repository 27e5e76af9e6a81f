import { prefixMatches, type Regions } from '../placement/index.ts'
import { SLOT_BITS, SLOT_COUNT } from './contacts.ts'
import { DEPTH_MAX, slotOf } from './grouping.ts'
import type { Region } from './question.ts'

/** Whether a key lies in the region. */
export function isInRegion(key: number, region: Region): boolean {
  return prefixMatches(key, region.key, region.depth) && ((region.skip >>> partOf(key, region.depth)) & 1) === 0
}

/** Which of its eight parts a key lies in that lies in the region. */
function partOf(key: number, depth: number): number {
  return slotOf(key, depth - 1)
}

/** Which of the eight parts of a prefix nobody asks for, or no match can be in. */
export function skipped(key: number, depth: number, region: Region, regions: Regions): number {
  let skip = 0
  for (let part = 0; part < SLOT_COUNT; part++) {
    const within = keyOfPart(key, depth, part)
    const partDepth = Math.min(depth + SLOT_BITS, DEPTH_MAX)
    if (!isInRegion(within, region) || regions.overlaps(within, partDepth) === 'none') skip |= 1 << part
  }
  return skip
}

/** A key with this prefix, and the part's bits after it. */
export function keyOfPart(key: number, depth: number, part: number): number {
  const shift = DEPTH_MAX - depth - SLOT_BITS
  if (shift < 0) return key
  return (key & ~((SLOT_COUNT - 1) << shift)) | (part << shift)
}

/** The `skip` of a region of which nothing is asked for. */
export const ALL_PARTS = (1 << SLOT_COUNT) - 1
