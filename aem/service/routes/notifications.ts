import { createRoute, z } from '@hono/zod-openapi'
import { relayReplySchema, relayRequestSchema } from '../../notices/index.ts'
import { jobPrefix, type RouteHandlers } from './handlers.ts'
import { createRouter, json } from './openapi.ts'

const route = createRoute({
  method: 'post',
  path: '/jobs/{id}/notifications',
  summary: "Share the progress of a job's notifications, or send those of one event (only between its log's replicas)",
  request: {
    params: z.object({ id: z.string() }),
    body: { required: true, content: { 'application/json': { schema: relayRequestSchema } } },
  },
  responses: json(relayReplySchema, "This node's progress, or the outcome of sending"),
})

/** Returns the route that keeps mail and webhooks going after another node has taken over a job. */
export function notificationRoutes({ notices }: RouteHandlers) {
  return createRouter().openapi(route, async ({ req, env, json: reply }) =>
    reply(await notices.answer(env.caller.peer, jobPrefix(req.valid('param').id), req.valid('json')), 200),
  )
}
