import type { PeerId } from '../../env/index.ts'
import type { ReplicaCore } from './core.ts'
import type { GroupConfiguration, MessageTo } from '../model/index.ts'

/**
 * Collects votes for one term (paper 5.2, 5.4.1). A pre-vote changes no state on any node, so a partitioned node cannot
 * return with a higher term and depose a working leader (dissertation 9.6).
 */
export class Election {
  readonly #core: ReplicaCore
  readonly term: number
  readonly isPre: boolean
  readonly #isTransfer: boolean
  readonly #granted = new Set<PeerId>()

  constructor(core: ReplicaCore, { isPre, isTransfer }: { readonly isPre: boolean; readonly isTransfer: boolean }) {
    this.#core = core
    this.isPre = isPre
    this.#isTransfer = isTransfer
    this.term = isPre ? core.term + 1 : core.term
  }

  /** Counts this node's vote and requests the others. In a real election, that vote must already be durable. */
  begin(): void {
    const { log, self, group } = this.#core
    this.#granted.add(self)
    for (const { peer, incarnation } of log.configuration.voters) {
      if (peer === self) continue
      this.#core.send(peer, {
        type: 'ask-vote',
        group,
        term: this.term,
        pre: this.isPre,
        handed: this.#isTransfer,
        lastIndex: log.lastIndex,
        lastTerm: log.lastTerm,
        incarnation,
      })
    }
  }

  /** Counts a granted vote if it belongs to this election. Duplicates are ignored. */
  count(from: PeerId, { term, pre, granted, incarnation }: MessageTo<'vote'>): void {
    if (term !== this.term || pre !== this.isPre || !granted) return
    const voter = this.#core.log.configuration.voters.find(({ peer }) => peer === from)
    if (voter?.incarnation === incarnation) this.#granted.add(from)
  }

  get isWon(): boolean {
    return isMajority(this.#core.log.configuration, this.#granted)
  }
}

export function isMajority({ voters }: GroupConfiguration, peers: ReadonlySet<PeerId>): boolean {
  return voters.filter(({ peer }) => peers.has(peer)).length > voters.length / 2
}

/** Returns whether a candidate's log is at least as up to date as this replica's (paper 5.4.1). */
export function isUpToDate(
  core: ReplicaCore,
  last: { readonly lastIndex: number; readonly lastTerm: number },
): boolean {
  const { lastIndex, lastTerm } = core.log
  return last.lastTerm > lastTerm || (last.lastTerm === lastTerm && last.lastIndex >= lastIndex)
}
