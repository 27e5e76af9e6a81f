import type { Descriptor, DescriptorChecker } from '../descriptor/index.ts'
import type { BatchMember, PeerId, Plain, Rng } from '../env/index.ts'
import { SamplingBatch, type WholeGrid } from './batch.ts'
import type { Contact } from './contact.ts'
import type { SamplingBatchEnv, SamplingEnv, SamplingEvent, SamplingTimer } from './events.ts'
import { ENTRY_COUNT_MAX, type SamplingMessage } from './messages.ts'
import type { SamplingOptions } from './options.ts'
import { RateLimit } from './rate-limit.ts'
import { PASSIVE_FEW_COUNT, readPassiveView } from './passive-views.ts'
import { entryOf, MESSAGE, NO_PEER, REPLY, ROW, SHUFFLE } from './words.ts'

/**
 * Peer sampling for one node. This class is the trust boundary: it verifies network messages and converts them to and
 * from the integer form used by `SamplingBatch`, which implements the protocol.
 */
export class Sampling implements BatchMember<SamplingMessage, SamplingTimer, SamplingEvent> {
  readonly batchIndex: number
  readonly #batch: SamplingBatch
  readonly #checker: DescriptorChecker
  readonly #onAddress: SamplingDependencies['onAddress']
  #rateLimit: RateLimit | undefined

  /** If `batch` is given, its tuning options override those passed here. */
  constructor(dependencies: SamplingDependencies, options: Partial<SamplingOptions> & SamplingStart = {}) {
    const { own, checker, onAddress, batch, knowsAll, wholeGrid } = dependencies
    const { seeds, reserve, ...others } = options
    this.#checker = checker
    this.#onAddress = onAddress
    this.#batch = batch ?? new SamplingBatch({ ...others, nodesCountMax: 1 })
    this.batchIndex = this.#batch.open(own, knowsAll, wholeGrid)
    if (reserve !== undefined) this.#restore(readPassiveView(reserve))
    if (seeds !== undefined) this.#batch.bootstrap.seed(this.batchIndex, seeds)
  }

  get batch(): SamplingBatch | undefined {
    return this.#batch.isSingleNode ? undefined : this.#batch
  }

  /** Random nodes, believed to be alive. */
  view(): readonly Descriptor[] {
    const { views } = this.#batch
    return views.descriptors(views.rowOf(this.batchIndex))
  }

  /** The number of leading view entries that were offered in the pending shuffle. */
  get lentCount(): number {
    const { views } = this.#batch
    return views.words[views.rowOf(this.batchIndex) + ROW.onOffer]!
  }

  /** Returns the passive view for the host to persist and pass as `reserve` at the next start. */
  snapshot(): Plain {
    return this.#batch.passiveViews.snapshot(this.batchIndex)
  }

  /** Adds bootstrap contacts, and tries them immediately if the view is empty. */
  seed(seeds: readonly Contact[], env: SamplingEnv): void {
    const { bootstrap } = this.#batch
    this.#batch.ensureCapacity(seeds.length)
    bootstrap.seed(this.batchIndex, seeds)
    bootstrap.start(this.batchIndex, this.#networkEnvFor(env), { resetBackoff: true })
  }

  /** Sends a hello message to a contact, whatever the view holds. */
  greet(contact: Contact, env: SamplingEnv): void {
    this.#batch.ensureCapacity(1)
    this.#batch.bootstrap.greet(this.batchIndex, contact, this.#networkEnvFor(env))
  }

  /** Adds a peer found by another protocol to the passive view. */
  remember(descriptor: Descriptor, env: SamplingEnv): void {
    const { passiveViews } = this.#batch
    const networkEnv = this.#networkEnvFor(env)
    const number = this.#numberOf(descriptor)
    if (number === NO_PEER || !passiveViews.learn(this.batchIndex, number, networkEnv)) return
    if (passiveViews.count(this.batchIndex) <= PASSIVE_FEW_COUNT) passiveViews.store(this.batchIndex, networkEnv)
  }

  /** Fills empty view slots with verified descriptors of recently live nodes. */
  know(descriptors: readonly Descriptor[]): void {
    const { views } = this.#batch
    const row = views.rowOf(this.batchIndex)
    for (const descriptor of descriptors) {
      const number = this.#numberOf(descriptor)
      if (number !== NO_PEER) views.merge(row, Int32Array.of(REPLY, 0, number, 1, entryOf(number, 0)), 0, 0, 0)
    }
  }

  /** Removes a peer from the view, and also from the passive view if it has left. */
  forget(peer: PeerId, reason: 'dead' | 'left'): void {
    const { peerTable, views, passiveViews } = this.#batch
    const number = peerTable.find(peer)
    views.remove(views.rowOf(this.batchIndex), number)
    if (reason === 'left') passiveViews.drop(this.batchIndex, number)
  }

  start(env: SamplingEnv): void {
    this.#batch.startAt(this.batchIndex, this.#networkEnvFor(env))
  }

  wake(timer: SamplingTimer, env: SamplingEnv): void {
    this.#batch.wakeAt(this.batchIndex, timer, this.#networkEnvFor(env))
  }

  receive(from: PeerId, message: SamplingMessage, env: SamplingEnv): void {
    const { peerTable } = this.#batch
    const networkEnv = this.#networkEnvFor(env)
    const isShuffle = message.type === 'shuffle'
    if (isShuffle && !this.#allows(from, env.nowMs)) return env.emit({ type: 'refused', peer: from, reason: 'rate' })
    this.#batch.ensureCapacity(1 + ENTRY_COUNT_MAX)
    const number = peerTable.meet({ peer: from, addresses: [] })
    if (number === NO_PEER) return
    const isTaken = isShuffle
      ? this.#batch.answer(this.batchIndex, message.round, number, message.descriptors.length, networkEnv)
      : this.#batch.acceptReply(this.batchIndex, message.round, number, networkEnv)
    // Verify only entries that will be merged, since signatures dominate the cost.
    if (isTaken) this.#batch.take(this.batchIndex, this.#admit(from, number, message, env), 0, networkEnv)
    // A late reply, or one for a previous run, looks like a replay. Report only those above the rate limit.
    else if (!isShuffle && !this.#allows(from, env.nowMs)) env.emit({ type: 'refused', peer: from, reason: 'unasked' })
  }

  /** Verifies a message and packs its valid entries. Reports a newer descriptor of this node to the host. */
  #admit(from: PeerId, fromNumber: number, { descriptors, marks }: SamplingMessage, env: SamplingEnv): Int32Array {
    const { peerTable, options } = this.#batch
    const entries: number[] = []
    for (const [index, offered] of descriptors.slice(0, options.shuffleSize).entries()) {
      if (offered.peer === env.self) {
        if (offered.sequence > peerTable.at(peerTable.find(env.self)).sequence)
          env.emit({ type: 'heard', descriptors: [offered], from })
        continue
      }
      const checked = this.#checker.hasChecked(offered, env.wallMs)
        ? ({ ok: true, descriptor: offered } as const)
        : this.#checker.check(offered, env)
      if (!checked.ok) {
        env.emit({ type: 'refused', peer: from, reason: checked.fault })
        continue
      }
      const number = peerTable.numberOf(checked.descriptor)
      if (number !== NO_PEER) entries.push(entryOf(number, marks[2 * index + 1]!))
    }
    const words = new Int32Array(MESSAGE.entries + entries.length)
    words[MESSAGE.from] = fromNumber
    words[MESSAGE.count] = entries.length
    words.set(entries, MESSAGE.entries)
    return words
  }

  #allows(from: PeerId, nowMs: number): boolean {
    const { firstCycleMs } = this.#batch.options
    this.#rateLimit ??= new RateLimit({ intervalMs: firstCycleMs / 2, burstCount: 8 })
    return this.#rateLimit.allows(from, nowMs)
  }

  #restore(contacts: readonly Contact[]): void {
    for (const contact of contacts) {
      this.#batch.ensureCapacity(1)
      const number = this.#batch.peerTable.meet(contact)
      if (number !== NO_PEER) this.#batch.passiveViews.keep(this.batchIndex, number)
    }
  }

  #numberOf(descriptor: Descriptor): number {
    this.#batch.ensureCapacity(1)
    return this.#batch.peerTable.numberOf(descriptor)
  }

  #networkEnvFor(env: SamplingEnv): NetworkEnv {
    return new NetworkEnv(this.#batch, env, this.#onAddress)
  }
}

export interface SamplingDependencies {
  /** This node's descriptor, or a getter if it can change. */
  readonly own: Descriptor | (() => Descriptor)
  readonly checker: DescriptorChecker
  /** Makes addresses known to the driver, before anything is sent to that peer. */
  readonly onAddress?: (peer: PeerId, addresses: readonly string[]) => void
  /** Returns whether this node has another source of random nodes, and can skip most shuffles. */
  readonly knowsAll?: () => boolean
  readonly wholeGrid?: WholeGrid
  /** The batch shared by nodes in one process. */
  readonly batch?: SamplingBatch
}

export interface SamplingStart {
  readonly seeds?: readonly Contact[]
  /** The passive view stored by a previous run. */
  readonly reserve?: unknown
}

/** Adapts a node's `Env` to the batch interface, converting numbers to peer ids and descriptors when sending. */
class NetworkEnv implements SamplingBatchEnv {
  readonly hasListener = true
  readonly #env: SamplingEnv
  readonly #batch: SamplingBatch
  readonly #onAddress: SamplingDependencies['onAddress']

  constructor(batch: SamplingBatch, env: SamplingEnv, onAddress: SamplingDependencies['onAddress']) {
    this.#batch = batch
    this.#env = env
    this.#onAddress = onAddress
  }

  get nowMs(): number {
    return this.#env.nowMs
  }
  get rng(): Rng {
    return this.#env.rng
  }

  wakeAfter(delayMs: number, timer: SamplingTimer): void {
    this.#env.wakeAfter(delayMs, timer)
  }

  emit(event: SamplingEvent): void {
    this.#env.emit(event)
  }

  sendPacked(batchIndex: number, words: Int32Array): void {
    const { peerTable } = this.#batch
    const peer = peerTable.peerAt(2 * batchIndex)
    if (words[MESSAGE.type] === SHUFFLE) this.#onAddress?.(peer, peerTable.contactAt(peerTable.find(peer)).addresses)
    this.#env.send(peer, this.#batch.messageOf(words, 0))
  }
}
