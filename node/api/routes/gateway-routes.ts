import { z } from '@hono/zod-openapi'
import { body, createRouter, json, route } from '../../../lib/http/routes/index.ts'
import { LOCAL } from '../../../overlay/index.ts'
import type { Core } from './core-routes.ts'
import { findReplySchema, findRequestSchema, nodeSchema } from './core-schemas.ts'

const ids = z.array(z.string().max(64)).max(10_000).optional()

/** The rest of a node's descriptor, with the signature in base64. */
const signedSchema = z.object({ expiresMs: z.number(), signature: z.string().max(128) })

export const gatewayViewSchema = z.object({
  nodes: z.array(z.object({ ...nodeSchema.shape, signed: signedSchema.optional() })).max(100_000),
  plugins: z.array(z.string()),
  hasSeveralCells: z.boolean(),
})
const gatewaySearchSchema = findRequestSchema.extend({
  timeoutMs: z.number().min(0).max(600_000),
  among: ids,
  except: ids,
})
export const gatewayResultSchema = z.object({
  candidates: findReplySchema.shape.nodes,
  rejections: z.array(z.object({ id: z.string(), reason: z.enum(['static', 'dynamic', 'silent']) })),
  explanation: findReplySchema.shape.explanation,
})

export type GatewayView = z.infer<typeof gatewayViewSchema>
export type GatewaySearch = z.infer<typeof gatewaySearchSchema>

export const routes = {
  gateway: route('GET /gateway', {
    summary: 'Get the node for which to sign a submission',
    access: { callers: LOCAL, scope: 'read' },
    responses: json(z.object({ id: z.string() }), "This node or, on a client, the client's gateway"),
  }),
  nodes: route('GET /gateway/nodes', {
    summary: 'List the known nodes for a client',
    description: 'With `only=absent` in the query, lists the nodes that are down, with their signatures.',
    access: { callers: ['peer'] },
    responses: json(gatewayViewSchema, 'The nodes, and the plugins that run on this one'),
  }),
  search: route('POST /gateway/search', {
    summary: 'Search for nodes on behalf of a client',
    access: { callers: ['peer'] },
    request: body(gatewaySearchSchema),
    responses: json(gatewayResultSchema, 'The matching and the rejected nodes'),
  }),
}

/** Creates the routes through which a client sees the grid. */
export function gatewayRoutes(core: Core) {
  return createRouter()
    .openapi(routes.gateway, async (context) => context.json({ id: await core.gateway() }, 200))
    .openapi(routes.nodes, (context) => {
      const status = core.status()
      const plugins = status.plugins.flatMap(({ name, state }) => (state === 'running' ? name : []))
      const nodes = context.req.query('only') === 'absent' ? core.absentNodes() : [...core.nodes()]
      return context.json({ nodes, plugins, hasSeveralCells: status.hasSeveralCells ?? false }, 200)
    })
    .openapi(routes.search, async (context) => {
      const { where, rank, count, timeoutMs, among, except } = context.req.valid('json')
      const result = await core.search(
        { where, count, ...(rank !== undefined && { rank }) },
        { timeoutMs, signal: context.req.raw.signal, except: new Set(except), ...(among && { among: new Set(among) }) },
      )
      return context.json(result as z.infer<typeof gatewayResultSchema>, 200)
    })
}
