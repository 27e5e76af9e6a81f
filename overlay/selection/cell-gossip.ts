import { hashOf, keyOf, type Descriptor, type DescriptorChecker } from '../descriptor/index.ts'
import { pick, sample, shuffle, type PeerId } from '../env/index.ts'
import { commonPrefix, prefixMatches, type PopularitySummary } from '../layout/index.ts'
import type { Partners } from '../neighbours/index.ts'
import { CellSearch } from './cell-search.ts'
import { ANYWHERE, CellSender, type CellPart } from './cell-sender.ts'
import type { Cell } from './cell.ts'
import { ExchangePace } from './exchange-pace.ts'
import { Grouping } from './grouping.ts'
import {
  CLAIM_COUNT_MAX,
  CONTACT_AGE_MAX,
  DESCRIPTOR_COUNT_MAX,
  HASH_COUNT_MAX,
  WANT_COUNT_MAX,
  RELAY_TO_ALL,
  type CellName,
  type SelectionEnv,
  type SelectionMessage,
} from './messages.ts'
import type { SelectionOptions } from './options.ts'
import { isYoung } from './relay.ts'
import type { ClaimsByHash } from './tombstone-ring.ts'

type MessageOf<Type extends SelectionMessage['type']> = SelectionMessage & { readonly type: Type }
type Draft<Value> = { -readonly [Key in keyof Value]: Value[Key] }

/** The converged state of a cell: its depth, its members and some contacts in other cells. */
export interface KnownCell {
  readonly depth: number
  readonly members: Cell
  readonly contacts: readonly Descriptor[]
}

export interface CellGossipDependencies {
  readonly own: () => Descriptor
  readonly checker: DescriptorChecker
  /** Returns the current cycle number, the unit of contact ages. */
  readonly cycle: (env: SelectionEnv) => number
  /** Returns the epoch and id of this node's newest layout. */
  readonly newest: () => { readonly epoch: number; readonly newest: number }
  /** The contacts with a pending liveness check, one per cell. */
  readonly awaited: Set<PeerId>
  /** Returns the attribute popularity statistics, if there are any. */
  readonly asked: () => PopularitySummary | undefined
  /** Returns this node's neighbours, or undefined if it talks to all members. */
  readonly partners?: (() => Partners | undefined) | undefined
  /** Returns whether another protocol supplies random live nodes as contacts. */
  readonly hasRandomContacts?: (() => boolean) | undefined
}

/**
 * Keeps a node in sync with one cell. The node first finds the cell with an iterative lookup. Updates are then pushed
 * to nearly all members (`CellSender`), and periodic digest exchanges repair the rest. These are the direct mail and
 * anti-entropy of Demers et al., "Epidemic Algorithms for Replicated Database Maintenance", 1987. Exchanges also spread
 * contacts in other cells, which members check occasionally.
 */
export class CellGossip {
  readonly name: CellName
  readonly grouping: Grouping
  readonly sender: CellSender
  readonly #dependencies: CellGossipDependencies
  readonly #options: SelectionOptions
  readonly #exchangeTimer
  readonly #pace: ExchangePace
  /** The lookup for this node's cell, until it finishes. */
  #search: CellSearch | undefined
  /** The number of lookup rounds in which no peer was known yet. */
  #idleSeekCount = 0
  /** Whether this node has asked a member to announce it but has not yet received that announcement. */
  #awaitsAnnouncement = false
  /** The contact checked most recently. */
  #asking: Descriptor | undefined
  /** When a contact was last checked, and when a member was last asked for contacts. */
  #checkedAtMs = Number.NEGATIVE_INFINITY
  #refreshedAtMs = Number.NEGATIVE_INFINITY
  /** The nodes last announced as the sole members of their cells, and the time before which no other is announced. */
  #soleMembers: { readonly hashes: readonly number[]; readonly untilMs: number } | undefined
  /**
   * The cell depth at which this node knows both halves of the cell, having learned the other half from one of that
   * half's members.
   */
  #knownDepth = NOT_KNOWN
  /** The time from which this node is assumed to know all members. */
  #readyAtMs = Number.POSITIVE_INFINITY
  /** Whether a member that knows the cell has introduced this node. */
  #hasEstablishedIntroducer = false
  /**
   * The hashes of recent members that came from views, referrals or contacts, and that no partner has listed yet. Those
   * sources keep dead nodes for minutes, and a dead node that is passed on survives among those who joined after it died.
   */
  #hearsay: { readonly hashes: Set<number>; untilMs: number } | undefined

  constructor(name: CellName, grouping: Grouping, dependencies: CellGossipDependencies, options: SelectionOptions) {
    const { layout, grouping: number } = name
    this.name = name
    this.grouping = grouping
    this.#dependencies = dependencies
    this.#options = options
    this.#search = new CellSearch(grouping, dependencies.own().peer)
    this.sender = new CellSender(this, dependencies, options)
    this.#pace = new ExchangePace(grouping, number === 0 ? options.exchangeMs : options.groupingExchangeMs, options)
    this.#exchangeTimer = { type: 'exchange' as const, layout, grouping: number }
  }

  /** Whether this node has found its cell. */
  get isSettled(): boolean {
    return this.#search === undefined
  }

  /** Returns whether the member list is complete: the cell was found long enough ago, or a digest has matched. */
  isReady(nowMs: number): boolean {
    return nowMs >= this.#readyAtMs
  }

  /** Returns whether this cell is known to be the whole grid. To a node that has met only newcomers, any cell seems so. */
  isWholeGrid(nowMs: number): boolean {
    const { depth, cell } = this.grouping
    return depth === 0 && cell.count > 1 && (this.#hasEstablishedIntroducer || this.isReady(nowMs))
  }

  /** This node's neighbours, if it keeps to them in this cell. */
  get partners(): Partners | undefined {
    return this.name.grouping === 0 ? this.#dependencies.partners?.() : undefined
  }

  /** Returns whether the node has been ready for a cycle, so that an update new to it is probably new to others. */
  hasCaughtUp(env: SelectionEnv): boolean {
    return this.isReady(env.nowMs - this.#options.cycleMs)
  }

  start(env: SelectionEnv): void {
    env.wakeAfter(this.#options.seekMs / FIRST_SEEK_COUNT, this.#exchangeTimer)
  }

  /**
   * Starts the lookup under a layout that was made `ageMs` ago. All nodes enter a new layout together, so they spread
   * their lookups out and leave their announcements to anti-entropy. A node that joins later starts at once.
   */
  startInLayout(ageMs: number, env: SelectionEnv): void {
    if (Math.abs(ageMs) >= this.#options.readyMs / 2) return env.wakeAfter(0, this.#exchangeTimer)
    this.#search = new CellSearch(this.grouping, env.self, true)
    this.#pace.fillUntil(env.nowMs + this.#options.readyMs)
    env.wakeAfter(env.rng.below(this.#options.seekMs), this.#exchangeTimer)
  }

  /** Runs an exchange if the cell has rested long enough, or `isUrgent`. Call it once per cycle. */
  poll(isUrgent: boolean, env: SelectionEnv): void {
    if (isUrgent) this.#pace.disturb()
    if (this.#pace.wake(env.nowMs)) this.exchange(env)
  }

  /** Starts in a converged state without sending any messages. */
  settleAmong({ depth, members, contacts }: KnownCell, env: SelectionEnv): void {
    const { grouping } = this
    const cycle = this.#dependencies.cycle(env)
    this.#search = undefined
    this.#readyAtMs = env.nowMs
    grouping.deepen(depth, cycle)
    grouping.cell.become(members)
    for (const descriptor of contacts) grouping.put(descriptor, grouping.keyOf(descriptor), cycle)
  }

  /** Records that a descriptor, which may be about to become a member, does not come from another member's table. */
  noteHearsay(descriptor: Descriptor, nowMs: number): void {
    if (!this.grouping.cell.hasHeard(descriptor)) this.#markHearsay(descriptor, nowMs)
  }

  /** Among new nodes only, hearsay is all that there is. Cells other than the home cell have nobody to check it. */
  #markHearsay(descriptor: Descriptor, nowMs: number): void {
    if (this.name.grouping !== 0 || !(this.#hasEstablishedIntroducer || this.isReady(nowMs))) return
    const hearsay = (this.#hearsay ??= { hashes: new Set<number>(), untilMs: 0 })
    if (hearsay.hashes.size >= HEARSAY_COUNT_MAX) return
    hearsay.hashes.add(hashOf(descriptor))
    hearsay.untilMs = nowMs + HEARSAY_MS
  }

  onPushed(descriptors: readonly Descriptor[], env: SelectionEnv): void {
    this.#awaitsAnnouncement &&= !descriptors.some(({ peer }) => peer === env.self)
  }

  sendOverdue(env: SelectionEnv): void {
    if (this.#awaitsAnnouncement) this.#introduceBy(this.#pickNeighbours(ANNOUNCER_COUNT, env), env)
    this.#awaitsAnnouncement = false
    this.sender.sendOverdue(env)
  }

  /** Sends a peer a summary, which includes this node's layout version. */
  showTo(peer: PeerId, env: SelectionEnv): void {
    this.#sendSummary(peer, true, env)
  }

  exchange(env: SelectionEnv): void {
    if (this.#search !== undefined) {
      const isWaiting =
        this.grouping.depth === 0 && this.grouping.cell.count === 1 && ++this.#idleSeekCount < FIRST_SEEK_COUNT
      env.wakeAfter(this.#options.seekMs / (isWaiting ? FIRST_SEEK_COUNT : 1), this.#exchangeTimer)
      for (let left = this.#search.beginRound(); left > 0 && this.#search; left--) this.#seekOn(this.#search, env)
      return
    }
    if (this.#hearsay && env.nowMs > this.#hearsay.untilMs) this.#hearsay = undefined
    const delayMs = this.#pace.next(env.nowMs, env.rng.real())
    if (delayMs !== undefined) env.wakeAfter(delayMs, this.#exchangeTimer)
    const { partners } = this
    const partner = partners ? pick(partners.all, env.rng) : this.#pickOther(env)?.peer
    if (partner !== undefined) this.#sendSummary(partner, false, env)
    // A node that catches up after a merge has lost many neighbours, and probably many contacts too.
    const intervalMs = Math.min(this.#pace.usualMs, this.hasCaughtUp(env) ? (delayMs ?? Infinity) : Infinity)
    if (env.nowMs - this.#checkedAtMs >= CHECK_INTERVALS * intervalMs) this.#askContact(env)
    // With a tiny cell size, a few members are a normal cell.
    const { isAlone, isSmall, cell } = this.grouping
    if (isAlone && (isSmall || cell.count === 1)) this.announceSoleMember(this.#dependencies.own(), env)
    // Every cell looks small to a new node. Merging too early would make it advertise a nonexistent cell to later ones.
    const mayGrow = this.isReady(env.nowMs) || this.grouping.isAlone
    if (mayGrow && this.grouping.grow(this.#dependencies.cycle(env))) this.#onMerged()
    this.announceSplit(env)
  }

  /**
   * Sends summaries to the other half after a split. The update that triggered the split spreads in only one half, so
   * the other would keep answering for both without it.
   */
  announceSplit(env: SelectionEnv): void {
    const parted = this.grouping.takeParted()
    if (parted.length === 0 || (this.#pace.isFilling(env.nowMs) && !this.isReady(env.nowMs))) return
    // Members divide the other half among themselves. Each adds a random node, to cover those that split later or have
    // a different view.
    const { cell } = this.grouping
    const rank = cell.rankOf(env.self)
    const own = parted.filter((_, index) => index % cell.count === rank).slice(0, SPLIT_NOTIFIED_COUNT_MAX)
    for (const { peer } of new Set([...own, ...sample(parted, 1, env.rng)])) this.showTo(peer, env)
  }

  #onMerged(): void {
    this.#pace.noteGained(Number.POSITIVE_INFINITY)
    this.#knownDepth = AWAITED
  }

  /**
   * Spreads this node's new descriptor. If the node moves to another cell, the old one gets a death notice for the old
   * version.
   */
  announce(descriptor: Descriptor, env: SelectionEnv): void {
    const { grouping } = this
    if (grouping.keyOf(descriptor) === grouping.ownKey) this.sender.pass(descriptor, RELAY_TO_ALL, env)
    else this.#announceDeparture(descriptor, env)
    if (grouping.putOwn(descriptor, this.#dependencies.cycle(env))) this.#seekAgain(env)
  }

  #announceDeparture(descriptor: Descriptor, env: SelectionEnv): void {
    const { peer, sequence } = this.#dependencies.own()
    const before = { peer, sequence: sequence - 1, hasMoved: true }
    const recipients = this.#pickSome(ANNOUNCER_COUNT, env)
    this.sender.push({ recipients, descriptors: [descriptor], gone: [before], within: RELAY_TO_ALL }, ANYWHERE, env)
  }

  // Finding the cell

  /** Restarts the lookup after this node's key has changed. */
  #seekAgain(env: SelectionEnv): void {
    this.#search = new CellSearch(this.grouping, env.self)
    this.#readyAtMs = Number.POSITIVE_INFINITY
    if (this.#pace.wake(Number.POSITIVE_INFINITY)) env.wakeAfter(this.#options.seekMs, this.#exchangeTimer)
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
      ...(search.hasContacts && { isBrief: true }),
    })
  }

  onSeek(from: PeerId, message: MessageOf<'seek'>, env: SelectionEnv): void {
    const { grouping } = this
    if (!grouping.encloses(message.key)) return this.#giveNearer(from, message.key, env)
    const isNew = !this.isReady(env.nowMs)
    env.send(from, { type: 'found', ...this.name, depth: grouping.depth, ...(isNew && { isNew }) })
    if (!message.isBrief) this.#giveContacts(from, env)
  }

  onFound(from: PeerId, message: MessageOf<'found'>, env: SelectionEnv): void {
    if (this.#search?.noteFound(from, message)) this.#seekOn(this.#search, env)
  }

  /**
   * Joins the cell through a member that announces this node and syncs with it. If that member fails, the announcement
   * never comes back and is repeated through others.
   */
  #settle({ depth, introducer, isFilling, hasEstablishedIntroducer }: CellSearch, env: SelectionEnv): void {
    this.#hasEstablishedIntroducer = hasEstablishedIntroducer
    this.#search = undefined
    this.#readyAtMs = env.nowMs + this.#options.readyMs
    this.grouping.deepen(depth, this.#dependencies.cycle(env))
    this.#pace.noteGained(Number.POSITIVE_INFINITY)
    if (introducer === undefined) return
    for (const member of this.grouping.cell.descriptors())
      if (member.peer !== env.self && member.peer !== introducer) this.#markHearsay(member, env.nowMs)
    if (!isFilling) this.#introduceBy([introducer], env)
    this.#sendSummary(introducer, false, env)
    this.#awaitsAnnouncement = !isFilling && isYoung(this.#dependencies.own(), env.wallMs)
    if (this.#awaitsAnnouncement) env.wakeAfter(this.sender.overdueMs, { type: 'overdue', ...this.name })
  }

  #introduceBy(recipients: readonly PeerId[], env: SelectionEnv): void {
    this.sender.push(
      { recipients, descriptors: [this.#dependencies.own()], gone: [], within: RELAY_TO_ALL },
      this.sender.ownPart,
      env,
    )
  }

  /** Handles a `give`: updates from an exchange or, during the lookup, a referral to closer nodes. */
  onGiven(from: PeerId, updateCount: number, env: SelectionEnv): void {
    this.#pace.noteGained(updateCount)
    if (this.#search === undefined) return
    this.#search.noteElsewhere(from)
    this.#seekOn(this.#search, env)
  }

  #giveNearer(from: PeerId, key: number, env: SelectionEnv): void {
    const nearer = this.grouping.nearer(key, NEARER_COUNT, env.rng).filter(({ peer }) => peer !== from)
    this.sender.give(from, [this.#dependencies.own(), ...nearer], [], ANYWHERE, env)
  }

  // Anti-entropy

  #sendSummary(to: PeerId, withOwn: boolean, env: SelectionEnv, asksToMerge = false): void {
    const { ownKey, depth, cell, contacts } = this.grouping
    const vacant = contacts.vacantBelow(depth, this.#freshSince(env))
    const asked =
      this.name.grouping === 0 && depth > 0 && this.isReady(env.nowMs) ? this.#dependencies.asked() : undefined
    const { layout, grouping } = this.name
    const { epoch, newest } = this.#dependencies.newest()
    const summary: Draft<MessageOf<'summary'>> = {
      type: 'summary',
      layout,
      grouping,
      epoch,
      newest,
      key: ownKey,
      depth,
      digests: cell.summary(),
    }
    if (vacant !== 0) summary.vacant = vacant
    if (withOwn) summary.own = this.#dependencies.own()
    if (asked !== undefined) summary.asked = asked
    if (asksToMerge) summary.isWhole = true
    if (depth > 0 && (withOwn ? this.#pace.isSteady : !this.#claimRefresh(env))) summary.isBrief = true
    env.send(to, summary)
  }

  /** Returns whether to ask for contacts now. The quick exchanges of a node that is catching up do not all need to. */
  #claimRefresh({ nowMs }: SelectionEnv): boolean {
    if (nowMs - this.#refreshedAtMs < this.#pace.usualMs / 2) return false
    this.#refreshedAtMs = nowMs
    return true
  }

  onSummary(from: PeerId, message: MessageOf<'summary'>, env: SelectionEnv): void {
    const { grouping } = this
    const { key, depth, isWhole: asksToMerge } = message
    const cycle = this.#dependencies.cycle(env)
    if (depth !== grouping.depth && prefixMatches(grouping.ownKey, key, Math.min(depth, grouping.depth)))
      this.#pace.disturb()
    if (asksToMerge && depth < grouping.depth) {
      if (!this.isSettled || !prefixMatches(grouping.ownKey, key, depth) || !grouping.join(from, cycle)) return
      this.#onMerged()
    }
    // A new node may learn the other half first, which makes its own look too small to be a cell.
    const knowsBoth = this.#knownDepth === grouping.depth && this.isReady(env.nowMs)
    if (grouping.encloses(key) && this.#knownDepth !== AWAITED && grouping.follow(depth, cycle, knowsBoth))
      this.#sendSummary(from, true, env, true)
    if (grouping.encloses(key) && depth >= grouping.depth) {
      const part = this.#part(key, depth)
      const buckets = shuffle(part.differing(message.digests), env.rng)
      if (buckets.length === 0 && depth === grouping.depth && this.isSettled)
        this.#readyAtMs = Math.min(this.#readyAtMs, env.nowMs)
      const isOtherHalf = commonPrefix(key, grouping.ownKey) === grouping.depth
      if (isOtherHalf && depth <= grouping.depth + 1 && buckets.length <= NEARLY_IN_SYNC_COUNT)
        this.#knownDepth = grouping.depth
      else if (!isOtherHalf && depth > grouping.depth) this.#turnToOtherHalf(env)
      grouping.noteApart(key, depth)
      if (!this.isReady(env.nowMs)) grouping.noteWithin(key, depth)
      if (buckets.length <= IN_SYNC_COUNT) grouping.noteInSync(key, depth)
      if (buckets.length > 0) this.#sendHoldings(from, key, depth, part, buckets, env)
      if (!message.isBrief || message.vacant) {
        const isNewcomer = this.#isNewcomer(from, env)
        this.#giveContacts(from, env, message.vacant, isNewcomer, isNewcomer ? 0 : this.#suppliedLevelCount)
      }
    } else if (this.#isFinerThan(message)) {
      this.#sendSummary(from, true, env)
      // The rest of the peer's cell lies at the levels between the two depths, where it may have no contacts.
      this.#giveContacts(from, env, (message.vacant ?? 0) | (-1 << depth))
    } else if (message.isBrief) this.#answerCheck(from, key, env)
    else this.#giveNearer(from, key, env)
  }

  /**
   * Answers a liveness check from another cell. Members make good contacts for the peer, because their deaths are
   * announced here. One node near the peer is enough to reunite a cell whose parts have lost each other.
   */
  #answerCheck(from: PeerId, key: number, env: SelectionEnv): void {
    const { grouping } = this
    const members = grouping.nearer(grouping.ownKey, CHECK_MEMBER_COUNT, env.rng)
    const near = grouping
      .nearer(key, 2, env.rng)
      .filter(({ peer }) => peer !== from)
      .slice(0, 1)
    this.sender.give(from, [...new Set([this.#dependencies.own(), ...members, ...near])], [], ANYWHERE, env)
  }

  /**
   * Starts an exchange with the cell's other half. A partner that has split reports only its own half, so random
   * exchanges could leave this node answering for a half it barely knows for minutes. The same happens if this node
   * keeps the cell merged but the other half does not.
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
    let count = 0
    for (const bucket of buckets) {
      count += part.countIn(bucket)
      if (taken.length > 0 && count > HASH_COUNT_MAX) break
      taken.push(bucket)
    }
    const hashes = part.hashesIn(taken).slice(0, HASH_COUNT_MAX)
    env.send(to, { type: 'holdings', ...this.name, key, depth, buckets: taken, hashes })
  }

  /** Compares a peer's hashes for part of the cell with the local ones, and exchanges the differences. */
  onHoldings(from: PeerId, message: MessageOf<'holdings'>, gone: ClaimsByHash, env: SelectionEnv): void {
    const { key, depth, buckets, hashes } = message
    // The cell has split since the summary. Say so, or the peer would wrongly conclude that it knows both halves.
    if (this.#isFinerThan(message)) return this.#sendSummary(from, true, env)
    if (!this.grouping.encloses(key)) return
    const { ours, theirs } = this.#part(key, depth).compare(buckets, hashes)
    const claims = theirs.map((hash) => gone.get(hash)).filter((claim) => claim !== undefined)
    if (this.#hearsay) for (const hash of hashes) this.#hearsay.hashes.delete(hash)
    const vouched = this.#dropHearsay(ours, env)
    const given = vouched.length > WANT_COUNT_MAX ? sample(vouched, WANT_COUNT_MAX, env.rng) : vouched
    this.sender.give(from, given, claims.slice(0, CLAIM_COUNT_MAX), { key, depth }, env)
    const wanted = theirs.filter((hash) => gone.get(hash) === undefined)
    if (wanted.length > 0)
      env.send(from, {
        type: 'want',
        ...this.name,
        hashes: wanted.length > WANT_COUNT_MAX ? sample(wanted, WANT_COUNT_MAX, env.rng) : wanted,
      })
  }

  onWant(from: PeerId, message: MessageOf<'want'>, env: SelectionEnv): void {
    const wanted = this.#dropHearsay(this.grouping.cell.withHashes(message.hashes), env)
    this.sender.give(from, wanted, [], this.sender.ownPart, env)
  }

  /** Takes members that a partner lacks, removes those known only from hearsay, and returns the others. */
  #dropHearsay(lacking: readonly Descriptor[], env: SelectionEnv): readonly Descriptor[] {
    const hearsay = this.#hearsay?.hashes
    if (hearsay === undefined) return lacking
    return lacking.filter((descriptor) => {
      if (!hearsay.delete(hashOf(descriptor))) return true
      this.grouping.remove(descriptor)
      env.emit({ type: 'unvouched', descriptor })
      return false
    })
  }

  /** Returns whether this node's cell is a proper subset of the given one. */
  #isFinerThan({ key, depth }: CellPart): boolean {
    return depth < this.grouping.depth && prefixMatches(this.grouping.ownKey, key, depth)
  }

  /** Returns the members that fall within a peer's smaller cell. */
  #part(key: number, depth: number): Cell {
    const { grouping } = this
    if (depth <= grouping.depth) return grouping.cell
    return grouping.cell.part((descriptor) => prefixMatches(grouping.keyOf(descriptor), key, depth))
  }

  // Contacts in other cells

  /**
   * Sends some random contacts, plus one for each level at which the peer has no recent contact. The peer would
   * otherwise report that level as empty or refer to dead nodes, and random draws rarely hit a level with one node.
   * Only new nodes get stale contacts, because others may already have found them dead. Random contacts below
   * `levelMin` are left out.
   */
  #giveContacts(to: PeerId, env: SelectionEnv, vacant = 0, isNewcomer = false, levelMin = 0): void {
    const { contacts } = this.grouping
    if (contacts.levelCount === 0) return
    const sinceCycle = this.#freshSince(env)
    const { contactCount } = this.#options
    const some = contacts.pickFresh(contactCount, sinceCycle, env.rng, levelMin)
    const lacking = contacts.oneOfEach(vacant, DESCRIPTOR_COUNT_MAX - contactCount, isNewcomer ? -Infinity : sinceCycle)
    const descriptors = [...some.descriptors, ...lacking.descriptors]
    const ages = [...some.heardAt, ...lacking.heardAt].map((heardAt) => this.#ageOf(heardAt, env))
    if (descriptors.length > 0) env.send(to, { type: 'contacts', ...this.name, descriptors, ages })
  }

  /** The number of top levels whose contacts are replaced often enough without this protocol's help. */
  get #suppliedLevelCount(): number {
    return this.#pace.isSteady && this.#dependencies.hasRandomContacts?.() ? SUPPLIED_LEVEL_COUNT : 0
  }

  #isNewcomer(peer: PeerId, env: SelectionEnv): boolean {
    const member = this.grouping.cell.get(peer)
    return member !== undefined && isYoung(member, env.wallMs)
  }

  /**
   * Adds a contact. If it is the first at its level, possibly many closer cells still consider that level empty. The
   * contact is then spread as a rumour, which stops at nodes that already have one there.
   */
  addContact(descriptor: Descriptor, key: number, heardAt: number, env: SelectionEnv): void {
    const { grouping } = this
    const { contacts } = grouping
    const level = commonPrefix(key, grouping.ownKey)
    const isFirst = this.hasCaughtUp(env) && contacts.isVacant(level)
    grouping.put(descriptor, key, heardAt)
    if (!isFirst) return
    const ages = [this.#ageOf(heardAt, env)]
    for (const peer of this.#pickNearer(level, RUMOUR_COUNT, env))
      env.send(peer, { type: 'contacts', ...this.name, descriptors: [descriptor], ages })
  }

  /**
   * Spreads a new node that is alone in its cell. Contacts are not monitored, so a level whose nodes have all died does
   * not look empty, and `addContact` starts no rumour. The new node therefore notifies its closest contacts, and each
   * recipient forwards that once.
   */
  announceSoleMember(soleMember: Descriptor, env: SelectionEnv): void {
    const { contacts, keyOf, ownKey } = this.grouping
    const hash = hashOf(soleMember)
    const { hashes = [], untilMs = 0 } = this.#soleMembers ?? {}
    if (!isYoung(soleMember, env.wallMs) || hashes.includes(hash) || env.nowMs < untilMs) return
    this.#soleMembers = {
      hashes: [...hashes, hash].slice(-SOLE_MEMBER_COUNT_MAX),
      untilMs: env.nowMs + SOLE_MEMBER_INTERVAL_MS,
    }
    const recipients =
      soleMember.peer === env.self
        ? contacts.nearest(2 * SOLE_MEMBER_RUMOUR_COUNT).map(({ peer }) => peer)
        : this.#pickNearer(commonPrefix(keyOf(soleMember), ownKey), SOLE_MEMBER_RUMOUR_COUNT, env)
    for (const peer of recipients)
      env.send(peer, { type: 'contacts', ...this.name, descriptors: [soleMember], ages: [0], isLone: true })
  }

  /** Picks members and contacts that see a node at the same level as this node does. */
  #pickNearer(level: number, count: number, env: SelectionEnv): PeerId[] {
    const nearer = sample(this.grouping.contacts.from(level + 1), count, env.rng).map(({ peer }) => peer)
    return [...this.#pickSome(count, env), ...nearer]
  }

  /** Returns the oldest cycle in which a contact may have been seen and still be forwarded. */
  #freshSince(env: SelectionEnv): number {
    return this.#dependencies.cycle(env) - this.#options.contactAgeMax
  }

  #ageOf(heardAt: number, env: SelectionEnv): number {
    return Math.min(Math.max(this.#dependencies.cycle(env) - heardAt, 0), CONTACT_AGE_MAX)
  }

  /** Checks a random contact, and drops the previous one if it has not replied. */
  #askContact(env: SelectionEnv): void {
    const { awaited } = this.#dependencies
    if (this.#asking !== undefined && awaited.delete(this.#asking.peer)) {
      this.grouping.remove(this.#asking)
      env.emit({ type: 'silent', peer: this.#asking.peer })
    }
    this.#asking = this.grouping.contacts.pick(env.rng)
    if (this.#asking === undefined) return
    this.#checkedAtMs = env.nowMs
    const level = commonPrefix(this.grouping.keyOf(this.#asking), this.grouping.ownKey)
    if (level < this.#suppliedLevelCount && env.rng.below(SUPPLIED_CHECK_ONE_OF) > 0) {
      this.#asking = undefined
      return
    }
    awaited.add(this.#asking.peer)
    this.#sendSummary(this.#asking.peer, true, env)
  }

  // Choosing partners

  #pickOther(env: SelectionEnv): Descriptor | undefined {
    for (let tries = 0; tries < PICK_TRIES; tries++) {
      const picked = this.grouping.cell.pick(env.rng)
      if (picked !== undefined && picked.peer !== env.self) return picked
    }
    return undefined
  }

  /** Picks randomly among the closest members, which stay in this node's cell however it splits. */
  #pickNeighbours(count: number, env: SelectionEnv): PeerId[] {
    const nearest = this.grouping.nearestMembers(NEIGHBOUR_COUNT + 1).map(({ peer }) => peer)
    return sample(
      nearest.filter((peer) => peer !== env.self),
      count,
      env.rng,
    )
  }

  /** Picks up to `count` distinct random members other than this node. */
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
}

/** A new node looks for its first peer this many times per `seekMs`, for that long. */
const FIRST_SEEK_COUNT = 4
/** How long members count as hearsay. A dead one makes the digests differ, so the next exchange finds it. */
const HEARSAY_MS = 30_000
/** Further members are taken on trust. */
const HEARSAY_COUNT_MAX = 256
/** The number of nodes in a referral. */
const NEARER_COUNT = 7
/** The least time between checks of contacts, in exchange intervals. */
const CHECK_INTERVALS = 1.5
/**
 * A random node lies at level L with probability 2^-(L+1). Secure sampling delivers one every few seconds, which renews
 * this many levels as fast as exchanges renew the deeper ones.
 */
const SUPPLIED_LEVEL_COUNT = 3
/** One in this many checks at those levels is still made, because checks also reunite the parts of a cell. */
const SUPPLIED_CHECK_ONE_OF = 4
/** The number of other members in the reply to such a check. */
const CHECK_MEMBER_COUNT = 2
/** The limit on draws when picking a member other than this node. */
const PICK_TRIES = 16
const NOT_KNOWN = -1
/**
 * The value of `#knownDepth` just after a merge with the cell's other half. The merge is not reconsidered until that
 * half is known.
 */
const AWAITED = -2
/** The number of differing buckets tolerated under churn when estimating the other half's size. */
const NEARLY_IN_SYNC_COUNT = 8
/** The number of differing buckets that updates in flight can explain. Within it, the other half is fully known. */
const IN_SYNC_COUNT = 2
/** The fan-out of a rumour about a level's first contact: this many members and as many contacts. */
const RUMOUR_COUNT = 3
/**
 * The fan-out of a rumour about a cell's sole member, which no other mechanism spreads. Fan-out k misses about 1 node
 * in e^k.
 */
const SOLE_MEMBER_RUMOUR_COUNT = 5
/**
 * The minimum interval between rumours about a cell's sole member, since any node can start one that reaches many
 * cells.
 */
const SOLE_MEMBER_INTERVAL_MS = 1_000
/** Enough to remember each such rumour for as long as its node is young. A forgotten one would circulate again. */
const SOLE_MEMBER_COUNT_MAX = 64
/** The number of members asked to announce a departure, or an arrival whose first announcement failed. */
const ANNOUNCER_COUNT = 2
/**
 * The number of closest members among which a repeated announcement picks its recipients, since some may have failed or
 * be new.
 */
const NEIGHBOUR_COUNT = 6
/** The maximum number of nodes in the other half that one member is assigned to notify of a split. */
const SPLIT_NOTIFIED_COUNT_MAX = 4
