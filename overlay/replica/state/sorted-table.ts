import type { Shape } from '../../env/index.ts'
import { weigh, type DefinedValue } from '../model/index.ts'
import { changeTaker, ROWS_COUNT_MAX, ROWS_WEIGHT_MAX, rowTaker } from './row-chunks.ts'

/** Rows of a leaf, and children of a branch. More make searches shorter, and what is copied while a snapshot is drawn longer. */
const NODE_COUNT_MAX = 64

/**
 * A table of plain values like `SnapshotTable`, for large states: its rows stand in the order of their keys, so that a part of them can be read from any key on, and
 * a snapshot begins at once, however many there are.
 *
 * It is a B+ tree whose nodes carry the snapshot before which they were made. A change writes into nodes that are younger than the last snapshot,
 * and copies the others first, a path from the root (shadowing: Rodeh, "B-trees, Shadowing, and Clones", 2008). What a snapshot holds is so
 * never changed. Nodes are not joined again but go when they are empty (Sen and Tarjan, "Deletion Without Rebalancing in Multiway
 * Search Trees", 2009). A clone is begun in the same way, and shares with the table what neither has changed since.
 */
export class SortedTable<Value> {
  readonly #value: Shape<Value>
  #root: Node<Value> = leafOf<Value>(0, [], [])
  #age = 0
  #size = 0

  /** `value` reads what a snapshot has of a row. */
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
    const root = this.#own(this.#root)
    this.#root = root
    const right = this.#insert(root, key, value)
    if (right) this.#root = branchOf(this.#age, [root.keys[0]!, right.keys[0]!], [root, right])
  }

  delete(key: string): boolean {
    if (this.get(key) === undefined) return false
    this.#root = this.#own(this.#root)
    this.#remove(this.#root, key)
    while (this.#root.children?.length === 1) this.#root = this.#root.children[0]!
    if (this.#root.children?.length === 0) this.#root = leafOf<Value>(this.#age, [], [])
    this.#size--
    return true
  }

  /** Rows from this key on, in order. The table must not change while they are drawn: for that there is `snapshot`. */
  entriesFrom(key: string): Generator<[string, Value], void, void> {
    return entriesOf(this.#root, key)
  }

  /** The table as it is now, some rows at a time; it may change meanwhile. */
  snapshot(): Generator<DefinedValue, void, void> {
    // From now on no node is changed that is there now.
    this.#age++
    return chunksOf(entriesOf(this.#root, ''))
  }

  /** Another table with the same rows, at once, however many there are. What one of them is told later the other does not hear. */
  clone(): SortedTable<Value> {
    this.#age++
    const clone = new SortedTable(this.#value)
    clone.#root = this.#root
    clone.#age = this.#age
    clone.#size = this.#size
    return clone
  }

  /**
   * What makes this table of another one, some rows at a time; a row that goes is its key alone. Where one is a clone of the other, or both are of a third, this takes as long as
   * they differ. Neither must change while it is drawn.
   */
  changesFrom(other: SortedTable<Value>): Generator<DefinedValue, void, void> {
    return chunksOf(changesOf(other.#root, this.#root))
  }

  /** Takes such changes. */
  change(): (chunk: DefinedValue) => void {
    return changeTaker(this.#value, this)
  }

  /** At once, however many rows there are. */
  clear(): void {
    this.#root = leafOf<Value>(this.#age, [], [])
    this.#size = 0
  }

  /** Empties the table; what is returned takes the chunks of a snapshot. */
  restore(): (chunk: DefinedValue) => void {
    this.clear()
    return rowTaker(this.#value, (key, value) => this.set(key, value))
  }

  /** The node, or a copy of it where a snapshot may hold it. */
  #own(node: Node<Value>): Node<Value> {
    if (node.age === this.#age) return node
    return node.children
      ? branchOf(this.#age, node.keys.slice(), node.children.slice())
      : leafOf(this.#age, node.keys.slice(), node.values.slice())
  }

  /** Into a node of this age; gives what was split off its right side. */
  #insert(node: Node<Value>, key: string, value: Value): Node<Value> | undefined {
    if (node.children) {
      const at = childOf(node, key)
      const child = (node.children[at] = this.#own(node.children[at]!))
      const right = this.#insert(child, key, value)
      node.keys[at] = child.keys[0]!
      if (!right) return undefined
      node.keys.splice(at + 1, 0, right.keys[0]!)
      node.children.splice(at + 1, 0, right)
      return this.#split(node, at + 1)
    }
    const at = placeOf(node.keys, key)
    if (node.keys[at] === key) {
      node.values[at] = value
      return undefined
    }
    node.keys.splice(at, 0, key)
    node.values.splice(at, 0, value)
    this.#size++
    return this.#split(node, at)
  }

  /** A node that is too full gives half of it away; only what came last where that is at its end, so that nodes stay full when keys come in order. */
  #split(node: Node<Value>, came: number): Node<Value> | undefined {
    const last = node.keys.length - 1
    if (last < NODE_COUNT_MAX) return undefined
    const at = came === last ? last : node.keys.length >> 1
    const keys = node.keys.splice(at)
    return node.children
      ? branchOf(this.#age, keys, node.children.splice(at))
      : leafOf(this.#age, keys, node.values.splice(at))
  }

  /** From a node of this age, in which it is. */
  #remove(node: Node<Value>, key: string): void {
    if (!node.children) {
      const at = placeOf(node.keys, key)
      node.keys.splice(at, 1)
      node.values.splice(at, 1)
      return
    }
    const at = childOf(node, key)
    const child = (node.children[at] = this.#own(node.children[at]!))
    this.#remove(child, key)
    if (child.keys.length > 0) return
    node.keys.splice(at, 1)
    node.children.splice(at, 1)
  }
}

/** A leaf has a value for each key, a branch a child for each: with keys from there on, but for the first, which has all before it too. */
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

/** Where a key stands among others, or would. */
function placeOf(keys: readonly string[], key: string): number {
  let [low, high] = [0, keys.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (keys[middle]! < key) low = middle + 1
    else high = middle
  }
  return low
}

/** The child that has a key, or would. */
function childOf({ keys }: Branch<unknown>, key: string): number {
  const place = placeOf(keys, key)
  return keys[place] === key ? place : Math.max(0, place - 1)
}

function* entriesOf<Value>(root: Node<Value>, from: string): Generator<[string, Value], void, void> {
  for (const leaf of leavesOf(root, from))
    for (let at = placeOf(leaf.keys, from); at < leaf.keys.length; at++) yield [leaf.keys[at]!, leaf.values[at]!]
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
  for (const { keys } of leavesApart(before, after))
    for (const key of keys) if (valueIn(after, key) === undefined) yield [key]
  for (const { keys, values } of leavesApart(after, before))
    for (const [at, key] of keys.entries()) if (valueIn(before, key) !== values[at]) yield [key, values[at]!]
}

/** Leaves of a tree that another one does not share. */
function* leavesApart<Value>(node: Node<Value>, other: Node<Value>): Generator<Leaf<Value>, void> {
  let same = other
  while (same !== node && same.children) same = same.children[childOf(same, node.keys[0]!)]!
  if (same === node) return
  if (!node.children) yield node
  else for (const child of node.children) yield* leavesApart(child, other)
}

function valueIn<Value>(root: Node<Value>, key: string): Value | undefined {
  let node = root
  while (node.children) node = node.children[childOf(node, key)]!
  const place = placeOf(node.keys, key)
  return node.keys[place] === key ? node.values[place] : undefined
}
