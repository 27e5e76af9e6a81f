import { knownAttribute } from '../attributes/index.ts'
import type { AskedSet } from './popularity.ts'
import { bitsOf, bordersOf, type Statistics } from './statistics.ts'

/** An attribute that a grouping may have. */
export interface Candidate {
  readonly name: string
  /** The attribute's value to a query that constrains it, from 0 to 1. */
  readonly worth: number
  /** The preference when there are no queries; lower is better. */
  readonly order: number
}

export interface GroupingLimits {
  readonly groupingCount: number
  readonly attributesPerGrouping: number
}

/**
 * The default limits on groupings. Each grouping costs every node another cell. More attributes in one leave fewer
 * prefix bits for each.
 */
export const GROUPING_DEFAULTS: GroupingLimits = { groupingCount: 4, attributesPerGrouping: 4 }

/** The entropy below which an attribute is left out of groupings, because practically all nodes have the same value. */
const BITS_MIN = 0.05
/** The entropy above which an attribute is worth including in a grouping even if no query uses it. */
const BITS_FIT = 0.25
/**
 * The fraction of distinct values above which a string attribute counts as an identifier, which is not queried by
 * range.
 */
const NAME_LIKE_SHARE = 0.5

/** Returns the sampled attributes that are eligible for a grouping, best first. */
export function candidatesOf({ values, unsure }: Statistics): Candidate[] {
  const candidates: Candidate[] = []
  for (const [name, ascending] of values) {
    if (unsure.has(name)) continue
    const bits = bitsOf(ascending, bordersOf(ascending))
    if (bits < BITS_MIN) continue
    const texts = ascending.filter((value) => typeof value === 'string')
    const isNameLike = new Set(texts).size > Math.max(1, texts.length * NAME_LIKE_SHARE)
    const rank = isNameLike ? 3 : bits < BITS_FIT ? 2 : knownAttribute(name) === undefined ? 1 : 0
    candidates.push({ name, worth: Math.min(1, 0.5 + bits / 2) * (isNameLike ? 0.25 : 1), order: rank * 8 - bits })
  }
  return candidates.sort((one, other) => one.order - other.order || (one.name < other.name ? -1 : 1))
}

/**
 * A prior for queries, from the resources that JSDL (GFD.136, section 6.4) and GLUE list together. Its total weight is
 * less than one query.
 */
const EXPECTED: readonly AskedSet[] = [
  ['cores', 'memory', 'disk'],
  ['cores', 'memory', 'gpus'],
  ['cpuspeed', 'memory'],
  ['cpuspeed', 'arch'],
  ['cores', 'site'],
  ['arch', 'os', 'osversion'],
  ['gpus', 'gpumodel', 'gpumemory'],
  ['bandwidth', 'disk'],
].map((names) => ({ names, weight: 0.1 }))

/**
 * The minimum gain for adding an attribute to a grouping, as a fraction of the first attribute's gain. A weaker
 * attribute only dilutes the others.
 */
const GAIN_SHARE_MIN = 0.05

/**
 * Chooses groupings greedily. Each starts with the attribute most wanted by the queries that earlier groupings serve
 * worst, and adds those queried together with it. Other useful attributes go into new groupings before free slots, so
 * that they do not dilute the queried ones.
 */
export function designGroupings(
  candidates: readonly Candidate[],
  asked: readonly AskedSet[],
  limits: GroupingLimits,
): string[][] {
  const worths = new Map(candidates.map(({ name, worth }) => [name, worth]))
  const sets = [...asked, ...EXPECTED].map(({ names, weight }) => ({
    names: names.filter((n) => worths.has(n)),
    weight,
  }))
  const groupings: string[][] = []
  while (groupings.length < limits.groupingCount) {
    const open = sets.map(({ names, weight }) => ({
      names,
      weight: weight * (1 - servedShare({ names, weight }, groupings, worths, limits)),
    }))
    const grouping = growGrouping(candidates, open, limits.attributesPerGrouping)
    if (grouping.length === 0) break
    groupings.push(grouping)
  }
  fill(groupings, candidates, limits)
  return groupings
}

/** Returns one grouping's attributes, most wanted first, or none if all queries are served. */
function growGrouping(candidates: readonly Candidate[], open: readonly AskedSet[], countMax: number): string[] {
  const grouping: string[] = []
  let firstGain = 0
  while (grouping.length < countMax) {
    let best: { name: string; gain: number } | undefined
    for (const { name, worth } of candidates) {
      if (grouping.includes(name)) continue
      const gain = worth * open.reduce((sum, set) => sum + (set.names.includes(name) ? pull(set, grouping) : 0), 0)
      if (gain > (best?.gain ?? 0)) best = { name, gain }
    }
    if (best === undefined || best.gain < Math.max(GAIN_MIN, firstGain * GAIN_SHARE_MIN)) break
    if (grouping.length === 0) firstGain = best.gain
    grouping.push(best.name)
  }
  return grouping
}

/**
 * The smallest gain that counts when choosing an attribute. Anything less is rounding residue from fully served
 * queries.
 */
const GAIN_MIN = 1e-6

/** Returns a query's weight, scaled by the fraction of its attributes already in the grouping. */
function pull({ names, weight }: AskedSet, grouping: readonly string[]): number {
  if (grouping.length === 0) return weight
  return (weight * names.filter((name) => grouping.includes(name)).length) / names.length
}

function fill(groupings: string[][], candidates: readonly Candidate[], limits: GroupingLimits): void {
  const placed = new Set(groupings.flat())
  const left = candidates
    .filter(({ name, order }) => !placed.has(name) && order < FILLER_ORDER_MAX)
    .map(({ name }) => name)
  const further = Math.min(limits.groupingCount - groupings.length, left.length)
  const opened = Array.from({ length: further }, (): string[] => [])
  groupings.push(...opened)
  for (const name of left) {
    const [home] = (opened.some(hasFreeSlot) ? opened : groupings).filter(hasFreeSlot).sort(byLength)
    home?.push(name)
  }

  function hasFreeSlot(grouping: readonly string[]): boolean {
    return grouping.length < limits.attributesPerGrouping
  }
}

function byLength(one: readonly string[], other: readonly string[]): number {
  return one.length - other.length
}

/** Excludes low-entropy attributes and identifiers from filling free slots. */
const FILLER_ORDER_MAX = 8

/** Returns how well the best grouping serves a query, from 0 to 1, relative to an ideal grouping. */
export function servedShare(
  { names }: AskedSet,
  groupings: readonly (readonly string[])[],
  worths: ReadonlyMap<string, number>,
  { attributesPerGrouping }: GroupingLimits,
): number {
  const wanted = names.map((name) => worths.get(name) ?? 0).sort((one, other) => other - one)
  const most = sum(wanted.slice(0, attributesPerGrouping))
  if (most === 0) return 1
  const served = groupings.map((grouping) =>
    sum(grouping.map((name) => (names.includes(name) ? (worths.get(name) ?? 0) : 0))),
  )
  return Math.min(1, Math.max(0, ...served) / most)
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}
