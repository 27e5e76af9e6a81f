/**
 * Keeps long hash lists of in-flight messages off the heap. In a large grid a message lives long enough for V8 to
 * promote it. A list of several kilobytes fits no gap in the old generation and gets a new page, which makes the heap
 * more than twice as large as its live data.
 */

/** The longest hash list that stays on the heap. Such lists fit the free gaps in V8's old generation. */
const LOOSE_COUNT_MAX = 32

/** In a smaller grid, messages arrive before V8 promotes them. */
export const PACKING_NODES_MIN = 3_000

class PackedHashes {
  /** The message type, which the trace hash reads. */
  readonly type: unknown
  readonly #rest: object
  readonly #hashes: Int32Array

  constructor(message: { readonly type?: unknown }, hashes: readonly number[]) {
    this.type = message.type
    this.#rest = { ...message, hashes: undefined }
    this.#hashes = new Int32Array(hashes)
  }

  open(): object {
    const hashes: number[] = []
    for (const hash of this.#hashes) hashes.push(hash)
    return { ...this.#rest, hashes }
  }
}

/**
 * Moves a message's `hashes` off the heap if they are a long list of int32 values. Returns other messages unchanged.
 */
export function packHashes(message: unknown): unknown {
  const hashes = (message as { readonly hashes?: unknown } | null | undefined)?.hashes
  const isLong = Array.isArray(hashes) && hashes.length > LOOSE_COUNT_MAX
  return isLong && hashes.every(isInt32) ? new PackedHashes(message as object, hashes) : message
}

/** Restores a message that `packHashes` returned. */
export function unpackHashes(payload: unknown): unknown {
  return payload instanceof PackedHashes ? payload.open() : payload
}

function isInt32(value: unknown): value is number {
  return typeof value === 'number' && Object.is(value, value | 0)
}
