import { DESCRIPTOR_LIFE_MS, type Descriptor } from '../descriptor/index.ts'
import { sample, shuffle, type Runtime } from '../env/index.ts'
import {
  commonPrefix,
  EMPTY_LAYOUT,
  prefixMatches,
  regionsOf,
  type Layout,
  type Plan,
  type Regions,
} from '../placement/index.ts'
import { SLOT_BITS, SLOT_COUNT, SLOT_SIZE, type Slots } from './contacts.ts'
import type { Density } from './density.ts'
import { DEPTH_MAX, slotOf, type Grouping } from './grouping.ts'
import { REFERRAL_COUNT_MAX, type Referral, type Region } from './question.ts'
import { ALL_PARTS, isInRegion, keyOfPart, skipped } from './region.ts'

/** What one node can say of a region, of its own knowledge. */
export interface LocalAnswer {
  /** Members of its cell in the region that the query may match. */
  readonly matches: readonly Descriptor[]
  /** Members of its cell in the region. */
  readonly memberCount: number
  /** Who is to be asked for the rest of it. */
  readonly referrals: readonly Referral[]
}

/** What is asked of a region, and what helps to say who is to be asked for the rest. */
export interface LocalQuery {
  readonly plan: Plan
  readonly regions: Regions
  readonly density: Density
  /** Of all cells that the node is in: it hears of their deaths, as it does not of those of contacts. */
  readonly members: () => readonly Descriptor[]
}

/** The whole space. */
export const EVERYWHERE: Omit<Region, 'key'> = { depth: 0, skip: 0 }

/** The regions that a plan touches in one grouping; `undefined` is the home grouping. */
export function touchedRegions(layout: Layout | undefined, grouping: number, plan: Plan): Regions {
  return regionsOf(layout ?? EMPTY_LAYOUT, layout === undefined ? undefined : grouping - 1, plan.boxes)
}

/**
 * Answers for a region of a grouping: from the cell as far as it lies in the region, and by naming contacts for the rest. A contact in a
 * slot answers for that part; parts that the query touches and nobody here is known in fall to one of the others at the same
 * level, who is nearer to them.
 */
export function answerLocally(grouping: Grouping, region: Region, query: LocalQuery, runtime: Runtime): LocalAnswer {
  const { ownKey, wholeDepth: depth } = grouping
  const shared = commonPrefix(ownKey, region.key)
  if (shared < Math.min(region.depth, depth)) {
    // Who is next to a region of several cells knows somebody in each.
    const parts = region.depth === shared + 1 ? referralsAt(shared, grouping, region, query, runtime) : []
    if (parts.length > 1) return { matches: [], memberCount: 0, referrals: parts }
    // The young are not passed over here: the elders have been tried, or the asker would be inside.
    const contacts = elderFirst(nearerTo(region, grouping, query, runtime).slice(0, SLOT_SIZE), runtime)
    return { matches: [], memberCount: 0, referrals: contacts.length > 0 ? [{ ...region, contacts }] : [] }
  }
  const matches: Descriptor[] = []
  let memberCount = 0
  for (const member of grouping.cell.descriptors()) {
    const key = grouping.keyOf(member)
    if (!isInRegion(key, region) || !prefixMatches(key, ownKey, depth)) continue
    memberCount++
    if (query.plan.admits(member, runtime)) matches.push(member)
  }
  const referrals: Referral[] = []
  for (let level = region.depth; level < depth && referrals.length < REFERRAL_COUNT_MAX - SLOT_COUNT; level++)
    referrals.push(...referralsAt(level, grouping, region, query, runtime))
  return { matches, memberCount, referrals }
}

/**
 * The likeliest to live first. Neighbours have much the same contacts, dead ones too, and who asks one after another must not hear of the same
 * from each. So a member of another cell leads, where there is one within the region; then the contact heard of last, then the others by chance.
 */
function nearerTo({ key, depth }: Region, grouping: Grouping, query: LocalQuery, { rng }: Runtime): Descriptor[] {
  const level = commonPrefix(key, grouping.ownKey)
  const isWithin = (one: Descriptor): boolean => prefixMatches(grouping.keyOf(one), key, depth)
  const member = sample(query.members().filter(isWithin), 1, rng)
  const within = knownAt(level, grouping).filter(isWithin)
  const nearer = level < grouping.depth ? grouping.nearer(key, 2 * SLOT_SIZE, rng) : membersAt(level, grouping)
  return [...new Set([...member, ...within.slice(0, 1), ...shuffle(within, rng), ...nearer])]
}

/** Whom a node knows at one level, or in some slots of it. In a half that its cell took in and does not know yet members are asked as contacts are. */
function knownAt(level: number, grouping: Grouping, slots?: Slots): readonly Descriptor[] {
  if (level < grouping.depth) return grouping.contacts.lastHeardFirst(level, slots)
  const { first = 0, slotCount = SLOT_COUNT } = slots ?? {}
  return membersAt(level, grouping).filter((one) => {
    const slot = slotOf(grouping.keyOf(one), level)
    return slot >= first && slot < first + slotCount
  })
}

function membersAt(level: number, { cell, keyOf, ownKey }: Grouping): readonly Descriptor[] {
  return cell.descriptors().filter((one) => commonPrefix(keyOf(one), ownKey) === level)
}

/**
 * Whom to ask at one level. What one cell is likely to hold is one part of the region: asking for each slot would be to ask the same
 * cell again and again.
 */
function referralsAt(
  level: number,
  grouping: Grouping,
  region: Region,
  { regions, density }: LocalQuery,
  runtime: Runtime,
): Referral[] {
  const sibling = grouping.ownKey ^ (1 << (DEPTH_MAX - 1 - level))
  const referrals: Referral[] = []
  let asked = 0
  let unknown = 0
  // A sample says little of so small a part of the grid: cells near this node's own are taken to be as fine as that.
  const nearDepth = grouping.depth <= level + 1 + SLOT_BITS ? grouping.depth : 0
  const exceedsCell: ExceedsCell = (key, depth) => depth < nearDepth || density.exceedsCell(key, depth)
  for (const { first, depth } of partsOf(sibling, level + 1, exceedsCell)) {
    const key = keyOfPart(sibling, level + 1, first)
    const skip = skipped(key, depth, region, regions)
    if (skip === ALL_PARTS) continue
    const slotCount = SLOT_COUNT >>> (depth - level - 1)
    const slots = ((1 << slotCount) - 1) << first
    const contacts = elderFirst(knownAt(level, grouping, { first, slotCount }), runtime).slice(0, SLOT_SIZE)
    if (contacts.length === 0) unknown |= slots
    else {
      if (referrals.length === 0) asked = slots
      referrals.push({ key, depth, skip, contacts })
    }
  }
  if (unknown === 0) return referrals
  const skip = skipped(sibling, level + 1, region, regions) | (ALL_PARTS & ~(unknown | asked))
  const contacts =
    referrals[0]?.contacts ?? elderFirst(nearestTo(unknown, level, grouping), runtime).slice(0, SLOT_SIZE)
  if (contacts.length === 0) return referrals
  return [{ key: sibling, depth: level + 1, skip, contacts }, ...referrals.slice(1)]
}

/** Those known in the narrowest run of slots that has one of these (a bit for each) and anybody: they have contacts of their own there. */
function nearestTo(slots: number, level: number, grouping: Grouping): readonly Descriptor[] {
  for (let slotCount = 2; slotCount <= SLOT_COUNT; slotCount *= 2)
    for (let first = 0; first < SLOT_COUNT; first += slotCount) {
      if ((slots & (((1 << slotCount) - 1) << first)) === 0) continue
      const known = knownAt(level, grouping, { first, slotCount })
      if (known.length > 0) return known
    }
  return []
}

/** The slots from `first` on whose keys share `depth` bits. */
interface Part {
  readonly first: number
  readonly depth: number
}

type ExceedsCell = Density['exceedsCell']

/** The slots behind a prefix, halved as long as they are likely to be more than one cell. */
function partsOf(key: number, depth: number, exceedsCell: ExceedsCell): Part[] {
  const cut = (first: number, bits: number): Part[] => {
    const part = { first, depth: depth + bits }
    if (bits === SLOT_BITS || part.depth >= DEPTH_MAX || !exceedsCell(keyOfPart(key, depth, first), part.depth))
      return [part]
    return [...cut(first, bits + 1), ...cut(first + (SLOT_COUNT >>> (bits + 1)), bits + 1)]
  }
  return cut(0, 0)
}

/**
 * In the same order, but for those who came or changed a moment ago: they are heard of last and would be asked first, but are still finding
 * out who is in their cells. They come last, the youngest at the end.
 */
export function elderFirst(contacts: readonly Descriptor[], runtime: Runtime): Descriptor[] {
  return contacts.toSorted((one, other) => readinessOf(other, runtime) - readinessOf(one, runtime))
}

/** How far a node is taken to have got in learning its cells: 0 at the moment of its word, 1 at most; below 0 where its clock is ahead. */
export function readinessOf({ expiresMs }: Descriptor, { wallMs }: Runtime): number {
  return Math.min(1, (wallMs - expiresMs + DESCRIPTOR_LIFE_MS) / NEWCOMER_MS)
}

/** How long a node is taken to need until it answers for its cells. */
const NEWCOMER_MS = 30_000
