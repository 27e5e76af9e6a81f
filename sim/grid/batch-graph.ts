import type { SamplingBatch } from '../../overlay/sampling/index.ts'
import type { ViewGraph, Views } from '../metrics/index.ts'

/** Reads the graph of views from a batch's rows without looking up peer ids. Batch and node indexes must be equal. */
export class BatchGraphReader {
  /** Reused, because V8 marks the whole heap after every 64 MiB of new typed arrays. */
  #targets = new Uint32Array(0)

  /** Returns the current graph, which is valid until the next call. */
  read({ views, options }: SamplingBatch, grid: Pick<Views, 'nodesCount' | 'isUp'>): ViewGraph {
    const { nodesCount } = grid
    const linkCountMax = nodesCount * options.viewSize
    if (this.#targets.length < linkCountMax) this.#targets = new Uint32Array(2 * linkCountMax)
    const targets = this.#targets
    const offsets = new Uint32Array(nodesCount + 1)
    let [count, unknownPeerCount] = [0, 0]
    for (let node = 0; node < nodesCount; node++) {
      const end = grid.isUp(node) ? views.copyIndexes(views.rowOf(node), targets, count) : count
      for (let at = count; at < end; at++)
        if (targets[at]! < nodesCount) targets[count++] = targets[at]!
        else unknownPeerCount++
      offsets[node + 1] = count
    }
    return { nodesCount, offsets, targets: targets.subarray(0, count), unknownPeerCount }
  }
}
