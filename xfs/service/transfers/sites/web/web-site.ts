import { Readable } from 'node:stream'
import {
  download,
  DownloadError,
  HttpClient,
  RETRY_OPTIONS,
  type DownloadEvent,
  type HttpResponse,
} from '../../../../../http/index.ts'
import { RoostError } from '../../../../../overlay/index.ts'
import { formatPlace } from '../../place.ts'
import type { OpenedFile, Site, SiteEntry, WriteOptions } from '../site.ts'

/** What OpenSSL and Node.js call a certificate that they do not take. */
const UNTRUSTED = /CERT|^UNABLE_TO_VERIFY_LEAF_SIGNATURE$/

/** Files of web servers: `GET` reads one, `PUT` writes one, `DELETE` removes one (RFC 9110). Paths are URLs, and there are no directories. */
export class WebSite implements Site {
  readonly concurrency = 1
  readonly #client = new HttpClient({
    silenceMs: RETRY_OPTIONS.silenceMs,
    // A remote server must not make the daemon copy a local service's data into a volume that others can read.
    localAccess: 'if-first',
    denied: (host) =>
      new RoostError('DENIED', `refused a redirect to ${host}, which is the machine that runs the transfer`, {
        hint: 'if this is intended, copy from that URL directly',
      }),
  })

  /** Nobody is asked: what may be read need not answer `HEAD`. */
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

  /** What breaks off is no whole request, and nothing to a server. */
  async write(url: string, bytes: AsyncIterable<Uint8Array>, { sizeBytes, signal }: WriteOptions): Promise<void> {
    const length = sizeBytes !== undefined && { 'content-length': String(sizeBytes) }
    const headers = { 'content-type': 'application/octet-stream', ...length }
    const body = Readable.from(bytes)
    // A server may answer before it has all, and then nobody listens to the rest.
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
          `${formatPlace({ url })} changed during the download, or the server cannot resume it`,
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
  const displayName = formatPlace({ url })
  const { location } = headers
  if (statusCode >= 300 && statusCode < 400 && typeof location === 'string')
    return new RoostError(
      'TRANSFER_FAILED',
      `${displayName}: the server wants it at ${formatPlace({ url: location })}`,
      {
        hint: 'name that address',
      },
    )
  const words = `${displayName}: ${reason}`
  if (statusCode === 404 || statusCode === 410)
    return new RoostError('ENOENT', words, { hint: 'check the address, in a browser or with `curl`' })
  if (statusCode === 401 || statusCode === 403)
    return new RoostError('EACCES', words, { hint: 'https://USER:PASSWORD@HOST/ logs in' })
  if (statusCode >= 500) return new RoostError('HOST_UNREACHABLE', words, { hint: "that is the server's; try later" })
  return new RoostError('TRANSFER_FAILED', words, { hint: '`curl -v` shows what the server has to say' })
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
  return new RoostError('HOST_UNREACHABLE', `${formatPlace({ url })}: ${why}`, {
    cause,
    hint: 'check the address, and whether the machine that copies reaches it',
  })
}

function untrusted(url: string, why: string, cause: unknown): RoostError {
  return new RoostError('TRANSFER_FAILED', `${formatPlace({ url })}: the server's certificate is not trusted: ${why}`, {
    cause,
    hint: 'check the address; a daemon trusts an authority of your own where NODE_EXTRA_CA_CERTS names its file when it starts',
  })
}

function noDirectories(url: string): RoostError {
  return new RoostError('EISDIR', `${formatPlace({ url })}: web servers take files, one by one, and no directories`, {
    hint: 'pack the directory into one file, or copy to sftp: or file:',
  })
}
