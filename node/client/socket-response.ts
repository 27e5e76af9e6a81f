import type { IncomingMessage } from 'node:http'
import { countBufferGarbage } from '../../lib/common/index.ts'

/** Statuses for which a `Response` must not have a body. */
const BODILESS = new Set([101, 204, 205, 304])

/**
 * A lightweight implementation of `Response`. The built-in `Response` and `Headers` load undici, which takes longer
 * than a short job, so the status and body are available without them. The body is read with backpressure.
 */
export class SocketResponse implements Response {
  readonly type = 'default'
  readonly url = ''
  readonly redirected = false
  readonly statusText = ''
  readonly #incoming: IncomingMessage
  readonly #toError: (cause: unknown) => Error
  #headers: Headers | undefined
  #body: ReadableStream<Uint8Array<ArrayBuffer>> | undefined
  #isRead = false

  /** `toError` converts a connection failure into the error that reading the body throws. */
  constructor(incoming: IncomingMessage, toError: (cause: unknown) => Error) {
    this.#incoming = incoming
    this.#toError = toError
    // Avoid an uncaught error. A later read of the body still reports it.
    incoming.on('error', () => {})
    if (BODILESS.has(this.status)) incoming.resume()
  }

  get status(): number {
    return this.#incoming.statusCode ?? 500
  }

  get ok(): boolean {
    return this.status >= 200 && this.status < 300
  }

  /** Returns whether a response has a lower-case header, without the cost of loading `Headers` if it can. */
  static hasHeader(response: Response, name: string): boolean {
    return #incoming in response ? name in response.#incoming.headers : response.headers.has(name)
  }

  get headers(): Headers {
    return (this.#headers ??= new Headers(
      Object.entries(this.#incoming.headers).flatMap(([name, value = []]) =>
        [value].flat().map((one): [string, string] => [name, one]),
      ),
    ))
  }

  get bodyUsed(): boolean {
    return this.#isRead || this.#body?.locked === true
  }

  get body(): ReadableStream<Uint8Array<ArrayBuffer>> | null {
    if (BODILESS.has(this.status)) return null
    if (this.#body) return this.#body
    const chunks = this.#chunks()
    return (this.#body = new ReadableStream({
      async pull(controller) {
        const { done, value } = await chunks.next()
        if (done) controller.close()
        else controller.enqueue(value)
      },
      cancel: () => void this.#incoming.destroy(),
    }))
  }

  readonly bytes = async (): Promise<Uint8Array<ArrayBuffer>> => {
    const chunks: Uint8Array[] = []
    for await (const chunk of this) chunks.push(chunk)
    return new Uint8Array(Buffer.concat(chunks))
  }

  readonly arrayBuffer = async (): Promise<ArrayBuffer> => (await this.bytes()).buffer
  readonly text = async (): Promise<string> => new TextDecoder().decode(await this.bytes())
  readonly json = async (): Promise<unknown> => JSON.parse(await this.text())
  readonly blob = (): Promise<Blob> => nativeResponse(this).blob()
  readonly formData = (): Promise<FormData> => nativeResponse(this).formData()

  readonly clone = (): Response => {
    const [own, other] = this.body?.tee() ?? []
    this.#body = own
    return new Response(other, { status: this.status, headers: this.headers })
  };

  /** Iterates over the body without a `ReadableStream`, which takes as long to load as a short job takes to run. */
  [Symbol.asyncIterator](): AsyncIterator<Uint8Array<ArrayBuffer>> {
    if (this.bodyUsed) throw new TypeError('the body has already been read')
    this.#isRead = true
    return (this.#body ?? this.#chunks())[Symbol.asyncIterator]()
  }

  async *#chunks(): AsyncGenerator<Uint8Array<ArrayBuffer>, void, void> {
    try {
      for await (const chunk of this.#incoming as AsyncIterable<Uint8Array<ArrayBuffer>>) {
        countBufferGarbage(chunk.length)
        yield chunk
      }
    } catch (cause) {
      throw this.#toError(cause)
    }
  }
}

/** Converts to the built-in `Response` class, for programs that pass the response to other code. */
export function nativeResponse({ body, status, headers }: Response): Response {
  return new Response(body, { status, headers })
}
