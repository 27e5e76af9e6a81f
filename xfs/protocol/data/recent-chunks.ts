import { BoundedMap, type PeerId } from '../../../overlay/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'
import type { DataHost } from './data-host.ts'

/** Below this size, storing a chunk again costs less than sharing it. */
const BASE_BYTES_MIN = 8_192
const SAMPLE_BYTES = 256
/** The numbers of different beginnings that are remembered, and of chunks with each. The oldest are forgotten. */
const HEADS_COUNT_MAX = 512
const CHUNKS_COUNT_MAX = 16

export interface BaseChunk {
  readonly hash: string
  readonly bytesCount: number
  readonly stores: readonly PeerId[]
}

/**
 * Recognises appends. Appending reads a file's last chunk and writes a longer one, so remembering the partial chunks
 * that this node has read or written covers every interface. Samples select the candidates, and the hash confirms one.
 */
export class RecentChunks {
  readonly #host: Pick<DataHost, 'hash'>
  /** The chunks by the hash of their first bytes, newest first. `end` is the hash of their last bytes. */
  readonly #byHead = new BoundedMap<string, readonly (BaseChunk & { readonly end: string })[]>(HEADS_COUNT_MAX)

  constructor(host: Pick<DataHost, 'hash'>) {
    this.#host = host
  }

  /** Remembers a chunk. It takes the place of `base`, so that one busy file does not push out the others. */
  add(bytes: Uint8Array, { hash, stores }: Omit<BaseChunk, 'bytesCount'>, base?: BaseChunk): void {
    if (bytes.length < BASE_BYTES_MIN || bytes.length >= OBJECT_BYTES_MAX) return
    const head = this.#sample(bytes, SAMPLE_BYTES)
    const others = (this.#byHead.get(head) ?? []).filter((other) => other.hash !== hash && other.hash !== base?.hash)
    const chunk = { hash, stores, bytesCount: bytes.length, end: this.#sample(bytes, bytes.length) }
    this.#byHead.renew(head, [chunk, ...others].slice(0, CHUNKS_COUNT_MAX))
  }

  /** Returns the longest known chunk that is a proper prefix of `bytes`. Hashes at most one candidate in full. */
  findBase(bytes: Uint8Array): BaseChunk | undefined {
    if (bytes.length <= BASE_BYTES_MIN) return undefined
    const base = this.#byHead
      .get(this.#sample(bytes, SAMPLE_BYTES))
      ?.toSorted((one, other) => other.bytesCount - one.bytesCount)
      .find(({ bytesCount, end }) => bytesCount < bytes.length && this.#sample(bytes, bytesCount) === end)
    return base && this.#host.hash(bytes.subarray(0, base.bytesCount)) === base.hash ? base : undefined
  }

  #sample(bytes: Uint8Array, until: number): string {
    return this.#host.hash(bytes.subarray(until - SAMPLE_BYTES, until))
  }
}
