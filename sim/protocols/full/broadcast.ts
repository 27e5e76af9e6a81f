import type { PeerId } from '../../../overlay/env/index.ts'
import { type Entry, HASH_BITS, type MemberRecord, type Version } from './catalogue.ts'
import type { MemberTable } from './member-table.ts'
import type { Changes, FullEnv } from './messages.ts'

/** A change on its way to the relays. */
interface Round {
  readonly changes: Changes
  readonly bits: number
  /** The subgroups whose relays have not acknowledged it, by relay. */
  readonly awaited: Map<PeerId, number>
  /** The relays that stayed silent in earlier attempts. */
  readonly silent: ReadonlySet<PeerId>
  readonly attempt: number
}

const ACK_MS = 1_000
const ATTEMPT_COUNT_MAX = 3
/** How long one member relays for its subgroup. All origins pick the same one, so that it can batch their changes. */
const TURN_MS = 10_000
/** The golden ratio spreads successive turns evenly over a subgroup. */
const TURN_STEP = (Math.sqrt(5) - 1) / 2

/**
 * Sends a change to every member once, through one relay in each of about sqrt(n) subgroups. A silent relay is replaced
 * by the next member. Anti-entropy repairs other losses.
 */
export class Broadcast {
  readonly #table: MemberTable
  readonly #own: () => Entry
  readonly #batchMs: number
  readonly #rounds = new Map<number, Round>()
  #roundCount = 0
  /** The changes to forward, by the prefix length of the subgroup, on which origins may disagree. */
  readonly #batches = new Map<number, { readonly records: MemberRecord[]; readonly dead: Version[] }>()

  constructor(table: MemberTable, own: () => Entry, batchMs: number) {
    this.#table = table
    this.#own = own
    this.#batchMs = batchMs
  }

  send(changes: Changes, env: FullEnv): void {
    const bits = Math.round(Math.log2(this.#table.liveCount) / 2)
    const prefixes = Array.from({ length: 1 << bits }, (_, prefix) => prefix)
    this.#sendToRelays({ changes, bits, silent: new Set(), attempt: 1 }, prefixes, env)
  }

  onRelayed(from: PeerId, round: number): void {
    this.#rounds.get(round)?.awaited.delete(from)
  }

  onTimeout(round: number, env: FullEnv): void {
    const { changes, bits, awaited, silent, attempt } = this.#rounds.get(round)!
    this.#rounds.delete(round)
    if (awaited.size === 0 || attempt === ATTEMPT_COUNT_MAX) return
    const retry = { changes, bits, silent: new Set([...silent, ...awaited.keys()]), attempt: attempt + 1 }
    this.#sendToRelays(retry, [...awaited.values()], env)
  }

  /** Queues changes for this node's subgroup. */
  relay({ records, dead }: Changes, bits: number, env: FullEnv): void {
    if (records.length + dead.length === 0) return
    if (this.#batches.size === 0) env.wakeAfter(this.#batchMs, { type: 'flush' })
    const batch = this.#batches.get(bits) ?? { records: [], dead: [] }
    batch.records.push(...records)
    batch.dead.push(...dead)
    this.#batches.set(bits, batch)
  }

  flush(env: FullEnv): void {
    for (const [bits, batch] of this.#batches) {
      const message = { type: 'changes', ...batch } as const
      for (const { peer } of this.#table.members({ prefix: this.#own().hash >>> (HASH_BITS - bits), bits }))
        if (peer !== env.self) env.send(peer, message)
    }
    this.#batches.clear()
  }

  #sendToRelays(state: Omit<Round, 'awaited'>, prefixes: readonly number[], env: FullEnv): void {
    const { changes, bits, silent } = state
    const round = ++this.#roundCount
    const message = { type: 'relay', round, bits, ...changes } as const
    const share = (Math.floor(env.wallMs / TURN_MS) * TURN_STEP) % 1
    const awaited = new Map<PeerId, number>()
    for (const prefix of prefixes) {
      const relay = this.#table.firstFrom({ prefix, bits }, share, ({ peer }) => !silent.has(peer))?.peer
      if (relay === env.self) this.relay(changes, bits, env)
      else if (relay !== undefined) {
        awaited.set(relay, prefix)
        env.send(relay, message)
      }
    }
    this.#rounds.set(round, { ...state, awaited })
    env.wakeAfter(ACK_MS, { type: 'unrelayed', round })
  }
}
