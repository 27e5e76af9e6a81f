import type { CallEnv, PeerId } from '../env/index.ts'
import type { Live } from './live.ts'
import type { LiveReply, LiveRequest } from './messages.ts'

/** The longest time for which a reply is delayed. A longer one saves renewals, but abandoned polls linger. */
export const LONG_POLL_MS = 60_000
/** How often a waiting query is evaluated again. A shorter change can go unnoticed. */
const RECHECK_MS = 1_000
/** Slows rechecks to 20 per second in all, because one can take 10 ms and no rate limit covers them. */
const RECHECK_MS_PER_POLL = 50
/** Requests beyond these limits are answered at once, which makes their senders poll instead. */
const OPEN_COUNT_MAX = 128
const OPEN_PER_PEER_COUNT_MAX = 32

/** Delays the reply to a live query until its result differs from the one that the sender has. */
export class LongPolls {
  readonly #live: Live
  readonly #env: Pick<CallEnv<LiveRequest, LiveReply>, 'self' | 'nowMs' | 'sleep'>
  readonly #senders: PeerId[] = []

  constructor(live: Live, env: CallEnv<LiveRequest, LiveReply>) {
    this.#live = live
    this.#env = env
  }

  async answer(from: PeerId, request: LiveRequest): Promise<LiveReply> {
    let reply = this.#live.answer(from, request)
    const senders = this.#senders
    if (senders.length >= OPEN_COUNT_MAX || senders.filter((one) => one === from).length >= OPEN_PER_PEER_COUNT_MAX)
      return reply
    const untilMs = this.#env.nowMs + LONG_POLL_MS
    senders.push(from)
    try {
      while (reply.type === request.waitWhile && this.#env.nowMs < untilMs) {
        const intervalMs = Math.max(RECHECK_MS, senders.length * RECHECK_MS_PER_POLL)
        await this.#env.sleep(Math.min(intervalMs, Math.ceil(untilMs - this.#env.nowMs)))
        reply = this.#live.answer(this.#env.self, request)
      }
      return reply
    } finally {
      senders.splice(senders.indexOf(from), 1)
    }
  }
}
