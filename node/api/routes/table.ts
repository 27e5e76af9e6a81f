import { z } from '@hono/zod-openapi'
import { route, routeTable } from '../../../lib/http/routes/index.ts'
import type { RouteTable } from '../../../overlay/contract/index.ts'
import { LOCAL_OR_PEER } from '../../../overlay/index.ts'
import { routes as application } from './application-routes.ts'
import { routes as audit } from './audit-routes.ts'
import { routes as webConsole } from './console-routes.ts'
import { routes as core } from './core-routes.ts'
import { routes as gateway } from './gateway-routes.ts'
import { routes as glue } from './glue-routes.ts'
import { routes as handover } from './handover-routes.ts'
import { routes as health } from './health-routes.ts'
import { routes as lending } from './lending-routes.ts'
import { routes as machine } from './machine-routes.ts'
import { routes as policy } from './policy-routes.ts'
import { routes as queue } from './queue-routes.ts'
import { routes as quota } from './quota-routes.ts'
import { routes as recovery } from './recovery-routes.ts'
import { routes as search } from './search-routes.ts'
import { routes as session } from './session-routes.ts'
import { routes as token } from './token-routes.ts'
import { routes as upgrade } from './upgrade-routes.ts'
import { routes as vo } from './vo-routes.ts'

/** The routes that `createSurface` answers itself. */
export const surfaceRoutes = {
  document: route('GET /openapi.json', {
    summary: 'Get this OpenAPI document',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    responses: { 200: { description: 'OpenAPI 3.1', content: { 'application/json': { schema: z.looseObject({}) } } } },
  }),
  metrics: route('GET /metrics', {
    summary: "Get this node's metrics",
    access: { callers: ['owner', 'peer'], scope: 'read' },
    responses: {
      200: { description: 'Prometheus text, format 0.0.4', content: { 'text/plain': { schema: z.string() } } },
    },
  }),
}

/**
 * The rules of the core routes. A machine's owner needs no role to control it, even after a revocation. Changes of
 * membership are closed to guests, because the daemon signs them with its own user's key.
 */
export const CORE_ROUTES: RouteTable = routeTable(
  surfaceRoutes,
  application,
  audit,
  webConsole,
  core,
  gateway,
  glue,
  handover,
  health,
  lending,
  machine,
  policy,
  queue,
  quota,
  recovery,
  search,
  session,
  token,
  upgrade,
  vo,
)
