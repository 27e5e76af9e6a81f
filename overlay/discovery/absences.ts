import type { PeerId, Runtime } from '../env/index.ts'
import type { Nodes } from './nodes.ts'

/** Beyond it the first begins to count anew. */
const UNKNOWN_COUNT_MAX = 1_024

/**
 * For how long nodes have been away that this one depends on. Membership knows nothing of one that died before this node started, or is in another cell by now,
 * where nobody would tell of its death: such a one is away since that was first noticed.
 */
export class Absences {
  readonly #nodes: Pick<Nodes, 'get'>
  readonly #runtime: Pick<Runtime, 'nowMs'>
  readonly #unknownSinceMs = new Map<PeerId, number>()

  constructor({ nodes, runtime }: { readonly nodes: Pick<Nodes, 'get'>; readonly runtime: Pick<Runtime, 'nowMs'> }) {
    this.#nodes = nodes
    this.#runtime = runtime
  }

  /** 0 of one that is there, or only suspected. */
  awayMs(peer: PeerId): number {
    const { nowMs } = this.#runtime
    const node = this.#nodes.get(peer)
    const unknown = this.#unknownSinceMs
    if (node !== undefined) {
      unknown.delete(peer)
      return node.state === 'alive' || node.state === 'suspect' ? 0 : nowMs - node.sinceMs
    }
    if (!unknown.has(peer)) unknown.set(peer, nowMs)
    if (unknown.size > UNKNOWN_COUNT_MAX) unknown.delete(unknown.keys().next().value!)
    return nowMs - unknown.get(peer)!
  }
}
