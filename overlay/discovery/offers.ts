import {
  checkAttributes,
  equalAttributes,
  knownAttribute,
  withUniqueNames,
  type Attributes,
} from '../attributes/index.ts'
import { BoundedSet } from '../util/index.ts'

/** The maximum number of sources. The host has one, and each plugin has one or two. */
const SOURCE_COUNT_MAX = 64

interface Source {
  readonly name: string
  readonly read: (earlier: Attributes) => Attributes
  /** The source's last result, merged with those of earlier sources. */
  last: Attributes
}

const NONE: Attributes = {}

/**
 * The sources of this node's dynamic attributes. A source that throws or returns invalid attributes is reported and
 * skipped for that measurement.
 */
export class Offers {
  readonly #onFailed: (source: string, cause: unknown) => void
  readonly #sources = new BoundedSet<Source>(SOURCE_COUNT_MAX)

  constructor(dependencies: { readonly onFailed: (source: string, cause: unknown) => void }) {
    this.#onFailed = dependencies.onFailed
  }

  /** Adds a source and returns a function that removes it. */
  add(name: string, read: (earlier: Attributes) => Attributes): () => void {
    const source = { name, read, last: NONE }
    this.#sources.add(source)
    return () => void this.#sources.delete(source)
  }

  /** Reads all sources; later ones override earlier ones. Returns the previous object if nothing has changed. */
  measure(): Attributes {
    let all = NONE
    for (const source of this.#sources) {
      try {
        const unchecked = { ...all, ...withoutUndefined(source.read(all) ?? NONE) }
        if (!equalAttributes(unchecked, source.last)) source.last = checkAttributes(withUniqueNames(unchecked))
        all = source.last
      } catch (cause) {
        this.#onFailed(source.name, cause)
      }
    }
    return all
  }
}

/** Leaves out the values that a plugin does not have yet. Copies only if there are any, because every query measures. */
function withoutUndefined(offered: Attributes): Attributes {
  if (Object.values(offered).every((value) => value !== undefined)) return offered
  return Object.fromEntries(Object.entries(offered).filter(([, value]) => value !== undefined))
}

/**
 * Returns the offered attributes that belong in the descriptor. Built-in static ones override measured values, for
 * example on a node that represents a cluster. Labels can change at any time, so only their names are listed, in
 * `Dynamic`.
 */
export function attributesToDescribe(offered: Attributes): Attributes {
  const labels = Object.keys(offered).filter((name) => knownAttribute(name) === undefined)
  const known = Object.entries(offered).filter(([name]) => knownAttribute(name)?.dynamic === false)
  return { ...Object.fromEntries(known), ...(labels.length > 0 && { Dynamic: labels.sort() }) }
}
