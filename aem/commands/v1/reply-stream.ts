import { setImmediate as turn } from 'node:timers/promises'

/** How much may wait for a slow reader before `drained` holds the producers back. */
const BUFFERED_BYTES_MAX = 256 * 1024

/** A response body that several producers write to. */
export class ReplyStream {
  readonly #chunks: Uint8Array[] = []
  readonly #signal: AbortSignal
  #bufferedBytes = 0
  #changed = Promise.withResolvers<void>()
  #outcome: { readonly error?: unknown } | undefined

  /** `signal` aborts when the reader has gone. */
  constructor(signal: AbortSignal) {
    this.#signal = signal
    signal.addEventListener('abort', () => this.#notify())
  }

  get isFull(): boolean {
    return this.#bufferedBytes > BUFFERED_BYTES_MAX
  }

  write(bytes: Uint8Array): void {
    if (this.#signal.aborted) return
    this.#chunks.push(bytes)
    this.#bufferedBytes += bytes.length
    this.#notify()
  }

  async drained(): Promise<void> {
    while (this.isFull && !this.#signal.aborted) await this.#changed.promise
  }

  /** Ends the body when `work` settles. A failure breaks the connection, so that the body does not look complete. */
  endWith(work: Promise<unknown>): void {
    void work
      .then(
        () => (this.#outcome = {}),
        (error: unknown) => (this.#outcome = { error }),
      )
      .then(() => this.#notify())
  }

  /** Waits until there is something to read, and returns false at the end. Throws the failure of `endWith`. */
  async hasMore(): Promise<boolean> {
    while (this.#chunks.length === 0 && !this.#outcome) await this.#changed.promise
    if (this.#chunks.length > 0) return true
    if (!this.#outcome?.error || this.#signal.aborted) return false
    // Let the socket send what came before the failure.
    await turn()
    throw this.#outcome.error
  }

  response(type: string): Response {
    const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      if (!(await this.hasMore())) return controller.close()
      controller.enqueue(Buffer.concat(this.#chunks.splice(0)))
      this.#bufferedBytes = 0
      this.#notify()
    }
    const headers = { 'content-type': type, 'transfer-encoding': 'chunked' }
    return new Response(new ReadableStream({ pull }, { highWaterMark: 0 }), { headers })
  }

  #notify(): void {
    this.#changed.resolve()
    this.#changed = Promise.withResolvers()
  }
}
