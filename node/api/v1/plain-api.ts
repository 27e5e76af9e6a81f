import { Hono } from 'hono'
import { bodyLimit } from 'hono/body-limit'
import { boundedText } from '../../../lib/http/index.ts'
import type {
  Log,
  MemberContext,
  PlainBindings,
  PlainRoutes,
  SignedStatement,
} from '../../../overlay/contract/index.ts'
import { BoundedMap, CONSOLE_HEADER, requireScope, RoostError, type TokenScope } from '../../../overlay/index.ts'
import type { BuiltInPlugins } from '../../host/index.ts'
import { errorResponse, PLAIN_PREFIX, REQUEST_BYTES_MAX } from '../index.ts'
import { plainDocument, type OpenApiDocument } from './document.ts'
import { parseJsonObject } from './json-object.ts'
import { memberContext, type MemberConnection } from './member-context.ts'
import { RequestSigner } from './signing.ts'

/** The size limit for a body that is signed as it is. */
const SIGNED_BYTES_MAX = 65_536
/** How long a reusable signature is reused. A change of login takes this long to apply. */
const REUSE_MS = 1_000
const REUSED_COUNT_MAX = 256

/** What the process that hosts the API provides for one request. */
export interface PlainCall extends Pick<PlainBindings['Bindings'], 'offload' | 'scopes'> {
  readonly connection: MemberConnection
  /** Passes a request to the daemon, and returns its response even if that is an error. */
  forward(request: Request): Promise<Response>
}

/**
 * Serves `/v1`, the API for programs that hold no keys. It is a client of the daemon, like the CLI, so access rules,
 * policies and the audit log apply unchanged. Plugins add the routes that take several steps; any other request is
 * signed and forwarded. The host must admit only the Unix user whose keys it uses.
 */
export class PlainApi {
  readonly #app = new Hono<PlainBindings>()
  readonly #signatures = new BoundedMap<string, SignedStatement>(REUSED_COUNT_MAX)
  readonly #reusableActions: readonly string[]
  readonly #scopes: Record<string, TokenScope> = { 'GET /openapi.json': 'read' }
  readonly #signer: RequestSigner

  static async load(plugins: BuiltInPlugins, log: Log): Promise<PlainApi> {
    const routes = await Promise.all(Object.values(plugins).map(async (load) => (await load()).plainRoutes?.() ?? []))
    return new PlainApi(routes.flat(), new RequestSigner(plugins), log)
  }

  private constructor(routes: readonly PlainRoutes[], signer: RequestSigner, log: Log) {
    this.#signer = signer
    this.#reusableActions = routes.flatMap(({ reusableActions = [] }) => reusableActions)
    Object.assign(this.#scopes, ...routes.map(({ scopes }) => scopes))
    const onError = (): never => {
      throw new RoostError('MESSAGE_TOO_LARGE', `the request body exceeds the limit of ${REQUEST_BYTES_MAX} bytes`, {
        hint: 'send large files with `directory` and `stage.in`, or through a volume',
      })
    }
    this.#app.onError((error) => errorResponse(error, log)).use(bodyLimit({ maxSize: REQUEST_BYTES_MAX, onError }))
    this.#app.get('/openapi.json', async ({ env, req }) => {
      const daemon = (await (await env.client.fetch('/openapi.json')).json()) as OpenApiDocument
      return Response.json(plainDocument(daemon, routes, await signer.allRules(), new URL(req.url).origin))
    })
    for (const { app } of routes) this.#app.route('/', app)
  }

  /** Answers a request whose path no longer has the prefix. */
  async handle(request: Request, { connection, forward, offload, scopes }: PlainCall): Promise<Response> {
    // A browser session must not reach local files, or the routes that are closed to the console.
    if (request.headers.has(CONSOLE_HEADER))
      throw new RoostError('DENIED', 'the plain API is not available in the web console', {
        hint: 'call it from a program',
      })
    const client = this.#reusingSignatures(memberContext(connection, request.signal))
    const method = request.method === 'HEAD' ? 'GET' : request.method
    const path = this.#app.getPath(request)
    const [matches] = this.#app.router.match(method, path)
    // The first match is the body limit.
    const own = matches[1]?.[0][1]
    if (!own && connection.parentJob) return forward(request)
    if (!own) return forward(await signed(this.#signer, request, client, `${method} ${path}`))
    // These routes call the daemon with all of the user's rights, so it cannot check the scope.
    requireScope(scopes, this.#scopes[`${own.method} ${own.path}`] ?? 'admin', `${method} ${PLAIN_PREFIX}${path}`)
    return this.#app.fetch(request, { client, offload, scopes })
  }

  #reusingSignatures(client: MemberContext): MemberContext {
    const sign: MemberContext['sign'] = async (action, body) => {
      if (!this.#reusableActions.includes(action)) return client.sign(action, body)
      const key = JSON.stringify([action, body])
      const known = this.#signatures.use(key)
      if (known && Math.abs(Date.now() - known.statement.atMs) < REUSE_MS) return known
      const fresh = await client.sign(action, body)
      this.#signatures.renew(key, fresh)
      return fresh
    }
    return { ...client, sign }
  }
}

/** Signs a request if its route needs that. Unless the body is replaced, it is the same request with its body unread. */
async function signed(signer: RequestSigner, request: Request, client: MemberContext, route: string): Promise<Request> {
  const { url, method, headers, signal } = request
  const added = await signer.sign(client, route, () => readText(request).then(parseJsonObject), 'program')
  for (const [name, value] of Object.entries(added.headers)) headers.set(name, value)
  if (!added.body) return request
  headers.delete('transfer-encoding')
  headers.set('content-length', String(added.body.length))
  return new Request(url, { method, headers, signal, body: added.body })
}

function readText({ body }: Request): Promise<string> {
  return boundedText(new Response(body), SIGNED_BYTES_MAX).catch((cause: unknown) => {
    if (!(cause instanceof RoostError)) throw cause
    throw new RoostError(cause.code, `the request body exceeds the limit of ${SIGNED_BYTES_MAX} bytes`, { cause })
  })
}
