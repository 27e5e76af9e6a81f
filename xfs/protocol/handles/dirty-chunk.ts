import type { StoredObject, ObjectUpload } from '../data/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'

/** A byte range. `until` is exclusive. */
interface Range {
  readonly from: number
  readonly until: number
}

/** The maximum number of written ranges tracked per chunk. Beyond it, the gaps between them count as written too. */
const RANGES_COUNT_MAX = 1_024

/**
 * A modified chunk that has not been committed yet. The written ranges are tracked separately from the file's base
 * contents, which another writer may change before the commit. The data is either in memory, where only this class
 * modifies it, or on stores as an object.
 */
export class DirtyChunk {
  /** The written ranges, sorted and disjoint. */
  #written: readonly Range[] = []
  #bytes: Uint8Array | undefined = new Uint8Array(OBJECT_BYTES_MAX)
  /** Whether the gaps between the written ranges have been filled with the base contents. */
  #isFilled = false
  /** The upload in progress, if any. It reads the buffer, which must not be modified meanwhile. */
  sending: Promise<ObjectUpload> | undefined
  #kept: StoredObject | undefined
  /** Identifies the base contents that the gaps were filled from. */
  tag = ''

  /** The stored object, or undefined while the data is in memory. */
  get kept(): StoredObject | undefined {
    return this.#kept
  }

  /** The data, or undefined if it is only on stores. */
  get bytes(): Uint8Array | undefined {
    return this.#bytes
  }

  /** Whether the whole chunk has been overwritten. */
  get isComplete(): boolean {
    const [first] = this.#written
    return first?.from === 0 && first.until === OBJECT_BYTES_MAX
  }

  get isFilled(): boolean {
    return this.#isFilled || this.isComplete
  }

  write(at: number, bytes: Uint8Array): void {
    const own = this.#own()
    own.set(bytes, at)
    const until = at + bytes.length
    const touched = this.#written.filter((range) => range.from <= until && at <= range.until)
    const joined = {
      from: Math.min(at, ...touched.map((range) => range.from)),
      until: Math.max(until, ...touched.map((range) => range.until)),
    }
    const before = this.#written.filter((range) => range.until < joined.from)
    const after = this.#written.filter((range) => range.from > joined.until)
    this.#written = [...before, joined, ...after]
  }

  /** Whether the range limit is reached, so that the chunk must be filled and simplified before the next write. */
  get isFragmented(): boolean {
    return this.#written.length >= RANGES_COUNT_MAX
  }

  /** Merges all written ranges into one, including the gaps between them. */
  simplify(): void {
    this.#written = [{ from: this.#written[0]!.from, until: this.#written.at(-1)!.until }]
  }

  /** Truncates the chunk. The rest reads as zeros if the file grows again. */
  cut(length: number): void {
    this.#own().fill(0, length)
    this.#written = this.#written
      .filter(({ from }) => from < length)
      .map(({ from, until }) => ({ from, until: Math.min(until, length) }))
  }

  /** Copies the base contents into all ranges that were not written. */
  fill(base: Uint8Array, tag: string): void {
    const own = this.#own()
    let from = 0
    for (const range of [...this.#written, { from: OBJECT_BYTES_MAX, until: OBJECT_BYTES_MAX }]) {
      own.fill(0, from, range.from)
      own.set(base.subarray(from, range.from), from)
      from = range.until
    }
    this.tag = tag
    this.#isFilled = true
  }

  /** Records that the chunk is on stores, and releases its memory. */
  keep(kept: StoredObject): void {
    this.#kept = kept
    this.#bytes = undefined
    this.sending = undefined
  }

  /** Abandons the upload. Requests still in flight keep the old buffer, and the chunk continues with a copy. */
  abandonUpload(): void {
    if (this.#bytes) this.#own()
  }

  /** Loads the data back into memory. `isSame` means that the file's base contents have not changed. */
  load(bytes: Uint8Array, { isSame }: { readonly isSame: boolean }): void {
    this.#bytes = new Uint8Array(OBJECT_BYTES_MAX)
    this.#bytes.set(bytes)
    this.#kept = undefined
    this.#isFilled = isSame
  }

  #own(): Uint8Array {
    if (this.sending) this.#bytes = this.#bytes!.slice()
    this.sending = undefined
    return this.#bytes!
  }
}
