import type { Descriptor } from '../descriptor/index.ts'
import { commonPrefix, prefixMatches, type Regions } from '../placement/index.ts'
import type { Density } from './density.ts'
import { DEPTH_MAX } from './grouping.ts'
import type { Referral, Region } from './question.ts'
import { ALL_PARTS, skipped } from './region.ts'

/** A region and whom to ask for it, but for parts that others are asked for. */
export interface Assignment extends Referral {
  readonly except: readonly Region[]
}

export interface ShortcutsDependencies {
  readonly keyOf: (descriptor: Descriptor) => number
  readonly regions: Regions
  readonly density: Density
  /** False of who has turned out to be of no help. */
  readonly isAble: (descriptor: Descriptor) => boolean
}

/**
 * Contacts lead four bits nearer with each step, and where machines are alike cells lie twenty bits deep. But a node holds some
 * 1,800 descriptors for its other groupings, each of which has a place in this one too: among 100,000 nodes it knows somebody in most
 * cells, and asks there at once. Whoever is nearest is asked also for the parts in which nobody is known.
 */
export class Shortcuts {
  readonly #dependencies: ShortcutsDependencies
  readonly #known: readonly Placed[]

  /** Of two in one cell the earlier in `known` is asked first. */
  constructor(dependencies: ShortcutsDependencies, known: readonly Descriptor[]) {
    this.#dependencies = dependencies
    this.#known = this.#placed(known)
  }

  /** In parts of about a cell, as far as somebody is known in each. What the query touches of the whole is in exactly one of them. */
  divide(whole: Assignment): Assignment[] {
    if (isExcepted(whole, whole.except)) return []
    const known = inside(whole, [...this.#known, ...this.#placed(whole.contacts)])
    const able = known.filter(({ descriptor }) => this.#dependencies.isAble(descriptor))
    return this.#cut(whole, able, whole, undefined)
  }

  /** Of those who are known and `others`, the fit one who shares most bits with a key. */
  nearest(key: number, others: readonly Descriptor[], isFit: (one: Descriptor) => boolean): Descriptor | undefined {
    let best: Descriptor | undefined
    let bestBits = -1
    for (const { descriptor, key: its } of [...this.#placed(others), ...this.#known]) {
      const bits = commonPrefix(its, key)
      if (bits > bestBits && isFit(descriptor)) [best, bestBits] = [descriptor, bits]
    }
    return best
  }

  /** `wider` is what has parts in which nobody is known, and falls to one of those in `part`. */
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

  /** Those that are asked for; none where the part is likely to be one cell. */
  #halves({ key, depth }: Region, whole: Assignment): Region[] {
    const { regions, density } = this.#dependencies
    if (depth >= DEPTH_MAX || !density.exceedsCell(key, depth)) return []
    return [key, key ^ (1 << (DEPTH_MAX - 1 - depth))]
      .map((half) => ({ key: half, depth: depth + 1, skip: skipped(half, depth + 1, whole, regions) }))
      .filter((half) => half.skip !== ALL_PARTS && !isExcepted(half, whole.except))
  }

  /** Should the part be several cells after all, who lies where the query does is in one that has to be asked anyway. */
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

/** Named for one part; after them comes whoever is nearest to it. */
const KNOWN_COUNT_MAX = 3
