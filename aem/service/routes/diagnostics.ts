import { z } from '@hono/zod-openapi'
import { createRouter, json, jsonBody, route } from '../../../lib/http/routes/index.ts'
import { LOCAL, LOCAL_OR_PEER } from '../../../overlay/index.ts'
import {
  avoidedSchema,
  forgivenSchema,
  jobParamsSchema,
  jsonLines,
  readingHeadersSchema,
  capacityReportSchema,
  topSchema,
  topStreamQuerySchema,
  usageRecordsQuerySchema,
  usageSumsSchema,
  usageTotalsQuerySchema,
  whyBodySchema,
  whySchema,
  prospectSchema,
} from '../http/index.ts'
import { requestOf, jobPrefix, push, stream, type RouteHandlers } from './handlers.ts'
import { AS_READER, bytes, PUSHED } from './openapi.ts'

const UNREACHED_HEADER = 'roost-unreached'

export const routes = {
  why: route('GET /jobs/{id}/why', {
    summary: 'Explain why a job is not running',
    ...AS_READER,
    request: { headers: readingHeadersSchema, params: jobParamsSchema },
    responses: json(whySchema, 'A summary, and details by reason and by node'),
  }),
  explainer: route('POST /why', {
    summary: 'Explain where a job could run, without submitting it',
    access: { callers: LOCAL, scope: 'read' },
    audit: { when: 'refused' },
    request: { body: jsonBody(whyBodySchema) },
    responses: json(whySchema, 'A summary, and details by reason and by node'),
  }),
  estimate: route('POST /estimate', {
    summary: "Estimate a job's start without submitting it",
    access: { callers: LOCAL, scope: 'read' },
    audit: { when: 'refused' },
    request: { body: jsonBody(whyBodySchema) },
    responses: json(prospectSchema, 'The estimate'),
  }),
  place: route('POST /room/place', {
    summary: "Show the place that a unit would get in this node's queue",
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    audit: { when: 'refused' },
    request: { body: jsonBody(z.looseObject({ cores: z.int(), memoryBytes: z.int() })) },
    responses: json(
      z.object({ aheadCount: z.int(), isGuess: z.boolean(), likelyInMs: z.int().optional() }),
      'The number of units ahead, and the likely wait',
    ),
  }),
  offers: route('GET /offers', {
    summary: 'List the nodes that run jobs, to choose the size of a job (local callers only)',
    access: { callers: LOCAL, scope: 'read' },
    responses: json(
      z.object({ nodes: z.array(z.record(z.string(), z.unknown())) }),
      'The attributes of up to 500 nodes, with the `Cores` and `Memory` that they offer to jobs',
    ),
  }),
  limits: route('GET /limits', {
    summary: "Show this node's limits on submissions",
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    responses: json(z.object({ statementBytesMax: z.int() }), 'The maximum size of a signed job'),
  }),
  mappings: route('GET /mappings', {
    summary: "Show this node's mappings of URI prefixes and application names",
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    responses: json(
      z.object({ uris: z.record(z.string(), z.string()), applications: z.record(z.string(), z.array(z.string())) }),
      'The mappings, which a client applies before it signs a job',
    ),
  }),
  queues: route('GET /queues', {
    summary: 'List the named queues, as the node that takes submissions knows them',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    responses: json(
      z.object({ queues: z.array(z.object({ name: z.string() })) }),
      'The queues, with the settings that `GET /vo/queues` describes',
    ),
  }),
  // Declaring the query would give the released client's `$get()` a required argument.
  avoided: route('GET /avoided', {
    summary: 'List the nodes that are blocklisted after repeated job failures',
    description: 'Lists them for the calling member. A peer names the member with `?member=ID`.',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    responses: json(avoidedSchema, 'Nodes'),
  }),
  forgive: route('DELETE /avoided/{node}', {
    summary: 'Remove a node from the blocklist',
    access: { callers: ['owner', 'peer'] },
    audit: { action: 'node.forgive' },
    request: { params: z.object({ node: z.string().min(1).max(64).openapi({ description: 'The node id.' }) }) },
    responses: json(forgivenSchema, 'Done'),
  }),
  room: route('GET /room', {
    summary: "Show this node's capacity and allocations",
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    responses: json(capacityReportSchema, 'Capacity, allocations and reservations'),
  }),
  top: route('GET /top', {
    summary: 'Show the current load of all machines and their units',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    responses: json(topSchema, 'The load of each node'),
  }),
  nodeTop: route('GET /top/nodes/{node}', {
    summary: 'Show the current load of one machine and its units',
    access: { callers: LOCAL, scope: 'read' },
    request: { params: z.object({ node: z.string().max(64) }) },
    responses: json(topSchema, 'The load of the node with this id'),
  }),
  topStream: route('GET /top/stream', {
    summary: 'Stream the load of all machines as JSON lines or server-sent events',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    description: PUSHED,
    request: { query: topStreamQuerySchema },
    responses: bytes('application/x-ndjson', 'One sample per interval, until the client disconnects'),
  }),
  usage: route('GET /usage', {
    summary: 'Sum the usage of finished units by user, job, node or time',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    request: { query: usageTotalsQuerySchema },
    responses: json(usageSumsSchema, 'Totals from all reachable nodes'),
  }),
  usageRecords: route('GET /usage/records', {
    summary: 'Export usage records, each signed by the node that ran the unit',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    description:
      'The header `roost-unreached` lists unreachable nodes, separated by commas. `roost-degraded` is set if they are at least half of the grid.',
    request: { query: usageRecordsQuerySchema },
    responses: bytes('application/x-ndjson', 'Deduplicated records in the requested format'),
  }),
}

/** Returns the routes that explain scheduling and report load and usage. */
export function diagnosticRoutes({
  explainer,
  prospects,
  accounts,
  watch,
  limits,
  mappings,
  namedQueues,
}: RouteHandlers) {
  return createRouter()
    .openapi(routes.why, async (context) =>
      context.json(await explainer.ofJob(jobPrefix(context.req.valid('param').id), requestOf(context)), 200),
    )
    .openapi(routes.explainer, async (context) =>
      context.json(await explainer.ofDescription(context.req.valid('json').description, requestOf(context)), 200),
    )
    .openapi(routes.estimate, async (context) =>
      context.json(await prospects.of(context.req.valid('json').description, requestOf(context)), 200),
    )
    .openapi(routes.place, (context) => context.json(prospects.placeFor(context.req.valid('json')), 200))
    .openapi(routes.offers, async (context) => context.json({ nodes: await explainer.offers(requestOf(context)) }, 200))
    .openapi(routes.mappings, (context) => context.json(mappings, 200))
    .openapi(routes.queues, (context) => context.json({ queues: [...namedQueues()] }, 200))
    .openapi(routes.limits, (context) => context.json(limits, 200))
    .openapi(routes.avoided, async (context) =>
      context.json(await explainer.avoided(requestOf(context), context.req.query('member')), 200),
    )
    .openapi(routes.forgive, async (context) =>
      context.json({ wasAvoided: await explainer.forgive(context.req.valid('param').node, requestOf(context)) }, 200),
    )
    .openapi(routes.room, (context) => context.json(explainer.capacityReport(), 200))
    .openapi(routes.top, async (context) => context.json(await watch.look(requestOf(context)), 200))
    .openapi(routes.nodeTop, async (context) =>
      context.json(await watch.look(requestOf(context), context.req.valid('param').node), 200),
    )
    .openapi(routes.topStream, (context) => {
      const { everyMs } = context.req.valid('query')
      const { signal, ...asked } = requestOf(context)
      return push(
        context,
        jsonLines((within) => watch.follow(everyMs, { signal, ...asked }, within), signal),
      )
    })
    .openapi(routes.usage, async (context) =>
      context.json(await accounts.sums(context.req.valid('query'), requestOf(context)), 200),
    )
    .openapi(routes.usageRecords, async (context) => {
      const { format, ...query } = context.req.valid('query')
      const { type, body, unreached, isDegraded } = await accounts.records(query, format, requestOf(context))
      if (isDegraded) context.header('roost-degraded', 'true')
      context.header(UNREACHED_HEADER, unreached.map(({ node }) => node).join(','))
      return stream(context, type, body)
    })
}
