import { createRoute, z } from '@hono/zod-openapi'
import {
  attachableSchema,
  eventsQuerySchema,
  jobListQuerySchema,
  jobListSchema,
  jobParamsSchema,
  jobSchema,
  nextNumber,
  processParamsSchema,
  readingHeadersSchema,
  submittedSchema,
} from '../http/index.ts'
import { requestOf, jobPrefix, OCTETS, push, stream, type RouteHandlers } from './handlers.ts'
import { bytes, createRouter, json, nameParameter, PUSHED } from './openapi.ts'

const routes = {
  submit: createRoute({
    method: 'post',
    path: '/jobs',
    summary: 'Submits a job',
    description:
      'A form: `statement`, a SignedStatement `job.submit` with the body `{ controller, description, inputs: [{ name, bytes, sha256 }] }` as CBOR, and each input file in a field named by its SHA-256; or the statement alone, as `application/cbor`. With `reserve` the description is one of a reservation.',
    responses: json(submittedSchema, 'On the disks of most nodes that keep it'),
  }),
  copy: createRoute({
    method: 'post',
    path: '/copies',
    summary: 'Keeps the input files of a job for another node, which keeps its jobs here too',
    description: 'The same form as a submission. For nodes alone.',
    responses: json(z.object({}), 'On disk'),
  }),
  list: createRoute({
    method: 'get',
    path: '/jobs',
    summary: 'Jobs, newest first, of this node and of others that can be reached',
    request: { query: jobListQuerySchema },
    responses: json(jobListSchema, 'Jobs'),
  }),
  show: createRoute({
    method: 'get',
    path: '/jobs/{id}',
    summary: 'One job, with its units',
    request: { headers: readingHeadersSchema, params: jobParamsSchema },
    responses: json(jobSchema, 'The job'),
  }),
  written: createRoute({
    method: 'get',
    path: '/jobs/{id}/description',
    summary: 'What a job runs, as its owner wrote it, for its owner',
    request: { headers: readingHeadersSchema, params: jobParamsSchema },
    responses: json(z.record(z.string(), z.unknown()), 'As a job file says it'),
  }),
  events: createRoute({
    method: 'get',
    path: '/jobs/{id}/events',
    summary: 'The log of a job, one JSON value a line, or as server-sent events',
    description: PUSHED,
    request: { params: jobParamsSchema, query: eventsQuerySchema },
    responses: bytes('application/x-ndjson', 'Events in order, each once'),
  }),
  input: createRoute({
    method: 'get',
    path: '/jobs/{id}/inputs/{name}',
    summary: 'An input file, for nodes that run the job',
    request: { params: jobParamsSchema.extend(nameParameter) },
    responses: bytes('application/octet-stream', 'Its bytes'),
  }),
  attachable: createRoute({
    method: 'get',
    path: '/processes/{pid}',
    summary: 'A process of this machine that can become a job, for who is at this node',
    description: 'Submit a job with `attach: { pid, begun }` to have it do so.',
    request: { params: processParamsSchema },
    responses: json(attachableSchema, 'What names it'),
  }),
}

/** Returns the routes that submit, list and inspect jobs. */
export function submitAndInspectRoutes({ submissions, jobs, events, localUnits }: RouteHandlers) {
  return createRouter()
    .openapi(routes.submit, async (context) =>
      context.json(await submissions.submit(context.req.raw, requestOf(context)), 200),
    )
    .openapi(routes.copy, async (context) => {
      await submissions.copy(context.req.raw, requestOf(context))
      return context.json({}, 200)
    })
    .openapi(routes.list, async (context) =>
      context.json(await jobs.list(context.req.valid('query'), requestOf(context)), 200),
    )
    .openapi(routes.show, async (context) =>
      context.json(await jobs.show(jobPrefix(context.req.valid('param').id), requestOf(context)), 200),
    )
    .openapi(routes.written, async (context) =>
      context.json(await jobs.written(jobPrefix(context.req.valid('param').id), requestOf(context)), 200),
    )
    .openapi(routes.events, async (context) => {
      const id = jobPrefix(context.req.valid('param').id)
      const query = context.req.valid('query')
      const from = nextNumber(context.req.header('last-event-id')) ?? query.from
      return push(context, await events.events(id, { ...query, from }, requestOf(context)))
    })
    .openapi(routes.input, async (context) => {
      const { id, name } = context.req.valid('param')
      return stream(context, OCTETS, await jobs.input(id, name, requestOf(context)))
    })
    .openapi(routes.attachable, (context) =>
      context.json(localUnits.attachable(context.req.valid('param').pid, requestOf(context)), 200),
    )
}
