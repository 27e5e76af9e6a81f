import { z } from '@hono/zod-openapi'
import {
  OUTPUT_STREAMS,
  EVENT_DATA_CHARS_MAX,
  FINAL_STATES,
  isEventName,
  JOB_STATES,
  NODE_LOSS_CHOICES,
  NODES_MAX,
  RETRY_CAUSES,
  REPORTED_ALLOCATIONS_MAX,
  VERDICT_KINDS,
} from '../../protocol/index.ts'
import { FORMAT_NAMES, GROUPINGS } from '../../accounting/index.ts'
import { isState, readLabelFilter } from './job-filter.ts'
import { STATEMENT_HEADER, STATEMENT_HEADER_CHARS_MAX } from './statement-header.ts'

/**
 * Request and response schemas of the job routes. Times are Unix milliseconds on the controller's clock.
 *
 * In field names, `home` is the submit node, `keepers` are checkpoint replicas, `promises` are allocations, `room` is
 * free capacity, `lacks` describes a missing feature, and `isWhole` means that a result is complete.
 */

const peer = z.string().max(64)
/** A job id, followed by an index for an array element. */
const jobId = z.string().max(34)

const amount = z.int().optional()

const unitUsageSchema = z
  .object({
    wallMs: amount,
    userMs: amount,
    systemMs: amount,
    memoryBytes: amount.openapi({ description: 'Peak memory use.' }),
    readBytes: amount.openapi({ description: 'Bytes read from disk.' }),
    writtenBytes: amount,
    processesCount: amount,
  })
  .openapi('UnitUsage', { description: 'Values that could not be measured are omitted.' })

const exitSchema = z
  .discriminatedUnion('kind', [
    z.object({
      kind: z.literal('exited'),
      code: z.int(),
      publishedTo: z.string().optional().openapi({ description: 'The volume directory that received the outputs.' }),
    }),
    z.object({ kind: z.literal('signalled'), signal: z.string() }),
    z.object({ kind: z.literal('timeout') }),
    z.object({ kind: z.literal('oom') }),
    z.object({ kind: z.literal('over-quota'), quotaBytes: z.number() }),
    z.object({ kind: z.literal('unstartable'), reason: z.string() }),
    z.object({ kind: z.literal('vanished'), reason: z.string() }),
    z.object({ kind: z.literal('unleased') }),
    z.object({ kind: z.literal('unpublished'), reason: z.string() }),
  ])
  .openapi('UnitExit')

const unitSchema = z
  .object({
    index: z.int(),
    state: z.enum(['waiting', 'starting', 'running', 'exited', 'lost']),
    reason: z.string(),
    node: peer.optional(),
    attempt: z.int().optional(),
    unitId: z.string().max(64).optional(),
    leaseMs: z.number().optional(),
    exit: exitSchema.optional(),
    usage: unitUsageSchema.optional(),
    startedAtMs: z.number().optional(),
    endedAtMs: z.number().optional(),
    isGivenBack: z
      .literal(true)
      .optional()
      .openapi({ description: 'The unit was removed from the job, or never joined it.' }),
  })
  .openapi('Unit')

const reservedSchema = z
  .object({ fromMs: z.number(), untilMs: z.number() })
  .openapi('Reserved', { description: 'The period of a reservation.' })

const arrangementSchema = z.object({
  spread: z.string().optional(),
  pack: z.string().optional(),
  placesMin: z.int().optional(),
  placesMax: z.int().optional(),
})

const descriptionSchema = z
  .object({
    name: z.string(),
    run: z.union([z.string(), z.array(z.string())]),
    where: z.string(),
    rank: z.string().optional(),
    nodes: z.int(),
    arrangement: arrangementSchema.optional(),
    cores: z.int(),
    memoryBytes: z.number().optional(),
    env: z.record(z.string(), z.string()),
    labels: z.record(z.string(), z.string()).optional(),
    limits: z.object({
      timeMs: z.number().optional(),
      memoryBytes: z.number().optional(),
      processesCount: z.int().optional(),
      diskBytes: z.number().optional(),
    }),
    isolate: z.object({ network: z.boolean() }).optional(),
    container: z.string().optional(),
    stage: z.object({
      in: z.array(z.string()),
      from: z.array(z.object({ name: z.string(), url: z.string(), sha256: z.string().optional() })).optional(),
      out: z.array(z.string()),
      to: z.string().optional(),
    }),
    workdir: z.string().optional(),
    after: z.array(z.object({ job: jobId, on: z.enum(['done', 'failed', 'any']) })).optional(),
    array: z.object({ indexes: z.string(), atOnce: z.int().optional() }).optional(),
    retries: z.object({ nodeLoss: z.int(), exit: z.int(), codes: z.array(z.int()).readonly().optional() }).optional(),
    onNodeLoss: z.enum(NODE_LOSS_CHOICES).optional(),
    queueTimeoutMs: z.number().optional(),
    priority: z.number().optional(),
    sampleMs: z.number().optional(),
    alerts: z.record(z.string(), z.string()).optional(),
    notify: z.object({ mail: z.string().optional(), web: z.string().optional(), on: z.array(z.string()) }).optional(),
    attached: z.object({ pid: z.int(), begun: z.string() }).optional(),
    reserve: reservedSchema.extend(arrangementSchema.shape).optional(),
    reservation: jobId.optional(),
    checkpoint: z
      .object({
        everyMs: z.number().optional(),
        signal: z.string().optional(),
        tool: z.string().optional(),
        withinMs: z.number().optional(),
        from: z.object({ job: jobId, checkpoint: z.int() }).optional(),
      })
      .optional(),
  })
  .openapi('JobDescription')

const checkpointNumber = z.coerce.number().int().min(1)

/** Describes a unit's sandbox archive that a checkpoint replica should fetch. */
export const savedSandboxSchema = z.object({
  unitId: z.string().max(64),
  checkpoint: z.int().min(1),
  place: z.int().min(0),
  bytes: z.int().min(0),
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
})

export const checkpointParameter = {
  checkpoint: checkpointNumber.openapi({
    param: { name: 'checkpoint', in: 'path', required: true },
    type: 'integer',
    description: 'The checkpoint number.',
  }),
}

/** Headers of a range request (RFC 9110, section 14). */
export const partHeadersSchema = z.object({
  range: z.string().max(100).optional().openapi({ description: 'The remaining range, such as `bytes=500-`.' }),
  'if-range': z.string().max(200).optional().openapi({ description: 'The `etag` of the partial download.' }),
})

const checkpointsSchema = z
  .object({
    lastNumber: z.int(),
    lastAtMs: z.number(),
    making: z
      .object({ reason: z.string(), sequel: z.enum(['anew', 'elsewhere']).optional(), to: peer.optional() })
      .optional()
      .openapi({ description: 'The checkpoint in progress, if any.' }),
    kept: z
      .array(
        z.object({
          number: z.int(),
          atMs: z.number(),
          attempt: z.int(),
          unitsCount: z.int(),
          bytes: z.number(),
          keepers: z.array(peer),
        }),
      )
      .openapi({ description: 'The most recent checkpoints, oldest first.' }),
    chosen: z.int().optional().openapi({ description: 'The checkpoint that the owner chose to restart from.' }),
    move: z
      .object({ from: z.array(peer), to: peer.optional() })
      .optional()
      .openapi({
        description: 'During a migration: the previous nodes and the preferred target.',
      }),
  })
  .openapi('Checkpoints')

/** Maximum length of one base64 input message to an exec session. */
const INPUT_CHARS_MAX = 1_048_576
const terminalSide = z.int().min(1).max(10_000)

export const execInputSchema = z.object({
  input: z.base64().max(INPUT_CHARS_MAX).optional(),
  isOver: z.boolean().optional().openapi({ description: 'Marks the end of the input.' }),
  terminal: z.object({ rows: terminalSide, columns: terminalSide }).optional(),
})

/** Size limit for a job in a response. Allows 1,000 units, each with a reason. */
export const JOB_BYTES_MAX = 4_194_304

const copies = z.int().openapi({ description: 'The number of replicas of the job log.' })

export const submittedSchema = z
  .object({
    id: jobId,
    copies,
    copiesWanted: z.int(),
    lacks: z
      .string()
      .optional()
      .openapi({ description: 'A warning about a requested feature that this node does not provide.' }),
  })
  .openapi('Submitted')

export const jobSchema = z
  .object({
    id: jobId,
    copies: copies.optional(),
    name: z.string().default(''),
    labels: z.record(z.string(), z.string()).default({}),
    owner: z.string().max(64),
    controller: peer,
    description: descriptionSchema.optional().openapi({ description: 'Visible only to the owner, like `inputs`.' }),
    inputs: z.array(z.object({ name: z.string(), bytes: z.number(), sha256: z.string() })).optional(),
    state: z.enum(JOB_STATES),
    reason: z.string(),
    units: z
      .array(unitSchema)
      .max(NODES_MAX)
      .openapi({ description: 'Empty for an array, whose units belong to its elements.' }),
    array: z
      .object({
        count: z.int(),
        groups: z.array(z.object({ state: z.enum(JOB_STATES), count: z.int(), indexes: z.string() })),
      })
      .optional()
      .openapi({ description: 'For an array: its elements grouped by state, with indexes such as `1-80,95`.' }),
    reserved: reservedSchema.optional().openapi({ description: 'Present only for reservations.' }),
    attempt: z.int(),
    placement: z.enum(['none', 'matched', 'placed']),
    awaited: z
      .record(jobId, z.enum(FINAL_STATES))
      .optional()
      .openapi({ description: 'The final states of the dependencies that are known to have ended.' }),
    held: z.object({ by: z.string(), reason: z.string() }).optional(),
    sampledCount: z.int().optional(),
    suspension: z.object({ isOn: z.boolean(), by: z.string() }).optional(),
    growth: z
      .object({ count: z.int(), sinceMs: z.number(), reason: z.string() })
      .optional()
      .openapi({ description: 'The units that a resize has yet to add, and why they are pending.' }),
    checkpoints: checkpointsSchema.optional().openapi({ description: 'Omitted if no checkpoint was ever started.' }),
    retrying: z.object({ cause: z.enum(RETRY_CAUSES), reason: z.string() }).optional(),
    retried: z.object({ nodeLoss: z.int(), exit: z.int() }).optional(),
    waitingSinceMs: z.number().optional(),
    cancelling: z.object({ by: z.string(), reason: z.string() }).optional(),
    submittedAtMs: z.number(),
    startedAtMs: z.number().optional(),
    endedAtMs: z.number().optional(),
    exitCode: z.int().optional(),
    lastNumber: z.int(),
  })
  .openapi('Job')

const jobSummarySchema = z
  .object({
    id: jobId,
    name: z.string(),
    labels: z.record(z.string(), z.string()).default({}),
    owner: z.string(),
    state: z.enum(JOB_STATES),
    reason: z.string(),
    controller: peer,
    unitsCount: z.int().openapi({ description: 'For an array: the total over all elements.' }),
    reserved: reservedSchema.optional(),
    submittedAtMs: z.number(),
    startedAtMs: z.number().optional(),
    endedAtMs: z.number().optional(),
    exitCode: z.int().optional(),
  })
  .openapi('JobSummary')

const unreachedNode = z.object({
  node: peer,
  name: z.string().optional(),
  code: z
    .string()
    .optional()
    .openapi({ description: 'The error code. Absent if the node was skipped or has shut down.' }),
  reason: z.string(),
})

const isDegraded = z.boolean().optional().openapi({
  description: 'True if at least half of the nodes are unreachable or, in a job list, if a job log has no leader.',
})

export const jobListSchema = z
  .object({
    jobs: z.array(jobSummarySchema),
    isDegraded,
    unreached: z.array(unreachedNode).openapi({
      description: 'Unreachable nodes that may control more matching jobs.',
    }),
    isWhole: z.boolean().openapi({ description: 'False if the list has only the newest of the matching jobs.' }),
    logs: z
      .array(z.object({ home: peer, replicas: z.array(peer), hasLeader: z.boolean(), isControlled: z.boolean() }))
      .optional()
      .openapi({ description: 'Between nodes only: the job logs that the answering node replicates.' }),
    kept: z.array(jobId).optional().openapi({
      description: 'Between nodes only: some ids that match `prefix` and whose logs the answering node stores.',
    }),
  })
  .openapi('JobList')

/** Query of the job list. Lists stay comma-separated strings, so they can be forwarded to other nodes unchanged. */
export const jobListQuerySchema = z.object({
  prefix: z.string().max(64).optional().openapi({ description: 'Filter by id prefix.' }),
  user: z
    .string()
    .max(64)
    .optional()
    .openapi({ description: 'Filter by the key id of a user. Other nodes are queried too.' }),
  state: z
    .string()
    .max(200)
    .refine((text) => text.split(',').every(isState), `expected a comma-separated list of ${JOB_STATES.join(', ')}`)
    .optional()
    .openapi({ description: 'Filter by a comma-separated list of states.', examples: ['queued,running'] }),
  label: z
    .string()
    .max(4_096)
    .refine((text) => readLabelFilter(text) !== undefined, 'expected comma-separated name=value pairs')
    .optional()
    .openapi({
      description: 'Filter by comma-separated labels, all of which must match. Percent-encode the values.',
      examples: ['team=render'],
    }),
  sinceMs: z.coerce
    .number()
    .int()
    .min(0)
    .optional()
    .openapi({ description: 'List only jobs submitted at or after this Unix time in milliseconds.' }),
  reserved: z
    .stringbool()
    .optional()
    .openapi({ description: 'List only reservations (true) or only ordinary jobs (false). Default: both.' }),
  all: z
    .stringbool()
    .default(false)
    .openapi({ description: `Include jobs that are ${FINAL_STATES.join(', ')}.` }),
})

/** Size limit for a file list. Allows the maximum number of files with names of maximum length. */
export const FILES_BYTES_MAX = 8 * 1024 ** 2

export const filesSchema = z
  .object({
    files: z.array(z.object({ name: z.string(), bytes: z.number() })),
    isWhole: z.boolean().openapi({ description: 'False if the list is truncated.' }),
    skipped: z
      .array(z.object({ name: z.string(), reason: z.string(), isError: z.boolean() }))
      .optional()
      .openapi({
        description:
          'Up to 100 matching entries that cannot be fetched. `isError` is false for directories, special files and links out of the sandbox.',
      }),
  })
  .openapi('OutputFiles')

const count = z.int().min(0)

export const whySchema = z
  .object({
    job: z
      .object({ id: jobId, state: z.enum(JOB_STATES), reason: z.string() })
      .optional()
      .openapi({ description: 'Omitted for a description that was not submitted.' }),
    headline: z
      .string()
      .openapi({ description: 'A one-sentence explanation, with a suggested change if there is one.' }),
    wantedCount: count,
    matchingCount: count.openapi({
      description: 'The number of nodes that meet the requirements, whether busy or free.',
    }),
    groups: z
      .array(z.object({ kind: z.enum(VERDICT_KINDS), text: z.string(), count, nodes: z.array(peer) }))
      .openapi({ description: 'Nodes grouped by reason, largest group first. Each node appears once.' }),
    conditions: z.array(z.object({ condition: z.string(), failedCount: count, failedAloneCount: count })).openapi({
      description: 'For each condition: how many nodes fail it, and how many fail no other condition.',
    }),
    relaxation: z
      .object({ condition: z.string(), matchCount: count })
      .optional()
      .openapi({ description: 'A condition whose removal would let enough nodes match.' }),
    nodes: z.array(
      z.object({
        id: peer,
        name: z.string(),
        kind: z.enum(VERDICT_KINDS),
        reason: z.string(),
        failed: z.array(z.string()),
        roomAtMs: z.number().optional(),
      }),
    ),
    isWhole: z.boolean().openapi({ description: 'False if only a sample of the grid was checked.' }),
  })
  .openapi('Why')

export const whyBodySchema = z.object({
  description: z.record(z.string(), z.unknown()).openapi({ description: 'A job description in the job file format.' }),
})

export const forgivenSchema = z.object({ wasAvoided: z.boolean() })

export const avoidedSchema = z
  .object({
    nodes: z.array(
      z.object({
        id: peer,
        name: z.string(),
        jobs: z.array(jobId).openapi({ description: 'The latest jobs that failed in a row on the node.' }),
        leftMs: z.number().openapi({ description: 'The time until the node leaves the blocklist.' }),
      }),
    ),
  })
  .openapi('AvoidedNodes')

export const processParamsSchema = z.object({
  pid: z.coerce
    .number()
    .int()
    .min(1)
    .openapi({ param: { name: 'pid', in: 'path', required: true }, type: 'integer', description: 'The process id.' }),
})

export const attachableSchema = z
  .object({
    pid: z.int(),
    begun: z
      .string()
      .openapi({ description: 'The start time reported by the operating system, which guards against pid reuse.' }),
    name: z.string().openapi({ description: 'The program name.' }),
  })
  .openapi('AttachableProcess')

const capacitySchema = z.object({ cores: count, memoryBytes: count })

export const capacityReportSchema = z
  .object({
    capacity: capacitySchema,
    free: capacitySchema,
    promises: z.array(capacitySchema.extend({ untilMs: z.number().optional() })).max(REPORTED_ALLOCATIONS_MAX),
    reserved: z
      .array(capacitySchema.extend({ fromMs: z.number(), untilMs: z.number(), owner: peer }))
      .optional()
      .openapi({ description: 'Current and future reservations, with their owners.' }),
    next: z
      .object({ startInMs: z.number(), spare: capacitySchema })
      .optional()
      .openapi({ description: 'When the first queued unit will start, and the resources that it leaves free.' }),
  })
  .openapi('Room')

/** What a starting unit is waiting for. `wait` is absent if it has started or waits for nothing external. */
export const waitSchema = z
  .object({
    wait: z
      .union([
        z.object({ system: z.string(), reason: z.string().optional(), startsAtMs: z.number().optional() }),
        z.object({ file: z.string(), bytes: z.number(), fetchedCount: z.number() }),
      ])
      .optional(),
  })
  .openapi('UnitWait')
const wallMs = z.coerce.number().int().min(0).max(Number.MAX_SAFE_INTEGER)

/** Filters for usage records. The period applies to the time at which a unit ended. */
const usageQuerySchema = z.object({
  user: peer.optional().openapi({ description: "A user's key id." }),
  job: jobId.optional().openapi({ description: 'A job id or id prefix.' }),
  node: peer.optional().openapi({ description: 'The id of the node that ran the units.' }),
  home: peer.optional().openapi({ description: 'The id of the node at which the jobs were submitted.' }),
  fromMs: wallMs.default(0).openapi({ description: 'The start of the period (inclusive), in Unix milliseconds.' }),
  untilMs: wallMs
    .default(Number.MAX_SAFE_INTEGER)
    .openapi({ description: 'The end of the period (exclusive), in Unix milliseconds.' }),
})

export const usageTotalsQuerySchema = usageQuerySchema.extend({ by: z.enum(GROUPINGS).default('user') })
export const usageRecordsQuerySchema = usageQuerySchema.extend({
  format: z.enum(FORMAT_NAMES).default('json').openapi({ description: 'JSON lines, CSV, or OGF Usage Record 2.0.' }),
})

export const usageSumsSchema = z
  .object({
    totals: z.array(
      z.object({
        key: z.string().openapi({ description: 'The id of a user, job or node, a day as `2026-11-22`, or a month.' }),
        name: z.string().optional(),
        jobsCount: count,
        unitsCount: count,
        failedCount: count.openapi({ description: 'Units that did not exit with 0.' }),
        cpuMs: z.number().openapi({ description: 'CPU time.' }),
        coreMs: z.number().openapi({ description: 'Allocated cores multiplied by the time they were allocated.' }),
        memoryBytes: z.number().openapi({ description: 'The highest peak memory use of any unit.' }),
        readBytes: z.number(),
        writtenBytes: z.number(),
      }),
    ),
    isDegraded,
    unreached: z.array(unreachedNode).openapi({
      description: 'Unreachable nodes that may have more records.',
    }),
  })
  .openapi('UsageSums')

/** Custom metrics that a job's program reports, by name. */
export const metricsSchema = z.record(z.string().max(64), z.union([z.number(), z.string().max(256), z.boolean()]))

export const topSchema = z
  .object({
    nodes: z.array(
      z.object({
        id: peer,
        name: z.string(),
        cores: z.number(),
        busyCores: z.number().openapi({ description: 'Busy CPUs, including load from outside roost.' }),
        load: z.number(),
        memoryBytes: z.number(),
        freeMemoryBytes: z.number(),
        units: z.array(
          z.object({
            unitId: z.string().max(64),
            jobId,
            index: z.int(),
            name: z.string(),
            owner: peer,
            cores: z.int(),
            startedAtMs: z.number().optional(),
            reading: z
              .object({ cores: z.number(), memoryBytes: z.number(), processesCount: z.int() })
              .optional()
              .openapi({ description: 'Current use. Omitted if it cannot be measured.' }),
            usage: unitUsageSchema.optional().openapi({ description: 'Total use so far.' }),
            metrics: metricsSchema.optional().openapi({ description: "Metrics reported by the unit's programs." }),
          }),
        ),
      }),
    ),
    isDegraded,
    unreached: z.array(unreachedNode),
  })
  .openapi('Top')

export const topStreamQuerySchema = z.object({
  everyMs: z.coerce.number().int().min(1_000).max(3_600_000).default(2_000),
})

const offset = z.coerce.number().int().min(0)

export const attemptQuerySchema = z.object({
  attempt: z.coerce
    .number()
    .int()
    .min(1)
    .optional()
    .openapi({ description: 'The attempt number. Default: the latest.' }),
})

export const outputQuerySchema = attemptQuerySchema.extend({
  stream: z.enum(OUTPUT_STREAMS).default('stdout'),
  from: offset.default(0).openapi({ description: 'The byte offset to start at.' }),
  follow: z.stringbool().default(false).openapi({ description: 'Keep streaming until the unit ends.' }),
})

export const eventsQuerySchema = z.object({
  from: z.coerce.number().int().min(1).default(1).openapi({ description: 'The event number to start at.' }),
  follow: z.stringbool().default(false).openapi({ description: 'Keep streaming until the job ends.' }),
})

/** A custom event sent by a job's program. */
export const sentEventSchema = z.object({
  name: z
    .string()
    .refine(isEventName, 'expected up to 63 letters, digits, `.`, `_`, `/` and `-`, starting with a letter or digit'),
  data: z.string().max(EVENT_DATA_CHARS_MAX).default('').openapi({ description: 'Text to send with the event.' }),
})

const unitIndex = z
  .int()
  .min(0)
  .max(NODES_MAX - 1)

/** A resize request from a job's program: a new unit count, a relative change, or specific units to release. */
export const sizeSchema = z
  .union([
    z.strictObject({ count: z.int().min(0).max(NODES_MAX) }),
    z.strictObject({ change: z.int().min(-NODES_MAX).max(NODES_MAX) }),
    z.strictObject({ units: z.array(unitIndex).max(NODES_MAX) }),
  ])
  .openapi({
    description: 'The new number of units, a positive or negative change, or the indexes of the units to remove.',
  })

export const sentQuerySchema = z.object({
  from: z.coerce.number().int().min(1).default(1).openapi({ description: 'The event number to start at.' }),
  name: z.string().max(4_096).optional().openapi({ description: 'Filter by a comma-separated list of event names.' }),
  count: z.coerce
    .number()
    .int()
    .min(1)
    .default(Number.MAX_SAFE_INTEGER)
    .openapi({ description: 'Stop after this many events.' }),
})

/** The header with the signed request that is needed to read a job's private data. */
export const readingHeadersSchema = z.object({
  [STATEMENT_HEADER]: z.string().max(STATEMENT_HEADER_CHARS_MAX).optional().openapi({
    description:
      'A SignedStatement `job.read` with the body `{ jobId, via }`, as base64-encoded CBOR. `via` is the node that receives the request.',
  }),
})

export const jobParamsSchema = z.object({
  id: z.string().min(1).max(34).openapi({
    description: 'A job id or unique prefix. Append `_7` for element 7 of an array.',
  }),
})

export const unitParamsSchema = jobParamsSchema.extend({
  index: z.coerce
    .number()
    .int()
    .min(0)
    .max(NODES_MAX - 1)
    // A coerced number accepts null and would be documented as optional, but path parameters are always required.
    .openapi({ param: { name: 'index', in: 'path', required: true }, type: 'integer' }),
})

export const errorSchema = z
  .object({
    error: z.object({ code: z.string(), message: z.string(), hint: z.string(), certain: z.boolean() }).loose(),
  })
  .openapi('Error')

export type SavedSandbox = z.infer<typeof savedSandboxSchema>
export type Submitted = z.infer<typeof submittedSchema>
export type Job = z.infer<typeof jobSchema>
export type JobSummary = z.infer<typeof jobSummarySchema>
export type JobList = z.infer<typeof jobListSchema>
export type JobListQuery = z.infer<typeof jobListQuerySchema>
export type OutputFiles = z.infer<typeof filesSchema>
export type AvoidedNodes = z.infer<typeof avoidedSchema>
export type Attachable = z.infer<typeof attachableSchema>
export type NodeCapacity = z.infer<typeof capacityReportSchema>
export type Why = z.infer<typeof whySchema>
export type AttemptQuery = z.infer<typeof attemptQuerySchema>
export type OutputQuery = z.infer<typeof outputQuerySchema>
export type SentEvent = z.infer<typeof sentEventSchema>
export type SentQuery = z.infer<typeof sentQuerySchema>
export type EventsQuery = z.infer<typeof eventsQuerySchema>
export type UsageQuery = z.infer<typeof usageQuerySchema>
export type UsageTotalsQuery = z.infer<typeof usageTotalsQuerySchema>
export type UsageSums = z.infer<typeof usageSumsSchema>
export type Top = z.infer<typeof topSchema>
export type TopNode = Top['nodes'][number]
