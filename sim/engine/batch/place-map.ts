/**
 * Maps the simulation's node indexes to indexes in a batched protocol and back. Almost every event needs both, so the
 * tables are packed to stay in the CPU cache.
 */
export class PlaceMap {
  /** Per node: `2 * batchIndex + 2`, plus 1 if the node has an event listener. 0 if the node is not in the batch. */
  #places = new Int32Array(START)
  /** Per batch index: the node index plus 1, or 0 if unknown. */
  #nodes = new Int32Array(START)
  /**
   * The number of leading batch indexes that equal their node's index and need no lookup. In most grids that is all of
   * them.
   */
  #inOrderCount = 0

  take(index: number, place: number, isHeard: boolean): void {
    if (index >= this.#places.length) this.#places = grown(this.#places, index)
    this.#places[index] = 2 * place + (isHeard ? 3 : 2)
    this.note(place, index)
  }

  leave(index: number): void {
    if (index < this.#places.length) this.#places[index] = 0
  }

  /** Returns a node's batch index, or -1. */
  placeOf(index: number): number {
    return index < this.#places.length ? (this.#places[index]! >> 1) - 1 : -1
  }

  isHeard(index: number): boolean {
    return (this.#places[index]! & 1) !== 0
  }

  /** Returns the node at a batch index, or -1 if unknown. */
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
