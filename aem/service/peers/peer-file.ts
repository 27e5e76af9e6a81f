import type { FileHandle } from 'node:fs/promises'
import { toWebStream } from '../../../lib/common/streams/index.ts'
import type { HttpResponse } from '../../../lib/http/index.ts'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { FileSource } from '../../execution/index.ts'

/** Idle timeout for a file transfer from a peer. */
const SILENCE_MS = 60_000

/** Errors that are worth retrying. */
const TRANSIENT_CODES: ReadonlySet<string> = new Set([
  'PEER_UNREACHABLE',
  'CONNECTION_LOST',
  'CALL_TIMEOUT',
  'CANCELLED',
  'BUSY',
  'GROUP_UNREACHABLE',
])

/** Returns a download source for a file that a peer serves with `fileAnswer`. `ask` sends the request. */
export function peerFile(
  what: Omit<FileSource, 'request'>,
  ask: (init: { readonly headers: Record<string, string>; readonly signal: AbortSignal }) => Promise<Response>,
  silenceMs = SILENCE_MS,
): FileSource {
  const request = async (headers: Readonly<Record<string, string>>, signal: AbortSignal): Promise<HttpResponse> => {
    const silence = new Silence(silenceMs)
    try {
      const response = await ask({ headers: { ...headers }, signal: AbortSignal.any([signal, silence.signal]) })
      const body = response.body ?? new Blob([]).stream()
      return {
        statusCode: response.status,
        headers: Object.fromEntries(response.headers),
        body: silence.watch(body),
        cancel: () => void body.cancel().catch(() => {}),
      }
    } catch (thrown) {
      const { code, message } = asRoostError(thrown)
      if (TRANSIENT_CODES.has(code)) throw silence.orElse(new Error(message))
      throw new RoostError('UNIT_FAILED', `${what.label} could not be fetched: ${message}`, { cause: thrown })
    } finally {
      silence.end()
    }
  }
  return { ...what, request }
}

/** Aborts a request if the peer sends no data for too long. */
class Silence {
  readonly #end = new AbortController()
  readonly #ms: number
  #timer: NodeJS.Timeout

  constructor(ms: number) {
    this.#ms = ms
    this.#timer = setTimeout(() => this.#end.abort(), ms)
  }

  get signal(): AbortSignal {
    return this.#end.signal
  }

  end(): void {
    clearTimeout(this.#timer)
  }

  async *watch(body: ReadableStream<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
    this.#timer = setTimeout(() => this.#end.abort(), this.#ms)
    try {
      for await (const chunk of body) {
        this.#timer.refresh()
        yield chunk
      }
    } catch (thrown) {
      throw this.orElse(thrown)
    } finally {
      this.end()
    }
  }

  /** Returns a timeout error if the timer has fired, and otherwise `thrown`. */
  orElse(thrown: unknown): unknown {
    return this.signal.aborted ? new Error(`the node sent no data for ${this.#ms / 1_000} s`) : thrown
  }
}

/** The range headers of a request. */
export interface WantedPart {
  readonly range?: string | undefined
  readonly 'if-range'?: string | undefined
}

/**
 * Serves a file, or its remainder if a range is requested and the file is unchanged (RFC 9110, sections 13.1.5 and 14).
 * The ETag is derived from the size and modification time.
 */
export async function fileAnswer(handle: FileHandle, { range, 'if-range': before }: WantedPart): Promise<Response> {
  const stats = await handle.stat({ bigint: true })
  const size = Number(stats.size)
  const etag = `"${size}-${stats.mtimeNs}"`
  const wanted = before === etag ? Number(/^bytes=(\d+)-$/.exec(range ?? '')?.[1] ?? 0) : 0
  const isPart = wanted > 0 && wanted < size
  const start = isPart ? wanted : 0
  const headers = {
    'content-type': 'application/octet-stream',
    'content-length': String(size - start),
    etag,
    ...(isPart && { 'content-range': `bytes ${start}-${size - 1}/${size}` }),
  }
  return new Response(toWebStream(handle.createReadStream({ start })), { status: isPart ? 206 : 200, headers })
}
