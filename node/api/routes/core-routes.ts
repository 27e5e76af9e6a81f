import { z } from '@hono/zod-openapi'
import { body, createRouter, json, route, unreachedSchema } from '../../../lib/http/routes/index.ts'
import type { Caller, Nodes, UnreachedNode } from '../../../overlay/contract/index.ts'
import { LOCAL_OR_PEER, RoostError } from '../../../overlay/index.ts'
import {
  availabilityReportSchema,
  availabilityRequestSchema,
  doctorReplySchema,
  findLineSchema,
  findReplySchema,
  findRequestSchema,
  inviteReplySchema,
  labelsRequestSchema,
  maintenanceRequestSchema,
  maintenanceSchema,
  netCheckSchema,
  netConnectionSchema,
  netLinkSchema,
  nodeSchema,
  policyRequestSchema,
  policySchema,
  statusSchema,
  type AvailabilityReport,
  type DoctorReply,
  type FindReply,
  type FindRequest,
  type FoundNode,
  type Invite,
  type LabelsRequest,
  type MaintenanceRequest,
  type MaintenanceWindows,
  type NetCheck,
  type NetConnection,
  type NetLink,
  type NodeReport,
  type PolicyOptions,
  type PolicyReport,
  type Status,
} from './core-schemas.ts'
import { findLines, JSON_LINES } from './find-lines.ts'

/** The daemon operations behind the core routes. They throw `RoostError`s. */
export interface Core {
  status(): Status
  /** Lists this node's replica groups that wait for machines that are down. It asks no other node. */
  outages(): Promise<NonNullable<Status['outages']>>
  /** Lists the home cell. */
  nodes(): readonly NodeReport[]
  /** Lists the nodes that are down, with the signatures of their last descriptors. */
  absentNodes(): (NodeReport & { signed: { expiresMs: number; signature: string } })[]
  /** Lists the nodes of all cells, and names those whose state could not be confirmed. */
  allNodes(): Promise<{ nodes: NodeReport[]; unreached?: UnreachedNode[] }>
  /** Returns the node that accepts this machine's jobs. */
  gateway(): Promise<string>
  readonly search: Nodes['find']
  members(): { readonly id: string; readonly name: string }[]
  /** Returns a node by name, id or unique id prefix, with its dynamic attributes if it responds. */
  node(id: string): Promise<NodeReport>
  /** Finds nodes. `onNode` receives each as soon as it responds or, for a ranked query, at the end in rank order. */
  find(request: FindRequest, signal: AbortSignal, onNode?: (node: FoundNode) => void): Promise<FindReply>
  /** Issues a ticket for a member's encoded `vo.invite` request, forwarding it to another node if necessary. */
  invite(signed: Uint8Array, caller?: Caller): Promise<Invite>
  label(request: LabelsRequest): Promise<NodeReport>
  availability(): AvailabilityReport
  setAvailability(setting: AvailabilityReport['setting']): Promise<AvailabilityReport>
  /** Schedules a maintenance window, during which this node accepts no work. */
  drain(request: MaintenanceRequest): Promise<MaintenanceWindows>
  /** Ends the active maintenance window or, if there is none, cancels the scheduled ones. */
  undrain(): Promise<MaintenanceWindows>
  /** Returns this node's copy of the grid policy. */
  policy(): PolicyReport
  /** Sets the grid policy. The daemon's user must be an admin. */
  setPolicy(text: string, options?: PolicyOptions): Promise<PolicyReport>
  doctor(): Promise<DoctorReply>
  /** Asks peers whether they can reach this node. */
  netCheck(): Promise<NetCheck>
  /** Treats exactly these peers as unreachable until the daemon restarts. */
  block(peers: readonly string[]): void
  netConnect(address: string): Promise<NetConnection>
  netLinks(node?: string): Promise<NetLink[]>
  netProbe(node: string, signal: AbortSignal): Promise<NetLink>
  /** Stops the daemon after the response has been sent. Returns what other machines cannot use until it is back. */
  shutdown(options: { readonly handsOver: boolean }): Promise<{ unavailable: string[]; stopWarnings: string[] }>
  /** Stops the daemon and removes its grid membership, after the response has been sent. */
  leave(): void
}

const blockedSchema = z.object({ peers: z.array(z.string().max(128)).max(1_024) })
const findReply = json(findReplySchema, 'The matching nodes, best rank first')
/**
 * The responses of the node search route. The type shows only the JSON document. Clients read the streaming form with
 * their own `find` function.
 */
const findResponses = {
  ...findReply,
  200: { ...findReply[200], content: { ...findReply[200].content, [JSON_LINES]: { schema: findLineSchema } } },
} as typeof findReply

export const routes = {
  status: route('GET /status', {
    summary: 'Get the status of this node and its grid',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    responses: json(statusSchema, 'Status'),
  }),
  nodes: route('GET /nodes', {
    summary: 'List the nodes of the grid',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    // In `request`, it would make the typed client's argument mandatory.
    parameters: [
      {
        in: 'query',
        name: 'scope',
        description: 'Default: `grid`; for a peer, `cell`.',
        schema: { type: 'string', enum: ['grid', 'cell'] },
      },
    ],
    responses: json(
      z.object({ nodes: z.array(nodeSchema), unreached: z.array(unreachedSchema).optional() }),
      'The nodes, and those of them whose state could not be confirmed',
    ),
  }),
  members: route('GET /members', {
    summary: 'List the names of the members',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    responses: json(z.object({ members: z.array(z.object({ id: z.string(), name: z.string() })) }), 'Members'),
  }),
  node: route('GET /nodes/{id}', {
    summary: 'Get a node and its current attributes',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    request: { params: z.object({ id: z.string().min(1).max(256) }) },
    responses: json(nodeSchema, 'The node'),
  }),
  find: route('POST /find', {
    summary: 'Find live nodes that match an expression',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    audit: { when: 'refused' },
    description:
      'With `Accept: application/x-ndjson`, each node is streamed as soon as it responds, followed by a summary line. Disconnecting cancels the search.',
    request: body(findRequestSchema),
    responses: findResponses,
  }),
  invite: route('POST /invites', {
    summary: 'Create a join ticket',
    access: { callers: LOCAL_OR_PEER, signed: 'vo.invite' },
    signing: {
      in: 'body',
      console: true,
      schema: () =>
        z
          .object({ ttlMs: z.int(), uses: z.int(), role: z.enum(['member', 'node']), labels: z.array(z.string()) })
          .partial(),
    },
    description:
      'The body is a SignedStatement with the action `vo.invite` and the body `{ ttlMs, uses, role, labels }`, as CBOR.',
    responses: json(inviteReplySchema, 'The ticket'),
  }),
  label: route('PUT /labels', {
    summary: "Set or remove this node's labels",
    access: { callers: ['owner'] },
    audit: { action: 'node.label', fields: ['set', 'remove'] },
    request: body(labelsRequestSchema),
    responses: json(nodeSchema, 'The updated node'),
  }),
  availability: route('GET /node/availability', {
    summary: 'Get whether this machine stays up',
    access: { callers: ['owner'] },
    responses: json(availabilityReportSchema, 'Its availability'),
  }),
  setAvailability: route('PUT /node/availability', {
    summary: 'State whether this machine stays up, or let it learn that',
    access: { callers: ['owner'] },
    audit: { action: 'node.availability', fields: ['setting'] },
    request: body(availabilityRequestSchema),
    responses: json(availabilityReportSchema, 'Its availability'),
  }),
  drain: route('POST /maintenance', {
    summary: 'Schedule a period in which this node accepts no new work; running jobs continue',
    access: { callers: ['owner'] },
    audit: { action: 'node.drain', fields: ['reason', 'atMs', 'forMs'] },
    request: body(maintenanceRequestSchema),
    responses: json(maintenanceSchema, 'All active and scheduled windows, as saved'),
  }),
  undrain: route('DELETE /maintenance', {
    summary: 'End the active maintenance window or, if there is none, cancel the scheduled ones',
    access: { callers: ['owner'] },
    audit: { action: 'node.undrain' },
    responses: json(maintenanceSchema, 'The remaining windows, as saved'),
  }),
  policy: route('GET /vo/policy', {
    summary: "Get this node's copy of the grid policy",
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    responses: json(policySchema, 'The policy'),
  }),
  setPolicy: route('PUT /vo/policy', {
    summary: 'Set the grid policy (admins only)',
    access: { callers: ['owner'], role: 'admin' },
    audit: { action: 'vo.policy' },
    request: body(policyRequestSchema),
    responses: json(policySchema, 'The policy, saved here and being distributed to all nodes'),
  }),
  doctor: route('GET /doctor', {
    summary: 'Run health checks',
    access: { callers: ['owner'] },
    responses: json(doctorReplySchema, 'Checks'),
  }),
  netCheck: route('POST /net/check', {
    summary: 'Ask peers to test whether this node is reachable',
    access: { callers: ['owner'] },
    audit: { when: 'refused' },
    responses: json(netCheckSchema, 'Reach'),
  }),
  block: route('PUT /net/blocked', {
    summary: 'Treat peers as unreachable until the daemon restarts, to test a partition',
    access: { callers: ['owner'], console: false },
    audit: { action: 'net.block', fields: ['peers'] },
    request: body(blockedSchema),
    responses: json(blockedSchema, 'The blocked peers'),
  }),
  netLinks: route('GET /net/links', {
    summary: 'List the round trip and throughput to other nodes',
    access: { callers: ['owner'] },
    request: { query: z.object({ node: z.string().min(1).max(256).optional() }) },
    responses: json(z.object({ links: z.array(netLinkSchema) }), 'Links'),
  }),
  netProbe: route('POST /net/probe', {
    summary: 'Measure the link to a node, with up to 3 s or 64 MiB of traffic each way',
    access: { callers: ['owner'] },
    audit: { action: 'net.probe', fields: ['node'] },
    request: body(z.object({ node: z.string().min(1).max(256) })),
    responses: json(netLinkSchema, 'The link'),
  }),
  netConnect: route('POST /net/connect', {
    summary: 'Connect to a node of this grid at a given address',
    access: { callers: ['owner'] },
    audit: { action: 'net.connect', fields: ['address'] },
    request: body(
      z.object({
        address: z.string().max(4_096).openapi({ description: 'HOST, HOST:PORT, a WebSocket URL or a multiaddr.' }),
      }),
    ),
    responses: json(netConnectionSchema, 'The node that answered'),
  }),
  shutdown: route('POST /shutdown', {
    summary: 'Stop this daemon',
    access: { callers: ['owner'], console: false },
    audit: { action: 'node.down' },
    // A validated query would make the typed client's argument mandatory.
    parameters: [
      {
        name: 'handOver',
        in: 'query',
        schema: { type: 'boolean' },
        description: 'Whether an `always` machine gives its votes to machines that may sleep.',
      },
    ],
    responses: json(
      z.object({
        stopping: z.literal(true),
        unavailable: z
          .array(z.string())
          .optional()
          .openapi({ description: 'The volumes and job logs that need this machine.' }),
        stopWarnings: z.array(z.string()).optional(),
      }),
      'The daemon is stopping',
    ),
  }),
  leave: route('POST /leave', {
    summary: 'Leave the grid and stop this daemon',
    description: 'Hands over votes and ends jobs. To move data too, use `PUT /node/departure` first.',
    access: { callers: ['owner'], console: false },
    audit: { action: 'vo.leave' },
    responses: json(z.object({ leaving: z.literal(true) }), 'The daemon is leaving'),
  }),
}

/** Creates the routes that every node serves, regardless of plugins. */
export function coreRoutes(core: Core) {
  return createRouter()
    .openapi(routes.status, async (context) => {
      const status = core.status()
      const outages = await core.outages()
      return context.json({ ...status, ...(outages.length > 0 && { outages }) }, 200)
    })
    .openapi(routes.nodes, async (context) => {
      const { scope = context.env.caller.via === 'peer' ? 'cell' : 'grid' } = context.req.query()
      if (scope !== 'grid' && scope !== 'cell') throw new RoostError('USAGE', 'query.scope: expected grid or cell')
      return context.json(scope === 'grid' ? await core.allNodes() : { nodes: [...core.nodes()] }, 200)
    })
    .openapi(routes.members, (context) => context.json({ members: core.members() }, 200))
    .openapi(routes.node, async (context) => context.json(await core.node(context.req.valid('param').id), 200))
    .openapi(routes.find, async (context) => {
      const request = context.req.valid('json')
      const { signal } = context.req.raw
      if (!context.req.header('accept')?.includes(JSON_LINES))
        return context.json(await core.find(request, signal), 200)
      return context.body(await findLines(core, request, signal), 200, { 'content-type': JSON_LINES }) as never
    })
    .openapi(routes.invite, async (context) =>
      context.json(await core.invite(new Uint8Array(await context.req.arrayBuffer()), context.env.caller), 200),
    )
    .openapi(routes.label, async (context) => {
      return context.json(await core.label(context.req.valid('json')), 200)
    })
    .openapi(routes.availability, (context) => context.json(core.availability(), 200))
    .openapi(routes.setAvailability, async (context) =>
      context.json(await core.setAvailability(context.req.valid('json').setting), 200),
    )
    .openapi(routes.drain, async (context) => {
      return context.json(await core.drain(context.req.valid('json')), 200)
    })
    .openapi(routes.undrain, async (context) => {
      return context.json(await core.undrain(), 200)
    })
    .openapi(routes.policy, (context) => context.json(core.policy(), 200))
    .openapi(routes.setPolicy, async (context) => {
      const { text, ...options } = context.req.valid('json')
      return context.json(await core.setPolicy(text, options), 200)
    })
    .openapi(routes.doctor, async (context) => {
      return context.json(await core.doctor(), 200)
    })
    .openapi(routes.netCheck, async (context) => {
      return context.json(await core.netCheck(), 200)
    })
    .openapi(routes.block, (context) => {
      const { peers } = context.req.valid('json')
      core.block(peers)
      return context.json({ peers }, 200)
    })
    .openapi(routes.netLinks, async (context) =>
      context.json({ links: await core.netLinks(context.req.valid('query').node) }, 200),
    )
    .openapi(routes.netProbe, async (context) =>
      context.json(await core.netProbe(context.req.valid('json').node, context.req.raw.signal), 200),
    )
    .openapi(routes.netConnect, async (context) =>
      context.json(await core.netConnect(context.req.valid('json').address), 200),
    )
    .openapi(routes.shutdown, async (context) => {
      const report = await core.shutdown({ handsOver: context.req.query('handOver') === 'true' })
      return context.json({ stopping: true as const, ...report }, 200)
    })
    .openapi(routes.leave, (context) => {
      core.leave()
      return context.json({ leaving: true as const }, 200)
    })
}
