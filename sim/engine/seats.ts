/**
 * Which node of the engine has which place in a crowd, and back. Both are asked for at nearly every event: they are as small as can be, so
 * as to stay near.
 */
export class Seats {
  /** By node: twice the place and two more, and one more where the node's events are heard; 0 where it has no place. */
  #places = new Int32Array(START)
  /** By place: the node there and one more; 0 where that is not known. */
  #nodes = new Int32Array(START)
  /** The first so many places are those of the nodes with the same numbers, as all are in most grids: that takes no memory to know. */
  #inOrderCount = 0

  take(index: number, place: number, isHeard: boolean): void {
    if (index >= this.#places.length) this.#places = grown(this.#places, index)
    this.#places[index] = 2 * place + (isHeard ? 3 : 2)
    this.note(place, index)
  }

  leave(index: number): void {
    if (index < this.#places.length) this.#places[index] = 0
  }

  /** The place of a node, or -1. */
  placeOf(index: number): number {
    return index < this.#places.length ? (this.#places[index]! >> 1) - 1 : -1
  }

  isHeard(index: number): boolean {
    return (this.#places[index]! & 1) !== 0
  }

  /** The node at a place, or -1 where that is not known. */
  nodeAt(place: number): number {
    if (place < this.#inOrderCount) return place
    return place < this.#nodes.length ? this.#nodes[place]! - 1 : -1
  }

  note(place: number, index: number): void {
    if (place >= this.#nodes.length) this.#nodes = grown(this.#nodes, place)
    this.#nodes[place] = index + 1
    if (place !== index) this.#inOrderCount = Math.min(this.#inOrderCount, place)
    else if (place === this.#inOrderCount) this.#inOrderCount++
  }
}

function grown(words: Int32Array, index: number): Int32Array<ArrayBuffer> {
  const larger = new Int32Array(2 * Math.max(index, words.length))
  larger.set(words)
  return larger
}

const START = 64
