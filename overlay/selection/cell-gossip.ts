import { hashOf, keyOf, type Descriptor, type DescriptorChecker } from '../descriptor/index.ts'
import { pick, sample, shuffle, type PeerId } from '../env/index.ts'
import { commonPrefix, prefixMatches, type PopularitySummary } from '../placement/index.ts'
import { CellSearch } from './cell-search.ts'
import type { Cell } from './cell.ts'
import { Grouping } from './grouping.ts'
import {
  CLAIM_COUNT_MAX,
  CONTACT_AGE_MAX,
  DESCRIPTOR_COUNT_MAX,
  HASH_COUNT_MAX,
  WANT_COUNT_MAX,
  EVERYONE,
  NOBODY,
  type CellName,
  type Claim,
  type SelectionMessage,
} from './messages.ts'
import type { SelectionOptions } from './options.ts'
import { givePages, pushPages, type PageSource } from './page.ts'
import { isYoung, Relay, type Told } from './relay.ts'
import type { SelectionEnv } from './selection.ts'

type MessageOf<Type extends SelectionMessage['type']> = SelectionMessage & { readonly type: Type }

/** A cell as its members have it: how fine it is, who is there, and some in other cells of the grouping. */
export interface KnownCell {
  readonly depth: number
  readonly members: Cell
  readonly contacts: readonly Descriptor[]
}

export interface CellGossipDependencies {
  readonly own: () => Descriptor
  readonly checker: DescriptorChecker
  /** The cycle that it is, for ages. */
  readonly cycle: (env: SelectionEnv) => number
  /** The newest layout here. */
  readonly newest: () => { readonly epoch: number; readonly newest: number }
  /** Contacts that were asked for a word, one for each cell, and have said nothing since. */
  readonly awaited: Set<PeerId>
  /** What people ask for, where anything is known of that. */
  readonly asked: () => PopularitySummary | undefined
}

/**
 * How one node keeps up with one cell. It first seeks the cell that it belongs to, from contact to nearer contact. In it, news is
 * relayed at once to nearly everyone; now and then two members compare digests of what they hold and level the rest. These are the
 * direct mail and the anti-entropy of Demers et al., "Epidemic Algorithms for Replicated Database Maintenance", 1987, in that division of
 * labour. What members know of other cells they tell each other on the same occasion, and now and then one asks such a contact itself.
 */
export class CellGossip {
  readonly name: CellName
  readonly grouping: Grouping
  readonly #dependencies: CellGossipDependencies
  readonly #options: SelectionOptions
  readonly #exchangeTimer
  readonly #relay: Relay
  #isPushing = false
  /** The coarsest that the cell was since news is gathered. */
  #gatheredDepth = Number.POSITIVE_INFINITY
  /** News that the last exchange brought. */
  #gainedCount = 0
  /** From the last exchange to the next, before jitter. */
  #intervalMs: number | undefined
  /** Until this node has found where it belongs. */
  #search: CellSearch | undefined
  /** From when this node has asked a member to tell everyone of it, until it is told of itself. */
  #isUnheardOf = false
  /** The contact that was asked for a word last. */
  #asking: Descriptor | undefined
  #exchangeCount = 0
  /** The last that was told of as being alone, and until when no other is. */
  #lone: { readonly hash: number; readonly untilMs: number } | undefined
  /** At which depth of the cell both halves are known: this node's, and the other from one of its own. */
  #knownDepth = NOT_KNOWN
  /** When this node, having found its cell, will have heard of everyone in it, whatever happens. */
  #readyAtMs = Number.POSITIVE_INFINITY

  constructor(name: CellName, grouping: Grouping, dependencies: CellGossipDependencies, options: SelectionOptions) {
    const { layout, grouping: number } = name
    this.name = name
    this.grouping = grouping
    this.#dependencies = dependencies
    this.#options = options
    this.#search = new CellSearch(grouping, dependencies.own().peer)
    this.#relay = new Relay(grouping.cell, { countMax: options.pushCountMax })
    this.#exchangeTimer = { type: 'exchange' as const, layout, grouping: number }
  }

  /** Whether this node has found where it belongs. */
  get isSettled(): boolean {
    return this.#search === undefined
  }

  /** Whether what it says of the cell is whole: it has found the cell long ago, or held the same as another member. */
  isReady(nowMs: number): boolean {
    return nowMs >= this.#readyAtMs
  }

  /** Whether it has been ready for a while: what is news to it now is likely to be news to others. */
  #hasCaughtUp(env: SelectionEnv): boolean {
    return this.isReady(env.nowMs - this.#options.cycleMs)
  }

  start(env: SelectionEnv): void {
    env.wakeAfter(env.rng.below(this.#options.seekMs), this.#exchangeTimer)
  }

  /** Is at home here at once, and tells nobody. */
  settleAmong({ depth, members, contacts }: KnownCell, env: SelectionEnv): void {
    const { grouping } = this
    const cycle = this.#dependencies.cycle(env)
    this.#search = undefined
    this.#readyAtMs = env.nowMs
    grouping.deepen(depth, cycle)
    grouping.cell.become(members)
    for (const descriptor of contacts) grouping.put(descriptor, grouping.keyOf(descriptor), cycle)
  }

  /** News here, and for those of the cell who share `within` bits of their places with this node. */
  pass(descriptor: Descriptor, within: number, env: SelectionEnv): void {
    if (within === NOBODY) return
    this.#relay.tell(descriptor, within)
    this.#gatheredDepth = Math.min(this.#gatheredDepth, this.grouping.depth)
    this.#schedulePush(env)
  }

  passGone(claim: Claim, within: number, env: SelectionEnv): void {
    if (within === NOBODY) return
    this.#relay.tellGone(claim, within)
    this.#schedulePush(env)
  }

  /** News came by an exchange: unless a head tells of it soon, this node's part has missed it. */
  noteOverheard(descriptor: Descriptor, env: SelectionEnv): void {
    const { overdueMs } = this.#options
    if (this.#hasCaughtUp(env) && this.#relay.expect(descriptor, env.nowMs + overdueMs))
      env.wakeAfter(overdueMs, { type: 'overdue', ...this.name })
  }

  noteTold(descriptor: Descriptor): void {
    this.#relay.noteTold(descriptor)
  }

  onPushed(descriptors: readonly Descriptor[], env: SelectionEnv): void {
    this.#isUnheardOf &&= !descriptors.some(({ peer }) => peer === env.self)
  }

  sendOverdue(env: SelectionEnv): void {
    if (this.#isUnheardOf) this.#introduceBy(this.#pickNeighbours(TELLER_COUNT, env), env)
    this.#isUnheardOf = false
    for (const told of this.#relay.takeOverdue(this.#dependencies.own(), env.nowMs))
      this.#push(told, this.#ownPart, env)
  }

  /** Lets a peer compare, and see how new our layout is. */
  showTo(peer: PeerId, env: SelectionEnv): void {
    this.#sendSummary(peer, true, env)
  }

  exchange(env: SelectionEnv): void {
    if (this.#search !== undefined) {
      env.wakeAfter(this.#options.seekMs, this.#exchangeTimer)
      for (let left = this.#search.beginRound(); left > 0 && this.#search; left--) this.#seekOn(this.#search, env)
      return
    }
    this.#scheduleExchange(env)
    const partner = this.#pickOther(env)
    if (partner !== undefined) this.#sendSummary(partner.peer, false, env)
    if (this.#exchangeCount++ % CONTACT_EVERY === 0) this.#askContact(env)
    if (this.grouping.isAlone) this.tellOfLone(this.#dependencies.own(), env)
    // To a newcomer every cell seems small. Had it taken the sibling in, it would tell those who come after it of a cell that there is not.
    const mayGrow = this.isReady(env.nowMs) || this.grouping.isAlone
    if (mayGrow && this.grouping.grow(this.#dependencies.cycle(env))) this.#tookSiblingIn()
    this.tellOfSplit(env)
  }

  /**
   * Soon while there is much to catch up on, and then twice as late each time, as in Trickle (RFC 6206, section 4.2): of two who come at once, each is
   * told of before the other is there to hear it.
   */
  #scheduleExchange(env: SelectionEnv): void {
    const isBehind = this.#gainedCount > this.grouping.cell.count * BEHIND_SHARE
    const { exchangeMs, groupingExchangeMs, exchangeAgainMs } = this.#options
    const usualMs = this.name.grouping === 0 ? exchangeMs : groupingExchangeMs
    this.#intervalMs = isBehind ? exchangeAgainMs : Math.min(2 * (this.#intervalMs ?? usualMs), usualMs)
    this.#gainedCount = 0
    env.wakeAfter(this.#intervalMs * (1 + JITTER * (env.rng.real() - 0.5)), this.#exchangeTimer)
  }

  /**
   * The news by which a cell grows too large is passed on in one half of it, and the other would go on answering for both without it. So who
   * splits a cell lets some of the other half compare.
   */
  tellOfSplit(env: SelectionEnv): void {
    const parted = this.grouping.takeParted()
    if (parted.length === 0) return
    // They share the others out among themselves; and each tells one more, for those who split later or see the cell otherwise.
    const { cell } = this.grouping
    const rank = cell.rankOf(env.self)
    const own = parted.filter((_, index) => index % cell.count === rank).slice(0, SPLIT_TOLD_COUNT_MAX)
    for (const { peer } of new Set([...own, ...sample(parted, 1, env.rng)])) this.showTo(peer, env)
  }

  #tookSiblingIn(): void {
    this.#gainedCount = Number.POSITIVE_INFINITY
    this.#knownDepth = AWAITED
  }

  sendFresh(env: SelectionEnv): void {
    this.#isPushing = false
    const turn = Math.floor(env.wallMs / this.#options.headTurnMs)
    // What was gathered before the cell split may lie outside of it now.
    const part = { key: this.grouping.ownKey, depth: Math.min(this.#gatheredDepth, this.grouping.depth) }
    this.#gatheredDepth = Number.POSITIVE_INFINITY
    for (const told of this.#relay.take(this.#dependencies.own(), turn)) this.#push(told, part, env)
  }

  /** This node says something new of itself. Where that takes it to another cell, the one it was in hears that what it was is gone. */
  announce(descriptor: Descriptor, env: SelectionEnv): void {
    const { grouping } = this
    if (grouping.keyOf(descriptor) === grouping.ownKey) this.pass(descriptor, EVERYONE, env)
    else this.#takeLeave(descriptor, env)
    if (grouping.putOwn(descriptor, this.#dependencies.cycle(env))) this.#seekAgain(env)
  }

  #takeLeave(descriptor: Descriptor, env: SelectionEnv): void {
    const { peer, sequence } = this.#dependencies.own()
    const before = { peer, sequence: sequence - 1 }
    const hearers = this.#pickSome(TELLER_COUNT, env)
    this.#push({ hearers, descriptors: [descriptor], gone: [before], within: EVERYONE }, ANYWHERE, env)
  }

  // Where one belongs.

  /** The key is another: the cell has to be found again. */
  #seekAgain(env: SelectionEnv): void {
    this.#search = new CellSearch(this.grouping, env.self)
    this.#readyAtMs = Number.POSITIVE_INFINITY
    this.#seekOn(this.#search, env)
  }

  #seekOn(search: CellSearch, env: SelectionEnv): void {
    if (search.isOver) return this.#settle(search, env)
    const next = search.takeNext()
    if (next === undefined) return
    env.send(next, {
      type: 'seek',
      ...this.name,
      ...this.#dependencies.newest(),
      key: this.grouping.ownKey,
      own: this.#dependencies.own(),
    })
  }

  onSeek(from: PeerId, message: MessageOf<'seek'>, env: SelectionEnv): void {
    const { grouping } = this
    if (!grouping.encloses(message.key)) return this.#giveNearer(from, message.key, env)
    const isNew = !this.isReady(env.nowMs)
    env.send(from, { type: 'found', ...this.name, depth: grouping.depth, ...(isNew && { isNew }) })
    this.#giveContacts(from, env)
  }

  onFound(from: PeerId, message: MessageOf<'found'>, env: SelectionEnv): void {
    if (this.#search?.noteFound(from, message)) this.#seekOn(this.#search, env)
  }

  /** One member is to tell everyone of this node, and this node of everyone. It may die first: then this node is not told of itself either. */
  #settle({ depth, introducer }: CellSearch, env: SelectionEnv): void {
    this.#search = undefined
    this.#readyAtMs = env.nowMs + this.#options.readyMs
    this.grouping.deepen(depth, this.#dependencies.cycle(env))
    this.#gainedCount = Number.POSITIVE_INFINITY
    if (introducer === undefined) return
    this.#introduceBy([introducer], env)
    this.#sendSummary(introducer, false, env)
    this.#isUnheardOf = isYoung(this.#dependencies.own(), env.wallMs)
    if (this.#isUnheardOf) env.wakeAfter(this.#options.overdueMs, { type: 'overdue', ...this.name })
  }

  #introduceBy(hearers: readonly PeerId[], env: SelectionEnv): void {
    this.#push({ hearers, descriptors: [this.#dependencies.own()], gone: [], within: EVERYONE }, this.#ownPart, env)
  }

  /** An exchange brought so much news, or, while we seek, somebody who is elsewhere has named nearer nodes. */
  onGiven(from: PeerId, newsCount: number, env: SelectionEnv): void {
    this.#gainedCount += newsCount
    if (this.#search === undefined) return
    this.#search.noteElsewhere(from)
    this.#seekOn(this.#search, env)
  }

  #giveNearer(from: PeerId, key: number, env: SelectionEnv): void {
    const nearer = this.grouping.nearer(key, NEARER_COUNT, env.rng).filter(({ peer }) => peer !== from)
    this.#give(from, [this.#dependencies.own(), ...nearer], [], ANYWHERE, env)
  }

  // Levelling what two members hold.

  #sendSummary(to: PeerId, withOwn: boolean, env: SelectionEnv, isWhole = false): void {
    const { ownKey, depth, cell, contacts } = this.grouping
    const vacant = contacts.vacantBelow(depth, this.#freshSince(env))
    const asked = this.name.grouping === 0 && depth > 0 ? this.#dependencies.asked() : undefined
    env.send(to, {
      type: 'summary',
      ...this.name,
      ...this.#dependencies.newest(),
      key: ownKey,
      depth,
      digests: cell.summary(),
      ...(vacant !== 0 && { vacant }),
      ...(withOwn && { own: this.#dependencies.own() }),
      ...(asked !== undefined && { asked }),
      ...(isWhole && { isWhole }),
    })
  }

  onSummary(from: PeerId, message: MessageOf<'summary'>, env: SelectionEnv): void {
    const { grouping } = this
    const { key, depth, isWhole } = message
    const cycle = this.#dependencies.cycle(env)
    if (isWhole && depth < grouping.depth) {
      if (!this.isSettled || !prefixMatches(grouping.ownKey, key, depth) || !grouping.join(from, cycle)) return
      this.#tookSiblingIn()
    }
    // A newcomer may have met the other half before its own, which then seems too small to stand alone.
    const knowsBoth = this.#knownDepth === grouping.depth && this.isReady(env.nowMs)
    if (grouping.encloses(key) && this.#knownDepth !== AWAITED && grouping.follow(depth, cycle, knowsBoth))
      this.#sendSummary(from, true, env, true)
    if (grouping.encloses(key) && depth >= grouping.depth) {
      const part = this.#part(key, depth)
      const buckets = shuffle(part.differing(message.digests), env.rng)
      if (buckets.length === 0 && depth === grouping.depth && this.isSettled)
        this.#readyAtMs = Math.min(this.#readyAtMs, env.nowMs)
      const isOtherHalf = commonPrefix(key, grouping.ownKey) === grouping.depth
      if (isOtherHalf && depth <= grouping.depth + 1 && buckets.length <= NEARLY_LEVEL_COUNT)
        this.#knownDepth = grouping.depth
      else if (!isOtherHalf && depth > grouping.depth) this.#turnToOtherHalf(env)
      grouping.noteApart(key, depth)
      if (!this.isReady(env.nowMs)) grouping.noteWithin(key, depth)
      if (buckets.length <= LEVEL_COUNT) grouping.noteLevel(key, depth)
      if (buckets.length > 0) this.#sendHoldings(from, key, depth, part, buckets, env)
      this.#giveContacts(from, env, message.vacant, this.#isNewcomer(from, env))
    } else if (this.#isFinerThan(message)) {
      this.#sendSummary(from, true, env)
      // The rest of its cell lies at the levels between the two depths, and it may know nobody there.
      this.#giveContacts(from, env, (message.vacant ?? 0) | (-1 << depth))
    } else this.#giveNearer(from, key, env)
  }

  /**
   * Who shares a half with this node tells of that half alone where it has split the cell. Left to chance, a node that knows few of the other would
   * meet none of them for minutes, and answer for both all the while. So would one that knows both and keeps the cell whole, where the other half does not.
   */
  #turnToOtherHalf(env: SelectionEnv): void {
    const member = pick(this.grouping.otherHalf(), env.rng)
    if (member !== undefined) this.#sendSummary(member.peer, false, env)
  }

  #sendHoldings(
    to: PeerId,
    key: number,
    depth: number,
    part: Cell,
    buckets: readonly number[],
    env: SelectionEnv,
  ): void {
    const taken: number[] = []
    const hashes: number[] = []
    for (const bucket of buckets) {
      const more = part.hashesIn([bucket])
      if (taken.length > 0 && hashes.length + more.length > HASH_COUNT_MAX) break
      taken.push(bucket)
      hashes.push(...more.slice(0, HASH_COUNT_MAX))
    }
    env.send(to, { type: 'holdings', ...this.name, key, depth, buckets: taken, hashes })
  }

  /** What the other holds of the part of the cell around `key`. */
  onHoldings(from: PeerId, message: MessageOf<'holdings'>, gone: ReadonlyMap<number, Claim>, env: SelectionEnv): void {
    const { key, depth, buckets, hashes } = message
    // The cell has split since the summary. The other would wait in vain for what it lacks, and take itself to know both halves.
    if (this.#isFinerThan(message)) return this.#sendSummary(from, true, env)
    if (!this.grouping.encloses(key)) return
    const { ours, theirs } = this.#part(key, depth).compare(buckets, hashes)
    const claims = theirs.flatMap((hash) => gone.get(hash) ?? [])
    const given = ours.length > WANT_COUNT_MAX ? sample(ours, WANT_COUNT_MAX, env.rng) : ours
    this.#give(from, given, claims.slice(0, CLAIM_COUNT_MAX), { key, depth }, env)
    const wanted = theirs.filter((hash) => !gone.has(hash))
    if (wanted.length > 0)
      env.send(from, { type: 'want', ...this.name, hashes: sample(wanted, WANT_COUNT_MAX, env.rng) })
  }

  onWant(from: PeerId, message: MessageOf<'want'>, env: SelectionEnv): void {
    this.#give(from, this.grouping.cell.withHashes(message.hashes), [], this.#ownPart, env)
  }

  /** Whether this cell lies within that one, and is less. */
  #isFinerThan({ key, depth }: CellPart): boolean {
    return depth < this.grouping.depth && prefixMatches(this.grouping.ownKey, key, depth)
  }

  /** Ours as somebody sees it whose cell is finer. */
  #part(key: number, depth: number): Cell {
    const { grouping } = this
    if (depth <= grouping.depth) return grouping.cell
    return grouping.cell.part((descriptor) => prefixMatches(grouping.keyOf(descriptor), key, depth))
  }

  // What is known of other cells.

  /**
   * Some by chance, and one for each level at which the other has not heard of anybody lately. It would answer as if nobody were there, or name the dead;
   * and a level with a single node, as real machines leave them, is seldom drawn. Old word is for newcomers alone, who have none: others may have found that node dead.
   */
  #giveContacts(to: PeerId, env: SelectionEnv, vacant = 0, isNewcomer = false): void {
    const { contacts } = this.grouping
    if (contacts.levelCount === 0) return
    const sinceCycle = this.#freshSince(env)
    const { contactCount } = this.#options
    const some = contacts.pickFresh(contactCount, sinceCycle, env.rng)
    const lacking = contacts.oneOfEach(vacant, DESCRIPTOR_COUNT_MAX - contactCount, isNewcomer ? -Infinity : sinceCycle)
    const descriptors = [...some.descriptors, ...lacking.descriptors]
    const ages = [...some.heardAt, ...lacking.heardAt].map((heardAt) => this.#ageOf(heardAt, env))
    if (descriptors.length > 0) env.send(to, { type: 'contacts', ...this.name, descriptors, ages })
  }

  #isNewcomer(peer: PeerId, env: SelectionEnv): boolean {
    const member = this.grouping.cell.get(peer)
    return member !== undefined && isYoung(member, env.wallMs)
  }

  /**
   * Where a node is the first at its level, all who are nearer take that level for empty, and they may be many cells. So who hears of it tells a few of
   * them, as a rumour that ends with those who know somebody there.
   */
  takeContact(descriptor: Descriptor, key: number, heardAt: number, env: SelectionEnv): void {
    const { grouping } = this
    const { contacts } = grouping
    const level = commonPrefix(key, grouping.ownKey)
    const isFirst = contacts.isVacant(level)
    grouping.put(descriptor, key, heardAt)
    if (!isFirst || !this.#hasCaughtUp(env)) return
    const ages = [this.#ageOf(heardAt, env)]
    for (const peer of this.#pickNearer(level, RUMOUR_COUNT, env))
      env.send(peer, { type: 'contacts', ...this.name, descriptors: [descriptor], ages })
  }

  /**
   * Who comes to a level whose only nodes have died is not the first there to anybody, as nobody watches contacts. So a newcomer that is alone in its
   * cell says so to the nearest it knows, and each who hears of it tells a few, once.
   */
  tellOfLone(lone: Descriptor, env: SelectionEnv): void {
    const { contacts, keyOf, ownKey } = this.grouping
    const hash = hashOf(lone)
    if (!isYoung(lone, env.wallMs) || hash === this.#lone?.hash || env.nowMs < (this.#lone?.untilMs ?? 0)) return
    this.#lone = { hash, untilMs: env.nowMs + LONE_REST_MS }
    const hearers =
      lone.peer === env.self
        ? contacts.nearest(2 * LONE_RUMOUR_COUNT).map(({ peer }) => peer)
        : this.#pickNearer(commonPrefix(keyOf(lone), ownKey), LONE_RUMOUR_COUNT, env)
    for (const peer of hearers)
      env.send(peer, { type: 'contacts', ...this.name, descriptors: [lone], ages: [0], isLone: true })
  }

  /** A few to whom a node stands at the same level as it does to this one: members, and contacts. */
  #pickNearer(level: number, count: number, env: SelectionEnv): PeerId[] {
    const nearer = sample(this.grouping.contacts.from(level + 1), count, env.rng).map(({ peer }) => peer)
    return [...this.#pickSome(count, env), ...nearer]
  }

  /** Word of a contact from this cycle or later is passed on. */
  #freshSince(env: SelectionEnv): number {
    return this.#dependencies.cycle(env) - this.#options.contactAgeMax
  }

  #ageOf(heardAt: number, env: SelectionEnv): number {
    return Math.min(Math.max(this.#dependencies.cycle(env) - heardAt, 0), CONTACT_AGE_MAX)
  }

  /** Asks a contact for a word. One that has given none by the next time is not one. */
  #askContact(env: SelectionEnv): void {
    const { awaited } = this.#dependencies
    if (this.#asking !== undefined && awaited.delete(this.#asking.peer)) {
      this.grouping.remove(this.#asking)
      env.emit({ type: 'silent', peer: this.#asking.peer })
    }
    this.#asking = this.grouping.contacts.pick(env.rng)
    if (this.#asking === undefined) return
    awaited.add(this.#asking.peer)
    this.#sendSummary(this.#asking.peer, true, env)
  }

  // Partners.

  #schedulePush(env: SelectionEnv): void {
    if (this.#isPushing) return
    this.#isPushing = true
    const { pushMs, groupingPushMs } = this.#options
    env.wakeAfter(this.grouping.depth === 0 ? pushMs : groupingPushMs, { type: 'push', ...this.name })
  }

  #pickOther(env: SelectionEnv): Descriptor | undefined {
    for (let tries = 0; tries < PICK_TRIES; tries++) {
      const picked = this.grouping.cell.pick(env.rng)
      if (picked !== undefined && picked.peer !== env.self) return picked
    }
    return undefined
  }

  /** By chance, of the members who are nearest: those are in this node's cell however fine that turns out to be. */
  #pickNeighbours(count: number, env: SelectionEnv): PeerId[] {
    const nearest = this.grouping.nearestMembers(NEIGHBOUR_COUNT + 1).map(({ peer }) => peer)
    return sample(
      nearest.filter((peer) => peer !== env.self),
      count,
      env.rng,
    )
  }

  /** Different others of the cell, by chance: a few draws where it is large. */
  #pickSome(count: number, env: SelectionEnv): PeerId[] {
    const { cell } = this.grouping
    const key = keyOf(this.#dependencies.own())
    if (cell.count <= 4 * count) {
      const others = cell.descriptors().flatMap(({ peer }) => (peer === env.self ? [] : [peer]))
      return sample(others, count, env.rng)
    }
    const picked = new Set<PeerId>()
    while (picked.size < count) {
      const descriptor = cell.pick(env.rng)!
      if (keyOf(descriptor) !== key) picked.add(descriptor.peer)
    }
    return [...picked]
  }

  #give(
    to: PeerId,
    descriptors: readonly Descriptor[],
    gone: readonly Claim[],
    part: CellPart,
    env: SelectionEnv,
  ): void {
    for (const page of givePages(this.#source(part), descriptors, gone)) env.send(to, page)
  }

  #push({ hearers, descriptors, gone, within }: Told, part: CellPart, env: SelectionEnv): void {
    const pages = pushPages(this.#source(part), descriptors, gone, within)
    for (const hearer of hearers) for (const page of pages) env.send(hearer, page)
  }

  get #ownPart(): CellPart {
    const { ownKey: key, depth } = this.grouping
    return { key, depth }
  }

  #source({ key, depth }: CellPart): PageSource {
    return { ...this.name, checkedBy: this.#dependencies.checker, key, depth }
  }
}

/** Of a cell, the part whose keys share so many bits with this one. */
interface CellPart {
  readonly key: number
  readonly depth: number
}

/** Where some may be of other cells. */
const ANYWHERE: CellPart = { key: 0, depth: 0 }

/** Nodes told to somebody who is elsewhere. */
const NEARER_COUNT = 7
/** Every so many exchanges a contact is asked too. */
const CONTACT_EVERY = 2
/** A cell of two is drawn from this often before one gives up on meeting the other. */
const PICK_TRIES = 16
/** Who learned of more than this share of its cell in one exchange has a good deal to catch up on. */
const BEHIND_SHARE = 1 / 8
/** By this share the times between exchanges vary. Those who caught up together would compare together for ever, and nobody in between. */
const JITTER = 1 / 5
const NOT_KNOWN = -1
/** The other half has just been taken in: until it is known nothing can be said of whether it should have been. */
const AWAITED = -2
/** Buckets in which what is held of the other half may differ from what its members hold, as it does where nodes come and go. */
const NEARLY_LEVEL_COUNT = 8
/** The same where no more differ than news on its way makes: that half is known. */
const LEVEL_COUNT = 2
/** Whom a node tells of the first at a level: so many members, and as many contacts. */
const RUMOUR_COUNT = 3
/** And of a lone one, for whom nobody would ask. A rumour that each tells to k misses about one in e^k. */
const LONE_RUMOUR_COUNT = 5
/** Between two lone nodes that it tells of: anybody can say that it is one, and have many cells send. */
const LONE_REST_MS = 1_000
/** Members who are to tell everyone that a node leaves its cell, or has come where the first did not. */
const TELLER_COUNT = 2
/** The latter are drawn from so many who are nearest: one may be who failed, or a newcomer. */
const NEIGHBOUR_COUNT = 6
/** A node's share of the other half, when it splits its cell, is so many at most. */
const SPLIT_TOLD_COUNT_MAX = 4
