import type { OpenAPIHono } from '@hono/zod-openapi'
import type { PluginCheck, RouteBindings } from '../../overlay/contract/index.ts'
import type { AccessTable, AuditTable } from '../../overlay/index.ts'

/** A running feature of the monitoring plugin. Its paths are relative to `/monitor`. */
export interface MonitorPart {
  readonly app?: OpenAPIHono<RouteBindings>
  readonly access?: AccessTable
  readonly audit?: AuditTable
  checks?(): readonly PluginCheck[]
  drain?(): void
  stop?(): void | Promise<void>
}
