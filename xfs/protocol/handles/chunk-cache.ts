import type { AbortSignalLike } from '../../../overlay/index.ts'
import type { OpenFile } from '../data/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'

/** The number of chunks prefetched once reads are sequential. */
const AHEAD_COUNT = 3
/** The number of cached chunks, which is a handle's read cache in MiB. */
const SEEN_COUNT_MAX = 8

/** A chunk cache with read-ahead, for callers that make many small and mostly sequential reads. */
export class SeenPieces {
  readonly #file: OpenFile
  readonly #signal: AbortSignalLike
  /** The cached chunks, least recently used first. */
  readonly #pieces = new Map<number, Promise<Uint8Array>>()
  #last = -1

  constructor(file: OpenFile, signal: AbortSignalLike) {
    this.#file = file
    this.#signal = signal
  }

  /** Returns a chunk, or an empty array past the end of the file. */
  async get(number: number): Promise<Uint8Array> {
    const isInOrder = number === this.#last + 1 && number > 0
    this.#last = number
    const piece = this.#fetched(number)
    for (let next = number + 1; isInOrder && next <= number + AHEAD_COUNT; next++) void this.#fetched(next)
    return piece
  }

  #fetched(number: number): Promise<Uint8Array> {
    if (number * OBJECT_BYTES_MAX >= this.#file.entry.sizeBytes) return Promise.resolve(new Uint8Array(0))
    const piece = this.#pieces.get(number) ?? this.#file.piece(number, this.#signal)
    this.#pieces.delete(number)
    this.#pieces.set(number, piece)
    // Do not cache a failure.
    piece.catch(() => this.#pieces.delete(number))
    if (this.#pieces.size > SEEN_COUNT_MAX) this.#pieces.delete(this.#pieces.keys().next().value!)
    return piece
  }
}
