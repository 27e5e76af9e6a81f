import type { OpenAPIHono } from '@hono/zod-openapi'
import { Hono, type MiddlewareHandler } from 'hono'
import { bodyLimit } from 'hono/body-limit'
import { rulesOf } from '../../lib/http/routes/index.ts'
import type { Caller, Log, RouteBindings, RunningPlugin } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { listAccess, requireAccess, unknownRoute, withAccess, type GuardedRoutes, type RequireRole } from './access.ts'
import {
  applicationRoutes,
  auditRoutes,
  consoleRoutes,
  CORE_ROUTES,
  coreRoutes,
  gatewayRoutes,
  glueRoutes,
  handoverRoutes,
  healthRoutes,
  lendingRoutes,
  machineRoutes,
  policyRoutes,
  queueRoutes,
  quotaRoutes,
  recoveryRoutes,
  sessionRoutes,
  surfaceRoutes,
  tokenRoutes,
  upgradeRoutes,
  voRoutes,
  type ApplicationSurface,
  type AuditSurface,
  type ConsoleSurface,
  type Core,
  type LendingSurface,
  type MachineSurface,
  type PolicySurface,
  type QueueSurface,
  type QuotaSurface,
  type RecoverySurface,
  type TokenSurface,
  type UpgradeSurface,
  type VoSurface,
} from './routes/index.ts'
import { errorResponse, routeNotFound } from './error-response.ts'

/** The size limit for a request body, except on a plugin's streaming routes (`Routes.isStream`). */
export const REQUEST_BYTES_MAX = 8 * 1024 * 1024

/** The plugins as seen by the HTTP API. The set of running plugins can change while it is serving. */
export interface PluginRoutes {
  running(name: string): RunningPlugin | undefined
  failure(name: string): RoostError | undefined
  all(): readonly { readonly name: string; readonly running: RunningPlugin }[]
}

export interface SurfaceDependencies {
  readonly core: Core
  readonly vo: VoSurface
  /** Absent on a client. */
  readonly quotas: QuotaSurface
  readonly queues: QueueSurface
  readonly audit: AuditSurface
  readonly lending?: LendingSurface | undefined
  readonly machines: () => Promise<MachineSurface>
  readonly recovery: () => Promise<RecoverySurface>
  readonly policies: PolicySurface
  readonly applications: ApplicationSurface
  readonly webConsole: ConsoleSurface
  readonly tokens: TokenSurface
  readonly upgrades: UpgradeSurface
  readonly plugins: PluginRoutes
  readonly metrics: { render(): Promise<{ contentType: string; text: string }> }
  readonly version: string
  readonly log: Log
  readonly requireRole: RequireRole
}

/** The HTTP API, shared by all listeners. It maps a request and its caller to a response, and never rejects. */
export type Surface = (request: Request, caller: Caller, chunks?: AsyncIterable<Uint8Array>) => Promise<Response>

/**
 * Creates the HTTP API: core routes at the root and each plugin's routes under its name, with one OpenAPI document and
 * one error format.
 */
export function createSurface({
  core,
  vo,
  quotas,
  queues,
  lending,
  machines,
  recovery,
  policies,
  applications,
  audit,
  webConsole,
  tokens,
  upgrades,
  plugins,
  metrics,
  version,
  log,
  requireRole,
}: SurfaceDependencies): Surface {
  const described = ownRoutes(core, applications, vo, lending, policies, quotas)
  for (const one of Object.values(surfaceRoutes)) described.openAPIRegistry.registerPath(one)
  described.route('/', machineRoutes(machines))
  described.route(
    '/',
    healthRoutes(async () => (await machines()).health),
  )
  described.route('/', recoveryRoutes(recovery))
  described.route('/', queueRoutes(queues))
  described.route('/', auditRoutes(audit))
  described.route('/', consoleRoutes(webConsole))
  described.route('/', tokenRoutes(tokens))
  described.route('/', upgradeRoutes(upgrades))
  const app = new Hono<RouteBindings>()
  app.onError((error) => errorResponse(error, log))
  app.notFound((context) => errorResponse(unknownRoute(context.env.caller, context.req.method, context.req.path), log))
  const own: GuardedRoutes = { app, ...rulesOf(CORE_ROUTES) }
  app.use((context, next) => {
    if (context.req.matchedRoutes.some(({ method }) => method !== 'ALL'))
      requireAccess(context.req.raw, context.env.caller, { routes: own, prefix: '', requireRole })
    return next()
  })
  const limited = bodyLimit({
    maxSize: REQUEST_BYTES_MAX,
    onError: () =>
      errorResponse(
        new RoostError('MESSAGE_TOO_LARGE', `the request body exceeds the limit of ${REQUEST_BYTES_MAX} bytes`),
        log,
      ),
  })
  const limit: MiddlewareHandler<RouteBindings> = (context, next) =>
    isShort(context.req.raw) || isStream(context.req, plugins) ? next() : limited(context, next)
  app.use(limit)
  app.get('/openapi.json', (context) => context.json(describe(described, own, plugins, version)))
  app.get('/metrics', async () => {
    const { contentType, text } = await metrics.render()
    return new Response(text, { headers: { 'content-type': contentType } })
  })
  app.route('/', described)
  app.all('/:plugin/*', (context) =>
    toPlugin(context.req.raw, context.req.param('plugin'), context.env, { plugins, log, requireRole }),
  )
  const ownNames = new Set(app.routes.map(({ path }) => path.split('/')[1]))
  return async (request, caller, chunks) => {
    try {
      const bindings = { caller, chunks }
      // Fast path: most requests are small plugin requests, which need not be routed twice.
      const [, , name = ''] = HEAD.exec(request.url) ?? []
      if (isShort(request) && !ownNames.has(name) && plugins.running(name))
        return await toPlugin(request, name, bindings, { plugins, log, requireRole })
      return await app.fetch(request, bindings)
    } catch (error) {
      return errorResponse(error, log)
    }
  }
}

/** Captures a URL's origin and first path segment. */
const HEAD = /^(\w+:\/\/[^/]*)\/([^/?#]*)\/?/

/**
 * Returns whether the headers show that the body is within the limit. Checking the body itself would create a stream,
 * which costs more than most responses.
 */
function isShort({ method, headers }: Request): boolean {
  if (method === 'GET') return true
  return !headers.has('transfer-encoding') && Number(headers.get('content-length') ?? Infinity) <= REQUEST_BYTES_MAX
}

/** Returns whether a request is for a plugin route that limits its own body. */
function isStream(
  { method, path }: Pick<Request, 'method'> & { readonly path: string },
  plugins: PluginRoutes,
): boolean {
  // The path is already decoded, so it may contain line terminators.
  const [, name, rest] = /^\/([^/]+)(\/.*)$/s.exec(path) ?? []
  return name !== undefined && plugins.running(name)?.routes?.isStream?.(method, rest!) === true
}

/** Returns all routes that do not belong to a plugin. */
function ownRoutes(
  core: Core,
  applications: ApplicationSurface,
  vo: VoSurface,
  lending: LendingSurface | undefined,
  policies: PolicySurface,
  quotas: QuotaSurface,
) {
  return coreRoutes(core)
    .route('/', applicationRoutes(applications))
    .route('/', gatewayRoutes(core))
    .route('/', glueRoutes(core))
    .route('/', handoverRoutes(vo))
    .route('/', voRoutes(vo))
    .route('/', quotaRoutes(quotas))
    .route('/', policyRoutes(policies))
    .route(
      '/',
      sessionRoutes(() => vo.sessions),
    )
    .route('/', lendingRoutes(lending))
}

export type CoreRoutes = ReturnType<typeof ownRoutes>

/** Dispatches a request to a plugin. It is looked up each time, because plugins can stop. */
async function toPlugin(
  request: Request,
  name: string,
  bindings: RouteBindings['Bindings'],
  { plugins, log, requireRole }: Pick<SurfaceDependencies, 'plugins' | 'log' | 'requireRole'>,
): Promise<Response> {
  const failure = plugins.failure(name)
  if (failure)
    return errorResponse(
      new RoostError('PLUGIN_FAILED', `plugin ${name} is not running: ${failure.message}`, { cause: failure }),
      log,
    )
  const routes = plugins.running(name)?.routes
  if (!routes) return errorResponse(unknownRoute(bindings.caller, request.method, new URL(request.url).pathname), log)
  const { app } = routes
  // Replace the plugin's error handlers so that all errors have the same format.
  app.onError((error) => errorResponse(error, log, name))
  app.notFound((context) => errorResponse(routeNotFound(context.req.method, `/${name}${context.req.path}`), log))
  const url = request.url.replace(HEAD, '$1/')
  // Override the URL in place. A new Request would pipe the body through another stream.
  Object.defineProperty(request, 'url', { value: url })
  requireAccess(request, bindings.caller, { routes, prefix: `/${name}`, requireRole })
  return app.fetch(request, bindings)
}

/** Any set of routes that can generate an OpenAPI document. */
type Described = Pick<OpenAPIHono<RouteBindings>, 'getOpenAPI31Document'>

/** Generates the OpenAPI 3.1 document for the core routes and the running plugins. */
function describe(core: Described, own: GuardedRoutes, plugins: PluginRoutes, version: string): unknown {
  const document = core.getOpenAPI31Document({
    openapi: '3.1.0',
    info: {
      title: 'roost',
      version,
      description:
        'The HTTP API of a roost node. Local programs should use /v1/openapi.json, which needs no signatures.',
    },
  })
  const paths: Record<string, unknown> = { ...document.paths }
  const schemas: Record<string, unknown> = { ...document.components?.schemas }
  const access = listAccess(own)
  for (const { name, running } of plugins.all()) {
    if (!running.routes) continue
    const described = running.routes.describe()
    Object.assign(access, listAccess(running.routes, `/${name}`))
    for (const [path, item] of Object.entries(described.paths)) paths[`/${name}${path}`] = item
    Object.assign(schemas, described.schemas)
  }
  return {
    ...document,
    paths: withAccess(paths, access),
    components: { ...document.components, schemas },
    'x-roost-access': access,
  }
}
