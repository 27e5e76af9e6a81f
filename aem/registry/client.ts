import { z } from 'zod'
import {
  asDownloadError,
  describeClosed,
  download,
  DownloadError,
  HttpClient,
  RETRY_OPTIONS,
  type DownloadEvent,
  type HttpClientOptions,
  type HttpResponse,
  type RetryOptions,
} from '../../lib/http/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { DOCKER_HUB, type ImageReference } from '../protocol/index.ts'
import type { RegistryLogin } from '../secrets/index.ts'
import { DOCUMENT_BYTES_MAX, MANIFEST_TYPES, parseDocument } from './documents.ts'

export interface RegistryOptions extends Pick<HttpClientOptions, 'localAccess' | 'isLocal'> {
  readonly login?: RegistryLogin | undefined
  /** Supplies a login if the allowance for anonymous requests is used up. */
  readonly findLogin?: () => Promise<RegistryLogin | undefined>
  readonly retry?: RetryOptions
  readonly signal: AbortSignal
}

type RequestHeaders = Readonly<Record<string, string>>

interface RegistryRequest {
  readonly method: 'GET' | 'HEAD'
  readonly path: string
  readonly headers: RequestHeaders
}

const tokenSchema = z.object({ token: z.string().nullish(), access_token: z.string().nullish() })

/**
 * Reads from one repository of an OCI registry (distribution specification 1.1). Answers basic and bearer challenges,
 * and so also renews a token that expires during a pull. Failed requests throw a `DownloadError`.
 */
export class RegistryClient {
  readonly #repository: string
  readonly #options: RegistryOptions
  readonly #http: HttpClient
  #origins: readonly string[]
  #authorization: RequestHeaders = {}
  /** The login in use. */
  login: RegistryLogin | undefined

  constructor({ registry, repository }: ImageReference, options: RegistryOptions) {
    this.#repository = repository
    this.#options = options
    this.login = options.login
    this.#origins = originsOf(registry)
    this.#http = new HttpClient({
      ...options,
      silenceMs: (options.retry ?? RETRY_OPTIONS).silenceMs,
      denied: (host, endpoint) =>
        new RoostError('DENIED', `this job may not pull from ${host}, which ${describeClosed(endpoint)}`),
    })
  }

  /** Downloads a path below the repository, such as `blobs/DIGEST`, resuming after interruptions. */
  stream(path: string): AsyncIterable<DownloadEvent> {
    const { signal, retry = RETRY_OPTIONS } = this.#options
    const accept = path.startsWith('manifests/') ? MANIFEST_TYPES.join(', ') : '*/*'
    return download((headers) => this.#request({ method: 'GET', path, headers: { accept, ...headers } }), signal, retry)
  }

  /** Downloads a document of at most `DOCUMENT_BYTES_MAX`. */
  async read(path: string): Promise<Buffer> {
    let bytes: Buffer = Buffer.alloc(0)
    for await (const event of this.stream(path))
      bytes = event.type === 'start' ? Buffer.alloc(0) : appendBounded(bytes, event.bytes)
    return bytes
  }

  /** Asks for a manifest's digest with HEAD, which Docker Hub does not count as a pull. Not every registry tells it. */
  async findDigest(name: string): Promise<string | undefined> {
    const { signal, retry = RETRY_OPTIONS } = this.#options
    const headers = { accept: MANIFEST_TYPES.join(', ') }
    const response = await this.#request({ method: 'HEAD', path: `manifests/${name}`, headers }).catch((thrown) => {
      throw thrown instanceof RoostError || signal.aborted ? thrown : asDownloadError(thrown, retry)
    })
    response.cancel()
    const digest = String(response.headers['docker-content-digest'])
    return response.statusCode === 200 && /^sha256:[\da-f]{64}$/.test(digest) ? digest : undefined
  }

  close(): Promise<void> {
    return this.#http.close()
  }

  async #request(request: RegistryRequest): Promise<HttpResponse> {
    const response = await this.#sendAuthorized(request)
    const isLimited = response.statusCode === 429 || /^0\b/.test(String(response.headers['ratelimit-remaining']))
    if (!isLimited || this.login) return response
    this.login = await this.#options.findLogin?.()
    if (!this.login) return response
    response.cancel()
    // Without its anonymous token, the request gets a new challenge.
    this.#authorization = this.#authorization['authorization'] ? {} : basic(this.login)
    return this.#sendAuthorized(request)
  }

  async #sendAuthorized(request: RegistryRequest): Promise<HttpResponse> {
    const response = await this.#send(request)
    // A host that the registry redirects to must not be able to ask for the login.
    const isFromRegistry = URL.parse(response.url ?? '')?.origin === this.#origins[0]
    if (response.statusCode !== 401 || !isFromRegistry) return response
    response.cancel()
    const challenge = String(response.headers['www-authenticate'])
    const bearer = /(?:^|,)\s*bearer\s+(.*)/i.exec(challenge)?.[1]
    this.#authorization =
      bearer === undefined ? basic(this.login) : { authorization: `Bearer ${await this.#fetchToken(bearer)}` }
    return this.#send(request)
  }

  /** Tries the registry's origins in order, and keeps the first that answers. */
  async #send({ method, path, ...request }: RegistryRequest): Promise<HttpResponse> {
    const { signal } = this.#options
    const headers = { ...request.headers, ...this.#authorization }
    let failure: unknown
    for (const origin of this.#origins)
      try {
        const url = `${origin}/v2/${this.#repository}/${path}`
        const response = await (method === 'GET'
          ? this.#http.get(url, headers, signal)
          : this.#http.request(url, { method, headers, signal }))
        this.#origins = [origin]
        return response
      } catch (thrown) {
        const { code = '', message } = thrown as NodeJS.ErrnoException
        if (/CERT|UNABLE_TO_VERIFY/.test(code))
          throw new DownloadError(`${message}; name the registry's CA certificate in NODE_EXTRA_CA_CERTS`)
        failure =
          code === 'ERR_SSL_WRONG_VERSION_NUMBER'
            ? new DownloadError('the registry does not use HTTPS; to allow that, list it in ROOST_INSECURE_REGISTRIES')
            : thrown
      }
    throw failure
  }

  async #fetchToken(challenge: string): Promise<string> {
    const parameter = (name: string): string | undefined =>
      new RegExp(`(?:^|[\\s,])${name}\\s*=\\s*("[^"]*"|[^\\s,]+)`, 'i').exec(challenge)?.[1]?.replaceAll('"', '')
    const [realm, service] = [URL.parse(parameter('realm') ?? ''), parameter('service')]
    if (realm === null || (realm.protocol !== 'https:' && !this.#origins[0]?.startsWith(realm.protocol)))
      throw new DownloadError('the registry does not name a token server that uses HTTPS')
    const response = await this.#requestToken(realm, {
      scope: `repository:${this.#repository}:pull`,
      ...(service !== undefined && { service }),
    })
    try {
      const { statusCode } = response
      if (statusCode !== 200)
        throw new DownloadError(`the token server answered ${statusCode}`, { response, isTransient: statusCode >= 500 })
      let bytes: Buffer = Buffer.alloc(0)
      for await (const chunk of response.body) bytes = appendBounded(bytes, chunk)
      const answer = parseDocument(bytes, tokenSchema, 'token')
      return answer.token || answer.access_token || ''
    } finally {
      response.cancel()
    }
  }

  #requestToken(realm: URL, query: Readonly<Record<string, string>>): Promise<HttpResponse> {
    const { login } = this
    const { signal } = this.#options
    if (login?.username === '<token>') {
      const form = { ...query, grant_type: 'refresh_token', refresh_token: login.password, client_id: 'roost' }
      const headers = { 'content-type': 'application/x-www-form-urlencoded' }
      return this.#http.request(realm.href, {
        method: 'POST',
        headers,
        body: String(new URLSearchParams(form)),
        signal,
      })
    }
    for (const [name, value] of Object.entries(query)) realm.searchParams.set(name, value)
    return this.#http.get(realm.href, basic(login), signal)
  }
}

/** Returns the origins to try for a registry. As in Docker, plain HTTP is only for loopback and listed registries. */
export function originsOf(registry: string): string[] {
  const host = registry === DOCKER_HUB ? 'registry-1.docker.io' : registry
  const isInsecure =
    /^(localhost|127(\.\d+){3}|\[::1\])(:\d+)?$/.test(host) ||
    process.env['ROOST_INSECURE_REGISTRIES']?.split(/[\s,]+/).includes(host)
  return [`https://${host}`, ...(isInsecure ? [`http://${host}`] : [])].map((url) => URL.parse(url)?.origin ?? url)
}

function basic(login: RegistryLogin | undefined): RequestHeaders {
  if (login === undefined) return {}
  return { authorization: `Basic ${Buffer.from(`${login.username}:${login.password}`).toString('base64')}` }
}

function appendBounded(bytes: Buffer, chunk: Uint8Array): Buffer {
  if (bytes.length + chunk.length <= DOCUMENT_BYTES_MAX) return Buffer.concat([bytes, chunk])
  throw new DownloadError(`the registry sent a document of more than ${DOCUMENT_BYTES_MAX} bytes`)
}
