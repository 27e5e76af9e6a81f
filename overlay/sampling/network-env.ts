import type { Rng } from '../env/index.ts'
import type { SamplingBatch } from './batch.ts'
import type { SamplingBatchEnv, SamplingEnv, SamplingEvent, SamplingTimer } from './events.ts'
import type { SamplingDependencies } from './sampling.ts'
import { MESSAGE, SHUFFLE } from './words.ts'

/** Adapts a node's `Env` to the batch interface, converting numbers to peer ids and descriptors when sending. */
export class NetworkEnv implements SamplingBatchEnv {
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
