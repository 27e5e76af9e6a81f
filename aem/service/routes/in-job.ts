import { createRoute, z } from '@hono/zod-openapi'
import { metricsSchema, sentEventSchema, sentQuerySchema, sizeSchema } from '../http/index.ts'
import { requestOf, stream, type RouteHandlers } from './handlers.ts'
import { bytes, createRouter, json } from './openapi.ts'

const routes = {
  send: createRoute({
    method: 'post',
    path: '/events',
    summary: 'Send an event to the calling job (inside a job only)',
    request: { body: { required: true, content: { 'application/json': { schema: sentEventSchema } } } },
    responses: json(z.object({}), 'Recorded in the job log'),
  }),
  sent: createRoute({
    method: 'get',
    path: '/events',
    summary: 'Stream the events sent to the calling job as JSON lines (inside a job only)',
    request: { query: sentQuerySchema },
    responses: bytes('application/x-ndjson', 'The events in order, without duplicates'),
  }),
  measure: createRoute({
    method: 'post',
    path: '/metrics',
    summary: 'Report metrics for monitoring and alerts (inside a job only)',
    request: { body: { required: true, content: { 'application/json': { schema: metricsSchema } } } },
    responses: json(z.object({}), 'Recorded'),
  }),
  resizeOwn: createRoute({
    method: 'post',
    path: '/size',
    summary: 'Resize the calling job (inside a job only)',
    request: { body: { required: true, content: { 'application/json': { schema: sizeSchema } } } },
    responses: json(z.object({}), 'Recorded in the job log'),
  }),
}

/** Returns the routes that a program calls about its own job. */
export function inJobRoutes({ events, inJob }: RouteHandlers) {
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
    .openapi(routes.resizeOwn, async (context) => {
      await inJob.resize(context.req.valid('json'), requestOf(context))
      return context.json({}, 200)
    })
}
