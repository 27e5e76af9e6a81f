import type { DepartureKind, SnapshotMeta } from '../model/index.ts'

/** An append in flight. */
interface InFlightAppend {
  readonly lastIndex: number
  readonly sentMs: number
}

/** The progress of a snapshot transfer. Chunks are sent in a sliding window. */
export interface Transfer {
  readonly snapshot: SnapshotMeta
  /** The highest number of durable chunks that the follower has reported. */
  acknowledged: number
  /** The number in the latest report. It is lower if the follower has staged another snapshot in between. */
  lastReported: number
  /** The next chunk to send. */
  next: number
  /** The time of the last progress or retransmission. */
  movedMs: number
  /** The number of chunks being read from the leader's disk. */
  reading: number
}

/**
 * The leader's view of a follower: nextIndex and matchIndex (paper, figure 2) and the pipeline (dissertation 10.2.1).
 */
export class Progress {
  /** The last index known to match and to be durable on the follower. */
  match = 0
  /** The last index known to match, durable or not. */
  verified = 0
  /** The next entry to send. */
  next: number
  /** Whether the match point is unknown. While probing, only one append is in flight. */
  isProbing = true
  /** The newest heartbeat round that the follower acknowledged. */
  round = 0
  /** The local time of the follower's last message. */
  heardMs: number
  /** The follower's incarnation, or undefined before its first reply. */
  incarnation: number | undefined
  transfer: Transfer | undefined
  /** The target index and start time of the current catch-up round (dissertation 4.2.1). */
  catchUp: { readonly index: number; readonly beganMs: number } | undefined
  /** The follower has every entry that the leader had at this time. */
  syncedMs = -Infinity
  departure: DepartureKind | undefined
  /** Whether the departing follower has been told that it is not needed, so that it may be gone at any moment. */
  isReleased = false
  /** Undefined before the follower's first ack. */
  isUsing: boolean | undefined
  /** The end of the leader's log at some time, which becomes `syncedMs` once the follower reaches it. */
  #syncTarget: { readonly index: number; readonly atMs: number } | undefined
  #inFlight: InFlightAppend[] = []

  constructor(next: number, nowMs: number) {
    this.next = next
    this.heardMs = nowMs
  }

  get inFlightCount(): number {
    return this.#inFlight.length
  }

  /** Records that entries up to `lastIndex` were sent. */
  sent(lastIndex: number, nowMs: number): void {
    this.#inFlight.push({ lastIndex, sentMs: nowMs })
    this.next = lastIndex + 1
  }

  /** Applies an ack from the follower. */
  acknowledge(ack: { readonly verified: number; readonly match: number; readonly round: number }): void {
    this.match = Math.max(this.match, ack.match)
    // A restarted follower has lost the entries that were not yet durable, so send them again.
    const hasForgotten = ack.round > this.round && ack.verified < this.verified
    this.round = Math.max(this.round, ack.round)
    if (hasForgotten) {
      this.verified = this.match
      this.probe(this.match + 1)
      return
    }
    this.verified = Math.max(this.verified, ack.verified)
    this.#inFlight = this.#inFlight.filter(({ lastIndex }) => lastIndex > this.verified)
    if (this.isProbing && ack.verified >= this.next - 1) this.isProbing = false
    if (this.verified >= this.next || (this.#inFlight.length === 0 && !this.isProbing)) this.next = this.verified + 1
  }

  /** Measures the follower's lag in time rather than entries, so that a burst does not count against it. */
  measureLag(lastIndex: number, nowMs: number): void {
    const target = this.#syncTarget
    if (target && this.match < target.index) return
    this.syncedMs = this.match >= lastIndex ? nowMs : (target?.atMs ?? this.syncedMs)
    this.#syncTarget = { index: lastIndex, atMs: nowMs }
  }

  /** Returns whether the oldest append in flight has timed out. */
  isLost(nowMs: number, timeoutMs: number): boolean {
    const oldest = this.#inFlight[0]
    return oldest !== undefined && nowMs - oldest.sentMs >= timeoutMs
  }

  /** Returns to probing for the match point, starting at `next`. */
  probe(next: number): void {
    this.next = next
    this.isProbing = true
    this.#inFlight = []
  }

  /** Discards all progress because the follower has a new incarnation and an empty disk. */
  forget(incarnation: number, next: number): void {
    this.incarnation = incarnation
    this.match = 0
    this.verified = 0
    this.round = 0
    this.transfer = undefined
    this.catchUp = undefined
    this.syncedMs = -Infinity
    this.probe(next)
  }
}
