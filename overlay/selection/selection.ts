import type { Descriptor, DescriptorChecker } from '../descriptor/index.ts'
import type { PeerId, Protocol, Runtime } from '../env/index.ts'
import type { Layout, LayoutChecker } from '../layout/index.ts'
import type { Partners } from '../neighbours/index.ts'
import { RateLimit } from '../sampling/index.ts'
import { CellGossip, type CellGossipDependencies, type KnownCell } from './cell-gossip.ts'
import { cellKindsOf, HOME, type CellKind } from './cell-kind.ts'
import { Cells } from './cells.ts'
import { TombstoneRing } from './tombstone-ring.ts'
import { Grouping, type GroupingOptions, type SharedStorage } from './grouping.ts'
import { Intake } from './intake.ts'
import { LayoutManager, type Table } from './layout-manager.ts'
import {
  NO_RELAY,
  type SelectionEnv,
  type SelectionEvent,
  type SelectionMessage,
  type SelectionTimer,
} from './messages.ts'
import { DeathNotices } from './death-notices.ts'
import { isWorthGrouping, SELECTION_DEFAULTS, type SelectionOptions } from './options.ts'

export interface SelectionDependencies extends SharedStorage {
  /** This node's newest descriptor. */
  readonly own: () => Descriptor
  readonly checker: DescriptorChecker
  /** Returns false if membership has a tombstone for this descriptor. */
  readonly mayLive: (descriptor: Descriptor) => boolean
  readonly layouts: LayoutChecker
  /** Returns this node's neighbours, or undefined if it talks to all members. */
  readonly partners?: (() => Partners | undefined) | undefined
  /** Returns whether another protocol keeps calling `learnContact` with random live nodes. */
  readonly hasRandomContacts?: (() => boolean) | undefined
}

/** A node's view of a converged grid. */
export interface KnownGrid {
  /** The layout in use, or undefined in a grid of few cells. */
  readonly layout: Layout | undefined
  /** The home cell, and that of each grouping of the layout. */
  readonly cells: readonly KnownCell[]
  /** Random nodes of the whole grid. */
  readonly sample: readonly Descriptor[]
}

/**
 * Maintains the tables for finding nodes by their attributes. Every node has a home cell of nodes with nearby id
 * hashes. In a grid of a few hundred nodes that is the whole grid, and queries are answered locally. A grid of many
 * cells is also partitioned by attributes, in several groupings defined by a layout. A node belongs to one cell per
 * grouping and stores the descriptors of all its members.
 *
 * Layouts adapt to the machines and the queries. Any node whose sample has drifted from the layout can propose one with
 * the next epoch, and all nodes break ties in the same way. The previous layout answers queries while the new one
 * fills.
 */
export class Selection implements Protocol<SelectionMessage, SelectionTimer, SelectionEvent> {
  readonly #dependencies: SelectionDependencies
  readonly #options: SelectionOptions
  readonly #gone = new TombstoneRing()
  readonly #awaited = new Set<PeerId>()
  /** The dependencies shared by all cells. */
  readonly #gossip: CellGossipDependencies
  readonly #cells: Cells
  readonly #intake: Intake
  readonly #deathNotices: DeathNotices
  readonly #layouts: LayoutManager
  /** Requests are rate-limited because they cost more to answer than to send. */
  readonly #rateLimit: RateLimit
  /** The number of deaths in the home cell, decaying by `DEATH_COUNT_DECAY` per cycle. */
  #recentDeathCount = 0

  constructor(dependencies: SelectionDependencies, options?: Partial<SelectionOptions>) {
    const { own, checker, mayLive, layouts } = dependencies
    this.#dependencies = dependencies
    this.#options = options === undefined ? SELECTION_DEFAULTS : { ...SELECTION_DEFAULTS, ...options }
    this.#layouts = new LayoutManager(layouts, this.#options, dependencies.columns)
    const cycle = (env: SelectionEnv): number => this.#cycle(env)
    this.#gossip = {
      own,
      checker,
      cycle,
      newest: () => ({ epoch: this.#layouts.epoch, newest: this.#layouts.newest?.id ?? 0 }),
      awaited: this.#awaited,
      partners: dependencies.partners,
      hasRandomContacts: dependencies.hasRandomContacts,
      asked: () => this.#layouts.asked(),
    }
    this.#cells = new Cells(this.#createCell(HOME, this.#boundsFor(1)))
    this.#intake = new Intake({ cells: this.#cells, gone: this.#gone, checker, mayLive, cycle })
    this.#deathNotices = new DeathNotices(this.#cells, this.#gone, own)
    this.#rateLimit = new RateLimit({ intervalMs: this.#options.exchangeAgainMs / 2, burstCount: 16 })
  }

  // Accessors

  /** This node's cells and their contents. */
  get cells(): Cells {
    return this.#cells
  }

  /** Returns the members of the home cell, including this node. */
  members(): readonly Descriptor[] {
    return this.#home.grouping.cell.descriptors()
  }

  get isOneCell(): boolean {
    return this.#home.grouping.depth === 0
  }

  /** Whether the grid is so large that it should have a layout. */
  get needsLayout(): boolean {
    return !this.isOneCell && isWorthGrouping(this.estimatedNodeCount(), this.#options)
  }

  /** Returns the table to use for queries, or undefined if only home cells are available. */
  queryTable(runtime: Runtime): Table | undefined {
    return this.#layouts.tableForQueries(runtime)
  }

  get newestLayout(): Layout | undefined {
    return this.#layouts.newest?.layout
  }

  tableNamed(id: number): Table | undefined {
    return this.#layouts.tables.find((table) => table.id === id)
  }

  /** Returns a recent random sample of the grid. */
  sampled(): readonly Descriptor[] {
    return this.#layouts.sampled()
  }

  estimatedNodeCount(): number {
    return this.#home.grouping.estimatedCount()
  }

  // Input from other protocols

  /** Adds a verified descriptor from another protocol, without forwarding it. */
  learn(descriptor: Descriptor, env: SelectionEnv): void {
    this.#intake.learn(descriptor, this.#layouts.tables, env)
  }

  /** Adds a node from outside the home cell as a contact. `isFresh` means that it was alive seconds ago. */
  learnContact(descriptor: Descriptor, isFresh: boolean, env: SelectionEnv): void {
    this.#intake.learnContact(descriptor, isFresh, env)
  }

  /** Returns whether a death notice covers this descriptor. */
  isReportedDead(descriptor: Descriptor): boolean {
    return this.#gone.has(descriptor)
  }

  /** Adds a watched node's descriptor to the home cell, without forwarding it. */
  learnHome(descriptor: Descriptor, env: SelectionEnv): void {
    this.#intake.learnHome(descriptor, env)
  }

  /** Adds a uniformly random descriptor to the sample from which layouts are learned. */
  observe(descriptor: Descriptor): void {
    this.#layouts.observe(descriptor)
  }

  /** Records a query on these lower-case attribute names. */
  notePopular(attributes: readonly string[]): void {
    this.#layouts.notePopular(attributes)
  }

  /** Starts in a converged state. */
  settle({ layout, cells, sample }: KnownGrid, env: SelectionEnv): void {
    for (const descriptor of sample) this.observe(descriptor)
    if (layout !== undefined) this.#adopt(layout, env)
    for (const [index, cell] of this.#cells.all.entries()) cell.settleAmong(cells[index]!, env)
  }

  /** Returns the tables of the newest layout in the form that `settle` takes. */
  known(): KnownGrid {
    const cells = [this.#home, ...(this.#layouts.newest?.cells ?? [])].map(
      ({ grouping: { depth, cell, contacts } }) => ({ depth, members: cell, contacts: contacts.descriptors() }),
    )
    return { layout: this.newestLayout, cells, sample: this.sampled() }
  }

  /** Spreads this node's new descriptor in all its cells. */
  announce(descriptor: Descriptor, env: SelectionEnv): void {
    for (const cell of this.#cells.all) cell.announce(descriptor, env)
  }

  /** Removes a home cell member that membership has declared dead, and notifies its other cells. */
  markDead(descriptor: Descriptor, env: SelectionEnv, isIsolated = false): void {
    this.#recentDeathCount++
    this.#deathNotices.markDead(descriptor, env, isIsolated)
  }

  /**
   * Accepts a home cell member again after membership has forgotten its death. Nobody would tell it to refute that any
   * more, so the sides of a long partition would keep rejecting each other.
   */
  forgetDeath(peer: PeerId): void {
    if (this.#cells.isHomePeer(peer)) this.#gone.delete(peer)
  }

  /** Repeats the death notices for a home cell member. */
  sendDeathNotice(descriptor: Descriptor, env: SelectionEnv): void {
    this.#deathNotices.resend(descriptor, env)
  }

  /** Asks an unresponsive node's home cell to probe it. */
  requestProbe(peer: PeerId, env: SelectionEnv): void {
    this.#deathNotices.requestProbe(peer, env)
  }

  // The protocol.

  start(env: SelectionEnv): void {
    this.#home.start(env)
    env.wakeAfter(env.rng.below(this.#options.cycleMs), CYCLE)
  }

  wake(timer: SelectionTimer, env: SelectionEnv): void {
    if (timer.type === 'cycle') return this.#runCycle(env)
    if (timer.type === 'fetched') return this.#home.sender.onFetchTimeout(timer.hashes, env)
    const cell = this.#cells.named(timer)
    if (timer.type === 'push') cell?.sender.sendFresh(env, timer.dueMs)
    else if (timer.type === 'acks') cell?.sender.onAckTimeout(env)
    else if (timer.type === 'overdue') cell?.sendOverdue(env)
    else this.#cells.watchingHome(env, () => cell?.exchange(env))
  }

  receive(from: PeerId, message: SelectionMessage, env: SelectionEnv): void {
    if (this.#awaited.size > 0) this.#awaited.delete(from)
    if (message.type === 'layout') return this.#takeLayout(message.layout, from, env)
    if (message.type === 'offer') return this.#home.onPushed(this.#home.sender.onOffer(from, message.hashes, env), env)
    if (message.type === 'fetch') return this.#home.sender.onFetch(from, message.hashes, env)
    if (isAnswer(message)) return this.#receiveAnswer(from, message, env)
    if (!this.#rateLimit.allows(from, env.nowMs)) return env.emit({ type: 'refused', peer: from, reason: 'rate' })
    if (message.type === 'forward') return this.#deathNotices.onForward(message, env)
    const cell = this.#cells.named(message)
    if (message.type === 'seek' || message.type === 'summary') {
      if (cell !== undefined && message.own !== undefined) this.#intake.takeOwn(message.own, cell, from, env)
      if (message.type === 'summary' && message.asked !== undefined) this.#layouts.learnPopular(message.asked)
      this.#compareLayouts(from, message, env)
    }
    if (cell === undefined) return
    if (message.type === 'seek') cell.onSeek(from, message, env)
    else if (message.type === 'summary') this.#cells.watchingHome(env, () => cell.onSummary(from, message, env))
    else if (message.type === 'holdings') cell.onHoldings(from, message, this.#gone, env)
    else cell.onWant(from, message, env)
  }

  #receiveAnswer(from: PeerId, message: AnswerMessage, env: SelectionEnv): void {
    const cell = this.#cells.named(message)
    if (cell === undefined) return
    if (message.type === 'ack') return cell.sender.onAck(from)
    if (message.type === 'push' && message.wantsAck) env.send(from, { type: 'ack', ...cell.name })
    if (message.type === 'contacts') return this.#intake.takeContacts(message, cell, from, env)
    if (message.type === 'found') return this.#cells.watchingHome(env, () => cell.onFound(from, message, env))
    const within = message.type === 'push' ? message.within : NO_RELAY
    const updateCount = this.#intake.applyUpdates(
      message,
      cell,
      { from, within, isPushed: message.type === 'push' },
      env,
    )
    const { count } = cell.grouping.cell
    for (const claim of message.gone) this.#deathNotices.take(claim, cell, within, env)
    if (message.type === 'give') cell.onGiven(from, updateCount + count - cell.grouping.cell.count, env)
    else cell.onPushed(message.descriptors, env)
    if (message.type === 'push' && message.floodHops !== undefined)
      cell.sender.onFlooded(message.descriptors, message.floodHops, env)
    if (updateCount > 0) cell.announceSplit(env)
  }

  #runCycle(env: SelectionEnv): void {
    env.wakeAfter(this.#options.cycleMs, CYCLE)
    this.#intake.dropExpired(env)
    const { all } = this.#cells
    all[this.#cycle(env) % all.length]!.grouping.cell.shareAgain()
    // After a mass failure, notices get lost and contacts are dead, even in cells that look intact from here.
    const isUrgent = this.#recentDeathCount > 1 + MASS_FAILURE_SHARE * this.#home.grouping.cell.count
    this.#recentDeathCount *= DEATH_COUNT_DECAY
    this.#cells.watchingHome(env, () => all.forEach((cell) => cell.poll(isUrgent, env)))
    this.#considerLayout(env)
    if (this.#layouts.retire(env.nowMs)) this.#listCells()
  }

  // Layouts.

  /** Proposes a layout if one is due. A grid that has shrunk to a few cells keeps its layout up to date. */
  #considerLayout(env: SelectionEnv): void {
    if (this.isOneCell || !this.#home.isSettled) return
    // The depth of a small cell may be a guess or a lie.
    if (this.#layouts.newest === undefined && (!this.needsLayout || this.#home.grouping.isSmall)) return
    const layout = this.#layouts.propose(this.estimatedNodeCount(), env)
    if (layout !== undefined) this.#adopt(layout, env)
  }

  /** Sends this node's layout to a peer with an older or rival one, or prompts a peer with a newer one to send it. */
  #compareLayouts(peer: PeerId, theirs: { readonly epoch: number; readonly newest: number }, env: SelectionEnv): void {
    const { newest, epoch } = this.#layouts
    if (theirs.newest === (newest?.id ?? 0)) return
    if (newest !== undefined && theirs.epoch <= epoch) env.send(peer, { type: 'layout', layout: newest.layout })
    else if (theirs.epoch > epoch) this.#home.showTo(peer, env)
  }

  #takeLayout(layout: Layout, from: PeerId, env: SelectionEnv): void {
    const verdict = this.#layouts.evaluate(layout, env)
    if (verdict.type === 'take') this.#adopt(verdict.layout, env)
    else if (verdict.type === 'refuse') env.emit({ type: 'refused', peer: from, reason: verdict.reason })
  }

  #adopt(layout: Layout, env: SelectionEnv): void {
    const bounds = this.#boundsFor(this.#options.groupingCellShare)
    const cells = cellKindsOf(layout).map((kind) => this.#createCell(kind, bounds))
    const cycle = this.#cycle(env)
    const held = this.#cells.held()
    // The home cell is a uniform sample of the grid, unless it is so small that attackers may have made it up.
    const sampled = this.#home.grouping.isSmall ? [] : this.members()
    // Fill one cell at a time, so that each interns its blocks only once.
    for (const { grouping } of cells) {
      grouping.skipCrowdedDepths(sampled, 2 ** this.#home.grouping.depth)
      for (const descriptor of held) grouping.put(descriptor, grouping.keyOf(descriptor), cycle - 1)
    }
    this.#layouts.adopt(layout, cells, env.nowMs)
    this.#listCells()
    for (const cell of cells) cell.startInLayout(env.wallMs - layout.madeAtMs, env)
    env.emit({ type: 'layout', layout })
    // A node that joins later is the only one to lack the layout.
    if (this.#home.isReady(env.nowMs) || env.wallMs - layout.madeAtMs < this.#options.readyMs)
      this.#announceLayout(layout, env)
  }

  #announceLayout(layout: Layout, env: SelectionEnv): void {
    const { cell, contacts } = this.#home.grouping
    const recipients = new Set<PeerId>()
    for (let tries = 0; tries < LAYOUT_FANOUT; tries++)
      for (const recipient of [cell.pick(env.rng), contacts.pick(env.rng)])
        if (recipient !== undefined) recipients.add(recipient.peer)
    recipients.delete(env.self)
    for (const recipient of recipients) env.send(recipient, { type: 'layout', layout })
  }

  #listCells(): void {
    this.#cells.replaceOthers(this.#layouts.tables.flatMap(({ cells }) => cells))
    this.#awaited.clear()
  }

  // Helpers

  #createCell({ name, keyOf }: CellKind, bounds: GroupingOptions): CellGossip {
    const grouping = new Grouping(this.#dependencies.own(), keyOf, bounds, this.#dependencies)
    return new CellGossip(name, grouping, this.#gossip, this.#options)
  }

  /** Returns the size limits for a cell that is this fraction of a home cell. */
  #boundsFor(share: number): GroupingOptions {
    const { cellCountMax, cellCountMin } = this.#options
    return {
      cellCountMax: cellCountMax * share,
      cellCountMin: cellCountMin * share,
      mergeCooldownCycles: MERGE_COOLDOWN_CYCLES,
    }
  }

  get #home(): CellGossip {
    return this.#cells.home
  }

  #cycle(env: SelectionEnv): number {
    return Math.floor(env.nowMs / this.#options.cycleMs)
  }
}

/** Replies and pushes, which are cheap to process and so are not rate-limited. */
type AnswerMessage = SelectionMessage & { readonly type: 'push' | 'give' | 'contacts' | 'found' | 'ack' }

function isAnswer(message: SelectionMessage): message is AnswerMessage {
  const { type } = message
  return type === 'push' || type === 'give' || type === 'contacts' || type === 'found' || type === 'ack'
}

const CYCLE: SelectionTimer = { type: 'cycle' }
/** A new layout is sent to up to this many home cell members and as many contacts. */
const LAYOUT_FANOUT = 3
/** The initial cooldown between merges, in cycles. */
const MERGE_COOLDOWN_CYCLES = 16
/** No cell rests while recent deaths exceed this share of the home cell. Steady churn of 2% per cycle reaches it. */
const MASS_FAILURE_SHARE = 0.2
const DEATH_COUNT_DECAY = 0.9
