import { createRoute } from '@hono/zod-openapi'
import { isolationChangeSchema, isolationReportSchema } from '../isolation/index.ts'
import type { RouteHandlers } from './handlers.ts'
import { createRouter, json } from './openapi.ts'

const responses = json(isolationReportSchema, 'The rules in force')

const show = createRoute({
  method: 'get',
  path: '/isolation',
  summary: "Show how this node isolates other members' jobs",
  responses,
})

const change = createRoute({
  method: 'post',
  path: '/isolation',
  summary: 'Turn isolation on or off, share a path or port, or map a member to a local account',
  description: 'The change overrides the configuration file, and applies to units that start afterwards.',
  request: { body: { required: true, content: { 'application/json': { schema: isolationChangeSchema } } } },
  responses,
})

/** Returns the routes with which the machine's owner controls isolation. */
export function isolationRoutes({ isolation }: RouteHandlers) {
  return createRouter()
    .openapi(show, (context) => context.json(isolation.report(), 200))
    .openapi(change, async (context) => context.json(await isolation.change(context.req.valid('json')), 200))
}
