import { Readable } from 'node:stream'
import {
  download,
  DownloadError,
  closedEndpoints,
  describeClosed,
  HttpClient,
  RETRY_OPTIONS,
  type DownloadEvent,
  type HttpResponse,
} from '../../../../../lib/http/index.ts'
import type { ServerAccess } from '../../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../../overlay/index.ts'
import { formatLocation } from '../../location.ts'
import type { OpenedFile, Site, SiteEntry, WriteOptions } from '../site.ts'

/** Matches the error codes that OpenSSL and Node.js use for a rejected certificate. */
const UNTRUSTED = /CERT|^UNABLE_TO_VERIFY_LEAF_SIGNATURE$/

/**
 * A web server as a transfer source or destination, using GET, PUT and DELETE (RFC 9110). Paths are URLs, and there are
 * no directories.
 */
export class WebSite implements Site {
  readonly concurrency = 1
  readonly #client: HttpClient

  /** With `isOutsideOnly`, servers on this machine are refused. */
  constructor({ isOutsideOnly, allowedPrivate }: ServerAccess = { isOutsideOnly: false }) {
    this.#client = new HttpClient({
      silenceMs: RETRY_OPTIONS.silenceMs,
      // A remote server must not make the daemon copy a local service's data into a volume that others can read.
      localAccess: isOutsideOnly ? 'deny' : 'if-first',
      isLocal: closedEndpoints(allowedPrivate),
      denied: (host, endpoint) =>
        isOutsideOnly
          ? new RoostError('DENIED', `${host} ${describeClosed(endpoint)}`)
          : new RoostError('DENIED', `refused a redirect to ${host}, which is the machine that runs the transfer`, {
              hint: 'if this is intended, copy from that URL directly',
            }),
    })
  }

  /** Assumes a file without sending a request, because a readable URL need not support HEAD. */
  async lookup(): Promise<SiteEntry> {
    return { type: 'file', mode: 0o644 }
  }

  list(url: string): never {
    throw noDirectories(url)
  }

  async open(url: string, signal: AbortSignal): Promise<OpenedFile> {
    const options = { ...RETRY_OPTIONS, failsFast: true, isResumeOnly: true }
    const events = download((headers) => this.#client.get(url, headers, signal), signal, options)
    const { value: start } = await events.next().catch(failed(url, signal))
    return { sizeBytes: start?.type === 'start' ? start.sizeBytes : undefined, bytes: readBody(url, events, signal) }
  }

  /** Uploads a file. An interrupted upload is an incomplete request, which the server discards. */
  async write(url: string, bytes: AsyncIterable<Uint8Array>, { sizeBytes, signal }: WriteOptions): Promise<void> {
    const length = sizeBytes !== undefined && { 'content-length': String(sizeBytes) }
    const headers = { 'content-type': 'application/octet-stream', ...length }
    const body = Readable.from(bytes)
    // A server may respond before the upload ends; the body then fails with no other listener.
    body.on('error', () => {})
    requireSuccess(
      url,
      await this.#client.request(url, { method: 'PUT', body, headers, signal }).catch(failed(url, signal)),
    )
  }

  async remove(url: string): Promise<void> {
    requireSuccess(url, await this.#client.request(url, { method: 'DELETE' }).catch(failed(url)))
  }

  async makeDirectory(url: string): Promise<void> {
    throw noDirectories(url)
  }

  async readLink(url: string): Promise<string> {
    throw noDirectories(url)
  }

  async rename(url: string): Promise<void> {
    throw noDirectories(url)
  }

  async makeLink(url: string): Promise<void> {
    throw noDirectories(url)
  }

  async discard(): Promise<void> {}

  close(): void {
    void this.#client.close()
  }
}

async function* readBody(
  url: string,
  events: AsyncIterable<DownloadEvent>,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, void> {
  try {
    for await (const event of events) {
      if (event.type === 'start')
        throw new RoostError(
          'ESTALE',
          `${formatLocation({ url })} changed during the download, or the server cannot resume it`,
          { hint: 'run the copy again' },
        )
      yield event.bytes
    }
  } catch (thrown) {
    failed(url, signal)(thrown)
  }
}

function requireSuccess(url: string, response: HttpResponse): void {
  response.cancel()
  if (response.statusCode < 200 || response.statusCode > 299) throw refused(url, response)
}

function refused(
  url: string,
  { statusCode, headers }: HttpResponse,
  reason = `the server answered ${statusCode}`,
): RoostError {
  const displayName = formatLocation({ url })
  const { location } = headers
  if (statusCode >= 300 && statusCode < 400 && typeof location === 'string')
    return new RoostError(
      'TRANSFER_FAILED',
      `${displayName}: the server redirects to ${formatLocation({ url: location })}`,
      {
        hint: 'use that URL instead',
      },
    )
  const words = `${displayName}: ${reason}`
  if (statusCode === 404 || statusCode === 410)
    return new RoostError('ENOENT', words, { hint: 'check the URL in a browser or with `curl`' })
  if (statusCode === 401 || statusCode === 403)
    return new RoostError('EACCES', words, { hint: 'to log in, use https://USER:PASSWORD@HOST/' })
  if (statusCode >= 500)
    return new RoostError('HOST_UNREACHABLE', words, { hint: 'the server has a problem; try again later' })
  return new RoostError('TRANSFER_FAILED', words, { hint: "use `curl -v` to see the server's response" })
}

function failed(url: string, signal?: AbortSignal): (thrown: unknown) => never {
  return (thrown) => {
    if (thrown instanceof RoostError || signal?.aborted) throw thrown
    if (thrown instanceof DownloadError && thrown.response) throw refused(url, thrown.response, thrown.message)
    const { message, cause = thrown } = thrown as Error
    const { code } = cause as NodeJS.ErrnoException
    if (UNTRUSTED.test(code ?? '')) throw untrusted(url, message, thrown)
    throw unreachable(url, message || String(code), thrown)
  }
}

function unreachable(url: string, why: string, cause: unknown): RoostError {
  return new RoostError('HOST_UNREACHABLE', `${formatLocation({ url })}: ${why}`, {
    cause,
    hint: 'check the URL, and that the machine running the transfer can reach it',
  })
}

function untrusted(url: string, why: string, cause: unknown): RoostError {
  return new RoostError(
    'TRANSFER_FAILED',
    `${formatLocation({ url })}: the server's certificate is not trusted: ${why}`,
    {
      cause,
      hint: 'check the URL; to trust a private CA, start the daemon with NODE_EXTRA_CA_CERTS set to its certificate file',
    },
  )
}

function noDirectories(url: string): RoostError {
  return new RoostError('EISDIR', `${formatLocation({ url })}: directories are not supported on web servers`, {
    hint: 'pack the directory into an archive, or copy to sftp: or file:',
  })
}
