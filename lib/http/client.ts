import { lookup } from 'node:dns/promises'
import { isIPv4 } from 'node:net'
import { unescape } from 'node:querystring'
import type { Readable } from 'node:stream'
import type { buildConnector, Dispatcher } from 'undici'
import type { RoostError } from '../../overlay/index.ts'
import { isLocalEndpoint, type Endpoint } from './local-address.ts'
import { learnNat64Prefixes } from './nat64.ts'
import { DownloadError, type HttpResponse } from './response.ts'

export interface HttpClientOptions {
  /** How long a server may stay silent while connecting, before its headers, and between two chunks of the body. */
  readonly silenceMs: number
  /**
   * Whether requests may reach this machine and link-local addresses. `if-first` allows it only if the client's first
   * request went there, so that a remote server cannot redirect the daemon to a local service.
   */
  readonly localAccess: 'allow' | 'deny' | 'if-first'
  /** Creates the error for a request that `localAccess` forbids. */
  readonly denied: (hostname: string, endpoint: Endpoint) => RoostError
  /**
   * Decides whether an endpoint is on this machine. Default: `isLocalEndpoint`. Tests replace it, because all of their
   * servers are local.
   */
  readonly isLocal?: (endpoint: Endpoint) => boolean
}

interface HttpRequest {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE'
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string | Readable
  readonly signal?: AbortSignal
}

interface Agents {
  readonly direct: Dispatcher
  readonly proxied: Dispatcher | undefined
}

const USER_AGENT = 'roost'
const REDIRECTS_COUNT_MAX = 5
const REDIRECT_STATUSES: readonly number[] = [300, 301, 302, 303, 307, 308]

/** Sends requests to web servers, honouring `http_proxy`, `https_proxy` and `no_proxy`. */
export class HttpClient {
  readonly #options: Required<HttpClientOptions>
  #agents: Promise<Agents> | undefined
  #allowsLocal: boolean | undefined

  constructor(options: HttpClientOptions) {
    this.#options = { isLocal: isLocalEndpoint, ...options }
    this.#allowsLocal = options.localAccess === 'if-first' ? undefined : options.localAccess === 'allow'
  }

  /** Sends a GET request and follows redirects. Credentials in the URL or headers are not passed on to another origin. */
  async get(url: string, headers: Readonly<Record<string, string>>, signal: AbortSignal): Promise<HttpResponse> {
    const visited = new Set<string>()
    let target = URL.parse(url)
    if (target === null) throw new DownloadError('invalid URL')
    const { origin } = target
    const { authorization: _authorization, ...anonymous } = headers
    for (;;) {
      visited.add(target.href)
      const sent = target.origin === origin ? headers : anonymous
      const response = await this.request(target.href, { method: 'GET', headers: sent, signal })
      const { location } = response.headers
      const isRedirect = REDIRECT_STATUSES.includes(response.statusCode) && typeof location === 'string'
      if (!isRedirect || visited.size > REDIRECTS_COUNT_MAX) return response
      response.cancel()
      target = redirectTarget(target, location)
      if (visited.has(target.href)) throw new DownloadError('redirect loop')
    }
  }

  /** Sends one request. A user and password in the URL become basic authentication. */
  async request(url: string, { headers, ...request }: HttpRequest): Promise<HttpResponse> {
    const target = new URL(url)
    const credentials = Buffer.from(unescape(`${target.username}:${target.password}`)).toString('base64')
    const agent = await this.#agentFor(target)
    const { body, ...response } = await agent.request({
      ...request,
      origin: target.origin,
      path: target.pathname + target.search,
      headers: {
        'user-agent': USER_AGENT,
        ...headers,
        ...(target.username !== '' && { authorization: `Basic ${credentials}` }),
      },
      headersTimeout: this.#options.silenceMs,
      bodyTimeout: this.#options.silenceMs,
    })
    // An unread body fails when the client is closed, which must not be an uncaught error.
    body.on('error', () => {})
    return {
      url: target.origin + target.pathname,
      statusCode: response.statusCode,
      headers: response.headers,
      body,
      cancel: () => void body.destroy(),
    }
  }

  /** Aborts all requests and closes the connections. */
  async close(): Promise<void> {
    const agents = await this.#agents?.catch(() => undefined)
    await Promise.all([agents?.direct.destroy(), agents?.proxied?.destroy()])
  }

  /**
   * Refuses a forbidden target before connecting, which would reveal its open ports. Local targets bypass the proxy: it may
   * run on this machine, and would then defeat `localAccess`.
   */
  async #agentFor({ hostname, port, protocol }: URL): Promise<Dispatcher> {
    const { direct, proxied } = await (this.#agents ??= this.#createAgents())
    if (!this.#allowsLocal && !isIPv4(hostname)) await learnNat64Prefixes()
    if (proxied === undefined && this.#allowsLocal !== false) return direct
    const name = hostname.replace(/^\[(.*)\]$/, '$1')
    const remotePort = Number(port || (protocol === 'https:' ? 443 : 80))
    // Behind a proxy, outside names often do not resolve at all.
    const found = await lookup(name, { all: true }).catch(() => [])
    const local = found.map(({ address }) => ({ remoteAddress: address, remotePort })).find(this.#options.isLocal)
    if (local && this.#allowsLocal === false) throw this.#options.denied(name, local)
    if (local || proxied === undefined || /\.localhost\.?$/.test(hostname)) return direct
    this.#allowsLocal ??= false
    return proxied
  }

  async #createAgents(): Promise<Agents> {
    // Loaded on first use: most daemons never talk to a web server.
    const { Agent, buildConnector, EnvHttpProxyAgent } = await import('undici')
    const connectTimeout = this.#options.silenceMs
    const connect = this.#guard(buildConnector({ timeout: connectTimeout }))
    const [httpProxy, httpsProxy] = [proxyUrl('http_proxy'), proxyUrl('https_proxy')]
    return {
      direct: new Agent({ connect }),
      proxied:
        httpProxy || httpsProxy
          ? new EnvHttpProxyAgent({ httpProxy, httpsProxy, connectTimeout, ...{ connect } })
          : undefined,
    }
  }

  /** Checks the connected socket before anything is sent, because a name can resolve differently each time. */
  #guard(connect: buildConnector.connector): buildConnector.connector {
    return (target, callback) =>
      connect(target, (...[error, socket]: Parameters<buildConnector.Callback>) => {
        if (error !== null) return callback(error, null)
        this.#allowsLocal ??= this.#options.isLocal(socket)
        if (this.#allowsLocal || !this.#options.isLocal(socket)) return callback(null, socket)
        const denial = this.#options.denied(target.hostname, socket)
        socket.destroy()
        callback(denial, null)
      })
  }
}

/** Adds a user and password to a URL, if both are given. */
export function withLogin(
  url: string,
  { user, secret }: { readonly user?: string | undefined; readonly secret?: string | undefined },
): string {
  if (user === undefined || secret === undefined) return url
  return url.replace('://', `://${encodeURIComponent(user)}:${encodeURIComponent(secret)}@`)
}

function redirectTarget(from: URL, location: string): URL {
  const target = URL.parse(location, from.origin + from.pathname)
  if (target === null || !/^https?:$/.test(target.protocol)) throw new DownloadError('redirect to an unsupported URL')
  const { username, password } = target.origin === from.origin ? from : { username: '', password: '' }
  return Object.assign(target, { username, password })
}

/** Reads a proxy variable; returns an empty string if it is unset. As in curl, the scheme is optional. */
function proxyUrl(variable: string): string {
  const value = process.env[variable] ?? process.env[variable.toUpperCase()] ?? ''
  if (value === '') return ''
  const url = value.includes('://') ? value : `http://${value}`
  if (!URL.canParse(url)) throw new DownloadError(`${variable} in the daemon's environment is not a valid URL`)
  return url
}
