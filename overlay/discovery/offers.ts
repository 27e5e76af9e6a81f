import { checkAttributes, equalAttributes, knownAttribute, type Attributes } from '../attributes/index.ts'

/** Sources of dynamic attributes at once: the host's own, and one or two for each plugin. */
const SOURCE_COUNT_MAX = 64

interface Source {
  readonly name: string
  readonly read: (earlier: Attributes) => Attributes
  /** What it gave last, with all that those before it gave. */
  last: Attributes
}

const NONE: Attributes = {}

/**
 * Where this node's dynamic attributes come from. A source that fails, or gives what is no attribute, is left out of that
 * answer and reported; the others stand.
 */
export class Offers {
  readonly #onFailed: (source: string, cause: unknown) => void
  readonly #sources = new Set<Source>()

  constructor(dependencies: { readonly onFailed: (source: string, cause: unknown) => void }) {
    this.#onFailed = dependencies.onFailed
  }

  /** Returns how to take it back. */
  add(name: string, read: (earlier: Attributes) => Attributes): () => void {
    const source = { name, read, last: NONE }
    if (this.#sources.size >= SOURCE_COUNT_MAX) this.#sources.delete(this.#sources.values().next().value!)
    this.#sources.add(source)
    return () => void this.#sources.delete(source)
  }

  /** All of them as they are now; of two sources with one name the later wins. The same table as the last time where nothing has changed. */
  measure(): Attributes {
    let all = NONE
    for (const source of this.#sources) {
      try {
        const unchecked = { ...all, ...source.read(all) }
        if (!equalAttributes(unchecked, source.last)) source.last = checkAttributes(unchecked)
        all = source.last
      } catch (cause) {
        this.#onFailed(source.name, cause)
      }
    }
    return all
  }
}

/**
 * What of them belongs into the descriptor. Those that the table knows as static, as where a node stands for a whole cluster: in place of what was
 * measured. Of labels, which may change at any time, only the names, under `Dynamic`.
 */
export function attributesToDescribe(offered: Attributes): Attributes {
  const labels = Object.keys(offered).filter((name) => knownAttribute(name) === undefined)
  const known = Object.entries(offered).filter(([name]) => knownAttribute(name)?.dynamic === false)
  return { ...Object.fromEntries(known), ...(labels.length > 0 && { Dynamic: labels.sort() }) }
}
