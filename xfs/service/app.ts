import type { OpenAPIHono } from '@hono/zod-openapi'
import type { Hono } from 'hono'
import { createRouter, describeRoutes, routeTable, rulesOf } from '../../lib/http/routes/index.ts'
import type { RouteBindings, Routes, RouteTable } from '../../overlay/contract/index.ts'
import type { RouteAudit } from '../../overlay/index.ts'
import { OBJECT_ROUTES } from '../transport/index.ts'
import { routes as archive, type archiveRoutes } from './archives/index.ts'
import { routes as catalog } from './catalog-routes.ts'
import { routes as conflict, type conflictRoutes } from './conflict-routes.ts'
import { routes as group, type groupRoutes } from './group-routes.ts'
import { routes as history, type historyRoutes } from './history-routes.ts'
import { routes as lock, type lockRoutes } from './lock-routes.ts'
import { routes as merge } from './merge-routes.ts'
import { routes as mount } from './mount-routes.ts'
import { routes as nameClaim } from './name-claims.ts'
import { routes as name, type nameRoutes } from './name-routes.ts'
import { routes as offline, type offlineRoutes } from './offline-routes.ts'
import { READ_AUDIT } from './openapi.ts'
import { routes as removal, type removalRoutes } from './removal-routes.ts'
import { contentRoutes, routes as volume, type fileRoutes } from './routes.ts'
import { routes as s3, type s3Routes } from './s3-routes.ts'
import { routes as snapshot, type snapshotRoutes } from './snapshot-routes.ts'
import { routes as space, type spaceRoutes } from './space-routes.ts'
import { routes as transfers, type transferRoutes } from './transfers/index.ts'
import { routes as trees, type treeRoutes } from './trees/index.ts'
import { routes as maintenance, type maintenanceRoutes } from './maintenance-routes.ts'

/** The type of all file routes, for the typed client: `hc<FileApp>('http://roost/xfs', { fetch })`. */
export type FileApp = ReturnType<
  | typeof archiveRoutes
  | typeof conflictRoutes
  | typeof fileRoutes
  | typeof groupRoutes
  | typeof historyRoutes
  | typeof lockRoutes
  | typeof nameRoutes
  | typeof offlineRoutes
  | typeof removalRoutes
  | typeof s3Routes
  | typeof snapshotRoutes
  | typeof spaceRoutes
  | typeof transferRoutes
  | typeof treeRoutes
  | typeof maintenanceRoutes
>

/** Catalog replicas record each change, so the member's daemon only adds the command that made them. */
const CHANGE_AUDIT: RouteAudit = { action: 'fs.request', when: 'command' }

const groups = [
  contentRoutes,
  archive,
  catalog,
  conflict,
  group,
  history,
  lock,
  maintenance,
  merge,
  name,
  nameClaim,
  offline,
  removal,
  volume,
  s3,
  snapshot,
  space,
  transfers,
  trees,
  mount,
]

/** The rules of the file routes. Without an audit rule of its own, a route counts as a read or a change by its method. */
export const FILE_ROUTES: RouteTable = Object.fromEntries(
  Object.entries({ ...routeTable(...groups), ...OBJECT_ROUTES }).map(([key, rules]) => [
    key,
    { ...rules, audit: rules.audit ?? (key.startsWith('GET ') ? READ_AUDIT : CHANGE_AUDIT) },
  ]),
)

/** Combines the documented routes with the node-to-node object routes, in the form that the plugin contract expects. */
export function asRoutes(described: readonly OpenAPIHono<RouteBindings, any>[], objects: Hono<RouteBindings>): Routes {
  const app = createRouter()
  for (const some of described) app.route('/', some)
  app.route('/', objects)
  return {
    app,
    ...rulesOf(FILE_ROUTES),
    isStream: (_method, path) => path.startsWith('/files/') || /^\/volumes\/[^/]+\/mount\//.test(path),
    describe: () => describeRoutes(app),
  }
}
