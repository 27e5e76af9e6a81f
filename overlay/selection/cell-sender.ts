import { peerKey, type Descriptor, type DescriptorChecker } from '../descriptor/index.ts'
import { sample, type PeerId, type Rng } from '../env/index.ts'
import type { Partners } from '../neighbours/index.ts'
import type { Cell } from './cell.ts'
import { Flood } from './flood.ts'
import type { Grouping } from './grouping.ts'
import {
  RELAY_TO_ALL,
  NO_RELAY,
  type CellName,
  type Claim,
  type SelectionEnv,
  type SelectionMessage,
} from './messages.ts'
import type { SelectionOptions } from './options.ts'
import { givePages, pushPages, type PageSource } from './page.ts'
import { DIRECT_COUNT, isYoung, Relay, type RelayBatch } from './relay.ts'

/** The number of members that get the updates of a silent relay. The first to find them overdue forwards them. */
const STAND_IN_COUNT = 3

/** The part of a cell whose keys share the first `depth` bits of `key`. */
export interface CellPart {
  readonly key: number
  readonly depth: number
}

/** The whole key space, for messages that may include other cells. */
export const ANYWHERE: CellPart = { key: 0, depth: 0 }

/** How long a relay may take to acknowledge. A late reply costs only a few redundant messages. */
const ACK_TIMEOUT_MS = 1_000
/** The share of `groupingPushMs` for which a node that normally pushes at once batches during a burst of updates. */
const BURST_SHARE = 0.2

interface JoinedCell {
  readonly name: CellName
  readonly grouping: Grouping
  readonly partners?: Partners | undefined
  hasCaughtUp(env: SelectionEnv): boolean
}

interface SenderDependencies {
  readonly own: () => Descriptor
  readonly checker: DescriptorChecker
}

/**
 * Sends one cell's descriptors and death notices. It batches updates, pushes them through the cell's relays, and
 * repeats those that a relay has failed to deliver.
 */
export class CellSender {
  readonly #cell: JoinedCell
  readonly #dependencies: SenderDependencies
  readonly #options: SelectionOptions
  readonly #relay: Relay
  /** Created lazily, because only a cell that is the whole grid floods. */
  #lazyFlood: Flood | undefined
  /** The batch whose relays are being watched. A node rarely originates two at once. */
  #acks: RelayAcks | undefined
  /** When the batched updates will be sent, and when the previous ones were. */
  #pushDueMs = Number.POSITIVE_INFINITY
  #pushedAtMs = Number.NEGATIVE_INFINITY
  /** When the latest `overdue` timer fires. The updates of one message share it. */
  #overdueAtMs = Number.NEGATIVE_INFINITY
  /** The cell's smallest depth while the pending updates were being batched. */
  #gatheredDepth = Number.POSITIVE_INFINITY

  constructor(cell: JoinedCell, dependencies: SenderDependencies, options: SelectionOptions) {
    this.#cell = cell
    this.#dependencies = dependencies
    this.#options = options
    this.#relay = new Relay(cell.grouping.cell, { countMax: options.pushCountMax })
  }

  /** Queues an update for the members that share `within` position bits with this node. */
  pass(descriptor: Descriptor, within: number, env: SelectionEnv): void {
    if (within === NO_RELAY) return
    if (within === RELAY_TO_ALL && this.#cell.partners)
      return this.#queueFlood(descriptor, Number.POSITIVE_INFINITY, env)
    this.#relay.enqueue(descriptor, within)
    this.#gatheredDepth = Math.min(this.#gatheredDepth, this.#cell.grouping.depth)
    const { pushMs, groupingPushMs } = this.#options
    const { depth, cell } = this.#cell.grouping
    const isQuiet = env.nowMs - this.#pushedAtMs >= groupingPushMs
    const isPrompt = depth === 0 ? isQuiet || cell.count <= DIRECT_COUNT : isQuiet && within === RELAY_TO_ALL
    const batchMs = depth === 0 || within === RELAY_TO_ALL ? groupingPushMs * BURST_SHARE : groupingPushMs
    this.#schedulePush(isPrompt ? pushMs : batchMs, env)
  }

  /** Forwards the flooded updates that the cell has accepted, even if another protocol delivered them first. */
  onFlooded(descriptors: readonly Descriptor[], pushHops: number, env: SelectionEnv): void {
    if (!this.#cell.partners) return
    for (const { peer, sequence } of descriptors) {
      const known = this.#cell.grouping.cell.get(peer)
      if (known?.sequence === sequence && isYoung(known, env.wallMs)) this.#queueFlood(known, pushHops, env)
    }
  }

  /** Handles an offer, and returns the updates in it that have already arrived. */
  onOffer(from: PeerId, hashes: readonly number[], env: SelectionEnv): readonly Descriptor[] {
    const held = this.#flood.onOffer(from, hashes, env)
    for (const descriptor of held) this.noteRelayed(descriptor)
    this.onFlooded(held, 0, env)
    return held
  }

  onFetch(from: PeerId, hashes: readonly number[], env: SelectionEnv): void {
    this.push(this.#flood.onFetch(from, hashes), ANYWHERE, env)
  }

  onFetchTimeout(hashes: readonly number[], env: SelectionEnv): void {
    this.#flood.onFetchTimeout(hashes, env)
  }

  get #flood(): Flood {
    return (this.#lazyFlood ??= new Flood(this.#cell.grouping.cell, this.#options.pushCountMax))
  }

  #queueFlood(descriptor: Descriptor, pushHops: number, env: SelectionEnv): void {
    if (!this.#flood.enqueue(descriptor, pushHops)) return
    this.#gatheredDepth = 0
    this.#schedulePush(this.#options.pushMs, env)
  }

  passGone(claim: Claim, within: number, env: SelectionEnv): void {
    if (within === NO_RELAY) return
    this.#relay.sendDeathNotice(claim, within)
    this.#schedulePush(within === RELAY_TO_ALL ? this.#options.pushMs : this.#options.noticePushMs, env)
  }

  /**
   * Records an update that arrived by anti-entropy rather than through the cell's relays. If no relay delivers it
   * within `overdueMs`, this node's subgroup is assumed to have missed it.
   */
  noteOverheard(descriptor: Descriptor, env: SelectionEnv): void {
    const overdueMs = this.overdueMs
    const dueMs = env.nowMs + overdueMs
    if (!this.#cell.hasCaughtUp(env) || !this.#relay.expect(descriptor, dueMs) || dueMs === this.#overdueAtMs) return
    this.#overdueAtMs = dueMs
    env.wakeAfter(overdueMs, { type: 'overdue', ...this.#cell.name })
  }

  get overdueMs(): number {
    const { overdueMs, groupingPushMs } = this.#options
    return this.#cell.grouping.depth === 0 ? overdueMs : overdueMs + groupingPushMs / 2
  }

  noteRelayed(descriptor: Descriptor): void {
    this.#relay.noteRelayed(descriptor)
  }

  sendOverdue(env: SelectionEnv): void {
    for (const batch of this.#relay.takeOverdue(this.#dependencies.own(), env.nowMs))
      if (this.#cell.partners) this.onFlooded(batch.descriptors, 0, env)
      else this.push(batch, this.ownPart, env)
  }

  sendFresh(env: SelectionEnv, dueMs = this.#pushDueMs): void {
    // Timers cannot be cancelled, so this one may belong to a batch that has already left.
    if (dueMs !== this.#pushDueMs) return
    this.#pushDueMs = Number.POSITIVE_INFINITY
    this.#pushedAtMs = env.nowMs
    const turn = Math.floor(env.wallMs / this.#options.headTurnMs)
    // Updates batched before a split may now be outside the cell.
    const part = { key: this.#cell.grouping.ownKey, depth: Math.min(this.#gatheredDepth, this.#cell.grouping.depth) }
    this.#gatheredDepth = Number.POSITIVE_INFINITY
    const { partners } = this.#cell
    // Without neighbours, the cell may just have split or shrunk.
    if (partners) for (const batch of this.#flood.flush(partners.successors, env)) this.push(batch, part, env)
    else for (const descriptor of this.#lazyFlood?.abandon() ?? []) this.#relay.enqueue(descriptor, RELAY_TO_ALL)
    for (const batch of this.#relay.take(this.#dependencies.own(), turn)) {
      const wantsAck =
        batch.within !== NO_RELAY && batch.descriptors.length > 0 && this.#cell.hasCaughtUp(env) && !this.#acks
      this.push(batch, part, env, wantsAck)
      if (!wantsAck) continue
      this.#acks = new RelayAcks(batch)
      env.wakeAfter(ACK_TIMEOUT_MS, { type: 'acks', ...this.#cell.name })
    }
  }

  onAck(from: PeerId): void {
    this.#acks?.note(from)
  }

  /** Gives the last batch to other members in the subgroups of silent relays, as anti-entropy eventually would. */
  onAckTimeout(env: SelectionEnv): void {
    const acks = this.#acks
    this.#acks = undefined
    if (acks === undefined) return
    for (const { peer } of acks.standIns(this.#cell.grouping.cell, env.self, env.rng))
      this.give(peer, acks.descriptors, [], ANYWHERE, env)
  }

  give(
    to: PeerId,
    descriptors: readonly Descriptor[],
    gone: readonly Claim[],
    part: CellPart,
    env: SelectionEnv,
  ): void {
    for (const page of givePages(this.#source(part), descriptors, gone)) env.send(to, page)
  }

  push(
    { recipients, descriptors, gone, within, floodHops }: RelayBatch,
    part: CellPart,
    env: SelectionEnv,
    wantsAck = false,
  ): void {
    const pages = pushPages(this.#source(part), descriptors, gone, within)
    if (floodHops !== undefined) for (const page of pages) Object.assign(page, { floodHops })
    if (wantsAck) pages[0] = { ...(pages[0] as SelectionMessage & { readonly type: 'push' }), wantsAck }
    for (const recipient of recipients) for (const page of pages) env.send(recipient, page)
  }

  get ownPart(): CellPart {
    const { ownKey: key, depth } = this.#cell.grouping
    return { key, depth }
  }

  #source({ key, depth }: CellPart): PageSource {
    return {
      layout: this.#cell.name.layout,
      grouping: this.#cell.name.grouping,
      checkedBy: this.#dependencies.checker,
      key,
      depth,
    }
  }

  /** Makes sure that the batched updates leave within `delayMs`. */
  #schedulePush(delayMs: number, env: SelectionEnv): void {
    const dueMs = env.nowMs + delayMs
    if (dueMs >= this.#pushDueMs) return
    this.#pushDueMs = dueMs
    env.wakeAfter(delayMs, { type: 'push', layout: this.#cell.name.layout, grouping: this.#cell.name.grouping, dueMs })
  }
}

/**
 * Tracks which relays have acknowledged a batch. Anti-entropy rests while a cell is in sync, so it would be slow to
 * reach the subgroup of a dead relay.
 */
class RelayAcks {
  readonly descriptors: readonly Descriptor[]
  readonly #within: number
  readonly #silent: Set<PeerId>

  constructor({ descriptors, recipients, within }: RelayBatch) {
    this.descriptors = descriptors
    this.#within = within
    this.#silent = new Set(recipients)
  }

  note(relay: PeerId): void {
    this.#silent.delete(relay)
  }

  /** Picks a few other members from the subgroup of each relay that has not replied. */
  standIns(cell: Cell, self: PeerId, rng: Rng): Descriptor[] {
    return [...this.#silent].flatMap((relay) => {
      const others = cell.partOf(peerKey(relay), this.#within).filter(({ peer }) => peer !== relay && peer !== self)
      return sample(others, STAND_IN_COUNT, rng)
    })
  }
}
