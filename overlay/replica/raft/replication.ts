import type { PeerId } from '../../env/index.ts'
import type { ReplicaCore } from './core.ts'
import type { AppendMessages } from './append-messages.ts'
import type { MessageTo } from '../model/index.ts'
import { Progress, type Transfer } from './progress.ts'

/** With this many appends in flight, a partial batch waits for more entries, since messages cost more than entries. */
const PARTIAL_WINDOW = 2
/**
 * The minimum interval between small appends to a follower that the last commit did not need (a thrifty leader: Moraru
 * et al., "There Is More Consensus in Egalitarian Parliaments", 2013). A longer interval saves messages and syncs, but
 * delays one commit more when a faster follower fails.
 */
export const SPARE_GAP_MS = 25
/**
 * The backlog at which entries are sent immediately even to a follower that the last commit did not need. They usually
 * go in the same message that the other followers get.
 */
const SPARE_COUNT_MAX = 12
/** The limit on snapshot chunks in flight to one follower: at most 2 MiB of memory on each side. */
export const CHUNK_WINDOW = 8
/** The initial chunk retransmission timeout, in heartbeats. It doubles after a timeout and halves after progress. */
const TRANSFER_TIMEOUT_HEARTBEATS = 4
const TRANSFER_TIMEOUT_MS_MAX = 60_000
/** Unacknowledged entries are retransmitted after this many heartbeats. */
const APPEND_TIMEOUT_HEARTBEATS = 3

/** Replicates the log to one follower, falling back to a snapshot if the entries were compacted (paper 5.3, 7). */
export class Replication {
  readonly peer: PeerId
  readonly progress: Progress
  /** Whether the last commit reached its quorum without this follower. */
  isSpare = false
  readonly #core: ReplicaCore
  readonly #appends: AppendMessages
  readonly #advanceAfter: (delayMs: number) => void
  #sentMs = -Infinity
  #transferTimeoutMs: number
  #isStopped = false

  constructor(peer: PeerId, core: ReplicaCore, appends: AppendMessages, advanceAfter: (delayMs: number) => void) {
    this.peer = peer
    this.#core = core
    this.#appends = appends
    this.#advanceAfter = advanceAfter
    this.#transferTimeoutMs = this.#transferTimeoutMsMin
    this.progress = new Progress(core.log.lastIndex + 1, core.env.nowMs)
  }

  get #transferTimeoutMsMin(): number {
    return TRANSFER_TIMEOUT_HEARTBEATS * this.#core.options.heartbeatMs
  }

  /** Stops replicating, after losing leadership or removing the follower. Chunks still being read are dropped. */
  end(): void {
    this.#isStopped = true
  }

  /** Whether a snapshot transfer is in progress and the follower has responded recently. */
  get isTransferring(): boolean {
    const { transfer, heardMs } = this.progress
    return transfer !== undefined && this.#core.env.nowMs - heardMs < TRANSFER_TIMEOUT_MS_MAX
  }

  /** Sends as much as the window allows. An unresponsive follower gets only heartbeats until it answers one. */
  advance(): void {
    const { progress } = this
    const { sendableIndex, options, env } = this.#core
    if (env.nowMs - progress.heardMs > options.electionMsMax) return
    if (progress.transfer) return this.#sendChunks(progress.transfer)
    while (progress.inFlightCount < (progress.isProbing ? 1 : options.windowCount)) {
      if (progress.next > sendableIndex && !progress.isProbing) return
      const batchDelayMs = this.#batchDelayMs
      if (batchDelayMs > 0) return this.#advanceAfter(batchDelayMs)
      const message = this.#appends.from(progress.next)
      if (message === undefined) return this.#beginTransfer()
      const lastIndex = message.prevIndex + message.entries.length
      if (lastIndex === sendableIndex && progress.inFlightCount >= PARTIAL_WINDOW) return
      this.#sentMs = env.nowMs
      this.#core.send(this.peer, message)
      progress.sent(lastIndex, env.nowMs)
    }
  }

  /** How much longer to accumulate entries for a follower that the last commit did not need. */
  get #batchDelayMs(): number {
    const { isProbing, next } = this.progress
    const { sendableIndex, env } = this.#core
    if (!this.isSpare || isProbing || sendableIndex - next >= SPARE_COUNT_MAX) return 0
    return Math.floor(this.#sentMs + SPARE_GAP_MS - env.nowMs)
  }

  /** Schedules a retransmission of anything that has timed out. Called on every heartbeat. */
  retry(): void {
    const { progress } = this
    const { nowMs } = this.#core.env
    if (progress.transfer) this.#retryTransfer(progress.transfer, nowMs)
    else if (progress.isLost(nowMs, APPEND_TIMEOUT_HEARTBEATS * this.#core.options.heartbeatMs))
      progress.probe(progress.verified + 1)
  }

  /** Moves `next` back after a rejected append. A rejection at or below the verified index is stale and ignored. */
  receiveMismatch({ prevIndex, hintIndex, hintTerm }: MessageTo<'mismatch'>): void {
    const { progress } = this
    if (prevIndex <= progress.verified || progress.transfer) return
    const place = Math.min(hintIndex, prevIndex - 1)
    const mayMatch = this.#core.log.lastAtMost(place, hintTerm) ?? Math.min(place, this.#core.log.baseIndex - 1)
    progress.probe(Math.max(mayMatch, progress.verified) + 1)
  }

  receiveChunkAck({ snapshotId, next }: MessageTo<'chunk-ack'>): void {
    const { progress } = this
    const { transfer } = progress
    if (transfer?.snapshot.id !== snapshotId) return
    transfer.lastReported = next
    if (next <= transfer.acknowledged) return
    this.#transferTimeoutMs = Math.max(this.#transferTimeoutMs / 2, this.#transferTimeoutMsMin)
    transfer.acknowledged = Math.min(next, transfer.snapshot.chunkCount)
    transfer.next = Math.max(transfer.next, transfer.acknowledged)
    transfer.movedMs = this.#core.env.nowMs
    if (transfer.acknowledged < transfer.snapshot.chunkCount) return
    progress.transfer = undefined
    progress.probe(Math.max(transfer.snapshot.index, progress.verified) + 1)
  }

  #beginTransfer(): void {
    const { snapshot, env } = this.#core
    if (snapshot === undefined) return
    const transfer: Transfer = { snapshot, acknowledged: 0, lastReported: 0, next: 0, movedMs: env.nowMs, reading: 0 }
    this.progress.transfer = transfer
    this.#sendChunks(transfer)
  }

  #sendChunks(transfer: Transfer): void {
    const { snapshot } = transfer
    const end = Math.min(transfer.acknowledged + CHUNK_WINDOW, snapshot.chunkCount)
    while (transfer.next < end && transfer.reading < CHUNK_WINDOW) {
      const number = transfer.next++
      transfer.reading++
      this.#core.storage.readChunk(snapshot.id, number, (outcome) => {
        transfer.reading--
        if (this.#isStopped || this.progress.transfer !== transfer) return
        // The snapshot was replaced or is corrupt. The next attempt starts a new transfer.
        if ('error' in outcome) this.progress.transfer = undefined
        else this.#sendChunk(transfer, number, outcome.chunk)
      })
    }
  }

  #sendChunk({ snapshot }: Transfer, number: number, chunk: MessageTo<'chunk'>['chunk']): void {
    const { group, term } = this.#core
    this.#core.send(this.peer, { type: 'chunk', group, term, round: this.#appends.round, snapshot, number, chunk })
  }

  #retryTransfer(transfer: Transfer, nowMs: number): void {
    if (nowMs - transfer.movedMs < this.#transferTimeoutMs) return
    this.#transferTimeoutMs = Math.min(2 * this.#transferTimeoutMs, TRANSFER_TIMEOUT_MS_MAX)
    if (transfer.snapshot.id !== this.#core.snapshot?.id) this.progress.transfer = undefined
    transfer.acknowledged = Math.min(transfer.acknowledged, transfer.lastReported)
    transfer.next = transfer.acknowledged
    transfer.movedMs = nowMs
  }
}
