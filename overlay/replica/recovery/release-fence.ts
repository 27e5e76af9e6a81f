import type { PeerId } from '../../env/index.ts'
import type { GroupEnv } from '../client/index.ts'
import type { Entry, MessageTo } from '../model/index.ts'
import type { Replica } from '../raft/index.ts'

/** How often a leader looks for daemons to fence. It is less than an election timeout, so they rarely elect one first. */
const ROUND_MS = 500
/** How many rounds pass before a daemon that needed no fence is asked again. */
const RECHECK_ROUNDS_COUNT = 60
const ASK_MS = 2_000

/**
 * Stops the old replicas of a rebuilt group on daemons of the first release, which ignore the roster. It uses only Raft
 * messages. The new group's leader, whose term is far above theirs, appends to each old log a configuration that names
 * the new voters alone. Those never vote in the old group, so it can elect no leader, even after a restart. Nothing is
 * committed or overwritten, and the old replica redirects its clients to the new voters.
 */
export class ReleaseFence {
  readonly #original: string
  readonly #successor: Replica
  readonly #env: GroupEnv

  constructor(original: string, successor: Replica, env: GroupEnv) {
    this.#original = original
    this.#successor = successor
    this.#env = env
  }

  /** Fences the daemons that `outdated` lists, until this term of leadership ends. `lost` probably have old replicas. */
  async run(outdated: () => readonly PeerId[], lost: readonly PeerId[]): Promise<void> {
    const { leadership } = this.#successor
    const checked = new Set<PeerId>()
    for (let round = 1; leadership?.isStopped === false; round++) {
      if (round % RECHECK_ROUNDS_COUNT === 0) checked.clear()
      for (const peer of outdated().filter((one) => !checked.has(one))) {
        checked.add(peer)
        void this.#check(peer, lost.includes(peer)).then((isFenced) => isFenced || checked.delete(peer))
      }
      await this.#env.sleep(ROUND_MS)
    }
  }

  /** Appends the fence at the end of an old replica's log, which its reply to the probe reveals. */
  receive(from: PeerId, { term, hintIndex, hintTerm }: MessageTo<'mismatch'>): void {
    const { core } = this.#successor
    if (term !== core.term || hintIndex >= core.log.lastIndex) return
    const configuration = { voters: core.log.configuration.voters, learners: [] }
    this.#append(from, hintIndex, hintTerm, [{ type: 'members', index: hintIndex + 1, term, atMs: 0, configuration }])
  }

  /** Returns whether a daemon is fenced, and probes its log if not. It asks first, since a probe would create a replica. */
  async #check(peer: PeerId, isExpected: boolean): Promise<boolean> {
    const request = { type: 'read', group: this.#original, query: null } as const
    const reply = await this.#env.call(peer, request, { timeoutMs: ASK_MS }).catch(() => undefined)
    // A daemon that has just started has not opened its replicas yet, so keep asking.
    if (!reply || reply.type === 'no-member') return !isExpected
    if (reply.type === 'not-leader' && reply.members.includes(this.#env.self) && !reply.members.includes(peer))
      return true
    this.#append(peer, Number.MAX_SAFE_INTEGER, this.#successor.core.term, [])
    return false
  }

  #append(to: PeerId, prevIndex: number, prevTerm: number, entries: readonly Entry[]): void {
    const { core, leadership } = this.#successor
    if (leadership)
      core.send(to, {
        type: 'append',
        group: this.#original,
        term: core.term,
        round: 0,
        prevIndex,
        prevTerm,
        commit: 0,
        entries,
      })
  }
}
