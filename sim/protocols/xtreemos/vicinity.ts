import { type PeerId, pick, type Protocol, sample, shuffle } from '../../../overlay/env/index.ts'
import { BoundedMap } from '../../../overlay/index.ts'
import { type Entry, type Exchange, freshEntry, type GossipEnv, scheduleRound } from '../cyclon.ts'
import type { Profile } from '../protocol.ts'
import { messageWire } from '../wires.ts'
import type { CellSpace } from './cell-space.ts'

export const vicinityWire = messageWire<Exchange>('/baseline/vicinity/1')

/** The limit on entries per message from the neighbouring cells, and separately from the recipient's own cell. */
const SENT_COUNT_MAX = 20
const OWN_CELL_COUNT_MAX = 4_096
const TOMBSTONE_COUNT_MAX = 256
/** A partner is dropped if it has not replied after this long. */
const SILENT_MS = 2_000

/**
 * The upper gossip layer, after Vicinity (Voulgaris and van Steen, 2005). It keeps the freshest few nodes of every
 * neighbouring cell and all nodes of its own, and sends each partner the entries that suit the partner's cells.
 */
export class Vicinity implements Protocol<Exchange, undefined, readonly Entry[]> {
  #own: Profile
  readonly #space: CellSpace
  readonly #parameters: Readonly<Record<'neighbours' | 'gossipMs', number>>
  readonly #slots = new Map<number, Map<PeerId, Entry>>()
  /** The slot that holds each node. */
  readonly #slotByPeer = new Map<PeerId, number>()
  /** The Unix time at which each node failed to answer. Older entries about it are ignored. */
  readonly #tombstones = new BoundedMap<PeerId, number>(TOMBSTONE_COUNT_MAX)
  /** The partners that have not replied yet, with the time of the request. */
  readonly #awaited = new Map<PeerId, Entry>()
  #round = 0

  constructor(own: Profile, space: CellSpace, parameters: Readonly<Record<'neighbours' | 'gossipMs', number>>) {
    this.#own = own
    this.#space = space
    this.#parameters = parameters
  }

  get entries(): Entry[] {
    return [...this.#slots.values()].flatMap((slot) => [...slot.values()])
  }

  /** The slots that have a neighbour, coarsest first. */
  get slots(): number[] {
    return [...this.#slots.keys()].sort((one, other) => one - other)
  }

  /** Returns a slot's neighbours, freshest first. */
  neighbours(slot: number): Profile[] {
    const entries = [...(this.#slots.get(slot)?.values() ?? [])]
    return entries.sort((one, other) => other.atMs - one.atMs).map(({ profile }) => profile)
  }

  learn(entries: readonly Entry[]): void {
    for (const entry of entries) {
      const { peer } = entry.profile
      const slot = this.#slotOf(entry.profile)
      const knownSlot = this.#slotByPeer.get(peer) ?? slot
      if (entry.atMs <= (this.#slots.get(knownSlot)?.get(peer)?.atMs ?? this.#tombstones.get(peer) ?? 0)) continue
      if (knownSlot !== slot) this.#remove(peer)
      const held = this.#slots.get(slot) ?? new Map<PeerId, Entry>()
      this.#slots.set(slot, held.set(peer, entry))
      this.#slotByPeer.set(peer, slot)
      const countMax = slot === this.#space.ownSlot ? OWN_CELL_COUNT_MAX : this.#parameters.neighbours
      if (held.size > countMax) this.#remove(oldestOf(held.values())!.peer)
    }
  }

  /** Moves this node to the cell of its new attributes. It then gossips as fast as a new node, to fill its slots. */
  move(own: Profile): void {
    const { entries } = this
    this.#own = own
    this.#slots.clear()
    this.#slotByPeer.clear()
    this.learn(entries)
    this.#round = 0
  }

  /** Drops a node that did not answer at the Unix time `atMs`. */
  forget({ profile, atMs }: Entry): void {
    this.#remove(profile.peer)
    this.#tombstones.set(profile.peer, atMs)
  }

  start(env: GossipEnv): void {
    scheduleRound(env, this.#round, this.#parameters.gossipMs)
  }

  wake(_timer: undefined, env: GossipEnv): void {
    scheduleRound(env, ++this.#round, this.#parameters.gossipMs)
    for (const [peer, request] of this.#awaited) {
      if (env.wallMs - request.atMs < SILENT_MS) continue
      this.#awaited.delete(peer)
      this.forget(request)
    }
    const partner = this.#choosePartner(env)
    if (partner === undefined) return
    this.#awaited.set(partner.peer, freshEntry(partner, env))
    env.send(partner.peer, { type: 'request', entries: this.#entriesFor(partner, env) })
  }

  receive(from: PeerId, { type, entries }: Exchange, env: GossipEnv): void {
    this.#awaited.delete(from)
    if (type === 'request') env.send(from, { type: 'reply', entries: this.#entriesFor(entries[0]!.profile, env) })
    this.learn(entries)
  }

  /** Alternates between the oldest entry, which purges dead nodes, and a near one, which knows the hardest slots. */
  #choosePartner({ rng }: GossipEnv): Profile | undefined {
    const isFree = ({ peer }: Profile): boolean => !this.#awaited.has(peer)
    if (this.#round % 2 === 0) return oldestOf(this.entries.filter(({ profile }) => isFree(profile)))
    const nearest = this.slots.slice(-2).flatMap((slot) => this.neighbours(slot))
    return pick(nearest.filter(isFree), rng)
  }

  /** Returns this node's entry, then one for each of the partner's nearest slots, then members of its own cell. */
  #entriesFor(partner: Profile, env: GossipEnv): Entry[] {
    const bySlot = new Map<number, Entry>()
    const sameCell: Entry[] = []
    for (const entry of shuffle(this.entries, env.rng)) {
      if (entry.profile.peer === partner.peer) continue
      const slot = this.#space.slotBetween(partner.attributes, entry.profile.attributes)
      if (slot === this.#space.ownSlot) sameCell.push(entry)
      else bySlot.set(slot, entry)
    }
    const nearest = [...bySlot].sort(([one], [other]) => other - one).slice(0, SENT_COUNT_MAX)
    // The freshest members spread joins, and random ones complete a newcomer's list.
    const freshest = sameCell.sort((one, other) => other.atMs - one.atMs).splice(0, SENT_COUNT_MAX / 2)
    const random = sample(sameCell, SENT_COUNT_MAX / 2, env.rng)
    return [freshEntry(this.#own, env), ...nearest.map(([, entry]) => entry), ...freshest, ...random]
  }

  #remove(peer: PeerId): void {
    const slot = this.#slotByPeer.get(peer)
    if (slot === undefined) return
    const held = this.#slots.get(slot)!
    held.delete(peer)
    this.#slotByPeer.delete(peer)
    if (held.size === 0) this.#slots.delete(slot)
  }

  #slotOf({ attributes }: Profile): number {
    return this.#space.slotBetween(this.#own.attributes, attributes)
  }
}

function oldestOf(entries: Iterable<Entry>): Profile | undefined {
  let oldest: Entry | undefined
  for (const entry of entries) if (oldest === undefined || entry.atMs < oldest.atMs) oldest = entry
  return oldest?.profile
}
