import type { IncomingMessage, ServerResponse } from 'node:http'
import { PassThrough } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { RoostError } from '../../../overlay/index.ts'
import { parseJsonObject, type JsonObject } from '../v1/index.ts'
import { headersForPage } from './headers.ts'

/** The size limit for JSON that the console itself reads. */
const JSON_BYTES_MAX = 65_536

type StreamedResponse = Pick<Response, 'status' | 'headers'> & { readonly body: AsyncIterable<Uint8Array> | null }

/** One request of a browser, and its response. */
export class Exchange {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  /** Aborted when the response is complete or the browser has gone. */
  readonly lifetime = new AbortController()

  constructor(request: IncomingMessage, response: ServerResponse) {
    this.request = request
    this.response = response
    response.on('error', () => {})
    response.once('close', () => this.lifetime.abort())
  }

  get hasBody(): boolean {
    const { method, headers } = this.request
    return method !== 'GET' && method !== 'HEAD' && ('transfer-encoding' in headers || 'content-length' in headers)
  }

  /** Streams the request's body. Any remainder is drained, because a browser reads no response until it has sent it. */
  body(): AsyncIterable<Uint8Array> {
    const { request, lifetime } = this
    lifetime.signal.throwIfAborted()
    const body = request.pipe(new PassThrough()).on('error', () => {})
    lifetime.signal.addEventListener('abort', () => {
      request.unpipe(body).resume()
      body.destroy(new RoostError('CONNECTION_LOST', 'the connection closed before the request was complete'))
    })
    return body
  }

  async bytes(bytesMax: number): Promise<Buffer<ArrayBuffer>> {
    const chunks: Uint8Array[] = []
    let leftBytes = bytesMax
    for await (const chunk of this.body()) {
      leftBytes -= chunk.length
      if (leftBytes < 0)
        throw new RoostError('MESSAGE_TOO_LARGE', `the request body exceeds the limit of ${bytesMax} bytes`)
      chunks.push(chunk)
    }
    return Buffer.concat(chunks)
  }

  /** Reads the body as a JSON object. An empty body is an empty object. */
  async json(): Promise<JsonObject> {
    return parseJsonObject((await this.bytes(JSON_BYTES_MAX)).toString())
  }

  reply(value: object, status = 200): void {
    this.response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(value))
  }

  /** Streams a daemon's response. A failure closes the connection, so that no partial download looks complete. */
  async relay({ status, headers, body }: StreamedResponse, filename?: string): Promise<void> {
    const { response } = this
    response.writeHead(status, headersForPage(headers, filename))
    if (!headers.has('content-length')) response.flushHeaders()
    if (body) await pipeline(body, response, { signal: this.lifetime.signal })
    else response.end()
  }
}
