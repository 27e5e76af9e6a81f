import { createRoute, z } from '@hono/zod-openapi'
import { metricsSchema, sentEventSchema, sentQuerySchema, sizeSchema } from '../http/index.ts'
import { requestOf, stream, type RouteHandlers } from './handlers.ts'
import { bytes, createRouter, json } from './openapi.ts'

const routes = {
  send: createRoute({
    method: 'post',
    path: '/events',
    summary: 'Sends an event to all who listen to the own job, for a program in it',
    request: { body: { required: true, content: { 'application/json': { schema: sentEventSchema } } } },
    responses: json(z.object({}), "In the job's log"),
  }),
  sent: createRoute({
    method: 'get',
    path: '/events',
    summary: 'Events that were sent to the own job, for a program in it, one JSON value a line',
    request: { query: sentQuerySchema },
    responses: bytes('application/x-ndjson', 'Events in order, each once, as they come'),
  }),
  measure: createRoute({
    method: 'post',
    path: '/metrics',
    summary: 'Says how a program in a job does, for who watches it and for its alerts',
    request: { body: { required: true, content: { 'application/json': { schema: metricsSchema } } } },
    responses: json(z.object({}), 'Known'),
  }),
  resizeOwn: createRoute({
    method: 'post',
    path: '/size',
    summary: 'Gives the own job another size, for a program in it',
    request: { body: { required: true, content: { 'application/json': { schema: sizeSchema } } } },
    responses: json(z.object({}), "In the job's log"),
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
