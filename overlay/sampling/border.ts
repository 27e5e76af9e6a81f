import type { Rng } from '../env/index.ts'
import type { SamplingCommons } from './commons.ts'
import type { PlaceEnv, SamplingEnv, SamplingEvent, SamplingTimer } from './events.ts'
import type { SamplingDependencies } from './sampling.ts'
import { MESSAGE, SHUFFLE } from './words.ts'

/** Adapts a node's `Env` to the batch interface, converting numbers to peer ids and descriptors when sending. */
export class Border implements PlaceEnv {
  readonly isHeard = true
  readonly #env: SamplingEnv
  readonly #commons: SamplingCommons
  readonly #onAddress: SamplingDependencies['onAddress']

  constructor(commons: SamplingCommons, env: SamplingEnv, onAddress: SamplingDependencies['onAddress']) {
    this.#commons = commons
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

  tell(place: number, words: Int32Array): void {
    const { book } = this.#commons
    const peer = book.peerAt(2 * place)
    if (words[MESSAGE.type] === SHUFFLE) this.#onAddress?.(peer, book.contactAt(book.find(peer)).addresses)
    this.#env.send(peer, this.#commons.messageOf(words, 0))
  }
}
