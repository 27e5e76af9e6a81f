import type { Descriptor, DescriptorChecker } from '../descriptor/index.ts'
import type { BatchMember, PeerId, Plain } from '../env/index.ts'
import { Border } from './border.ts'
import { SamplingCommons } from './commons.ts'
import type { Contact } from './contact.ts'
import type { SamplingEnv, SamplingEvent, SamplingTimer } from './events.ts'
import { ENTRY_COUNT_MAX, type SamplingMessage } from './messages.ts'
import type { SamplingOptions } from './options.ts'
import { RateLimit } from './rate-limit.ts'
import { RESERVE_FEW_COUNT, readReserve } from './reserves.ts'
import { entryOf, MESSAGE, NOBODY, REPLY, ROW } from './words.ts'

/**
 * Peer sampling for one node. This class is the trust boundary: it verifies network messages and converts them to and
 * from the integer form used by `SamplingBatch`, which implements the protocol.
 */
export class Sampling implements BatchMember<SamplingMessage, SamplingTimer, SamplingEvent> {
  readonly place: number
  readonly #commons: SamplingCommons
  readonly #checker: DescriptorChecker
  readonly #onAddress: SamplingDependencies['onAddress']
  #rateLimit: RateLimit | undefined

  /** If `batch` is given, its tuning options override those passed here. */
  constructor(dependencies: SamplingDependencies, options: Partial<SamplingOptions> & SamplingStart = {}) {
    const { own, checker, onAddress, commons, knowsAll } = dependencies
    const { seeds, reserve, ...others } = options
    this.#checker = checker
    this.#onAddress = onAddress
    this.#commons = commons ?? new SamplingCommons({ ...others, nodesCountMax: 1 })
    this.place = this.#commons.open(own, knowsAll)
    if (reserve !== undefined) this.#restore(readReserve(reserve))
    if (seeds !== undefined) this.#commons.search.seed(this.place, seeds)
  }

  get crowd(): SamplingCommons | undefined {
    return this.#commons.isOfOne ? undefined : this.#commons
  }

  /** Random nodes, believed to be alive. */
  view(): readonly Descriptor[] {
    const { views } = this.#commons
    return views.descriptors(views.rowOf(this.place))
  }

  /** The number of leading view entries that were offered in the pending shuffle. */
  get lentCount(): number {
    const { views } = this.#commons
    return views.words[views.rowOf(this.place) + ROW.lent]!
  }

  /** Returns the passive view for the host to persist and pass as `reserve` at the next start. */
  snapshot(): Plain {
    return this.#commons.reserves.snapshot(this.place)
  }

  /** Adds bootstrap contacts, and tries them immediately if the view is empty. */
  seed(seeds: readonly Contact[], env: SamplingEnv): void {
    const { search } = this.#commons
    this.#commons.makeRoom(seeds.length)
    search.seed(this.place, seeds)
    search.start(this.place, this.#borderTo(env), { anew: true })
  }

  /** Adds a peer found by another protocol to the passive view. */
  remember(descriptor: Descriptor, env: SamplingEnv): void {
    const { reserves } = this.#commons
    const border = this.#borderTo(env)
    const number = this.#numberOf(descriptor)
    if (number === NOBODY || !reserves.learn(this.place, number, border)) return
    if (reserves.numbers(this.place).length <= RESERVE_FEW_COUNT) reserves.store(this.place, border)
  }

  /** Fills empty view slots with verified descriptors of recently live nodes. */
  know(descriptors: readonly Descriptor[]): void {
    const { views } = this.#commons
    const row = views.rowOf(this.place)
    for (const descriptor of descriptors) {
      const number = this.#numberOf(descriptor)
      if (number !== NOBODY) views.merge(row, Int32Array.of(REPLY, 0, number, 1, entryOf(number, 0)), 0, 0, 0)
    }
  }

  /** Removes a peer from the view, and also from the passive view if it has left. */
  forget(peer: PeerId, reason: 'dead' | 'left'): void {
    const { book, views, reserves } = this.#commons
    const number = book.find(peer)
    views.remove(views.rowOf(this.place), number)
    if (reason === 'left') reserves.drop(this.place, number)
  }

  start(env: SamplingEnv): void {
    this.#commons.startAt(this.place, this.#borderTo(env))
  }

  wake(timer: SamplingTimer, env: SamplingEnv): void {
    this.#commons.wakeAt(this.place, timer, this.#borderTo(env))
  }

  receive(from: PeerId, message: SamplingMessage, env: SamplingEnv): void {
    const { book } = this.#commons
    const border = this.#borderTo(env)
    const isShuffle = message.type === 'shuffle'
    if (isShuffle && !this.#allows(from, env.nowMs)) return env.emit({ type: 'refused', peer: from, reason: 'rate' })
    this.#commons.makeRoom(1 + ENTRY_COUNT_MAX)
    const number = book.meet({ peer: from, addresses: [] })
    if (number === NOBODY) return
    const isTaken = isShuffle
      ? this.#commons.answer(this.place, message.round, number, message.descriptors.length, border)
      : this.#commons.hearReply(this.place, message.round, number, border)
    // Verify only entries that will be merged, since signatures dominate the cost.
    if (isTaken) this.#commons.take(this.place, this.#admit(from, number, message, env), 0, border)
    // A late reply, or one for a previous run, looks like a replay. Report only those above the rate limit.
    else if (!isShuffle && !this.#allows(from, env.nowMs)) env.emit({ type: 'refused', peer: from, reason: 'unasked' })
  }

  /** Verifies a message and packs its valid entries. Reports a newer descriptor of this node to the host. */
  #admit(from: PeerId, fromNumber: number, { descriptors, marks }: SamplingMessage, env: SamplingEnv): Int32Array {
    const { book, options } = this.#commons
    const entries: number[] = []
    for (const [index, offered] of descriptors.slice(0, options.shuffleSize).entries()) {
      if (offered.peer === env.self) {
        if (offered.sequence > book.at(book.find(env.self)).sequence)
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
      const number = book.numberOf(checked.descriptor)
      if (number !== NOBODY) entries.push(entryOf(number, marks[2 * index + 1]!))
    }
    const words = new Int32Array(MESSAGE.entries + entries.length)
    words[MESSAGE.from] = fromNumber
    words[MESSAGE.count] = entries.length
    words.set(entries, MESSAGE.entries)
    return words
  }

  #allows(from: PeerId, nowMs: number): boolean {
    const { firstCycleMs } = this.#commons.options
    this.#rateLimit ??= new RateLimit({ intervalMs: firstCycleMs / 2, burstCount: 8 })
    return this.#rateLimit.allows(from, nowMs)
  }

  #restore(contacts: readonly Contact[]): void {
    for (const contact of contacts) {
      this.#commons.makeRoom(1)
      const number = this.#commons.book.meet(contact)
      if (number !== NOBODY) this.#commons.reserves.keep(this.place, number)
    }
  }

  #numberOf(descriptor: Descriptor): number {
    this.#commons.makeRoom(1)
    return this.#commons.book.numberOf(descriptor)
  }

  #borderTo(env: SamplingEnv): Border {
    return new Border(this.#commons, env, this.#onAddress)
  }
}

export interface SamplingDependencies {
  /** This node's descriptor, or a getter if it can change. */
  readonly own: Descriptor | (() => Descriptor)
  readonly checker: DescriptorChecker
  /** Makes addresses known to the driver, before anything is sent to that peer. */
  readonly onAddress?: (peer: PeerId, addresses: readonly string[]) => void
  /** Returns whether this node already knows the whole grid and can skip most shuffles. */
  readonly knowsAll?: () => boolean
  /** The batch shared by nodes in one process. */
  readonly commons?: SamplingCommons
}

export interface SamplingStart {
  readonly seeds?: readonly Contact[]
  /** The passive view stored by a previous run. */
  readonly reserve?: unknown
}
