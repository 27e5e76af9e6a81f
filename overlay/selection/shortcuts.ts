import type { Descriptor } from '../descriptor/index.ts'
import { commonPrefix, prefixMatches, type Regions } from '../layout/index.ts'
import type { Density } from './density.ts'
import { DEPTH_MAX } from './grouping.ts'
import type { Referral, Region } from './question.ts'
import { ALL_PARTS, skipped } from './region.ts'

/** A referral, minus the subregions assigned to other contacts. */
export interface Assignment extends Referral {
  readonly except: readonly Region[]
}

export interface ShortcutsDependencies {
  readonly keyOf: (descriptor: Descriptor) => number
  readonly regions: Regions
  readonly density: Density
  /** Returns false for nodes that have already failed in this search. */
  readonly isAble: (descriptor: Descriptor) => boolean
}

/**
 * Skips routing hops. A contact resolves four bits per hop, and cells can be 20 bits deep where machines are similar.
 * However, a node holds about 1,800 descriptors for its other groupings, and each has a key in this grouping too. Among
 * 100,000 nodes it thus knows a member of most cells and can ask it directly. Regions without a known member are
 * assigned to the closest known node.
 */
export class Shortcuts {
  readonly #dependencies: ShortcutsDependencies
  readonly #known: readonly Placed[]

  /** Within a cell, nodes are asked in the order of `known`. */
  constructor(dependencies: ShortcutsDependencies, known: readonly Descriptor[]) {
    this.#dependencies = dependencies
    this.#known = this.#placed(known)
  }

  /** Splits a region into cell-sized parts with known members. The parts cover the query's overlap exactly once. */
  divide(whole: Assignment): Assignment[] {
    if (isExcepted(whole, whole.except)) return []
    const known = inside(whole, [...this.#known, ...this.#placed(whole.contacts)])
    const able = known.filter(({ descriptor }) => this.#dependencies.isAble(descriptor))
    return this.#cut(whole, able, whole, undefined)
  }

  /** Returns the eligible node closest to a key, among the known nodes and `others`. */
  nearest(key: number, others: readonly Descriptor[], isFit: (one: Descriptor) => boolean): Descriptor | undefined {
    let best: Descriptor | undefined
    let bestBits = -1
    for (const { descriptor, key: its } of [...this.#placed(others), ...this.#known]) {
      const bits = commonPrefix(its, key)
      if (bits > bestBits && isFit(descriptor)) [best, bestBits] = [descriptor, bits]
    }
    return best
  }

  /** Splits `part` recursively. `wider` is an enclosing region with gaps, which one node in `part` must also cover. */
  #cut(part: Region, known: readonly Placed[], whole: Assignment, wider: Assignment | undefined): Assignment[] {
    const halves = this.#halves(part, whole).map((half) => ({ half, known: inside(half, known) }))
    const [one, other] = halves.filter((half) => half.known.length > 0)
    const own = wider ?? { ...whole, key: part.key, depth: part.depth, skip: part.skip }
    if (one === undefined) return [{ ...own, contacts: known.length > 0 ? this.#touchedFirst(known) : whole.contacts }]
    if (other === undefined) return this.#cut(one.half, one.known, whole, halves.length > 1 ? own : wider)
    return [
      ...this.#cut(one.half, one.known, whole, wider && { ...wider, except: [...wider.except, other.half] }),
      ...this.#cut(other.half, other.known, whole, undefined),
    ]
  }

  /** Returns the halves that the query overlaps, or none if the region is probably one cell. */
  #halves({ key, depth }: Region, whole: Assignment): Region[] {
    const { regions, density } = this.#dependencies
    if (depth >= DEPTH_MAX || !density.exceedsCell(key, depth)) return []
    return [key, key ^ (1 << (DEPTH_MAX - 1 - depth))]
      .map((half) => ({ key: half, depth: depth + 1, skip: skipped(half, depth + 1, whole, regions) }))
      .filter((half) => half.skip !== ALL_PARTS && !isExcepted(half, whole.except))
  }

  /**
   * Picks the contacts for a region, preferring nodes whose keys lie inside the query. If the region turns out to be
   * several cells, their cells must be asked anyway.
   */
  #touchedFirst(known: readonly Placed[]): Descriptor[] {
    const isTouched = ({ key }: Placed): boolean => this.#dependencies.regions.overlaps(key, DEPTH_MAX) !== 'none'
    return [...known.filter(isTouched), ...known.filter((one) => !isTouched(one))]
      .slice(0, KNOWN_COUNT_MAX)
      .map(({ descriptor }) => descriptor)
  }

  #placed(descriptors: readonly Descriptor[]): Placed[] {
    return descriptors.map((descriptor) => ({ descriptor, key: this.#dependencies.keyOf(descriptor) }))
  }
}

interface Placed {
  readonly descriptor: Descriptor
  readonly key: number
}

function inside(region: Region, known: readonly Placed[]): Placed[] {
  return known.filter(({ key }) => prefixMatches(key, region.key, region.depth))
}

function isExcepted(region: Region, except: readonly Region[]): boolean {
  return except.some(({ key, depth }) => depth <= region.depth && prefixMatches(region.key, key, depth))
}

/** The number of contacts per part. After them, the closest known nodes are tried. */
const KNOWN_COUNT_MAX = 3
