/**
 * Maps the simulation's node indexes to indexes in a batched protocol and back. Almost every event needs both, so the
 * tables are packed to stay in the CPU cache.
 */
export class BatchIndexMap {
  /** Per node: `2 * batchIndex + 2`, plus 1 if the node has an event listener. 0 if the node is not in the batch. */
  #batchIndexes = new Int32Array(START)
  /** Per batch index: the node index plus 1, or 0 if unknown. */
  #nodes = new Int32Array(START)
  /**
   * The number of leading batch indexes that equal their node's index and need no lookup. In most grids that is all of
   * them.
   */
  #inOrderCount = 0

  take(index: number, batchIndex: number, hasListener: boolean): void {
    if (index >= this.#batchIndexes.length) this.#batchIndexes = grown(this.#batchIndexes, index)
    this.#batchIndexes[index] = 2 * batchIndex + (hasListener ? 3 : 2)
    this.note(batchIndex, index)
  }

  leave(index: number): void {
    if (index < this.#batchIndexes.length) this.#batchIndexes[index] = 0
  }

  /** Returns a node's batch index, or -1. */
  batchIndexOf(index: number): number {
    return index < this.#batchIndexes.length ? (this.#batchIndexes[index]! >> 1) - 1 : -1
  }

  hasListener(index: number): boolean {
    return (this.#batchIndexes[index]! & 1) !== 0
  }

  /** Returns the node at a batch index, or -1 if unknown. */
  nodeAt(batchIndex: number): number {
    if (batchIndex < this.#inOrderCount) return batchIndex
    return batchIndex < this.#nodes.length ? this.#nodes[batchIndex]! - 1 : -1
  }

  note(batchIndex: number, index: number): void {
    if (batchIndex >= this.#nodes.length) this.#nodes = grown(this.#nodes, batchIndex)
    this.#nodes[batchIndex] = index + 1
    if (batchIndex !== index) this.#inOrderCount = Math.min(this.#inOrderCount, batchIndex)
    else if (batchIndex === this.#inOrderCount) this.#inOrderCount++
  }
}

function grown(words: Int32Array, index: number): Int32Array<ArrayBuffer> {
  const larger = new Int32Array(2 * Math.max(index, words.length))
  larger.set(words)
  return larger
}

const START = 64
