import { z } from '@hono/zod-openapi'
import { createRouter, json, jsonBody, route } from '../../../lib/http/routes/index.ts'
import { metricsSchema, sentEventSchema, sentQuerySchema, sizeSchema } from '../http/index.ts'
import { requestOf, stream, type RouteHandlers, requireUnitId } from './handlers.ts'
import { bytes, unitIdParameter } from './openapi.ts'

export const routes = {
  send: route('POST /events', {
    summary: 'Send an event to the calling job (inside a job only)',
    access: { callers: ['job'] },
    request: { body: jsonBody(sentEventSchema) },
    responses: json(z.object({}), 'Recorded in the job log'),
  }),
  sent: route('GET /events', {
    summary: 'Stream the events sent to the calling job as JSON lines (inside a job only)',
    access: { callers: ['job'] },
    request: { query: sentQuerySchema },
    responses: bytes('application/x-ndjson', 'The events in order, without duplicates'),
  }),
  measure: route('POST /metrics', {
    summary: 'Report metrics for monitoring and alerts (inside a job only)',
    access: { callers: ['job'] },
    request: { body: jsonBody(metricsSchema) },
    responses: json(z.object({}), 'Recorded'),
  }),
  children: route('POST /units/{unitId}/children', {
    summary: "Pass on a job's request about its children (only for the node that runs the unit)",
    access: { callers: ['peer'] },
    request: {
      params: z.object(unitIdParameter),
      query: z.object({ method: z.string().max(16), path: z.string().max(8_192).startsWith('/') }),
    },
    responses: bytes('application/octet-stream', 'The response of the route that `method` and `path` name'),
  }),
  resizeOwn: route('POST /size', {
    summary: 'Resize the calling job (inside a job only)',
    access: { callers: ['job'] },
    audit: { action: 'job.resize' },
    request: { body: jsonBody(sizeSchema) },
    responses: json(z.object({}), 'Recorded in the job log'),
  }),
}

/** Returns the routes that a program calls about its own job. */
export function inJobRoutes({ events, inJob, children }: RouteHandlers) {
  return createRouter()
    .openapi(routes.send, async (context) => {
      await inJob.send(context.req.valid('json'), requestOf(context))
      return context.json({}, 200)
    })
    .openapi(routes.sent, async (context) =>
      stream(context, 'application/x-ndjson', await events.sent(context.req.valid('query'), requestOf(context))),
    )
    .openapi(routes.measure, (context) => {
      inJob.measure(context.req.valid('json'), requestOf(context))
      return context.json({}, 200)
    })
    .openapi(routes.children, async ({ req, env }) => {
      const sender = { unitId: requireUnitId(req.valid('param').unitId), node: env.caller.peer ?? '' }
      return (await (await children()).answer({ ...req.valid('query'), ...sender }, req.raw)) as never
    })
    .openapi(routes.resizeOwn, async (context) => {
      await inJob.resize(context.req.valid('json'), requestOf(context))
      return context.json({}, 200)
    })
}
