/**
 * Cyclon (Voulgaris, Gavidia and van Steen, 2005), the peer sampling under two baselines. A node periodically swaps part
 * of its view with its oldest entry. Unlike in the paper, a new node joins by shuffling quickly instead of by random
 * walks, ages are timestamps, and a node occasionally returns to a seed, so that partitions heal.
 */
import { type Env, type PeerId, pick, type Protocol, sample } from '../../overlay/env/index.ts'
import type { NodeContext, Profile } from './protocol.ts'
import { messageWire } from './wires.ts'

/** A machine, and the Unix time at which it last advertised itself. */
export interface Entry {
  readonly profile: Profile
  readonly atMs: number
}

/** A request that carries entries, or the reply to one. */
export interface Exchange {
  readonly type: 'request' | 'reply'
  readonly entries: readonly Entry[]
}

export type GossipEnv = Env<Exchange, undefined, readonly Entry[]>

export const cyclonWire = messageWire<Exchange>('/baseline/cyclon/1')

/** The parameters of Cyclon. The defaults are those of roost's peer sampling. */
export const CYCLON_PARAMETERS = {
  view: { default: 20, min: 2, max: 1_000 },
  gossipMs: { default: 5_000, min: 500, max: 600_000 },
}

const SHUFFLE_COUNT = 8
/** Every shuffle creates one link to its sender, so a new node starts with this many quick ones. */
const JOIN_ROUNDS = 20
const JOIN_ROUND_MS = 400
const SEED_EVERY_ROUNDS = 24

/** Schedules the round after `round`. The first regular round has a random phase, so that nodes do not act in step. */
export function scheduleRound(env: GossipEnv, round: number, gossipMs: number): void {
  const regularMs = round === JOIN_ROUNDS ? JOIN_ROUND_MS + env.rng.below(gossipMs) : gossipMs
  env.wakeAfter(round < JOIN_ROUNDS ? JOIN_ROUND_MS : regularMs, undefined)
}

export function freshEntry(profile: Profile, env: GossipEnv): Entry {
  return { profile, atMs: Math.floor(env.wallMs) }
}

/** Maintains a random view of the grid, and emits the entries that it receives. */
export class Cyclon implements Protocol<Exchange, undefined, readonly Entry[]> {
  readonly #node: NodeContext
  readonly #parameters: Readonly<Record<keyof typeof CYCLON_PARAMETERS, number>>
  readonly #view = new Map<PeerId, Entry>()
  /** The entries of the last request, which the reply may replace. */
  #offered: readonly Entry[] = []
  #round = 0

  constructor(node: NodeContext, parameters: Readonly<Record<keyof typeof CYCLON_PARAMETERS, number>>) {
    this.#node = node
    this.#parameters = parameters
  }

  get view(): Entry[] {
    return [...this.#view.values()]
  }

  start(env: GossipEnv): void {
    this.wake(undefined, env)
  }

  wake(_timer: undefined, env: GossipEnv): void {
    scheduleRound(env, ++this.#round, this.#parameters.gossipMs)
    const [oldest] = this.view.sort((one, other) => one.atMs - other.atMs)
    const isSeedDue = oldest === undefined || env.rng.below(SEED_EVERY_ROUNDS) === 0
    const partner = isSeedDue ? pick(this.#node.seeds, env.rng) : oldest.profile.peer
    if (partner === undefined) return
    this.#view.delete(partner)
    this.#offered = sample(this.#view.values(), SHUFFLE_COUNT - 1, env.rng)
    env.send(partner, { type: 'request', entries: [freshEntry(this.#node.profile, env), ...this.#offered] })
  }

  receive(from: PeerId, { type, entries }: Exchange, env: GossipEnv): void {
    let given = this.#offered
    if (type === 'request') {
      given = sample(this.#view.values(), SHUFFLE_COUNT, env.rng)
      // The sender has dropped its link to this node. A grid too small to fill the views needs that link.
      const own = this.#view.size < this.#parameters.view - 1 ? [freshEntry(this.#node.profile, env)] : []
      env.send(from, { type: 'reply', entries: [...given, ...own] })
    }
    const others = entries.filter(({ profile }) => profile.peer !== env.self)
    this.#merge(others, [...given])
    env.emit(others)
  }

  #merge(entries: readonly Entry[], replaceable: Entry[]): void {
    const view = this.#view
    const isFull = (): boolean => view.size >= this.#parameters.view
    for (const entry of entries) {
      const known = view.get(entry.profile.peer)
      if (known === undefined) while (isFull() && replaceable.length > 0) view.delete(replaceable.pop()!.profile.peer)
      if (known === undefined ? !isFull() : known.atMs < entry.atMs) view.set(entry.profile.peer, entry)
    }
  }
}
