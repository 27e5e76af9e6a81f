import type { Traffic } from '../transport/index.ts'

/**
 * Decides from a connection's byte counts whether its link has broken. Bytes that get no reply raise a doubt, a ping
 * tests it, and any byte from the peer ends it. Idle and answered connections are never pinged. Time is counted in
 * rounds, so a pause of this process is not mistaken for silence.
 */

/** The rounds without a reply before a ping, and again before the connection counts as silent. */
const WAIT_ROUNDS_COUNT = 2
/** The rounds with unanswered writes that raise a doubt if no reply is due. A single one-way message does not. */
const WRITE_ROUNDS_COUNT = 3

export type Verdict = 'working' | 'doubtful' | 'silent'

export class Silence {
  #last: Traffic
  #waitedCount = 0
  #writesCount = 0
  /** The rounds since the unanswered ping, if there is one. */
  #pingedCount: number | undefined

  constructor(traffic: Traffic) {
    this.#last = traffic
  }

  /** Runs a round. After `doubtful`, ping the peer and call `notePing`. */
  check(traffic: Traffic, isReplyDue: () => boolean): Verdict {
    const hasWritten = traffic.sentBytes > this.#last.sentBytes
    if (this.#update(traffic)) return 'working'
    if (this.#pingedCount !== undefined) {
      this.#pingedCount++
      return this.isSilent(traffic) ? 'silent' : 'working'
    }
    if (hasWritten) this.#writesCount++
    if (this.#writesCount > 0) this.#waitedCount++
    if (this.#waitedCount < WAIT_ROUNDS_COUNT) return 'working'
    return this.#writesCount >= WRITE_ROUNDS_COUNT || isReplyDue() ? 'doubtful' : 'working'
  }

  /** Records a ping. Only bytes that arrive afterwards answer it. */
  notePing(traffic: Traffic): void {
    this.#update(traffic)
    this.#pingedCount ??= 0
  }

  /** Returns whether a ping is overdue and nothing has arrived since it was sent. */
  isSilent({ receivedBytes }: Traffic): boolean {
    return receivedBytes === this.#last.receivedBytes && (this.#pingedCount ?? 0) >= WAIT_ROUNDS_COUNT
  }

  /** Stores the counts, and returns whether the peer has sent anything. */
  #update(traffic: Traffic): boolean {
    const hasReceived = traffic.receivedBytes > this.#last.receivedBytes
    this.#last = traffic
    if (!hasReceived) return false
    this.#waitedCount = 0
    this.#writesCount = 0
    this.#pingedCount = undefined
    return true
  }
}
