import { versionHash, type Columns, type Descriptor, type DescriptorChecker } from '../descriptor/index.ts'
import type { PeerId, Protocol } from '../env/index.ts'
import type { MembershipEnv, MembershipEvent, MembershipTimer } from './env.ts'
import { Tombstones } from './tombstones.ts'
import { isGone, type Member, type MemberState } from './member.ts'
import { MemberTable } from './member-table.ts'
import type { MembershipMessage, Update } from './messages.ts'
import { MEMBERSHIP_DEFAULTS, type MembershipOptions } from './options.ts'
import { Prober } from './prober.ts'
import { Disseminator } from './disseminator.ts'
import { Successor } from './successor.ts'
import { Suspicions } from './suspicions.ts'

/**
 * The failure detector. Each node pings one member per probe interval. Without an ack it asks a few helpers to probe
 * indirectly, in case only the direct path is broken. If that fails too, it marks the member as suspect. Updates are
 * piggybacked on pings and, while fresh, also gossiped. A suspect refutes by signing a descriptor with a higher
 * sequence number; if it does not do so in time, it is declared dead.
 *
 * This is SWIM (Das, Gupta and Motivala, "SWIM: Scalable Weakly-consistent Infection-style Process Group Membership
 * Protocol", 2002) with the Lifeguard extensions (Dadgar, Phillips and Currey, "Lifeguard: Local Health Awareness for
 * More Accurate Failure Detection", 2018): a slow node extends its own timeouts, each independent confirmation shortens
 * a suspicion, and a ping tells a suspect that it is suspected.
 *
 * Deviations:
 * - The incarnation number is the signed descriptor's sequence number. Only the node itself can refute, and a restart
 *   refutes its death automatically. Leave messages are signed too. Any node can claim that another is dead.
 * - A node watches only the peers that its host selects (in a large grid, one cell) and ignores claims about others.
 * - A few random nodes probe a suspect as soon as they hear of it. Round-robin probing alone confirms too slowly to
 *   detect a failure among 40 nodes within seconds.
 * - A large group does not gossip suspicions and deaths (see `Disseminator`), and most of its probes go to a fixed
 *   neighbour (see `Successor`).
 * - If the host supplies neighbours, probes and gossip go to those, so that they need no new connections.
 * - Dead members are pinged occasionally until their tombstones expire, which heals partitions.
 * - Pings carry the sender's sequence number, so that two nodes notice when their views of each other differ.
 *
 * This class decides how to apply updates. `Prober`, `Suspicions`, `Disseminator` and `Tombstones` never call back into
 * it.
 */
export class Membership implements Protocol<MembershipMessage, MembershipTimer, MembershipEvent> {
  readonly #dependencies: MembershipDependencies
  readonly #options: MembershipOptions
  readonly #table: MemberTable
  readonly #suspicions: Suspicions
  readonly #disseminator: Disseminator
  readonly #prober: Prober
  readonly #tombstones: Tombstones
  readonly #successor: Successor
  #lastSuccessor: PeerId | undefined
  #tickCount = 0
  #left = false
  #tickDueMs = 0

  constructor(dependencies: MembershipDependencies, options?: Partial<MembershipOptions>) {
    this.#dependencies = dependencies
    this.#options = options === undefined ? MEMBERSHIP_DEFAULTS : { ...MEMBERSHIP_DEFAULTS, ...options }
    // After a mass failure, most neighbours may be dead.
    const neighbours = (): readonly PeerId[] | undefined =>
      this.#disseminator.isAlert ? undefined : dependencies.neighbours?.()
    this.#table = new MemberTable({ countMax: this.#options.memberCountMax, neighbours }, dependencies.columns)
    this.#suspicions = new Suspicions(this.#options)
    this.#disseminator = new Disseminator(this.#table, this.#suspicions, dependencies, this.#options)
    this.#successor = new Successor(this.#table, dependencies.own())
    this.#prober = new Prober(this.#table, this.#disseminator, dependencies, this.#options)
    this.#tombstones = new Tombstones(this.#table, this.#options)
  }

  /**
   * Yields all other known members, tombstones included, in no particular order. It is safe to `unwatch` the member
   * just yielded.
   */
  members(): Generator<Member> {
    return this.#table.all()
  }

  get(peer: PeerId): Member | undefined {
    return this.#table.get(peer)
  }

  /** Whether this node probes the peer: it is in the table, and alive or suspected. */
  isWatched(peer: PeerId): boolean {
    return this.#table.isLiving(peer)
  }

  /** The number of members that this node probes. */
  get watchedCount(): number {
    return this.#table.livingCount
  }

  /** Whether the group is large and few of its members have failed recently. */
  get areFailuresIsolated(): boolean {
    return this.#disseminator.isLarge && !this.#disseminator.isAlert
  }

  /** Returns whether the descriptor's node is unknown, live, or newer than its tombstone. */
  mayLive(descriptor: Descriptor): boolean {
    return this.#table.mayLive(descriptor)
  }

  /** Applies a verified descriptor from another protocol. Returns whether it updated a watched node. */
  learn(descriptor: Descriptor, env: MembershipEnv): boolean {
    const { peer } = descriptor
    if (peer === env.self) return this.#correctSelf(descriptor, env)
    const isWanted = this.#table.has(descriptor)
      ? this.#table.isNewer(descriptor)
      : this.#mayWatch(peer) && this.#evictIfFull(env)
    if (!isWanted) return false
    this.#dependencies.onAddress(peer, descriptor.addresses)
    this.#set(descriptor, 'alive', env)
    return true
  }

  /**
   * Applies a verified descriptor that may be stale. An unknown node may have died since, so it is asked to introduce
   * itself and is watched only after it replies.
   */
  hearOf(descriptor: Descriptor, env: MembershipEnv): void {
    if (descriptor.peer === env.self || this.#table.has(descriptor)) this.learn(descriptor, env)
    else this.invite(descriptor, env)
  }

  /** Asks a node to introduce itself, if this node should watch it but does not know it. */
  invite({ peer, addresses }: Pick<Descriptor, 'peer' | 'addresses'>, env: MembershipEnv): void {
    if (this.#left || peer === env.self || this.#table.get(peer) !== undefined || !this.#mayWatch(peer)) return
    this.#dependencies.onAddress(peer, addresses)
    env.send(peer, { type: 'introduce' })
  }

  /** Removes a peer from the table, whatever its state. Returns whether it was known. */
  unwatch(peer: PeerId, env: MembershipEnv): boolean {
    if (!this.#table.remove(peer)) return false
    this.#onRemoved(peer, env)
    return true
  }

  /** Removes all members that fail the filter, whatever their state. */
  watchOnly(stays: (descriptor: Descriptor) => boolean, env: MembershipEnv): void {
    for (const peer of this.#table.keepOnly(stays)) this.#onRemoved(peer, env)
  }

  /** Probes a peer immediately, for example after a failed request or a lost connection. */
  requestProbe(peer: PeerId, env: MembershipEnv): void {
    if (this.#left || !this.#table.isLiving(peer) || this.#prober.isProbed(peer)) return
    env.wakeAfter(0, { type: 'doubted', peer })
  }

  /** Announces a graceful leave. The node neither probes nor replies afterwards. */
  leave(env: MembershipEnv): void {
    if (this.#left) return
    const { peer, sequence } = this.#dependencies.own()
    const update: Update = { type: 'left', peer, sequence, signature: env.crypto.sign(LEAVE, { peer, sequence }) }
    for (const recipient of this.#table.draw(LEAVE_FANOUT, env.rng))
      env.send(recipient, { type: 'gossip', updates: [update] })
    this.#left = true
  }

  start(env: MembershipEnv): void {
    this.#scheduleTick(env.rng.below(this.#options.probeMs), env)
  }

  wake(timer: MembershipTimer, env: MembershipEnv): void {
    if (this.#left) return
    if (timer.type === 'tick') this.#tick(env)
    else if (timer.type === 'doubted') this.#probe(timer.peer, env)
    else if (timer.type === 'gossip') this.#disseminator.gossip(env)
    // A timeout that expired while this process was stalled proves nothing. Defer it until the next tick has run.
    else if (this.#hasStalled(env)) env.wakeAfter(this.#options.probeMs, timer)
    else if (timer.type === 'unanswered') this.#prober.onPingTimeout(timer.probe, env)
    else if (timer.type === 'probe-over') this.#concludeProbe(timer.probe, env)
    else this.#checkSuspicion(timer.peer, env)
  }

  receive(from: PeerId, message: MembershipMessage, env: MembershipEnv): void {
    if (this.#left) return
    if ('updates' in message && message.updates) {
      for (const update of message.updates) this.#applyUpdate(update, from, message, env)
      this.#forwardRefutation(from, message.updates, env)
    }
    // The request for a missed death or its reply may be lost too, so this node also probes the member.
    if ('deadKeys' in message && message.deadKeys?.length)
      for (const peer of this.#disseminator.onDeadKeys(from, message.deadKeys, env)) this.requestProbe(peer, env)
    if (message.type === 'ping') {
      this.#reconcileSequence(from, message.sequence, env)
      const { sequence } = this.#dependencies.own()
      const piggyback = this.#disseminator.piggybackFor(from)
      env.send(from, { type: 'ack', probe: message.probe, sequence, ...piggyback })
    } else if (message.type === 'ack') {
      this.#reconcileSequence(from, message.sequence, env)
      this.#prober.acknowledge(from, message, env)
    } else if (message.type === 'nack') {
      this.#prober.nack(from, message.probe)
    } else if (message.type === 'ping-for-me') {
      this.#prober.handlePingRequest(from, message, env)
    } else if (message.type === 'died') {
      this.#handleDied(from, message, env)
    } else if (message.type === 'suspected') {
      this.#handleSuspected(from, message, env)
    } else if (message.type === 'missed') {
      this.#disseminator.onMissed(from, message.keys, env)
    } else if (message.type === 'introduce') {
      env.send(from, { type: 'gossip', updates: [{ type: 'alive', descriptor: this.#dependencies.own() }] })
    }
  }

  // Timers

  #tick(env: MembershipEnv): void {
    const lateMs = env.nowMs - this.#tickDueMs
    if (this.#hasStalled(env)) {
      // After a local stall every peer looks late, so extend their deadlines by the length of the stall.
      this.#suspicions.extend(lateMs)
      this.#prober.abandon()
      this.#prober.degradeHealth()
    }
    this.#scheduleTick(this.#prober.periodMs, env)
    this.#disseminator.onTick(env)
    this.#prober.onTick(env)
    const next = this.#dueSuccessor() ?? this.#table.nextToProbe(env.rng)
    if (next !== undefined) this.#prober.pingAtTick(next, env)
    const dead = this.#tombstones.nextToReconnect(env.nowMs, env.rng)
    if (dead !== undefined) this.#prober.pingDead(dead, env)
    for (const peer of this.#tombstones.expired(env.nowMs)) this.unwatch(peer, env)
  }

  /** Returns the successor if this tick should probe it: at once if it has changed, and then regularly. */
  #dueSuccessor(): PeerId | undefined {
    if (!this.#disseminator.isLarge && !this.#table.livingNeighbours()) return undefined
    const isRareTick = ++this.#tickCount % RANDOM_PROBE_EVERY === 0
    const peer = this.#successor.find((one) => this.#suspicions.has(one) || this.#prober.isProbed(one))
    const isNew = peer !== this.#lastSuccessor
    this.#lastSuccessor = peer
    return isNew || isRareTick === this.#disseminator.isAlert ? peer : undefined
  }

  #scheduleTick(delayMs: number, env: MembershipEnv): void {
    this.#tickDueMs = env.nowMs + delayMs
    env.wakeAfter(delayMs, TICK)
  }

  #hasStalled(env: MembershipEnv): boolean {
    return env.nowMs - this.#tickDueMs > this.#options.probeMs
  }

  #probe(peer: PeerId, env: MembershipEnv): void {
    if (this.#table.isLiving(peer) && !this.#prober.isProbed(peer)) this.#prober.ping(peer, env)
  }

  #concludeProbe(id: number, env: MembershipEnv): void {
    const probe = this.#prober.conclude(id)
    if (probe === undefined) return
    const member = this.#table.get(probe.target)
    if (member === undefined || isGone(member.state)) return
    const isDirect = this.#disseminator.isLarge && !this.#prober.isDegraded
    if (member.sequence === probe.sequence) this.#markSuspect(member, env.self, isDirect, env)
    // The member may have restarted since, and its new process never got the ping.
    else this.#probe(member.peer, env)
  }

  #checkSuspicion(peer: PeerId, env: MembershipEnv): void {
    const leftMs = this.#suspicions.leftMs(peer, env.nowMs)
    if (leftMs === undefined) return
    if (leftMs > 0) return env.wakeAfter(leftMs, { type: 'suspicion', peer })
    const { descriptor, sequence } = this.#table.get(peer)!
    const update = { type: 'dead', peer, sequence, from: env.self } as const
    const isGossiped = this.#suspicions.isGossiped(peer)
    this.#set(descriptor, 'dead', env)
    if (isGossiped) return this.#disseminator.broadcast(update, env)
    if (!this.#disseminator.flood(update, env)) this.#disseminator.sendToRelays(update, env)
    this.#disseminator.piggyback(update, env)
  }

  // Updates

  #applyUpdate(update: Update, from: PeerId, message: MembershipMessage, env: MembershipEnv): void {
    if (update.type === 'alive') return this.#handleAlive(update.descriptor, from, env)
    if (update.peer === env.self) return this.#refute(update, from, env)
    const isDirect = message.type === 'gossip' && message.isDirect === true
    if (update.type !== 'left' && this.#table.isGoneAs(update.peer, update.sequence)) {
      // The accuser missed the death, and no confirmer will probe a dead member.
      if (isDirect && update.type === 'suspect')
        env.send(from, { type: 'gossip', updates: [{ ...update, type: 'dead', from: env.self }], isDirect })
      return
    }
    const member = this.#table.get(update.peer)
    if (member === undefined || update.sequence < member.sequence) return
    // Ignore a claim about a sequence number that the node itself has not been seen to sign.
    if (update.sequence > member.sequence && update.type !== 'left') return
    if (update.type === 'left') this.#handleLeft(member, update, from, env)
    else if (update.type === 'dead') this.#handleDead(member, update, message, env)
    // Ignore echoes of this node's own suspicion.
    else if (update.from !== env.self) this.#markSuspect(member, update.from, isDirect, env)
  }

  /**
   * Sends the refutation to a peer that still spreads a refuted suspicion. Gossip misses a few nodes, which would
   * otherwise declare the suspect dead without probing it. Sends at most one per message to limit amplification, since
   * a descriptor is much larger than a claim.
   */
  #forwardRefutation(from: PeerId, updates: readonly Update[], env: MembershipEnv): void {
    for (const update of updates) {
      if (update.type !== 'suspect') continue
      const member = this.#table.get(update.peer)
      if (member?.state === 'alive' && update.sequence < member.descriptor.sequence)
        return env.send(from, { type: 'gossip', updates: [{ type: 'alive', descriptor: member.descriptor }] })
    }
  }

  #handleAlive(descriptor: Descriptor, from: PeerId, env: MembershipEnv): void {
    const isOwn = descriptor.peer === env.self
    if (!isOwn && !this.#table.isNewer(descriptor)) return
    if (!isOwn && !this.#table.has(descriptor) && !this.#mayWatch(descriptor.peer)) return
    const checked = this.#dependencies.checker.check(descriptor, env)
    if (!checked.ok) return env.emit({ type: 'refused', peer: from, reason: checked.fault })
    const isNewcomer = !this.#table.has(descriptor)
    if (!this.learn(checked.descriptor, env) || isOwn) return
    if (isNewcomer && !this.#options.spreadsNewcomers) return
    this.#disseminator.broadcast({ type: 'alive', descriptor: checked.descriptor }, env)
  }

  #handleLeft(member: Member, update: Update & { type: 'left' }, from: PeerId, env: MembershipEnv): void {
    const { peer, sequence, signature } = update
    if (member.state === 'left' && sequence === member.sequence) return
    if (!env.crypto.verify(peer, LEAVE, { peer, sequence }, signature))
      return env.emit({ type: 'refused', peer: from, reason: 'forged' })
    this.#set(member.descriptor, 'left', env, sequence)
    this.#disseminator.broadcast(update, env)
  }

  #markSuspect(
    { peer, state, descriptor, sequence }: Member,
    from: PeerId,
    isDirect: boolean,
    env: MembershipEnv,
  ): void {
    const { nowMs } = env
    const { livingCount } = this.#table
    // Confirmers wait a little longer than the first accuser, so that usually only one node announces the death.
    const graceMs = isDirect && from !== env.self ? this.#options.gossipMs * (1 + env.rng.real()) : 0
    const suspicion = this.#suspicions.raise({ peer, from }, { nowMs, livingCount, graceMs })
    if (!isDirect) this.#suspicions.noteGossiped(peer)
    if (suspicion === undefined) return
    if (state !== 'suspect') {
      this.#set(descriptor, 'suspect', env)
      if (from !== env.self && (isDirect || env.rng.below(livingCount) < 2 * this.#options.confirmationCount))
        this.requestProbe(peer, env)
    }
    env.wakeAfter(Math.max(0, suspicion.deadlineMs - nowMs), { type: 'suspicion', peer })
    const update: Update = { type: 'suspect', peer, sequence, from }
    if (from === env.self) env.send(peer, { type: 'gossip', updates: [update] })
    if (this.#suspicions.isGossiped(peer)) this.#disseminator.broadcast(update, env)
    else if (from === env.self) this.#disseminator.sendToConfirmers(update, env)
  }

  /** Applies a death, and passes it on in the way that it arrived. */
  #handleDead(
    { descriptor }: Member,
    update: Update & { type: 'dead' },
    message: MembershipMessage,
    env: MembershipEnv,
  ): void {
    this.#set(descriptor, 'dead', env)
    if (message.type === 'gossip') {
      if (!message.isDirect) return this.#disseminator.broadcast(update, env)
      if (message.relayBits !== undefined) this.#disseminator.relay(update, message.relayBits, env)
    }
    this.#disseminator.piggyback(update, env)
  }

  /** Applies a death that came from a relay or in a flood. */
  #handleDied(from: PeerId, { key, hash, isDirect }: MembershipMessage & { type: 'died' }, env: MembershipEnv): void {
    const member = this.#table.withKey(key)
    if (member === undefined || isGone(member.state) || versionHash(key, member.sequence) !== hash) return
    const update = { type: 'dead', peer: member.peer, sequence: member.sequence, from } as const
    this.#set(member.descriptor, 'dead', env)
    if (isDirect || this.#disseminator.flood(update, env)) this.#disseminator.piggyback(update, env)
    else this.#disseminator.broadcast(update, env)
  }

  #handleSuspected(
    from: PeerId,
    { key, sequence }: MembershipMessage & { type: 'suspected' },
    env: MembershipEnv,
  ): void {
    const peer = this.#table.withKey(key)?.peer
    if (peer !== undefined)
      this.receive(from, { type: 'gossip', updates: [{ type: 'suspect', peer, sequence, from }], isDirect: true }, env)
  }

  /** Refutes a claim that this node is suspect, dead or has left. */
  #refute(claim: Update & { readonly sequence: number }, from: PeerId, env: MembershipEnv): void {
    const own = this.#dependencies.own()
    // A higher sequence number is either forged or from a previous run. `#correctSelf` handles the latter when the
    // signed descriptor arrives.
    if (claim.sequence > own.sequence) return
    if (claim.sequence === own.sequence && claim.type === 'suspect') this.#prober.degradeHealth()
    const descriptor = claim.sequence === own.sequence ? this.#dependencies.renewAbove(claim.sequence) : own
    const update: Update = { type: 'alive', descriptor }
    // Reply directly, because gossip may skip the sender: after a partition each side believes the other is dead.
    env.send(from, { type: 'gossip', updates: [update] })
    this.#disseminator.broadcast(update, env)
  }

  /**
   * Advances this node's sequence number past a descriptor from a previous run. The signature must be verified first: a
   * forged number at the top of the range would make peers reject all of this node's future descriptors.
   */
  #correctSelf(descriptor: Descriptor, env: MembershipEnv): boolean {
    if (descriptor.sequence <= this.#dependencies.own().sequence) return false
    if (!this.#dependencies.checker.check(descriptor, env).ok) return false
    this.#dependencies.renewAbove(descriptor.sequence)
    return true
  }

  /** Reconciles the sequence number in a peer's ping or ack with the table, updating whichever side is behind. */
  #reconcileSequence(peer: PeerId, sequence: number, env: MembershipEnv): void {
    if (this.#table.isLiveAs(peer, sequence)) return
    const member = this.#table.get(peer)
    // The peer may watch this node without being watched in return. It gets an ack and nothing else.
    if (member === undefined && !this.#mayWatch(peer)) return
    if (member === undefined || sequence > member.sequence) return env.send(peer, { type: 'introduce' })
    const { descriptor, state } = member
    if (sequence < descriptor.sequence)
      return env.send(peer, { type: 'gossip', updates: [{ type: 'alive', descriptor }] })
    if (isGone(state)) env.send(peer, { type: 'gossip', updates: [{ type: 'dead', peer, sequence, from: env.self }] })
  }

  // Member table

  #onRemoved(peer: PeerId, env: MembershipEnv): void {
    this.#suspicions.end(peer)
    this.#successor.noteGone(peer)
    env.emit({ type: 'forgotten', peer })
  }

  #mayWatch(peer: PeerId): boolean {
    return this.#dependencies.mayWatch?.(peer) ?? true
  }

  /**
   * If the table is full, evicts the oldest tombstone. Live members are never evicted. Returns whether a row is free.
   */
  #evictIfFull(env: MembershipEnv): boolean {
    if (!this.#table.isFull) return true
    const peer = this.#table.oldestTombstone()
    return peer !== undefined && this.unwatch(peer, env)
  }

  #set(descriptor: Descriptor, state: MemberState, env: MembershipEnv, sequence = descriptor.sequence): void {
    const { member, before } = this.#table.set(descriptor, state, sequence, env.nowMs)
    if (before === 'suspect' && state !== 'suspect') this.#suspicions.end(member.peer)
    env.emit({ type: 'changed', member, before })
    if (before === 'dead' && state === 'alive') this.#tombstones.recordRevival(env.nowMs)
    if (state !== 'dead' && state !== 'left') return this.#successor.noteLiving(descriptor)
    this.#successor.noteGone(member.peer)
    if (state === 'dead') this.#disseminator.noteDeath()
    this.#tombstones.recordGone(state, env.nowMs)
    if (this.#table.goneCount > this.#options.goneCountMax) this.unwatch(this.#table.oldestTombstone()!, env)
  }
}

/** The number of members that receive a leave message directly and then gossip it. */
const LEAVE_FANOUT = 8
/**
 * In a large group or among neighbours, one probe in this many goes to a random member, and the others to the successor.
 * A mass failure reverses that.
 */
const RANDOM_PROBE_EVERY = 3
const LEAVE = 'leave'
const TICK: MembershipTimer = { type: 'tick' }

export interface MembershipDependencies {
  /** Returns this node's newest descriptor. `renewAbove` signs one with a higher sequence number, to refute a claim. */
  readonly own: () => Descriptor
  readonly renewAbove: (sequence: number) => Descriptor
  readonly checker: DescriptorChecker
  /** Passes a peer's addresses to the driver before anything is sent to that peer. */
  readonly onAddress: (peer: PeerId, addresses: readonly string[]) => void
  /** Decides, by id alone, whether to start watching an unknown peer. Default: watch all peers. */
  readonly mayWatch?: (peer: PeerId) => boolean
  readonly columns?: Columns | undefined
  /** Returns the members to probe and gossip with, or undefined for all. */
  readonly neighbours?: () => readonly PeerId[] | undefined
  /** Returns some of the neighbours, such that a message that every node passes to its own reaches all members. */
  readonly successors?: () => readonly PeerId[] | undefined
  /** Called when a peer is pinged. Returns a function to call on its direct ack. */
  readonly timeRequest?: ((peer: PeerId) => () => void) | undefined
}
