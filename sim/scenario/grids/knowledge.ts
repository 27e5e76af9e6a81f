/**
 * Bounds what each node can know, so that a protocol cannot get news of machines for free through shared memory. It is
 * Lamport's "happened before": a node can know itself, its seeds, and all that the senders of its messages can know.
 * Messages are not read, so the bound is never too low, whatever their encoding.
 */
import type { Attributes } from '../../../overlay/attributes/index.ts'

/** Further versions share the bits of earlier ones. That limits a node's set to 1 kB, and only loosens the bound. */
const BIT_COUNT = 8_192

/** One state of a machine's attributes. */
interface Version {
  readonly attributes: Attributes
  readonly bit: bigint
}

/** Nodes are indexes of the simulation. A node keeps its knowledge over a restart, as if it had a disk. */
export class Knowledge {
  /** For each node, the set of versions that it can know. */
  readonly #known: bigint[] = []
  /** For each node, its own versions, oldest first. */
  readonly #versions: Version[][] = []
  #versionCount = 0

  /** Records that a node has started with these attributes, or has changed to them. */
  describe(node: number, attributes: Attributes): void {
    const versions = (this.#versions[node] ??= [])
    if (versions.at(-1)?.attributes === attributes) return
    versions.push({ attributes, bit: 1n << BigInt(this.#versionCount++ % BIT_COUNT) })
    this.introduce(node, node)
  }

  /** Lets a node know of another, but not of what that one knows. */
  introduce(node: number, other: number): void {
    for (const { bit } of this.#versions[other]!) this.#add(node, bit)
  }

  /** Records that a message has arrived. */
  pass(from: number, to: number): void {
    this.#add(to, this.#known[from]!)
  }

  knowsOf(node: number, other: number): boolean {
    return this.#has(node, this.#versions[other]![0]!)
  }

  /** Returns whether `other` has matched only in versions that cannot have reached `node`. */
  isNews(node: number, other: number, isMatch: (attributes: Attributes) => boolean): boolean {
    const versions = this.#versions[other] ?? []
    const unknown = versions.filter((version) => !this.#has(node, version))
    const matches = ({ attributes }: Version): boolean => isMatch(attributes)
    return unknown.some(matches) && !versions.some((version) => this.#has(node, version) && matches(version))
  }

  #has(node: number, { bit }: Version): boolean {
    return (this.#known[node]! & bit) !== 0n
  }

  #add(node: number, bits: bigint): void {
    const before = this.#known[node] ?? 0n
    const after = before | bits
    // Most messages bring nothing new, and a set that is dropped at once is cheap to collect.
    if (after !== before) this.#known[node] = after
  }
}
