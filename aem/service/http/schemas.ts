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

/** What the routes take and give. Times are Unix milliseconds by the controller's clock. */

const peer = z.string().max(64)
/** An element of an array has its index behind the id. */
const jobId = z.string().max(34)

const amount = z.int().optional()

const unitUsageSchema = z
  .object({
    wallMs: amount,
    userMs: amount,
    systemMs: amount,
    memoryBytes: amount.openapi({ description: 'The most that it had at once.' }),
    readBytes: amount.openapi({ description: 'From disks.' }),
    writtenBytes: amount,
    processesCount: amount,
  })
  .openapi('UnitUsage', { description: 'What is not known is absent.' })

const exitSchema = z
  .discriminatedUnion('kind', [
    z.object({
      kind: z.literal('exited'),
      code: z.int(),
      publishedTo: z.string().optional().openapi({ description: 'The directory of a volume with its outputs.' }),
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
    isGivenBack: z.literal(true).optional().openapi({ description: 'The job has it no more, or never had it.' }),
  })
  .openapi('Unit')

const reservedSchema = z
  .object({ fromMs: z.number(), untilMs: z.number() })
  .openapi('Reserved', { description: 'When a reservation is on.' })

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

/** The sandbox of a unit that is to be kept. */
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
    description: 'Its number.',
  }),
}

/** The part of a file that is wanted (RFC 9110, section 14). */
export const partHeadersSchema = z.object({
  range: z.string().max(100).optional().openapi({ description: 'The rest of it, as `bytes=500-`.' }),
  'if-range': z.string().max(200).optional().openapi({ description: 'The `etag` of the part that is there already.' }),
})

const checkpointsSchema = z
  .object({
    lastNumber: z.int(),
    lastAtMs: z.number(),
    making: z
      .object({ reason: z.string(), sequel: z.enum(['anew', 'elsewhere']).optional(), to: peer.optional() })
      .optional()
      .openapi({ description: 'Absent where none is being made.' }),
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
      .openapi({ description: 'The last ones, the newest at the end.' }),
    chosen: z.int().optional().openapi({ description: 'The one that it begins with, where its owner chose one.' }),
    move: z
      .object({ from: z.array(peer), to: peer.optional() })
      .optional()
      .openapi({
        description: 'While it looks for other nodes: those that it has left, and the one that it would like.',
      }),
  })
  .openapi('Checkpoints')

/** What is said at once to a program beside a unit. */
const INPUT_CHARS_MAX = 1_048_576
const terminalSide = z.int().min(1).max(10_000)

export const execInputSchema = z.object({
  input: z.base64().max(INPUT_CHARS_MAX).optional(),
  isOver: z.boolean().optional().openapi({ description: 'There is no more.' }),
  terminal: z.object({ rows: terminalSide, columns: terminalSide }).optional(),
})

/** A job of a thousand units, each with a reason. */
export const JOB_BYTES_MAX = 4_194_304

const copies = z.int().openapi({ description: 'Nodes that keep the log of the job.' })

export const submittedSchema = z
  .object({
    id: jobId,
    copies,
    copiesWanted: z.int(),
    lacks: z.string().optional().openapi({ description: 'What the job asks for and this node does not do.' }),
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
    description: descriptionSchema.optional().openapi({ description: 'Only for its owner, as the inputs are.' }),
    inputs: z.array(z.object({ name: z.string(), bytes: z.number(), sha256: z.string() })).optional(),
    state: z.enum(JOB_STATES),
    reason: z.string(),
    units: z.array(unitSchema).max(NODES_MAX).openapi({ description: 'None of an array: its elements have them.' }),
    array: z
      .object({
        count: z.int(),
        groups: z.array(z.object({ state: z.enum(JOB_STATES), count: z.int(), indexes: z.string() })),
      })
      .optional()
      .openapi({ description: 'Of an array: its elements by state, their indexes as `1-80,95`.' }),
    reserved: reservedSchema.optional().openapi({ description: 'Absent of a job that runs something.' }),
    attempt: z.int(),
    placement: z.enum(['none', 'matched', 'placed']),
    awaited: z
      .record(jobId, z.enum(FINAL_STATES))
      .optional()
      .openapi({ description: 'How jobs ended that this one comes after, as far as is known.' }),
    held: z.object({ by: z.string(), reason: z.string() }).optional(),
    sampledCount: z.int().optional(),
    suspension: z.object({ isOn: z.boolean(), by: z.string() }).optional(),
    growth: z
      .object({ count: z.int(), sinceMs: z.number(), reason: z.string() })
      .optional()
      .openapi({ description: 'Units that it is to have beside those that it has, and why it has not.' }),
    checkpoints: checkpointsSchema.optional().openapi({ description: 'Absent where none was ever begun.' }),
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

export const jobSummarySchema = z
  .object({
    id: jobId,
    name: z.string(),
    labels: z.record(z.string(), z.string()).default({}),
    owner: z.string(),
    state: z.enum(JOB_STATES),
    reason: z.string(),
    controller: peer,
    unitsCount: z.int().openapi({ description: 'Of an array: of all elements together.' }),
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
      description: 'Nodes that may control more of these jobs and could not be asked.',
    }),
    isWhole: z
      .boolean()
      .openapi({ description: 'False where there are more jobs than are listed; these are the newest.' }),
    logs: z
      .array(z.object({ home: peer, replicas: z.array(peer), hasLeader: z.boolean(), isControlled: z.boolean() }))
      .optional()
      .openapi({ description: 'Between nodes only: the job logs that the answering node replicates.' }),
    kept: z.array(jobId).optional().openapi({
      description: 'Between nodes, with a prefix: some ids that begin so, of jobs whose logs lie at who answers.',
    }),
  })
  .openapi('JobList')

/** Lists are texts with commas, as they travel from node to node. */
export const jobListQuerySchema = z.object({
  prefix: z.string().max(64).optional().openapi({ description: 'Only jobs whose ids begin so.' }),
  user: z.string().max(64).optional().openapi({ description: "A user's key id; then other nodes are asked too." }),
  state: z
    .string()
    .max(200)
    .refine((text) => text.split(',').every(isState), `one or more of ${JOB_STATES.join(', ')}, with commas between`)
    .optional()
    .openapi({ description: 'States, with commas between.', examples: ['queued,running'] }),
  label: z
    .string()
    .max(4_096)
    .refine((text) => readLabelFilter(text) !== undefined, 'labels as name=value, with commas between')
    .optional()
    .openapi({
      description: 'Labels that a job must have, with commas between; the values percent-encoded.',
      examples: ['team=render'],
    }),
  sinceMs: z.coerce
    .number()
    .int()
    .min(0)
    .optional()
    .openapi({ description: 'Only jobs that were submitted then or later.' }),
  reserved: z
    .stringbool()
    .optional()
    .openapi({ description: 'Only reservations, or only what runs something; both where it is not given.' }),
  all: z
    .stringbool()
    .default(false)
    .openapi({ description: `Also jobs that are ${FINAL_STATES.join(', ')}.` }),
})

/** As many files as are listed, with the longest names. */
export const FILES_BYTES_MAX = 8 * 1024 ** 2

export const filesSchema = z
  .object({
    files: z.array(z.object({ name: z.string(), bytes: z.number() })),
    isWhole: z.boolean().openapi({ description: 'False where there are more files than are listed.' }),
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
      .openapi({ description: 'Absent of a description that was not submitted.' }),
    headline: z.string().openapi({ description: 'In one sentence, and what would change it.' }),
    wantedCount: count,
    matchingCount: count.openapi({ description: 'Nodes that are what the job asks for, with room or without.' }),
    groups: z
      .array(z.object({ kind: z.enum(VERDICT_KINDS), text: z.string(), count, nodes: z.array(peer) }))
      .openapi({ description: 'Nodes by reason, the most frequent first; each node once.' }),
    conditions: z.array(z.object({ condition: z.string(), failedCount: count, failedAloneCount: count })).openapi({
      description: 'What the job asks of a node, how many do not fulfil it, and how many of these all else.',
    }),
    relaxation: z
      .object({ condition: z.string(), matchCount: count })
      .optional()
      .openapi({ description: 'The one condition without which there would be nodes enough.' }),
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
    isWhole: z.boolean().openapi({ description: 'False where the grid has more nodes than were asked.' }),
  })
  .openapi('Why')

export const whyBodySchema = z.object({
  description: z.record(z.string(), z.unknown()).openapi({ description: 'As a job file says it.' }),
})

export const forgivenSchema = z.object({ wasAvoided: z.boolean() })

export const avoidedSchema = z
  .object({
    nodes: z.array(
      z.object({
        id: peer,
        name: z.string(),
        jobs: z.array(jobId).openapi({ description: 'Those that failed there last, one after another.' }),
        leftMs: z.number().openapi({ description: 'How long it still gets no jobs from here.' }),
      }),
    ),
  })
  .openapi('AvoidedNodes')

export const processParamsSchema = z.object({
  pid: z.coerce
    .number()
    .int()
    .min(1)
    .openapi({ param: { name: 'pid', in: 'path', required: true }, type: 'integer', description: 'Its id.' }),
})

export const attachableSchema = z
  .object({
    pid: z.int(),
    begun: z.string().openapi({ description: 'When it began, as its machine says: ids come round again.' }),
    name: z.string().openapi({ description: 'Of its program.' }),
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
      .openapi({ description: 'What is kept for jobs of these members, now or later.' }),
    next: z
      .object({ startInMs: z.number(), spare: capacitySchema })
      .optional()
      .openapi({ description: 'When the unit starts for which its queue keeps room, and what is left beside it.' }),
  })
  .openapi('Room')

/** An answer without `wait` says that the unit has begun, or waits for nobody else. */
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

/** Whose use is meant: of units that ended in this period. */
export const usageQuerySchema = z.object({
  user: peer.optional().openapi({ description: "A user's key id." }),
  job: jobId.optional().openapi({ description: 'The id of a job, or what it begins with.' }),
  node: peer.optional().openapi({ description: 'The id of the node that ran them.' }),
  home: peer.optional().openapi({ description: 'That of the node that their jobs were submitted at.' }),
  fromMs: wallMs.default(0).openapi({ description: 'From then on, in Unix time.' }),
  untilMs: wallMs.default(Number.MAX_SAFE_INTEGER).openapi({ description: 'Before that.' }),
})

export const usageTotalsQuerySchema = usageQuerySchema.extend({ by: z.enum(GROUPINGS).default('user') })
export const usageRecordsQuerySchema = usageQuerySchema.extend({
  format: z
    .enum(FORMAT_NAMES)
    .default('json')
    .openapi({ description: 'One record a line, CSV, or OGF Usage Record 2.0.' }),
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
        cpuMs: z.number().openapi({ description: 'Processor time.' }),
        coreMs: z.number().openapi({ description: 'Promised cores, each for as long as it was taken.' }),
        memoryBytes: z.number().openapi({ description: 'The most that one unit had.' }),
        readBytes: z.number(),
        writtenBytes: z.number(),
      }),
    ),
    isDegraded,
    unreached: z.array(unreachedNode).openapi({
      description: 'Nodes that may have more records and could not be asked.',
    }),
  })
  .openapi('UsageSums')

/** What a program says of itself, by names. */
export const metricsSchema = z.record(z.string().max(64), z.union([z.number(), z.string().max(256), z.boolean()]))

export const topSchema = z
  .object({
    nodes: z.array(
      z.object({
        id: peer,
        name: z.string(),
        cores: z.number(),
        busyCores: z.number().openapi({ description: 'Processors that are busy, whoever keeps them so.' }),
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
              .openapi({ description: 'What it has at this moment; absent where it cannot be seen.' }),
            usage: unitUsageSchema.optional().openapi({ description: 'What it has used so far.' }),
            metrics: metricsSchema.optional().openapi({ description: 'What its programs say of themselves.' }),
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
    .openapi({ description: 'Of this attempt to run the job; the last one where it is not given.' }),
})

export const outputQuerySchema = attemptQuerySchema.extend({
  stream: z.enum(OUTPUT_STREAMS).default('stdout'),
  from: offset.default(0).openapi({ description: 'The first byte wanted.' }),
  follow: z.stringbool().default(false).openapi({ description: 'Goes on until the unit has ended.' }),
})

export const eventsQuerySchema = z.object({
  from: z.coerce.number().int().min(1).default(1).openapi({ description: 'The number of the first event wanted.' }),
  follow: z.stringbool().default(false).openapi({ description: 'Goes on until the job has ended.' }),
})

/** An event as a program sends it. */
export const sentEventSchema = z.object({
  name: z
    .string()
    .refine(isEventName, 'letters, digits, `.`, `_`, `/` and `-`, at most 63, beginning with a letter or digit'),
  data: z.string().max(EVENT_DATA_CHARS_MAX).default('').openapi({ description: 'Any text.' }),
})

const unitIndex = z
  .int()
  .min(0)
  .max(NODES_MAX - 1)

/** One of the three, as a program says it. */
export const sizeSchema = z
  .union([
    z.strictObject({ count: z.int().min(0).max(NODES_MAX) }),
    z.strictObject({ change: z.int().min(-NODES_MAX).max(NODES_MAX) }),
    z.strictObject({ units: z.array(unitIndex).max(NODES_MAX) }),
  ])
  .openapi({ description: 'How many units, how many more (or, below 0, fewer), or which are given back.' })

export const sentQuerySchema = z.object({
  from: z.coerce
    .number()
    .int()
    .min(1)
    .default(1)
    .openapi({ description: 'The number of the first event that counts.' }),
  name: z
    .string()
    .max(4_096)
    .optional()
    .openapi({ description: 'Only events of this name, or of these with commas between.' }),
  count: z.coerce
    .number()
    .int()
    .min(1)
    .default(Number.MAX_SAFE_INTEGER)
    .openapi({ description: 'Ends after so many.' }),
})

/** Who wants to read what is the owner's alone says so under signature. */
export const readingHeadersSchema = z.object({
  [STATEMENT_HEADER]: z.string().max(STATEMENT_HEADER_CHARS_MAX).optional().openapi({
    description:
      'A SignedStatement `job.read` with the body `{ jobId, via }`, as CBOR in base64; `via` is the node that is asked.',
  }),
})

export const jobParamsSchema = z.object({
  id: z.string().min(1).max(34).openapi({
    description: 'The id of a job, or a prefix that no other has; `_7` behind it is the element 7 of an array.',
  }),
})

export const unitParamsSchema = jobParamsSchema.extend({
  index: z.coerce
    .number()
    .int()
    .min(0)
    .max(NODES_MAX - 1)
    // A number that is coerced takes null too, and would be described as optional: in a path nothing is.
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
