/**
 * Long lists of hashes travel outside the heap. In a large grid a message is on its way for so many events that V8 moves it among the old objects.
 * There a list of some kilobytes fits none of the holes that earlier messages have left, and gets a new page: the heap grew to more than twice what lived in it.
 */

/** A list up to this length finds a hole. */
const LOOSE_COUNT_MAX = 32

class Stowed {
  /** For the trace. */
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

/** What travels for a message: itself, unless its `hashes` are many whole numbers of 32 bits with sign. */
export function stow(message: unknown): unknown {
  const hashes = (message as { readonly hashes?: unknown } | null | undefined)?.hashes
  const isLong = Array.isArray(hashes) && hashes.length > LOOSE_COUNT_MAX
  return isLong && hashes.every(isInt32) ? new Stowed(message as object, hashes) : message
}

/** A message equal to the one that was stowed. */
export function unstow(payload: unknown): unknown {
  return payload instanceof Stowed ? payload.open() : payload
}

function isInt32(value: unknown): value is number {
  return typeof value === 'number' && Object.is(value, value | 0)
}
