import type { Kept, Sent } from '../data/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'

/** From the first byte on, up to the one before `until`. */
interface Range {
  readonly from: number
  readonly until: number
}

/** Parts of one piece that are told apart. Who writes into more is taken to have written what lies between them too, as he saw it. */
const RANGES_COUNT_MAX = 1_024

/**
 * A piece of a file that was changed and is no part of it yet. What was written is known apart from what the file had there, which may be something else by the time that it is
 * changed. Its bytes are in memory, or on stores as an object; in memory they are changed only here.
 */
export class ChangedPiece {
  /** In order, and apart from each other. */
  #written: readonly Range[] = []
  #bytes: Uint8Array | undefined = new Uint8Array(OBJECT_BYTES_MAX)
  /** Whether they have what the file had beside what was written. */
  #isFilled = false
  /** While it goes to its stores, which read its bytes meanwhile. */
  sending: Promise<Sent> | undefined
  #kept: Kept | undefined
  /** What the file had here. */
  tag = ''

  /** Undefined while its bytes are in memory. */
  get kept(): Kept | undefined {
    return this.#kept
  }

  /** Undefined while they are not. */
  get bytes(): Uint8Array | undefined {
    return this.#bytes
  }

  /** Nothing of it is what the file had. */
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

  /** Whether it has to be filled before more is written. */
  get isCrowded(): boolean {
    return this.#written.length >= RANGES_COUNT_MAX
  }

  /** What lies between the parts that were written is taken to be written too. */
  simplify(): void {
    this.#written = [{ from: this.#written[0]!.from, until: this.#written.at(-1)!.until }]
  }

  /** The file ends here, and what comes behind it later are zeros. */
  cut(length: number): void {
    this.#own().fill(0, length)
    this.#written = this.#written
      .filter(({ from }) => from < length)
      .map(({ from, until }) => ({ from, until: Math.min(until, length) }))
  }

  /** Takes what the file has here for all that was not written. */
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

  /** Its bytes are on stores, and no longer here. */
  keep(kept: Kept): void {
    this.#kept = kept
    this.#bytes = undefined
    this.sending = undefined
  }

  /** It did not come there: what is on its way has bytes of its own from now on. */
  retake(): void {
    if (this.#bytes) this.#own()
  }

  /** They are here again; `isSame` says that the file still has here what it had. */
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
