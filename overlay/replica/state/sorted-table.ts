import type { Shape } from '../../env/index.ts'
import { weigh, type DefinedValue } from '../model/index.ts'
import { changeLoader, ROWS_COUNT_MAX, ROWS_WEIGHT_MAX, rowLoader } from './row-chunks.ts'

/** The tree's fan-out. A larger one shortens lookups but copies more after a snapshot. */
const NODE_COUNT_MAX = 64

/**
 * An ordered alternative to `SnapshotTable` for large states, with range scans and constant-time snapshots and clones.
 *
 * It is a copy-on-write B+ tree (Rodeh, "B-trees, Shadowing, and Clones", 2008). Each node records the generation
 * (`age`) in which it was created, and each snapshot or clone starts a new generation. A write modifies current nodes
 * in place and copies older ones along the path from the root. Nodes are never merged, only removed when empty (Sen and
 * Tarjan, "Deletion Without Rebalancing in Multiway Search Trees", 2009).
 */
export class SortedTable<Value> {
  readonly #value: Shape<Value>
  #root: Node<Value> = leafOf<Value>(0, [], [])
  #age = 0
  #size = 0

  /** `value` validates the values in a snapshot. */
  constructor(value: Shape<Value>) {
    this.#value = value
  }

  get size(): number {
    return this.#size
  }

  get(key: string): Value | undefined {
    return valueIn(this.#root, key)
  }

  set(key: string, value: Value): void {
    const root = this.#writable(this.#root)
    this.#root = root
    const right = this.#insert(root, key, value)
    if (right) this.#root = branchOf(this.#age, [root.keys[0]!, right.keys[0]!], [root, right])
  }

  delete(key: string): boolean {
    if (this.get(key) === undefined) return false
    this.#root = this.#writable(this.#root)
    this.#remove(this.#root, key)
    while (this.#root.children?.length === 1) this.#root = this.#root.children[0]!
    if (this.#root.children?.length === 0) this.#root = leafOf<Value>(this.#age, [], [])
    this.#size--
    return true
  }

  /** Yields the rows from `key` onwards, in order. Do not modify the table while iterating; use `snapshot` for that. */
  entriesFrom(key: string): Generator<[string, Value], void, void> {
    return entriesOf(this.#root, key)
  }

  /** Returns the current contents in chunks. Later changes do not affect them. */
  snapshot(): Generator<DefinedValue, void, void> {
    // Freeze all existing nodes.
    this.#age++
    return chunksOf(entriesOf(this.#root, ''))
  }

  /** Returns an independent copy in constant time. */
  clone(): SortedTable<Value> {
    this.#age++
    const clone = new SortedTable(this.#value)
    clone.#root = this.#root
    clone.#age = this.#age
    clone.#size = this.#size
    return clone
  }

  /**
   * Yields, in chunks, the changes that turn `other` into this table. A key without a value is a deletion. For tables
   * related by `clone`, the cost is proportional to the difference. Do not modify either table while iterating.
   */
  changesFrom(other: SortedTable<Value>): Generator<DefinedValue, void, void> {
    return chunksOf(changesOf(other.#root, this.#root))
  }

  /** Returns a function that applies chunks from `changesFrom`. */
  change(): (chunk: DefinedValue) => void {
    return changeLoader(this.#value, this)
  }

  /** Exchanges all rows with another table in constant time. */
  swap(other: SortedTable<Value>): void {
    ;[this.#root, other.#root] = [other.#root, this.#root]
    ;[this.#age, other.#age] = [other.#age, this.#age]
    ;[this.#size, other.#size] = [other.#size, this.#size]
  }

  /** Removes all rows in constant time. */
  clear(): void {
    this.#root = leafOf<Value>(this.#age, [], [])
    this.#size = 0
  }

  /** Clears the table and returns a function that loads snapshot chunks. */
  restore(): (chunk: DefinedValue) => void {
    this.clear()
    return rowLoader(this.#value, (key, value) => this.set(key, value))
  }

  /** Returns a writable version of a node, copying it if a snapshot may share it. */
  #writable(node: Node<Value>): Node<Value> {
    if (node.age === this.#age) return node
    return node.children
      ? branchOf(this.#age, node.keys.slice(), node.children.slice())
      : leafOf(this.#age, node.keys.slice(), node.values.slice())
  }

  /** Inserts into a writable node. Returns the new right sibling if the node split. */
  #insert(node: Node<Value>, key: string, value: Value): Node<Value> | undefined {
    if (node.children) {
      const at = childOf(node, key)
      const child = (node.children[at] = this.#writable(node.children[at]!))
      const right = this.#insert(child, key, value)
      node.keys[at] = child.keys[0]!
      if (!right) return undefined
      node.keys.splice(at + 1, 0, right.keys[0]!)
      node.children.splice(at + 1, 0, right)
      return this.#split(node, at + 1)
    }
    const at = lowerBound(node.keys, key)
    if (node.keys[at] === key) {
      node.values[at] = value
      return undefined
    }
    node.keys.splice(at, 0, key)
    node.values.splice(at, 0, value)
    this.#size++
    return this.#split(node, at)
  }

  /**
   * Splits an overfull node in half. After an append it splits off only the new key, so that sequential inserts leave
   * nodes full.
   */
  #split(node: Node<Value>, insertedAt: number): Node<Value> | undefined {
    const last = node.keys.length - 1
    if (last < NODE_COUNT_MAX) return undefined
    const at = insertedAt === last ? last : node.keys.length >> 1
    const keys = node.keys.splice(at)
    return node.children
      ? branchOf(this.#age, keys, node.children.splice(at))
      : leafOf(this.#age, keys, node.values.splice(at))
  }

  /** Removes an existing key from a writable node. */
  #remove(node: Node<Value>, key: string): void {
    if (!node.children) {
      const at = lowerBound(node.keys, key)
      node.keys.splice(at, 1)
      node.values.splice(at, 1)
      return
    }
    const at = childOf(node, key)
    const child = (node.children[at] = this.#writable(node.children[at]!))
    this.#remove(child, key)
    if (child.keys.length > 0) return
    node.keys.splice(at, 1)
    node.children.splice(at, 1)
  }
}

/**
 * A leaf has one value per key. A branch has one child per key, which holds the keys from that one onwards; the first
 * child also holds all smaller keys.
 */
interface Leaf<Value> {
  readonly age: number
  readonly keys: string[]
  readonly values: Value[]
  readonly children?: undefined
}
interface Branch<Value> {
  readonly age: number
  readonly keys: string[]
  readonly children: Node<Value>[]
}
type Node<Value> = Leaf<Value> | Branch<Value>

function leafOf<Value>(age: number, keys: string[], values: Value[]): Node<Value> {
  return { age, keys, values }
}

function branchOf<Value>(age: number, keys: string[], children: Node<Value>[]): Node<Value> {
  return { age, keys, children }
}

/** Returns the index of the first key that is not less than `key`. */
function lowerBound(keys: readonly string[], key: string): number {
  let [low, high] = [0, keys.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (keys[middle]! < key) low = middle + 1
    else high = middle
  }
  return low
}

/** Returns the index of the child whose range includes `key`. */
function childOf({ keys }: Branch<unknown>, key: string): number {
  const place = lowerBound(keys, key)
  return keys[place] === key ? place : Math.max(0, place - 1)
}

function* entriesOf<Value>(root: Node<Value>, from: string): Generator<[string, Value], void, void> {
  for (const leaf of leavesOf(root, from))
    for (let at = lowerBound(leaf.keys, from); at < leaf.keys.length; at++) yield [leaf.keys[at]!, leaf.values[at]!]
}

function* chunksOf<Value>(rows: Iterable<[string, Value] | [string]>): Generator<DefinedValue, void, void> {
  let chunk: ([string, Value] | [string])[] = []
  let weight = 0
  for (const row of rows) {
    const rowWeight = weigh(row)
    if (chunk.length > 0 && (weight + rowWeight > ROWS_WEIGHT_MAX || chunk.length === ROWS_COUNT_MAX)) {
      yield chunk as unknown as DefinedValue
      chunk = []
      weight = 0
    }
    chunk.push(row)
    weight += rowWeight
  }
  if (chunk.length > 0) yield chunk as unknown as DefinedValue
}

function* leavesOf<Value>(node: Node<Value>, from: string): Generator<Leaf<Value>, void, void> {
  if (!node.children) yield node
  else for (let at = childOf(node, from); at < node.children.length; at++) yield* leavesOf(node.children[at]!, from)
}

function* changesOf<Value>(before: Node<Value>, after: Node<Value>): Generator<[string, Value] | [string], void> {
  for (const { keys } of unsharedLeaves(before, after))
    for (const key of keys) if (valueIn(after, key) === undefined) yield [key]
  for (const { keys, values } of unsharedLeaves(after, before))
    for (const [at, key] of keys.entries()) if (valueIn(before, key) !== values[at]) yield [key, values[at]!]
}

/** Yields the leaves under `node` that the tree `other` does not share. */
function* unsharedLeaves<Value>(node: Node<Value>, other: Node<Value>): Generator<Leaf<Value>, void> {
  let same = other
  while (same !== node && same.children) same = same.children[childOf(same, node.keys[0]!)]!
  if (same === node) return
  if (!node.children) yield node
  else for (const child of node.children) yield* unsharedLeaves(child, other)
}

function valueIn<Value>(root: Node<Value>, key: string): Value | undefined {
  let node = root
  while (node.children) node = node.children[childOf(node, key)]!
  const place = lowerBound(node.keys, key)
  return node.keys[place] === key ? node.values[place] : undefined
}
