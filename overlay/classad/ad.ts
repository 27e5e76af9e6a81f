import type { Frame } from './frame.ts'
import type { AdEntry, AdNode, Expression } from './syntax.ts'
import type { Value } from './value.ts'

/**
 * A namespace for attribute references: an ad or a host's attribute table. `lookup` receives a lower-case name and
 * returns a value, an expression to evaluate in this scope, or undefined if the attribute is missing. An attribute that
 * exists but is undefined is `{ kind: 'literal', value: undefined }`. It is called for every reference, so keep it
 * fast.
 */
export interface Scope {
  lookup(nameLowerCase: string): Value | Expression
}

/**
 * An immutable ClassAd: expressions with case-insensitive names. A nested ad remembers its enclosing frame, so that its
 * attributes can refer to outer ones.
 */
export class Ad implements Scope {
  readonly #entries: ReadonlyMap<string, AdEntry>
  readonly #enclosing: Frame | undefined

  constructor(node: AdNode, enclosing?: Frame) {
    this.#entries = entriesOf(node)
    this.#enclosing = enclosing
  }

  /** Creates an ad with these attributes, in order. If two names differ only in case, the later one wins. */
  static of(attributes: Iterable<readonly [name: string, expression: Expression]>): Ad {
    const entries = new Map<string, AdEntry>()
    for (const [name, expression] of attributes) entries.set(name.toLowerCase(), { name, expression })
    return new Ad({ kind: 'ad', entries: [...entries.values()] })
  }

  get size(): number {
    return this.#entries.size
  }

  /** The attributes in their original order and spelling. */
  get entries(): Iterable<AdEntry> {
    return this.#entries.values()
  }

  /** The ad as a syntax node, without its enclosing frame. */
  get node(): AdNode {
    return { kind: 'ad', entries: [...this.#entries.values()] }
  }

  /** The enclosing frame, or undefined for a top-level ad. */
  get enclosing(): Frame | undefined {
    return this.#enclosing
  }

  lookup(nameLowerCase: string): Expression | undefined {
    return this.#entries.get(nameLowerCase)?.expression
  }
}

/** All ads created from one syntax node share a lookup table. */
const TABLES = new WeakMap<AdNode, ReadonlyMap<string, AdEntry>>()

function entriesOf(node: AdNode): ReadonlyMap<string, AdEntry> {
  let table = TABLES.get(node)
  if (table === undefined) {
    table = new Map(node.entries.map((entry) => [entry.name.toLowerCase(), entry]))
    TABLES.set(node, table)
  }
  return table
}
