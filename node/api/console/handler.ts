import type { IncomingMessage, ServerResponse } from 'node:http'
import { isOwnUser } from '../../../lib/http/index.ts'
import type { CommandContext, ConsoleAction, Log } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { BuiltInPlugins } from '../../host/index.ts'
import { RequestSigner } from '../v1/index.ts'
import { httpStatus, type ConsoleIdentity } from '../index.ts'
import { sendAsset } from './assets.ts'
import { Downloads } from './downloads.ts'
import { Exchange } from './exchange.ts'
import { BASE_HEADERS, headersForDaemon } from './headers.ts'
import { contextFor, type MemberClient } from './member-client.ts'
import { requireOwnSite, requireSameOrigin, type Site } from './origin.ts'
import type { BrowserSession, Sessions } from './sessions.ts'

/** The size limit for the request of a plugin's console action, which is held in memory. */
const ACTION_BYTES_MAX = 16 * 1024 * 1024
/** How long a request without a session may take to arrive. Uploads of a session have no limit. */
const ANONYMOUS_MS_MAX = 30_000
const DOWNLOADS = '/console/downloads/'

export interface HandlerDependencies {
  readonly client: MemberClient
  readonly sessions: Sessions
  readonly plugins: BuiltInPlugins
  readonly pageDirectory: string
  readonly site: () => Site
  readonly log: Pick<Log, 'error'>
}

/** Answers browsers: it serves the page, logs them in, and passes `/api` on to the daemon as their member. */
export class ConsoleHandler {
  readonly #parts: HandlerDependencies
  readonly #signer: RequestSigner
  readonly #downloads = new Downloads()

  constructor(parts: HandlerDependencies) {
    this.#parts = parts
    this.#signer = new RequestSigner(parts.plugins)
  }

  /** Answers a request. Never rejects. */
  async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const exchange = new Exchange(request, response)
    for (const [name, value] of Object.entries(BASE_HEADERS)) response.setHeader(name, value)
    try {
      await this.#route(exchange)
    } catch (thrown) {
      if (response.headersSent || response.destroyed) return void response.destroy()
      const error = asRoostError(exchange.lifetime.signal.reason ?? thrown)
      // The answer to a HEAD request, or to a range beyond the end of a file, has no error record.
      const status = Number(error.data?.['httpStatus'])
      if (status >= 400 && status < 500) return void response.writeHead(status).end()
      if (error.code === 'INTERNAL') this.#parts.log.error({ error: thrown }, 'console request failed')
      if (error.code === 'LOGIN_REQUIRED') response.setHeader('www-authenticate', 'Bearer')
      exchange.reply({ error: error.toJSON() }, httpStatus(error.code))
    }
  }

  async #route(exchange: Exchange): Promise<void> {
    const { sessions, site, pageDirectory } = this.#parts
    const { request, response } = exchange
    const { method, headers, socket } = request
    const deadline = setTimeout(() => request.complete || socket.destroy(), ANONYMOUS_MS_MAX).unref()
    request.once('close', () => clearTimeout(deadline))
    requireOwnSite(headers, site())
    const { pathname, search } = parsePath(request.url)
    if (!/^\/(api|console)\//.test(pathname) && (method === 'GET' || method === 'HEAD'))
      return sendAsset(pageDirectory, pathname, response)
    requireSameOrigin(headers)
    if (method === 'GET' && pathname.startsWith(DOWNLOADS))
      return this.#downloads.send(exchange, pathname.slice(DOWNLOADS.length))
    if (method === 'POST' && pathname === '/console/login') {
      const { code } = await exchange.json()
      const token = await sessions.logIn(typeof code === 'string' ? code : '', () => isOwnUser(socket))
      return exchange.reply({ token })
    }
    const session = sessions.find(headers.authorization)
    clearTimeout(deadline)
    if (!pathname.startsWith('/api/')) throw new RoostError('ROUTE_NOT_FOUND', `no such route: ${method} ${pathname}`)
    return this.#callApi(exchange, session, parsePath(pathname.slice('/api'.length) + search))
  }

  async #callApi(exchange: Exchange, session: BrowserSession, url: URL): Promise<void> {
    const route = `${exchange.request.method} ${url.pathname}`
    if (route === 'DELETE /console/session') {
      session.end('you have logged out')
      return exchange.reply({})
    }
    const identity = await session.check()
    session.track(exchange.lifetime)
    if (route === 'GET /console/session') return exchange.reply(identity)
    if (route === 'POST /console/downloads') return this.#prepareDownload(exchange, session, identity)
    if (route.startsWith(`GET ${DOWNLOADS}`))
      return exchange.reply(this.#downloads.status(url.pathname.slice(DOWNLOADS.length)))
    const context = contextFor(this.#parts.client, identity, exchange.lifetime.signal)
    const run = await this.#findAction(route)
    if (!run) return exchange.relay(await forward(exchange, this.#signer, context, url))
    const headers = headersForDaemon(exchange.request.headers)
    const body = await exchange.bytes(ACTION_BYTES_MAX)
    const result = await run(context, new Request(url, { method: 'POST', headers, body }))
    if (result instanceof Response) return exchange.relay(result)
    exchange.reply({ warnings: context.warnings, ...result })
  }

  /** Returns the plugin's action that a route names, or undefined for a route of the daemon. */
  async #findAction(route: string): Promise<ConsoleAction | undefined> {
    const [, plugin, action] = /^POST \/console\/actions\/([a-z-]+)\/([\w-]+)$/.exec(route) ?? []
    if (!plugin || !action) return undefined
    const actions = (await (await ownValue(this.#parts.plugins, plugin)?.())?.consoleActions?.()) ?? {}
    const run = ownValue(actions, action)
    if (!run) throw new RoostError('ROUTE_NOT_FOUND', `no such route: ${route}`)
    return run
  }

  /** Starts the daemon's response at once, so that the page can show an error instead of saving it. */
  async #prepareDownload(exchange: Exchange, session: BrowserSession, identity: ConsoleIdentity): Promise<void> {
    const { path, filename, json } = await exchange.json()
    if (typeof path !== 'string' || typeof filename !== 'string')
      throw new RoostError('USAGE', 'a download needs a `path` and a `filename`')
    const url = parsePath(path)
    const method = json === undefined ? 'GET' : 'POST'
    const lifetime = new AbortController()
    const abandon = (): void => lifetime.abort()
    session.track(lifetime)
    exchange.lifetime.signal.addEventListener('abort', abandon)
    const context = contextFor(this.#parts.client, identity, lifetime.signal)
    const { headers } = await this.#signer.sign(context, `${method} ${url.pathname}`, () =>
      Promise.reject(new RoostError('USAGE', `${url.pathname} cannot be downloaded`)),
    )
    const init = {
      method,
      headers: { ...headers, ...(json !== undefined && { 'content-type': 'application/json' }) },
      body: json === undefined ? null : Buffer.from(JSON.stringify(json)),
    }
    const run = await this.#findAction(`${method} ${url.pathname}`)
    const response = run ? asResponse(await run(context, new Request(url, init))) : await context.fetch(url, init)
    exchange.lifetime.signal.removeEventListener('abort', abandon)
    const { secret, id } = this.#downloads.add({ session, response, filename, lifetime, warnings: context.warnings })
    exchange.reply({ url: DOWNLOADS + secret, id })
  }
}

/** Sends the page's request to the daemon, signed if its route needs that. */
async function forward(
  exchange: Exchange,
  signer: RequestSigner,
  context: CommandContext,
  url: URL,
): Promise<Response> {
  const { method = 'GET' } = exchange.request
  const route = `${method === 'HEAD' ? 'GET' : method} ${url.pathname}`
  const signed = await signer.sign(context, route, () => exchange.json())
  const { 'content-length': length, ...headers } = headersForDaemon(exchange.request.headers)
  const isStreamed = !signed.body && exchange.hasBody
  return context.fetch(url, {
    method,
    headers: {
      ...headers,
      ...signed.headers,
      ...(isStreamed && (length ? { 'content-length': length } : { 'transfer-encoding': 'chunked' })),
      connection: 'keep-alive',
    },
    body: isStreamed ? ReadableStream.from(exchange.body()) : (signed.body ?? null),
    duplex: 'half',
  })
}

function asResponse(result: object): Response {
  return result instanceof Response ? result : Response.json(result)
}

function parsePath(path = ''): URL {
  if (path.startsWith('/')) return new URL(`http://roost${path}`)
  throw new RoostError('USAGE', 'the path must start with a slash')
}

function ownValue<Value>(table: Readonly<Record<string, Value>>, name: string): Value | undefined {
  return Object.hasOwn(table, name) ? table[name] : undefined
}
