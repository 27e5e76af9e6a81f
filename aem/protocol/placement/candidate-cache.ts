import type { PeerId, Runtime } from '../../../overlay/index.ts'
import { CANDIDATE_TTL_MS } from '../base/index.ts'

/** Kinds of jobs of which it is remembered where they fit; the oldest is forgotten first. */
const KINDS_COUNT_MAX = 64

interface Found {
  readonly nodes: Set<PeerId>
  /** Why there were none. */
  readonly shortage: string | undefined
  readonly atMs: number
  /** Whether a job was sent to search again. */
  isRenewed: boolean
}

/**
 * Nodes that had room a moment ago, by the expression that found them. A search is a third of what a short job costs, and jobs that come by the hundred
 * mostly want the same (HTCondor's autoclusters). It is only a guess whom to ask: whether a node has room is what it says itself when it confirms. Where
 * none had room, that is shared too, and so are the busy nodes in whose queues they wait.
 */
export class CandidateCache {
  readonly #clock: Pick<Runtime, 'nowMs'>
  readonly #found = new Map<string, Found>()
  /** How many jobs are asking each at this moment. */
  readonly #askingCounts = new Map<PeerId, number>()

  constructor(clock: Pick<Runtime, 'nowMs'>) {
    this.#clock = clock
  }

  /** What a search has found, best first, or why it has found nobody. */
  note(where: string, nodes: readonly PeerId[], shortage?: string): void {
    this.#found.delete(where)
    this.#found.set(where, { nodes: new Set(nodes), shortage, atMs: this.#clock.nowMs, isRenewed: false })
    if (this.#found.size > KINDS_COUNT_MAX) this.#found.delete(this.#found.keys().next().value!)
  }

  /** Asks the node that the fewest others ask. False where there is none, or it does not take the job: that has to search. */
  async fill(where: string, takes: (node: PeerId) => Promise<boolean>): Promise<boolean> {
    const [node] = this.nodes(where).sort((one, other) => this.#askingCount(one) - this.#askingCount(other))
    if (node === undefined) return false
    this.#count(node, 1)
    const isTaken = await takes(node).finally(() => this.#count(node, -1))
    if (!isTaken) this.#found.get(where)?.nodes.delete(node)
    return isTaken
  }

  /** Who was found a moment ago; nobody where it has to search. */
  nodes(where: string): PeerId[] {
    return [...(this.#recent(where)?.nodes ?? [])]
  }

  /** Why nobody was found a moment ago. */
  shortage(where: string): string | undefined {
    return this.#found.get(where)?.shortage && this.#recent(where)?.shortage
  }

  /** At half of the time one job is given nothing: it searches for all, while the others go on. */
  #recent(where: string): Found | undefined {
    const found = this.#found.get(where)
    const ageMs = this.#clock.nowMs - (found?.atMs ?? -Infinity)
    if (!found || ageMs >= CANDIDATE_TTL_MS) return undefined
    if (ageMs < CANDIDATE_TTL_MS / 2 || found.isRenewed) return found
    found.isRenewed = true
    return undefined
  }

  #askingCount(node: PeerId): number {
    return this.#askingCounts.get(node) ?? 0
  }

  #count(node: PeerId, change: number): void {
    const count = this.#askingCount(node) + change
    if (count === 0) this.#askingCounts.delete(node)
    else this.#askingCounts.set(node, count)
  }
}
