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
 * Random live nodes for one node: how that works, `SamplingCommons` says. Here is who may be believed. Whatever a network brings is
 * checked and becomes numbers, and what leaves becomes a message again.
 */
export class Sampling implements BatchMember<SamplingMessage, SamplingTimer, SamplingEvent> {
  readonly place: number
  readonly #commons: SamplingCommons
  readonly #checker: DescriptorChecker
  readonly #onAddress: SamplingDependencies['onAddress']
  #rateLimit: RateLimit | undefined

  /** With `commons` its options hold, and those given here are not looked at. */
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

  /** How many of the view, the first ones, were offered in a shuffle that is not answered yet. */
  get lentCount(): number {
    const { views } = this.#commons
    return views.words[views.rowOf(this.place) + ROW.lent]!
  }

  /** What the host stores, and gives back as `reserve` at the next start. */
  snapshot(): Plain {
    return this.#commons.reserves.snapshot(this.place)
  }

  /** Contacts to try beside the reserve, at once where the view is empty. */
  seed(seeds: readonly Contact[], env: SamplingEnv): void {
    const { search } = this.#commons
    this.#commons.makeRoom(seeds.length)
    search.seed(this.place, seeds)
    search.start(this.place, this.#borderTo(env), { anew: true })
  }

  /** A peer that was heard of elsewhere: worth knowing after a restart. */
  remember(descriptor: Descriptor, env: SamplingEnv): void {
    const { reserves } = this.#commons
    const border = this.#borderTo(env)
    const number = this.#numberOf(descriptor)
    if (number === NOBODY || !reserves.learn(this.place, number, border)) return
    if (reserves.numbers(this.place).length <= RESERVE_FEW_COUNT) reserves.store(this.place, border)
  }

  /** Checked descriptors of nodes that were up a moment ago: a first view, as far as there is room. */
  know(descriptors: readonly Descriptor[]): void {
    const { views } = this.#commons
    const row = views.rowOf(this.place)
    for (const descriptor of descriptors) {
      const number = this.#numberOf(descriptor)
      if (number !== NOBODY) views.merge(row, Int32Array.of(REPLY, 0, number, 1, entryOf(number, 0)), 0, 0, 0)
    }
  }

  /** Takes a peer out of the view; one that left for good also goes from the reserve. */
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
    // Only what is wanted is checked: a signature takes longer than all the rest.
    if (isTaken) this.#commons.take(this.place, this.#admit(from, number, message, env), 0, border)
    // One that is only late, or for a former life of this node, cannot be told from one that is replayed; but it is seldom.
    else if (!isShuffle && !this.#allows(from, env.nowMs)) env.emit({ type: 'refused', peer: from, reason: 'unasked' })
  }

  /** In numbers, what is to be believed of a message. What others hold for this node's own word is told of: it may be newer than this node remembers. */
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
  /** This node's descriptor; where it changes, what reads the newest. */
  readonly own: Descriptor | (() => Descriptor)
  readonly checker: DescriptorChecker
  /** Makes addresses known to the driver, before anything is sent to that peer. */
  readonly onAddress?: (peer: PeerId, addresses: readonly string[]) => void
  /** Whether this node knows everyone in the grid anyway, and has no need of shuffles. */
  readonly knowsAll?: () => boolean
  /** For nodes that run together in one process. */
  readonly commons?: SamplingCommons
}

export interface SamplingStart {
  readonly seeds?: readonly Contact[]
  /** What `snapshot` gave in an earlier life. */
  readonly reserve?: unknown
}
