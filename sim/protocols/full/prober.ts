import type { PeerId } from '../../../overlay/env/index.ts'
import type { Entry } from './catalogue.ts'
import type { MemberTable } from './member-table.ts'
import type { FullEnv, FullMessage } from './messages.ts'

const HELPER_COUNT = 3
/** With the default probe interval, the grid learns of a failure after about 13 s, as in a large cell of roost. */
const MISSED_COUNT_MAX = 5

/**
 * Detects failures as SWIM does. Each interval, it pings a random member, and repeats every unanswered ping both directly
 * and through helpers. These repeats replace SWIM's suspicion, which would cost another broadcast.
 */
export class Prober {
  readonly #table: MemberTable
  /** The unanswered probes, by round. */
  readonly #open = new Map<number, { readonly target: Entry; missedCount: number }>()
  #roundCount = 0

  constructor(table: MemberTable) {
    this.#table = table
  }

  /** Sends this interval's pings, and returns the members that have now missed too many. */
  probe(own: Entry, env: FullEnv): Entry[] {
    const failed: Entry[] = []
    for (const [round, probe] of this.#open) {
      probe.missedCount++
      const isListed = this.#table.isAlive(probe.target)
      if (isListed && probe.missedCount < MISSED_COUNT_MAX) this.#repeat(round, probe.target.peer, own, env)
      else {
        this.#open.delete(round)
        if (isListed) failed.push(probe.target)
      }
    }
    const target = this.#table.pickOther(own, env.rng)
    if (target !== undefined) {
      this.#open.set(++this.#roundCount, { target, missedCount: 0 })
      env.send(target.peer, { type: 'ping', round: this.#roundCount })
    }
    return failed
  }

  receive(from: PeerId, message: FullMessage & { readonly type: 'ping' | 'ack' }, env: FullEnv): void {
    const { type, round, target, origin } = message
    if (target !== undefined) env.send(target, { type: 'ping', round, origin: from })
    else if (type === 'ping') env.send(from, { ...message, type: 'ack' })
    else if (origin !== undefined) env.send(origin, { type: 'ack', round })
    else this.#open.delete(round)
  }

  #repeat(round: number, target: PeerId, own: Entry, env: FullEnv): void {
    env.send(target, { type: 'ping', round })
    for (let count = 0; count < HELPER_COUNT; count++) {
      const helper = this.#table.pickOther(own, env.rng)!.peer
      if (helper !== target) env.send(helper, { type: 'ping', round, target })
    }
  }
}
