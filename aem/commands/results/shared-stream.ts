/** The longest unfinished line that is buffered for each unit. */
const BUFFERED_BYTES_MAX = 1024 ** 2
const NEWLINE = 0x0a
const RETURN = 0x0d
const EMPTY: Uint8Array = new Uint8Array(0)

/**
 * An output stream that several units write to at once. Their lines stay whole.
 *
 * A unit that prints a line too long to buffer, or binary data, has the stream to itself until that ends. The other
 * units' output waits on their nodes.
 */
export class SharedStream {
  readonly #write: (bytes: Uint8Array, author?: object) => void
  readonly #hasProgressBars: boolean
  readonly #sources = new WeakMap<object, Source>()
  #exclusive: { readonly source: Source; readonly released: PromiseWithResolvers<void> } | undefined
  /** The source whose text was printed last, if it has left a line unfinished. */
  #midLine: Source | undefined

  /** With `hasProgressBars`, a carriage return without a newline also ends a line, and no data is binary. */
  constructor(
    write: (bytes: Uint8Array, author?: object) => void,
    { hasProgressBars }: { readonly hasProgressBars: boolean },
  ) {
    this.#write = write
    this.#hasProgressBars = hasProgressBars
  }

  /** Prints a writer's complete lines. The writer must wait for this before it writes again. */
  async write(writer: object, chunk: Uint8Array, author?: object): Promise<void> {
    const source = this.#sources.get(writer) ?? {
      author,
      rest: EMPTY,
      isBinary: false,
      isMidway: false,
      isDiscarded: false,
    }
    this.#sources.set(writer, source)
    while (this.#exclusive && this.#exclusive.source !== source) await this.#exclusive.released.promise
    if (source.isDiscarded) return
    source.isBinary ||= !this.#hasProgressBars && chunk.includes(0)
    const bytes = Buffer.concat([source.rest, chunk])
    const end = this.#endOfLines(bytes)
    const needsStream = source.isBinary || bytes.length - end > BUFFERED_BYTES_MAX
    const printed = needsStream ? bytes : bytes.subarray(0, end)
    source.rest = bytes.subarray(printed.length)
    this.#print(source, printed)
    if (needsStream) this.#exclusive ??= { source, released: Promise.withResolvers() }
    else if (end > 0) this.release(writer)
  }

  /** Prints what follows a writer's last complete line. */
  async end(writer: object): Promise<void> {
    const source = this.#sources.get(writer)
    if (!source) return
    while (source.rest.length > 0 && this.#exclusive && this.#exclusive.source !== source)
      await this.#exclusive.released.promise
    this.#print(source, source.rest)
    source.rest = EMPTY
    this.release(writer)
  }

  /** Lets other writers continue if this one has the stream to itself. */
  release(writer: object): void {
    if (this.#exclusive?.source !== this.#sources.get(writer)) return
    this.#exclusive?.released.resolve()
    this.#exclusive = undefined
  }

  /** Returns whether a writer has printed binary data or part of a line, which other writers' output would split. */
  isMidway(writer: object): boolean {
    return this.#sources.get(writer)?.isMidway === true
  }

  /** Forgets a writer whose output was erased, and drops what it has not printed yet. */
  discard(writer: object): void {
    const source = this.#sources.get(writer)
    if (!source) return
    source.isDiscarded = true
    if (this.#midLine === source) this.#midLine = undefined
    this.release(writer)
  }

  #endOfLines(bytes: Uint8Array): number {
    // A carriage return at the very end may still be followed by a newline.
    const lastReturn = this.#hasProgressBars ? bytes.subarray(0, -1).lastIndexOf(RETURN) : -1
    return Math.max(bytes.lastIndexOf(NEWLINE), lastReturn) + 1
  }

  #print(source: Source, bytes: Uint8Array): void {
    if (bytes.length === 0) return
    if (this.#midLine && this.#midLine !== source) this.#write(Uint8Array.of(NEWLINE), this.#midLine.author)
    this.#write(bytes, source.author)
    const isAtLineStart = bytes.at(-1) === NEWLINE || (this.#hasProgressBars && bytes.at(-1) === RETURN)
    this.#midLine = source.isBinary || isAtLineStart ? undefined : source
    source.isMidway = source.isBinary || !isAtLineStart
  }
}

interface Source {
  readonly author: object | undefined
  rest: Uint8Array
  isBinary: boolean
  isMidway: boolean
  isDiscarded: boolean
}
