import type { PeerId } from '../../../overlay/index.ts'
import type { FindAnswer, InputBytes } from '../ports/index.ts'
import { LARGE_BYTES_MIN } from './folder-locality.ts'

/** The round trips that separate a site, a region and the rest. Finer classes would follow noise. */
const CLASS_LIMITS_MS = [10, 50, Infinity]

type Candidates = FindAnswer['candidates']

/**
 * Orders nodes by network distance, and excludes none. The controller knows only its own round trips, so it takes their
 * difference as the distance between two other nodes. That is a lower bound: equally distant sites look like one.
 */
export class Nearness {
  readonly #roundTripMs: (node: PeerId) => number | undefined

  constructor(self: PeerId, roundTripMsTo?: (node: PeerId) => number | undefined) {
    this.#roundTripMs = (node) => (node === self && roundTripMsTo ? 0 : roundTripMsTo?.(node))
  }

  /** Sorts nodes by their distance from `centre`. Unmeasured ones come last. */
  around(centre: PeerId | undefined, nodes: Candidates): Candidates {
    if (centre === undefined) return nodes
    return nodes.toSorted((one, other) => this.#classOf(centre, one.id) - this.#classOf(centre, other.id))
  }

  /** Returns the node nearest to `origin` whose site has `count` of these nodes, or else `origin` itself. */
  siteFor(count: number, nodes: Candidates, origin: PeerId): PeerId {
    const timesMs = nodes.flatMap(({ id }) => this.#roundTripMs(id) ?? [])
    const holdsAll = (centreMs: number | undefined): boolean =>
      centreMs !== undefined && timesMs.filter((ms) => classOf(Math.abs(ms - centreMs)) === 0).length >= count
    return this.around(origin, nodes).find(({ id }) => holdsAll(this.#roundTripMs(id)))?.id ?? origin
  }

  /** Returns whether these nodes are known to span several sites. */
  isScattered(nodes: Candidates): boolean {
    const timesMs = nodes.flatMap(({ id }) => this.#roundTripMs(id) ?? [])
    return classOf(Math.max(...timesMs) - Math.min(...timesMs)) > 0
  }

  #classOf(one: PeerId, other: PeerId): number {
    const [oneMs, otherMs] = [this.#roundTripMs(one), this.#roundTripMs(other)]
    return oneMs === undefined || otherMs === undefined ? CLASS_LIMITS_MS.length : classOf(Math.abs(oneMs - otherMs))
  }
}

function classOf(distanceMs: number): number {
  return CLASS_LIMITS_MS.findIndex((limitMs) => distanceMs <= limitMs)
}

/** Returns the node that stores the most of an input, if that is a large amount. */
export function mainHolderOf(input: InputBytes): PeerId | undefined {
  const [node, bytes = 0] = [...input].toSorted(([, one], [, other]) => other - one)[0] ?? []
  return bytes >= LARGE_BYTES_MIN ? node : undefined
}
