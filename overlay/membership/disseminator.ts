import type { PeerId } from '../env/index.ts'
import type { MembershipEnv } from './env.ts'
import type { MemberTable } from './member-table.ts'
import { UPDATE_COUNT_MAX, type Update } from './messages.ts'
import type { MembershipOptions } from './options.ts'
import type { Suspicions } from './suspicions.ts'
import { subjectOf, NO_UPDATES, UpdateQueue } from './updates.ts'

/** A short delay that lets updates arriving together go out in one message. */
const GOSSIP_FIRST_MS = 20

/**
 * Disseminates updates by piggybacking them on pings and acks (SWIM, section 4.1). Like memberlist, it also gossips to
 * a few random members several times per second while updates are queued.
 */
export class Disseminator {
  readonly #table: MemberTable
  readonly #suspicions: Suspicions
  readonly #options: MembershipOptions
  readonly #updates: UpdateQueue
  #gossiping = false

  constructor(table: MemberTable, suspicions: Suspicions, options: MembershipOptions) {
    this.#table = table
    this.#suspicions = suspicions
    this.#options = options
    this.#updates = new UpdateQueue({ countMax: options.updateCountMax })
  }

  broadcast(update: Update, env: MembershipEnv): void {
    this.#updates.put(update)
    if (this.#gossiping) return
    this.#gossiping = true
    env.wakeAfter(GOSSIP_FIRST_MS, { type: 'gossip' })
  }

  gossip(env: MembershipEnv): void {
    const recipients = this.#table.draw(this.#options.gossipFanout, env.rng)
    for (const recipient of recipients) {
      const updates = this.updatesFor(recipient)
      if (updates.length > 0) env.send(recipient, { type: 'gossip', updates })
    }
    this.#gossiping = this.#updates.count > 0 && recipients.length > 0
    if (this.#gossiping) env.wakeAfter(this.#options.gossipMs, { type: 'gossip' })
  }

  /** Returns the updates to send to a peer. A suspect gets its own suspicion first (Lifeguard's buddy system, IV-C). */
  updatesFor(to: PeerId): readonly Update[] {
    const updates = this.#updates.count === 0 ? NO_UPDATES : this.#updates.take(this.#repeatsMax())
    const from = this.#suspicions.firstAccuser(to)
    const member = from === undefined ? undefined : this.#table.get(to)
    if (from === undefined || member === undefined) return updates
    return [
      { type: 'suspect', peer: to, sequence: member.sequence, from },
      ...updates.filter((update) => subjectOf(update) !== to).slice(0, UPDATE_COUNT_MAX - 1),
    ]
  }

  #repeatsMax(): number {
    return this.#options.repeatFactor * Math.ceil(Math.log(this.#table.livingCount + 2))
  }
}
