import type { ReplicaCore } from './core.ts'
import { APPEND_COUNT_MAX, type MessageTo } from '../model/index.ts'

type Append = MessageTo<'append'>

/**
 * Builds a leader's append messages. Followers at the same index share one message object, so the driver encodes it
 * only once.
 */
export class AppendMessages {
  readonly #core: ReplicaCore
  readonly #roundOf: () => number
  #last: Append | undefined

  /** `roundOf` returns the leader's current heartbeat round. */
  constructor(core: ReplicaCore, roundOf: () => number) {
    this.#core = core
    this.#roundOf = roundOf
  }

  get round(): number {
    return this.#roundOf()
  }

  /** Returns an append that starts at index `next`, or undefined if that part of the log has been compacted. */
  from(next: number): Append | undefined {
    const { log, options, group, term, commitIndex, sendableIndex } = this.#core
    const prevTerm = log.termAt(next - 1)
    if (prevTerm === undefined) return undefined
    const countMax = Math.min(APPEND_COUNT_MAX, sendableIndex - next + 1)
    const entries = log.slice(next, { weightMax: options.appendWeightMax, countMax })
    const append: Append = {
      type: 'append',
      group,
      term,
      round: this.round,
      prevIndex: next - 1,
      prevTerm,
      commit: commitIndex,
      entries,
    }
    if (this.#last === undefined || !isSameAppend(this.#last, append)) this.#last = append
    return this.#last
  }
}

/** Compares two appends from one leader. A leader never overwrites its entries, so their contents can be skipped. */
function isSameAppend(one: Append, other: Append): boolean {
  return (
    one.prevIndex === other.prevIndex &&
    one.entries.length === other.entries.length &&
    one.commit === other.commit &&
    one.round === other.round
  )
}
