import type { Hono } from 'hono'
import type { Caller, RouteBindings } from '../../overlay/contract/index.ts'
import {
  CONSOLE_HEADER,
  requireScope,
  RoostError,
  type AccessTable,
  type AuditTable,
  type CallerKind,
  type RouteAccess,
} from '../../overlay/index.ts'
import { currentRequest } from './audited-request.ts'
import { routeNotFound } from './error-response.ts'

/** Throws unless the member behind a local request has at least this role. */
export type RequireRole = (caller: Caller, role: 'member' | 'admin') => void

/** A router with its access rules. */
export interface GuardedRoutes {
  /** A plugin without a table may have a router that offers none of these. */
  readonly app: Partial<Pick<Hono<RouteBindings>, 'router' | 'getPath' | 'routes'>>
  readonly access?: AccessTable | undefined
  readonly audit?: AuditTable | undefined
}

const KINDS: Readonly<Record<Caller['via'], CallerKind>> = {
  process: 'owner',
  socket: 'owner',
  loopback: 'owner',
  guest: 'guest',
  peer: 'peer',
  job: 'job',
}

const DESCRIPTIONS: Readonly<Record<CallerKind, string>> = {
  owner: "the daemon's user",
  guest: 'other users of this machine',
  peer: 'other nodes',
  job: 'jobs',
}

/** The rule for a plugin without a table: the callers that it had before plugins could declare any. */
const UNDECLARED_PLUGIN: RouteAccess = { callers: ['owner', 'peer'] }

/**
 * Throws `DENIED` unless the route that will handle a request admits its caller. It asks the router that dispatches the
 * request, so that no spelling of a path can select one route's rule and another's handler.
 */
export function requireAccess(
  request: Request,
  caller: Caller,
  {
    routes: { app, access, audit },
    prefix,
    requireRole,
  }: { routes: GuardedRoutes; prefix: string; requireRole: RequireRole },
): void {
  const { method } = request
  const path = app.getPath?.(request) ?? new URL(request.url).pathname
  const kind = KINDS[caller.via]
  const found = matchRoute({ app, access }, method, path)
  if (access && found === undefined) throw unknownRoute(caller, method, prefix + path)
  const key = found ?? `${method} /`
  const rule = access ? access[key] : UNDECLARED_PLUGIN
  currentRequest()?.matched({ key, prefix, path, access: rule, audit: audit?.[key] })
  if (!rule)
    throw new RoostError('DENIED', `${method} ${prefix}${path} does not declare who may call it`, {
      hint: 'add the route to the `access` table of its plugin',
    })
  if (!rule.callers.includes(kind))
    throw new RoostError('DENIED', `${method} ${prefix}${path} is not available to ${DESCRIPTIONS[kind]}`, {
      hint: `only ${rule.callers.map((one) => DESCRIPTIONS[one]).join(' and ')} can call it`,
    })
  if (rule.console === false && request.headers.has(CONSOLE_HEADER))
    throw new RoostError('DENIED', `${method} ${prefix}${path} is not available in the web console`, {
      hint: 'use the command line',
    })
  requireScope(caller.scopes, rule.scope ?? 'admin', `${method} ${prefix}${path}`)
  if (rule.role && (kind === 'owner' || kind === 'guest')) requireRole(caller, rule.role)
}

/** Returns the key of the route that will handle a request, if there is one. */
export function matchRoute({ app, access = {} }: GuardedRoutes, method: string, path: string): string | undefined {
  const matches = app.router?.match(method === 'HEAD' ? 'GET' : method, path)[0] ?? []
  return matches.map(([[, route]]) => keyOf(route)).find((key) => isEndpoint(key, access))
}

/** Returns the error for a request that matches no route. Jobs get `DENIED` for everything but their own routes. */
export function unknownRoute({ via }: Caller, method: string, path: string): RoostError {
  if (via !== 'job') return routeNotFound(method, path)
  return new RoostError('DENIED', `${method} ${path} is not available to jobs`, {
    hint: 'see docs/reference/api.md#job-socket for the routes that jobs can use',
  })
}

/** Lists every route that a router has, documented or not, with its rule. A route without a rule has no callers. */
export function listAccess({ app, access }: GuardedRoutes, prefix = ''): AccessTable {
  const keys = (app.routes ?? []).map(keyOf).filter((key) => isEndpoint(key, access ?? {}))
  return Object.fromEntries(
    keys.map((key) => [key.replace(' ', ` ${prefix}`), access ? (access[key] ?? { callers: [] }) : UNDECLARED_PLUGIN]),
  )
}

/** Returns OpenAPI paths in which each operation has its rule as `x-roost-access`. */
export function withAccess(paths: Readonly<Record<string, unknown>>, table: AccessTable): Record<string, unknown> {
  const annotate = (path: string, [method, operation]: [string, object]): [string, object] => {
    const rule = table[`${method.toUpperCase()} ${path}`]
    return [method, rule ? { ...operation, 'x-roost-access': rule } : operation]
  }
  return Object.fromEntries(
    Object.entries(paths).map(([path, item]) => [
      path,
      Object.fromEntries(Object.entries(item ?? {}).map((entry) => annotate(path, entry as [string, object]))),
    ]),
  )
}

function keyOf({ method, path }: { readonly method: string; readonly path: string }): string {
  return `${method} ${path.replaceAll(/:(\w+)/g, '{$1}').replace(/\*$/, '{path}')}`
}

/** Hono registers middleware under `ALL`, so such an entry counts as a route only if the table names it. */
function isEndpoint(key: string, access: AccessTable): boolean {
  return !key.startsWith('ALL ') || key in access
}
