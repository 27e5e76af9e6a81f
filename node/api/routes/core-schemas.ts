import { z } from '@hono/zod-openapi'
import { errorSchema } from '../../../lib/http/routes/index.ts'
import { AVAILABILITY_SETTINGS, POLICY_CHARS_MAX } from '../../../overlay/index.ts'

/**
 * Request and response schemas of the core routes. Attribute names and units follow `KNOWN_ATTRIBUTES`, and times end
 * in `Ms`.
 */

const attributeValueSchema = z.union([z.number(), z.string(), z.boolean(), z.array(z.string())])
export const attributesSchema = z.record(z.string(), attributeValueSchema).openapi('Attributes')

const reachStateSchema = z.enum(['reachable', 'relayed', 'cut-off', 'unknown', 'client']).openapi({
  description:
    '`reachable`: peers can dial this node. `relayed`: they connect through a relay. `cut-off`: they cannot connect. `unknown`: no peer has tested it yet. `client`: a connected client, which only dials out.',
})

const maintenanceWindowSchema = z
  .object({
    fromMs: z.number(),
    untilMs: z.number().optional().openapi({ description: 'If absent, the window lasts until it is ended.' }),
    reason: z.string(),
    movesOut: z
      .boolean()
      .optional()
      .openapi({ description: 'Whether jobs that support checkpoints migrate to other nodes.' }),
  })
  .openapi('MaintenanceWindow')

export const maintenanceSchema = z.object({ windows: z.array(maintenanceWindowSchema) }).openapi('Maintenance')

export const policyRequestSchema = z
  .object({
    text: z.string().max(POLICY_CHARS_MAX).openapi({ description: 'Cedar rules. An empty string removes the policy.' }),
    ifEdition: z
      .int()
      .min(0)
      .optional()
      .openapi({ description: "Fail with `CONFLICT` unless this is the `edition` of this node's copy." }),
    force: z.boolean().optional().openapi({ description: 'Set rules that appear to be mistakes.' }),
  })
  .openapi('PolicyRequest')

export const policySchema = z
  .object({
    edition: z
      .int()
      .openapi({ description: 'The policy version, which increases with each change. 0 if no policy was ever set.' }),
    text: z.string(),
    schema: z.string().openapi({ description: 'The Cedar schema of the entities and actions that rules can use.' }),
    warnings: z.array(z.string()).optional().openapi({ description: 'Likely mistakes in a policy that was just set.' }),
  })
  .openapi('Policy')

/**
 * The upper limit for a time or duration in a request. It ensures that a start time plus a duration is still a valid
 * date.
 */
export const TIME_MS_MAX = 4e15

export const maintenanceRequestSchema = z
  .object({
    atMs: z.int().min(0).max(TIME_MS_MAX).optional().openapi({ description: 'The start as Unix time. Default: now.' }),
    forMs: z
      .int()
      .min(1)
      .max(TIME_MS_MAX)
      .optional()
      .openapi({ description: 'The duration. Default: until it is ended.' }),
    reason: z
      .string()
      .regex(/^[^\n\r]{1,200}$/, 'expected one line of at most 200 characters')
      .default('maintenance'),
    movesOut: z
      .boolean()
      .optional()
      .openapi({ description: 'Whether jobs that support checkpoints migrate to other nodes.' }),
  })
  .openapi('MaintenanceRequest')

export const pauseSchema = z
  .object({
    reason: z.string(),
    moveAtMs: z.number().optional().openapi({ description: 'When suspended jobs are moved to other nodes.' }),
    isFlexible: z.boolean().optional().openapi({ description: 'Whether jobs that are better off waiting may stay.' }),
    untilMs: z.number().optional().openapi({ description: 'When the pause ends, if that is known.' }),
    exempts: z.string().optional().openapi({ description: 'The member whose jobs still run.' }),
  })
  .openapi('Pause', { description: "Why the machine's offer allows no jobs at present." })

const availabilitySchema = z.object({
  kind: z.enum(['always', 'sometimes', 'unknown']),
  share: z.number().openapi({ description: 'The approximate share of time for which the machine is up, from 0 to 1.' }),
  isStated: z.boolean().openapi({ description: 'Whether its owner chose `kind`.' }),
  isGuessed: z
    .boolean()
    .optional()
    .openapi({ description: 'True if `kind` is a guess that uptime has yet to confirm.' }),
})
export const availabilityRequestSchema = z.object({ setting: z.enum(AVAILABILITY_SETTINGS) })
export const availabilityReportSchema = availabilitySchema.extend({
  ...availabilityRequestSchema.shape,
  reason: z.string().openapi({ description: 'Where `kind` comes from, such as `guessed: it has a battery`.' }),
  hint: z.string().openapi({ description: 'How to change `kind`.' }),
})

export const statusSchema = z
  .object({
    id: z.string(),
    name: z.string(),
    version: z.string(),
    commit: z.string().optional().openapi({ description: 'The commit that the daemon was built from, if known.' }),
    pid: z.number(),
    startedAtMs: z.number(),
    wallMs: z.number().openapi({ description: "Unix time by this machine's clock, in milliseconds." }),
    dataDir: z.string(),
    addresses: z.array(z.string()),
    reach: reachStateSchema,
    unreachedPeers: z
      .array(z.string())
      .optional()
      .openapi({ description: 'Names of up to 16 other nodes, present if this node reaches none at all.' }),
    isClient: z.boolean().optional().openapi({ description: 'True if this machine joined with `--client`.' }),
    gateway: z.string().optional().openapi({ description: "The name of a connected client's gateway." }),
    api: z.string().openapi({ description: 'The loopback URL. Its bearer token is in the data directory.' }),
    grid: z.object({
      name: z.string(),
      fingerprint: z.string(),
      isAuthority: z.boolean(),
      certificateNotAfterMs: z.number(),
      isRevoked: z
        .boolean()
        .optional()
        .openapi({ description: 'True if this node was revoked or the grid dissolved.' }),
    }),
    nodes: z.object({ alive: z.number(), suspect: z.number(), dead: z.number(), left: z.number() }),
    hasSeveralCells: z
      .boolean()
      .optional()
      .openapi({ description: 'True if `nodes` and `away` cover only one of several cells. `/nodes` lists all.' }),
    away: z
      .array(
        z.object({
          id: z.string(),
          name: z.string(),
          state: z.string(),
          lastSeenAtMs: z.number(),
          protocol: z.int().optional(),
        }),
      )
      .optional()
      .openapi({ description: 'The nodes that are expected back. `nodes` counts them as dead or left.' }),
    outages: z
      .array(z.object({ group: z.string(), down: z.array(z.string()), neededCount: z.int() }))
      .optional()
      .openapi({
        description:
          "This node's groups that have no quorum. `neededCount` of the voters that are `down` would restore it.",
      }),
    warnings: z.array(z.string()).optional().openapi({ description: 'What the plugins want their users to know.' }),
    pause: pauseSchema.optional(),
    maintenance: z
      .array(maintenanceWindowSchema)
      .openapi({ description: 'The periods in which the node accepts no work.' }),
    plugins: z.array(
      z.object({
        name: z.string(),
        version: z.string(),
        state: z.enum(['running', 'failed', 'stopped']),
        error: z.string().optional(),
        hint: z.string().optional().openapi({ description: 'What to do about `error`.' }),
        warnings: z.array(z.string()).optional(),
      }),
    ),
  })
  .openapi('Status')

export const nodeSchema = z
  .object({
    id: z.string(),
    name: z.string(),
    state: z.enum(['alive', 'suspect', 'dead', 'left']),
    sinceMs: z.number().openapi({ description: 'Milliseconds since the node was first seen in this state.' }),
    availability: availabilitySchema.optional(),
    isRevoked: z.boolean().optional().openapi({ description: 'True if the node was revoked.' }),
    isAway: z.boolean().optional().openapi({ description: 'True if the node is down and expected back.' }),
    protocol: z.int().optional().openapi({
      description: 'The protocol version of a node that is up, but has another one. It counts as `left` and away.',
    }),
    lastSeenAtMs: z.number().optional().openapi({ description: 'When a node that is down was last up, as Unix time.' }),
    sequence: z.number(),
    addresses: z.array(z.string()),
    attributes: attributesSchema,
  })
  .openapi('Node')

export const findRequestSchema = z
  .object({
    where: z.string().max(16_384),
    rank: z.string().max(16_384).optional(),
    count: z.int().min(1).max(100_000).default(20),
    timeoutMs: z.int().min(1).max(600_000).default(5_000),
    isPatient: z
      .boolean()
      .optional()
      .openapi({ description: 'Wait 2 s for each node, even if its measured round trip is much shorter.' }),
  })
  .openapi('FindRequest')

const foundNodeSchema = z
  .object({ id: z.string(), name: z.string(), rank: z.number(), attributes: attributesSchema })
  .openapi('FoundNode')

const explanationSchema = z
  .object({
    boxes: z.array(z.string()).openapi({
      description: 'The ranges of static attributes that the query allows. Every match lies in one of them.',
    }),
    grouping: z
      .array(z.string())
      .openapi({ description: 'The attributes that nodes are grouped by. Empty if they are grouped by id only.' }),
    cellCount: z.number(),
    contactCount: z.number().openapi({ description: 'Nodes that were asked for descriptors.' }),
    roundTripCount: z.number(),
    heldCount: z.number().openapi({ description: 'Descriptors examined that the searching node already had.' }),
    failedCount: z.number().openapi({ description: 'Regions of the grid for which no node responded.' }),
    estimatedCells: z.number().optional(),
    consideredCount: z.number().openapi({ description: 'Nodes examined, whether ruled out or candidates.' }),
    ruledOutCount: z.number(),
    askedCount: z.number(),
    confirmedCount: z.number(),
    unfitCount: z.number(),
    silentCount: z.number(),
    elapsedMs: z.number(),
    complete: z.boolean().openapi({ description: 'Whether every possible match was examined and queried.' }),
    reason: z.enum(['enough', 'nobody-left', 'deadline', 'cancelled']),
  })
  .openapi('Explanation')

const findEnd = {
  rejected: z.object({ static: z.number(), dynamic: z.number(), silent: z.number() }),
  unanswered: z
    .array(z.object({ id: z.string(), name: z.string() }))
    .optional()
    .openapi({ description: 'The nodes that were asked and did not answer. Absent if there are none.' }),
  explanation: explanationSchema,
}

export const findReplySchema = z.object({ nodes: z.array(foundNodeSchema), ...findEnd }).openapi('FindReply')

/** One line of a streamed search: a node, the final summary, or an error that ends the stream. */
export const findLineSchema = z
  .discriminatedUnion('type', [
    foundNodeSchema.extend({ type: z.literal('node') }),
    z.object({ type: z.literal('end'), ...findEnd }),
    errorSchema.extend({ type: z.literal('error') }),
  ])
  .openapi('FindLine')

export const inviteReplySchema = z.object({ ticket: z.string(), expiresAtMs: z.number() }).openapi('Invite')

export const labelsRequestSchema = z
  .object({
    set: attributesSchema.default({}),
    remove: z.array(z.string()).max(256).default([]),
    force: z.boolean().optional().openapi({ description: 'Let a label replace a measured attribute.' }),
  })
  .openapi('LabelsRequest')

const taskSchema = z.object({
  name: z.string(),
  about: z.string().optional().openapi({ description: 'What it works on, if several tasks have this name.' }),
  isRunning: z.boolean(),
  failuresCount: z.number().openapi({ description: 'The number of failed rounds since the last success.' }),
  keepsFailing: z.boolean(),
  lastSuccessAtMs: z.number().optional(),
  lastError: z.object({ atMs: z.number(), code: z.string(), message: z.string() }).optional(),
})

export const doctorReplySchema = z
  .object({
    checks: z.array(
      z.object({
        name: z.string(),
        state: z.enum(['ok', 'warning', 'failed']),
        detail: z.string(),
        hint: z.string().optional(),
      }),
    ),
    tasks: z.array(taskSchema).optional().openapi({ description: "The daemon's periodic tasks, for its owner only." }),
  })
  .openapi('Doctor')

const viaSchema = z
  .object({ id: z.string(), name: z.string() })
  .optional()
  .openapi({ description: 'The third node that carries the traffic, if there is no direct connection.' })

export const netCheckSchema = z
  .object({
    state: reachStateSchema,
    detail: z.string(),
    hint: z.string().optional(),
    addresses: z.array(z.string()).openapi({ description: 'The multiaddrs that this node advertises.' }),
    relays: z.array(z.object({ id: z.string(), name: z.string() })),
    relayedPeersCount: z.number().openapi({ description: 'The number of nodes that use this one as a relay.' }),
    witnesses: z.array(
      z.object({
        id: z.string(),
        name: z.string(),
        answer: z.enum(['reached', 'not-reached', 'silent']),
        host: z.string().optional().openapi({ description: "This node's IP address as seen by the peer." }),
      }),
    ),
    connections: z
      .array(
        z.object({
          id: z.string(),
          name: z.string(),
          path: z.enum(['tcp', 'websocket', 'proxy', 'punched', 'relayed']),
          via: viaSchema,
        }),
      )
      .optional(),
    checks: doctorReplySchema.shape.checks.optional(),
  })
  .openapi('NetCheck')

const linkRateSchema = z.object({
  bitsPerS: z.number(),
  isLowerBound: z.boolean().openapi({ description: 'Whether the traffic did not fill the link.' }),
  atMs: z.number().openapi({ description: 'The time of the newest sample.' }),
})

export const netLinkSchema = z
  .object({
    peer: z.string(),
    name: z.string(),
    state: nodeSchema.shape.state,
    isAway: nodeSchema.shape.isAway,
    via: viaSchema,
    roundTripMs: z.number().optional(),
    send: linkRateSchema.optional(),
    receive: linkRateSchema.optional(),
  })
  .openapi('NetLink', { description: 'The link to another node. Unknown figures are absent.' })

export const netConnectionSchema = z
  .object({ id: z.string(), name: z.string(), address: z.string() })
  .openapi('NetConnection')

export type AvailabilityReport = z.infer<typeof availabilityReportSchema>
export type NetLink = z.infer<typeof netLinkSchema>
export type NetConnection = z.infer<typeof netConnectionSchema>
export type NetCheck = z.infer<typeof netCheckSchema>
export type Status = z.infer<typeof statusSchema>
export type MaintenanceRequest = z.infer<typeof maintenanceRequestSchema>
export type MaintenanceWindows = z.infer<typeof maintenanceSchema>
export type PolicyOptions = Omit<z.infer<typeof policyRequestSchema>, 'text'>
export type PolicyReport = z.infer<typeof policySchema>
export type NodeReport = z.infer<typeof nodeSchema>
export type FindRequest = z.infer<typeof findRequestSchema>
export type FindReply = z.infer<typeof findReplySchema>
export type FoundNode = z.infer<typeof foundNodeSchema>
export type FindLine = z.infer<typeof findLineSchema>
export type Invite = z.infer<typeof inviteReplySchema>
export type LabelsRequest = z.infer<typeof labelsRequestSchema>
export type DoctorReply = z.infer<typeof doctorReplySchema>
