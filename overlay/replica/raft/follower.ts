import type { PeerId } from '../../env/index.ts'
import type { ReplicaCore } from './core.ts'
import { hasSameIndexAndTerm, type Ack, type Heartbeat, type Entry, type MessageTo } from '../model/index.ts'
import { SnapshotReceiver } from './snapshot-receiver.ts'

/**
 * The follower role, for one leader and term (paper 5.3, 7). It reports both how far its log matches the leader's
 * (`verified`) and how much of that is durable (`match`). Only `match` counts towards a commit.
 */
export class Follower {
  readonly #core: ReplicaCore
  readonly #leader: PeerId
  readonly #receiver: SnapshotReceiver
  /**
   * The last index known to match the leader's log. It starts at the commit index, since committed entries match every
   * later leader's log (paper 5.4.3).
   */
  #verified: number
  #round = 0
  #reportedMatch = -1

  constructor(core: ReplicaCore, leader: PeerId, receiver: SnapshotReceiver) {
    this.#core = core
    this.#leader = leader
    this.#receiver = receiver
    this.#verified = core.commitIndex
  }

  receiveAppend(message: MessageTo<'append'>): void {
    const { prevIndex, prevTerm, entries, commit, round } = message
    this.#round = Math.max(this.#round, round)
    if (entries.length > 0 && this.#core.writer.isFull) return
    if (!areConsecutive(prevIndex, entries)) return this.#refuse('sent non-consecutive entries')
    if (!this.#matches(prevIndex, prevTerm)) return this.#sendMismatch(message)
    if (this.#take(entries) === 'refused')
      return this.#refuse('tried to overwrite committed or previously matched entries')
    this.#verified = Math.max(this.#verified, prevIndex + entries.length)
    const committed = Math.min(commit, this.#verified)
    if (committed - this.#core.commitIndex >= this.#core.options.applyBatchCount) this.#core.commit(committed)
    // New entries are acknowledged later, by `onSaved`.
    if (this.#match === this.#verified) this.#sendAck()
  }

  receiveHeartbeat({ round, commit }: Heartbeat): Ack | undefined {
    this.#round = Math.max(this.#round, round)
    this.#core.commit(Math.min(commit, this.#verified))
    return this.#core.writer.isHardStateDurable ? this.#ack : undefined
  }

  receiveChunk(message: MessageTo<'chunk'>): void {
    const { snapshot, round } = message
    this.#round = Math.max(this.#round, round)
    if (snapshot.index <= this.#core.commitIndex) this.#sendChunkAck(snapshot.id, snapshot.chunkCount)
    else
      this.#receiver.receive(message, (next) => {
        this.#sendChunkAck(snapshot.id, next)
      })
  }

  /** Acknowledges entries that have become durable. */
  onSaved(): void {
    if (this.#match > this.#reportedMatch) this.#sendAck()
  }

  /** Catches up with the commit index after a commit or a snapshot install. */
  onCommitted(): void {
    this.#verified = Math.max(this.#verified, this.#core.commitIndex)
  }

  get #match(): number {
    return Math.min(this.#verified, this.#core.writer.durableIndex)
  }

  get #ack(): Ack {
    const { group, term, incarnation, departure, isUsing } = this.#core
    return {
      group,
      term,
      round: this.#round,
      verified: this.#verified,
      match: this.#match,
      incarnation,
      ...(departure && { isDeparting: true }),
      ...(departure === 'yield' && { isYielding: true }),
      ...(isUsing && { isUsing }),
    }
  }

  /** Sends an ack, but only if the term that it reports is durable. */
  #sendAck(): void {
    if (!this.#core.writer.isHardStateDurable) return
    this.#reportedMatch = this.#match
    this.#core.sendAck(this.#leader, this.#ack)
  }

  /** Performs the AppendEntries consistency check. Compacted entries are committed, so they always match. */
  #matches(index: number, term: number): boolean {
    const { log } = this.#core
    return index < log.baseIndex || log.termAt(index) === term
  }

  /** Appends the new entries, truncating any conflicting ones first. */
  #take(entries: readonly Entry[]): 'taken' | 'refused' {
    const { log } = this.#core
    const start = entries.findIndex((entry) => {
      const ours = log.at(entry.index)
      return entry.index > log.baseIndex && !(ours && hasSameIndexAndTerm(ours, entry))
    })
    if (start === -1) return 'taken'
    if (entries[start]!.index <= this.#verified) return 'refused'
    this.#core.accept(entries.slice(start))
    return 'taken'
  }

  #sendMismatch({ prevIndex, prevTerm, round }: MessageTo<'append'>): void {
    const { log, group, term, incarnation } = this.#core
    const hintIndex = log.lastAtMost(Math.min(prevIndex - 1, log.lastIndex), prevTerm) ?? log.baseIndex
    const hintTerm = log.termAt(hintIndex) ?? 0
    this.#core.writer.whenSaved(() => {
      if (this.#core.term === term)
        this.#core.send(this.#leader, {
          type: 'mismatch',
          group,
          term,
          round,
          prevIndex,
          hintIndex,
          hintTerm,
          incarnation,
        })
    })
  }

  #sendChunkAck(snapshotId: string, next: number): void {
    const { group, term, incarnation, writer } = this.#core
    if (!writer.isHardStateDurable) return
    this.#core.send(this.#leader, { type: 'chunk-ack', group, term, snapshotId, next, incarnation })
    this.#sendAck()
  }

  #refuse(reason: string): void {
    this.#core.env.emit({ type: 'refused', group: this.#core.group, peer: this.#leader, reason })
  }
}

function areConsecutive(prevIndex: number, entries: readonly Entry[]): boolean {
  return entries.every((entry, position) => entry.index === prevIndex + 1 + position)
}
