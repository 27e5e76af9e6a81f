import { z } from '@hono/zod-openapi'
import { createRouter, json, route } from '../../../lib/http/routes/index.ts'
import { LOCAL_OR_PEER } from '../../../overlay/index.ts'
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
import { AS_READER, bytes, nameParameter, PUSHED } from './openapi.ts'

export const routes = {
  submit: route('POST /jobs', {
    summary: 'Submit a job',
    access: { callers: LOCAL_OR_PEER, signed: 'job.submit' },
    description:
      'Send a multipart form. Its field `statement` is a CBOR-encoded SignedStatement `job.submit` with the body `{ controller, description, inputs: [{ name, bytes, sha256 }] }`. Each input file goes in a field named by its SHA-256. Without input files, you can send the statement alone as `application/cbor`. A description with `reserve` creates a reservation.',
    request: {
      query: z.object({
        isNewKey: z.stringbool().optional().openapi({
          description: "Set if the job's key has never been sent before, so that it can be accepted without a quorum.",
        }),
      }),
    },
    responses: json(submittedSchema, 'Stored on a majority of the job log replicas'),
  }),
  copy: route('POST /copies', {
    summary: 'Store the input files and secrets of a job that this node may run',
    access: { callers: ['peer'], signed: 'job.submit' },
    description: 'Peers only. Takes the same form as a submission.',
    responses: json(z.object({}), 'Stored on disk'),
  }),
  orderCopy: route('POST /copies/orders', {
    summary: "Make this node check its copy of a job's inputs, and pass it on",
    access: { callers: ['peer'], signed: 'job.submit' },
    audit: { when: 'refused' },
    description: 'The body is the signed submission. Repeat the request while the state is `copying`.',
    request: { query: z.object({ to: z.string().max(64).optional() }) },
    responses: json(z.object({ state: z.enum(['stored', 'copying', 'lacking']) }), 'The state of the copy'),
  }),
  workers: route('GET /jobs/{id}/workers', {
    summary: "Get a job's signed submission and the nodes that run it (only for nodes that keep its inputs)",
    access: { callers: ['peer'] },
    request: { params: jobParamsSchema },
    responses: json(
      z.object({ statement: z.string(), update: z.string().optional(), workers: z.array(z.string()) }),
      'The requests are in base64',
    ),
  }),
  list: route('GET /jobs', {
    summary: 'List the jobs of all reachable nodes, newest first',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    request: { query: jobListQuerySchema },
    responses: json(jobListSchema, 'Jobs'),
  }),
  show: route('GET /jobs/{id}', {
    summary: 'Show a job and its units',
    access: { callers: LOCAL_OR_PEER, scope: 'jobs' },
    signing: AS_READER.signing,
    request: { headers: readingHeadersSchema, params: jobParamsSchema },
    responses: json(jobSchema, 'The job'),
  }),
  written: route('GET /jobs/{id}/description', {
    summary: "Get a job's description as submitted (owner only)",
    ...AS_READER,
    request: { headers: readingHeadersSchema, params: jobParamsSchema },
    responses: json(z.record(z.string(), z.unknown()), 'The description in the job file format'),
  }),
  submission: route('GET /jobs/{id}/submission', {
    summary:
      "Get a job's signed submission and its key (for nodes that may read the job, or that its owner reads through)",
    access: { callers: ['peer'] },
    request: { headers: readingHeadersSchema, params: jobParamsSchema },
    responses: json(z.object({ statement: z.string(), wrap: z.string().optional() }), 'Each as CBOR in base64'),
  }),
  events: route('GET /jobs/{id}/events', {
    summary: "Read a job's events as JSON lines or server-sent events",
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    description: PUSHED,
    request: { params: jobParamsSchema, query: eventsQuerySchema },
    responses: bytes('application/x-ndjson', 'The events in order, without duplicates'),
  }),
  input: route('GET /jobs/{id}/inputs/{name}', {
    summary: 'Download an input file (only for the owner and for nodes that run the job)',
    ...AS_READER,
    request: { headers: readingHeadersSchema, params: jobParamsSchema.extend(nameParameter) },
    responses: bytes('application/octet-stream', 'The file contents'),
  }),
  attachable: route('GET /processes/{pid}', {
    summary: 'Look up a process to attach (local callers only)',
    access: { callers: ['owner'], client: false },
    description: 'To attach the process, submit a job with `attach: { pid, begun }`.',
    request: { params: processParamsSchema },
    responses: json(attachableSchema, 'The identity of the process'),
  }),
}

/** Returns the routes that submit, list and inspect jobs. */
export function submitAndInspectRoutes({ submissions, jobs, sealed, events, localUnits, ...keeping }: RouteHandlers) {
  const { inputKeeper, inputReader, keptJobs, observed } = keeping
  return createRouter()
    .openapi(routes.submit, async (context) =>
      context.json(await submissions.submit(context.req.raw, requestOf(context), context.req.valid('query')), 200),
    )
    .openapi(routes.copy, async (context) => {
      await inputKeeper.receive(context.req.raw)
      return context.json({}, 200)
    })
    .openapi(routes.orderCopy, async (context) =>
      context.json({ state: await inputKeeper.answer(context.req.raw, context.req.valid('query').to) }, 200),
    )
    .openapi(routes.workers, async (context) =>
      context.json(await keptJobs.answer(jobPrefix(context.req.valid('param').id), context.env.caller), 200),
    )
    .openapi(routes.list, async (context) =>
      context.json(await jobs.list(context.req.valid('query'), requestOf(context)), 200),
    )
    .openapi(routes.show, async (context) =>
      context.json(observed(await jobs.show(jobPrefix(context.req.valid('param').id), requestOf(context))), 200),
    )
    .openapi(routes.written, async (context) =>
      context.json(await jobs.written(jobPrefix(context.req.valid('param').id), requestOf(context)), 200),
    )
    .openapi(routes.submission, async (context) =>
      context.json(await sealed.serve(context.req.valid('param').id, requestOf(context)), 200),
    )
    .openapi(routes.events, async (context) => {
      const id = jobPrefix(context.req.valid('param').id)
      const query = context.req.valid('query')
      const from = nextNumber(context.req.header('last-event-id')) ?? query.from
      return push(context, await events.events(id, { ...query, from }, requestOf(context)))
    })
    .openapi(routes.input, async (context) => {
      const { id, name } = context.req.valid('param')
      const call = requestOf(context)
      const isWorker = call.caller.via === 'peer' && !call.statement
      if (isWorker) return stream(context, OCTETS, await inputReader.serveWorker(id, name, call))
      // The node that the owner has asked passes the request on to the job's keepers.
      const isKept = context.req.query('kept') === 'true'
      const reading = isKept ? inputReader.serveOwner(id, name, call) : jobs.ownInput(jobPrefix(id), name, call)
      return stream(context, OCTETS, await reading)
    })
    .openapi(routes.attachable, (context) =>
      context.json(localUnits.attachable(context.req.valid('param').pid, requestOf(context)), 200),
    )
}
