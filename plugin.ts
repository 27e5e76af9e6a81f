// The package's `roost-grid/plugin` export: what the author of a plugin needs. See docs/reference/plugins.md.
import type { OpenAPIHono } from '@hono/zod-openapi'
import { describeRoutes, routeTable, rulesOf, type Declared } from './lib/http/routes/index.ts'
import type { RouteBindings, Routes } from './overlay/contract/index.ts'

export { z } from '@hono/zod-openapi'
export { openReplicatedState, type ReplicatedState, type ReplicatedStateOptions } from './lib/common/groups/index.ts'
export { body, createRouter, json, route } from './lib/http/routes/index.ts'
export type * from './overlay/contract/index.ts'
export { asRoostError, RoostError, shape, SnapshotTable } from './overlay/index.ts'
export type { Attributes, CallWire, ErrorCode, PeerId, Plain, ShapeOf } from './overlay/index.ts'

/** Returns the `routes` of a running plugin: its router, with the access rules and OpenAPI description of `declared`. */
export function serveRoutes(app: OpenAPIHono<RouteBindings>, declared: Readonly<Record<string, Declared>>): Routes {
  return { app, ...rulesOf(routeTable(declared)), describe: () => describeRoutes(app) }
}
