import { peerKey, versionHash, type Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import type { MembershipEnv } from './env.ts'
import { isGone } from './member.ts'
import type { MemberTable } from './member-table.ts'
import { UPDATE_COUNT_MAX, type MembershipMessage, type Piggyback, type Update } from './messages.ts'
import type { MembershipOptions } from './options.ts'
import { confirmersOf, relaysOf, subgroupBits, subgroupOf } from './roles.ts'
import type { Suspicions } from './suspicions.ts'
import { subjectOf, NO_UPDATES, UpdateQueue } from './updates.ts'

type Death = Update & { readonly type: 'dead' }

/** A short delay that lets updates arriving together go out in one message. */
const GOSSIP_FIRST_MS = 20
/** How often a relayed death is piggybacked in each of two rounds, for the members that missed it. */
const PIGGYBACK_COUNT = 3
/** The probe intervals between the rounds. By then, a member has replaced dead neighbours and hears from new ones. */
const SECOND_ROUND_TICKS = 6
/** Recent deaths above this share of the group indicate a mass failure, in which many relays are dead too. */
const MASS_FAILURE_SHARE = 0.06
/** The factor by which the count of recent deaths decays per probe interval. */
const DEATH_COUNT_DECAY = 0.8
/** The number of probe intervals for which the group keeps gossiping deaths after a sign of mass failure. */
const ALERT_TICK_COUNT = 15
const NOTHING: Piggyback = {}

interface DisseminatorDependencies {
  readonly own: () => Descriptor
  readonly successors?: (() => readonly PeerId[] | undefined) | undefined
}

/**
 * Disseminates updates by piggybacking them on pings and acks (SWIM, section 4.1). Like memberlist, it also gossips to
 * a few random members several times per second while updates are queued.
 *
 * Gossip delivers each update about 2 ln(n) times to every member, and one failure causes five updates. A large group
 * therefore sends a suspicion only to a few *confirmers*, and a death once to each member, through one relay per
 * subgroup. Among neighbours, a death is flooded instead. Either way it names the member by its key. Piggybacking
 * repairs the losses, with the key alone, since nearly every recipient has the death already.
 * Gossip takes over if many members fail at once.
 */
export class Disseminator {
  readonly #table: MemberTable
  readonly #suspicions: Suspicions
  readonly #options: MembershipOptions
  readonly #updates: UpdateQueue
  readonly #dependencies: DisseminatorDependencies
  #gossiping = false
  #recentDeathCount = 0
  #alertTicksLeft = 0
  #tickCount = 0
  /** The deaths that await their second round, oldest first. There are at most `updateCountMax`. */
  readonly #reminders: { readonly update: Death; readonly dueTick: number }[] = []

  constructor(
    table: MemberTable,
    suspicions: Suspicions,
    dependencies: DisseminatorDependencies,
    options: MembershipOptions,
  ) {
    this.#dependencies = dependencies
    this.#table = table
    this.#suspicions = suspicions
    this.#options = options
    this.#updates = new UpdateQueue({ countMax: options.updateCountMax })
  }

  /** Whether the group is large enough to send suspicions and deaths directly. */
  get isLarge(): boolean {
    return this.#table.livingCount > this.#options.gossipCountMax
  }

  /** Whether a large part of the group seems to have failed recently. */
  get isAlert(): boolean {
    return this.#alertTicksLeft > 0
  }

  noteDeath(): void {
    if (++this.#recentDeathCount > 1 + MASS_FAILURE_SHARE * this.#table.livingCount) this.alert()
  }

  /** Reports a sign of mass failure. */
  alert(): void {
    this.#alertTicksLeft = ALERT_TICK_COUNT
  }

  onTick(env: MembershipEnv): void {
    this.#recentDeathCount *= DEATH_COUNT_DECAY
    if (this.isAlert) this.#alertTicksLeft--
    this.#tickCount++
    while (this.#reminders[0]?.dueTick === this.#tickCount) {
      const { update } = this.#reminders.shift()!
      if (this.#table.isGoneAs(update.peer, update.sequence)) this.#repeat(update, env)
    }
  }

  /** Sends this node's suspicion to the suspect's confirmers and its first accuser. */
  sendToConfirmers(update: Update & { type: 'suspect' }, env: MembershipEnv): void {
    const confirmers = confirmersOf(update.peer, this.#everyone(), 2 * this.#options.confirmationCount)
    const message = { type: 'suspected', key: peerKey(update.peer), sequence: update.sequence } as const
    for (const peer of new Set([...confirmers, this.#suspicions.firstAccuser(update.peer) ?? env.self]))
      if (this.#table.isLiving(peer)) env.send(peer, message)
  }

  /**
   * Sends a death to this node's successors, which needs no new connections, unlike relays. The node that declares it
   * tells all its neighbours, for a quicker start. Returns false if there are none.
   */
  flood(update: Death, env: MembershipEnv): boolean {
    const neighbours = this.#table.livingNeighbours()
    if (neighbours === undefined) return false
    const recipients = update.from === env.self ? neighbours : (this.#dependencies.successors?.() ?? neighbours)
    for (const to of recipients) env.send(to, shortened(update))
    return true
  }

  /** Sends a death to the relay of each subgroup. */
  sendToRelays(update: Death, env: MembershipEnv): void {
    const relayBits = subgroupBits(this.#table.livingCount)
    for (const peer of relaysOf(update.peer, this.#everyone(), relayBits))
      if (peer === env.self) this.relay(update, relayBits, env)
      else env.send(peer, { type: 'gossip', updates: [update], isDirect: true, relayBits })
  }

  /** Sends a death to this node's subgroup. A peer can ask for at most twice the usual size. */
  relay(update: Death, relayBits: number, env: MembershipEnv): void {
    const bits = Math.max(relayBits, subgroupBits(this.#table.livingCount) - 1)
    const subgroup = subgroupOf(this.#dependencies.own(), bits)
    const message = { ...shortened(update), isDirect: true }
    for (const member of this.#table.living()) if (subgroupOf(member, bits) === subgroup) env.send(member.peer, message)
  }

  /** Repeats a death that most members already have. */
  piggyback(update: Death, env: MembershipEnv): void {
    this.#repeat(update, env)
    if (this.isLarge && this.#reminders.length < this.#options.updateCountMax)
      this.#reminders.push({ update, dueTick: this.#tickCount + SECOND_ROUND_TICKS })
  }

  #repeat(update: Death, env: MembershipEnv): void {
    if (!this.isLarge || this.isAlert || this.#updates.count >= 2 * UPDATE_COUNT_MAX) this.broadcast(update, env)
    else this.#updates.put(update, PIGGYBACK_COUNT)
  }

  /** Gossips an update. */
  broadcast(update: Update, env: MembershipEnv): void {
    this.#updates.put(update)
    if (this.#gossiping) return
    this.#gossiping = true
    env.wakeAfter(GOSSIP_FIRST_MS, { type: 'gossip' })
  }

  gossip(env: MembershipEnv): void {
    const recipients = this.#table.draw(this.#options.gossipFanout, env.rng)
    for (const recipient of recipients) {
      const updates = this.#updatesFor(recipient)
      if (updates.length > 0) env.send(recipient, { type: 'gossip', updates })
    }
    this.#gossiping = this.#updates.hasRumours && recipients.length > 0
    if (this.#gossiping) env.wakeAfter(this.#options.gossipMs, { type: 'gossip' })
  }

  /** Returns the updates to send to a peer. A suspect gets its own suspicion first (Lifeguard's buddy system, IV-C). */
  #updatesFor(to: PeerId): readonly Update[] {
    const updates = this.#updates.count === 0 ? NO_UPDATES : this.#updates.take(this.#repeatsMax())
    const from = this.#suspicions.firstAccuser(to)
    const member = from === undefined ? undefined : this.#table.get(to)
    if (from === undefined || member === undefined) return updates
    return [
      { type: 'suspect', peer: to, sequence: member.sequence, from },
      ...updates.filter((update) => subjectOf(update) !== to).slice(0, UPDATE_COUNT_MAX - 1),
    ]
  }

  /** Returns the updates for a probe's message. Deaths that were sent directly are repeated as keys. */
  piggybackFor(to: PeerId): Piggyback {
    const all = this.#updatesFor(to)
    if (all.length === 0) return NOTHING
    const isKeyed = (update: Update): boolean =>
      this.isLarge && !this.isAlert && update.type === 'dead' && update.peer !== to
    const updates = all.filter((update) => !isKeyed(update))
    const deadKeys = all.filter(isKeyed).map((update) => peerKey(subjectOf(update)))
    return { ...(updates.length > 0 && { updates }), ...(deadKeys.length > 0 && { deadKeys }) }
  }

  /** Asks a peer for those of its keyed deaths that this node has missed, and returns their members. */
  onDeadKeys(from: PeerId, deadKeys: readonly number[], env: MembershipEnv): PeerId[] {
    const missed = deadKeys.flatMap((key) => this.#table.withKey(key) ?? []).filter(({ state }) => !isGone(state))
    if (missed.length > 0) env.send(from, { type: 'missed', keys: missed.map(({ peer }) => peerKey(peer)) })
    return missed.map(({ peer }) => peer)
  }

  onMissed(from: PeerId, keys: readonly number[], env: MembershipEnv): void {
    const updates = [...new Set(keys)].flatMap((key): Death[] => {
      const member = this.#table.withKey(key)
      return member?.state === 'dead'
        ? [{ type: 'dead', peer: member.peer, sequence: member.sequence, from: env.self }]
        : []
    })
    if (updates.length > 0) env.send(from, { type: 'gossip', updates, isDirect: true })
  }

  #everyone(): Descriptor[] {
    return this.#table.living().concat(this.#dependencies.own())
  }

  #repeatsMax(): number {
    return this.#options.repeatFactor * Math.ceil(Math.log(this.#table.livingCount + 2))
  }
}

function shortened({ peer, sequence }: Death): MembershipMessage & { readonly type: 'died' } {
  const key = peerKey(peer)
  return { type: 'died', key, hash: versionHash(key, sequence) }
}
