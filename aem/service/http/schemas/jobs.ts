import { z } from '@hono/zod-openapi'
import { FINAL_STATES, isJobNumber, JOB_STATES, NODES_MAX, RETRY_CAUSES } from '../../../protocol/index.ts'
import { isState, readLabelFilter } from '../job-filter.ts'
import { checkpointsSchema } from './checkpoints.ts'
import { descriptionSchema, reservedSchema } from './description.ts'
import {
  answeredJobId,
  cancelling,
  count,
  interruption,
  isDegraded,
  isStale,
  jobId,
  peer,
  status,
  unreachedNode,
  estimateSchema,
} from './common.ts'
import { unitSchema } from './units.ts'

/** Size limit for a job in a response. Allows 1,000 units, each with a reason. */
export const JOB_BYTES_MAX = 16_777_216

/** The default and the maximum length of a job list. A longer list is cut to the newest jobs. */
export const JOBS_LISTED_DEFAULT = 1_000
export const JOBS_LISTED_MAX = 20_000

const copies = z.int().openapi({ description: 'The number of replicas of the job log.' })

export const submittedSchema = z
  .object({
    id: answeredJobId,
    copies,
    copiesWanted: z.int(),
    isInterim: z.boolean().optional().openapi({
      description: 'Set if the job log has no quorum, so that only the submit node stores the job for now.',
    }),
    gateway: z.string().optional().openapi({ description: 'On a client, the name of the node that accepted the job.' }),
    lacks: z.string().optional().openapi({
      description: 'Warnings, one per line: a feature that this node lacks, or why no node can run the job.',
    }),
  })
  .openapi('Submitted')

const queue = z.string().optional().openapi({ description: 'The name of its queue.' })
const allow = z
  .array(z.string())
  .optional()
  .openapi({ description: 'For a shared reservation: member ids, and groups as `group:NAME`.' })
const submittedBy = z.string().max(64).optional().openapi({ description: 'The former owner, after a handover.' })

const expiresAtMs = z
  .number()
  .optional()
  .openapi({ description: "For a service: when it reaches its time limit, or its owner's signature expires." })

const parent = jobId.optional().openapi({ description: 'The job that submitted this one.' })

const results = z
  .object({
    holders: z.array(peer).readonly(),
    singleCount: z.int().openapi({ description: 'The units whose results have no second holder.' }),
    lostCount: z.int().openapi({ description: 'The units whose results have expired, or whose holders are gone.' }),
    expiresAtMs: z.number().optional(),
    hasFiles: z.boolean(),
    isFetched: z.boolean(),
  })
  .optional()
  .openapi({ description: 'Where the output and files of the finished units are, if they have left any.' })

export const jobSchema = z
  .object({
    id: answeredJobId,
    number: z.int().optional().openapi({ description: 'An alias of the id, which is also `SLURM_JOB_ID`.' }),
    copies: copies.optional(),
    name: z.string().default(''),
    labels: z.record(z.string(), z.string()).default({}),
    owner: z.string().max(64),
    submittedBy,
    queue,
    allow,
    parent,
    expiresAtMs,
    controller: peer.openapi({ description: 'The node at which the job was submitted.' }),
    controlledBy: peer.optional().openapi({ description: 'The node that controls an unfinished job now.' }),
    description: descriptionSchema.optional().openapi({ description: 'Visible only to the owner, like `inputs`.' }),
    sealed: z.string().optional().openapi({
      description:
        'Why the private part of the job could not be opened. `description` and `inputs` then have placeholders in its place.',
    }),
    changes: z
      .object({ timeMs: count, memoryBytes: count, cores: count, where: z.string(), priority: z.int(), atOnce: count })
      .partial()
      .optional()
      .openapi({ description: 'What updates have changed; `description` includes it. Visible only to the owner.' }),
    hasFormerDefaults: z.boolean().optional().openapi({
      description: 'Set for a job that was submitted before 0.5, and for its reruns. Its command line runs under sh.',
    }),
    commit: z.string().optional().openapi({
      description: "The folder's Git commit, with `-dirty` if tracked files differed. Visible only to the owner.",
    }),
    branch: z.string().optional().openapi({ description: "The folder's Git branch. Visible only to the owner." }),
    inputs: z.array(z.object({ name: z.string(), bytes: z.number(), sha256: z.string() })).optional(),
    state: z.enum(JOB_STATES),
    status,
    interruption,
    reason: z.string(),
    units: z
      .array(unitSchema)
      .max(NODES_MAX)
      .openapi({ description: 'Empty for an array, whose units belong to its elements.' }),
    silences: z
      .array(z.object({ unit: z.int(), sinceMs: z.number(), frozenAtMs: z.number().optional() }))
      .readonly()
      .optional()
      .openapi({ description: 'The awaited units whose nodes do not answer, and when they are frozen at the latest.' }),
    array: z
      .object({
        count: z.int(),
        groups: z.array(z.object({ state: z.enum(JOB_STATES), count: z.int(), indexes: z.string() })),
      })
      .optional()
      .openapi({ description: 'For an array: its elements grouped by state, with indexes such as `1-80,95`.' }),
    reserved: reservedSchema.optional().openapi({ description: 'Present only for reservations.' }),
    reservedSize: z
      .object({ cores: count, memoryBytes: count })
      .optional()
      .openapi({ description: 'What a reservation has on each node, unless it has whole nodes.' }),
    hasUpdatedElements: z
      .literal(true)
      .optional()
      .openapi({ description: "Elements' descriptions may differ from the array's." }),
    keepers: z
      .array(z.string())
      .readonly()
      .optional()
      .openapi({ description: 'The nodes that have the folder, input files and secrets.' }),
    attempt: z.int(),
    placement: z.enum(['none', 'matched', 'placed']),
    awaited: z
      .record(jobId, z.enum([...FINAL_STATES, 'running']))
      .optional()
      .openapi({ description: 'The outcomes of the dependencies that are no longer awaited.' }),
    isEligible: z.literal(true).optional().openapi({ description: 'A singleton or a job with `begin` may start.' }),
    held: z.object({ by: z.string(), reason: z.string() }).optional(),
    activeUnit: z.int().optional().openapi({ description: 'For a standby service: the index of the active copy.' }),
    sampledCount: z.int().optional(),
    suspension: z.object({ isOn: z.boolean(), by: z.string() }).optional(),
    suspending: z
      .object({ isOn: z.boolean(), by: z.string(), reason: z.string() })
      .optional()
      .openapi({ description: 'A request to suspend or resume the job that its nodes have yet to confirm.' }),
    growth: z
      .object({ count: z.int(), sinceMs: z.number(), reason: z.string() })
      .optional()
      .openapi({ description: 'The units that a resize has yet to add, and why they are pending.' }),
    checkpoints: checkpointsSchema.optional().openapi({ description: 'Omitted if no checkpoint was ever started.' }),
    warning: z
      .object({ attempt: z.int(), text: z.string() })
      .optional()
      .openapi({ description: 'Set if the work of an attempt was lost or is at risk.' }),
    retrying: z.object({ cause: z.enum(RETRY_CAUSES), reason: z.string() }).optional(),
    retried: z.object({ nodeLoss: z.int(), exit: z.int() }).optional(),
    faultyNodes: z.array(z.string()).readonly().optional(),
    waitingSinceMs: z.number().optional(),
    cancelling,
    submittedAtMs: z.number(),
    startedAtMs: z.number().optional(),
    endedAtMs: z.number().optional(),
    exitCode: z.int().optional(),
    results,
    lastNumber: z.int(),
    isStale,
    staleReason: z
      .string()
      .optional()
      .openapi({ description: 'With `isStale`: which machines the job is waiting for.' }),
    lostLog: z
      .object({ name: z.string(), dead: z.array(z.string()) })
      .optional()
      .openapi({
        description:
          "After a forced cancellation that was kept: the job's log, and those of the job's machines that it needs. See `POST /vo/recovery/job-logs/{name}`.",
      }),
  })
  .openapi('Job')

const jobSummarySchema = z
  .object({
    id: answeredJobId,
    name: z.string(),
    labels: z.record(z.string(), z.string()).default({}),
    owner: z.string(),
    submittedBy,
    queue,
    allow,
    parent,
    expiresAtMs,
    volumes: z
      .array(z.string().max(64))
      .optional()
      .openapi({ description: 'The volumes that an unfinished job names.' }),
    state: z.enum(JOB_STATES),
    status,
    interruption,
    cancelling: cancelling.openapi({ description: 'Set from the request to cancel until the job has stopped.' }),
    reason: z.string(),
    controller: peer,
    reportedBy: peer
      .optional()
      .openapi({ description: "The node that listed the job, unless it is this node or belongs to the job's owner." }),
    isStale,
    unitsCount: z.int().openapi({ description: 'For an array: the total over all elements.' }),
    reserved: reservedSchema.optional(),
    submittedAtMs: z.number(),
    startedAtMs: z.number().optional(),
    endedAtMs: z.number().optional(),
    exitCode: z.int().optional(),
    waitingSinceMs: z
      .number()
      .optional()
      .openapi({ description: 'With `details`: when a queued job began to wait for nodes.' }),
    placedOn: z
      .object({ nodes: z.array(peer).max(NODES_MAX), count })
      .optional()
      .openapi({
        description: 'With `placedOn`: how many nodes the job occupies or, if it has ended, ran on, and some of them.',
      }),
    estimate: estimateSchema.optional(),
    results,
    run: z
      .object({
        command: z.string(),
        variables: z.array(z.string()).optional().openapi({ description: 'Each as `NAME=VALUE`, quoted for a shell.' }),
        each: z.string().optional().openapi({ description: "A sweep's patterns, or its file of items." }),
        directory: z.string().optional(),
        branch: z.string().optional(),
      })
      .optional()
      .openapi({
        description: 'With `runs` in `GET /v1/jobs`, for your own newest jobs: what each ran, and from where.',
      }),
    perUnit: z
      .object({ cores: count, gpus: count })
      .optional()
      .openapi({ description: 'With `details`: what each unit requests.' }),
    elements: z
      .partialRecord(z.enum(JOB_STATES), count)
      .optional()
      .openapi({ description: "With `details`: the number of an array's elements in each state." }),
    after: descriptionSchema.shape.after.openapi({ description: "With `details`: the job's dependencies." }),
    nodes: z
      .array(peer)
      .max(NODES_MAX)
      .optional()
      .openapi({ description: 'With `details`: the nodes of the first units.' }),
  })
  .openapi('JobSummary')

export const jobListSchema = z
  .object({
    jobs: z.array(jobSummarySchema),
    isStale,
    isDegraded,
    unreached: z.array(unreachedNode).openapi({
      description: 'Unreachable nodes that may control more matching jobs.',
    }),
    expiring: z
      .array(z.object({ id: jobId, atMs: z.number() }))
      .optional()
      .openapi({ description: "The caller's jobs whose unfetched files expire within a week, whatever the filters." }),
    isWhole: z.boolean().openapi({ description: 'False if the list has only the newest of the matching jobs.' }),
    logs: z
      .array(z.object({ home: peer, replicas: z.array(peer), hasLeader: z.boolean(), isControlled: z.boolean() }))
      .optional()
      .openapi({ description: 'Between nodes only: the job logs that the answering node replicates.' }),
    numbered: z.array(jobId).optional().openapi({ description: 'Between nodes only: the ids that have `number`.' }),
    kept: z.array(jobId).optional().openapi({
      description: 'Between nodes only: some ids that match `prefix` and whose logs the answering node stores.',
    }),
  })
  .openapi('JobList')

/** Query of the job list. Lists stay comma-separated strings, so they can be forwarded to other nodes unchanged. */
export const jobListQuerySchema = z.object({
  prefix: z.string().max(64).optional().openapi({ description: 'Filter by id prefix.' }),
  parent: jobId.optional().openapi({ description: 'List only the children of the job with this full id.' }),
  number: z.coerce
    .number()
    .refine((number) => isJobNumber(String(number)))
    .optional()
    .openapi({ description: 'Between nodes only: a job number to look up.' }),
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
  linked: z.stringbool().optional().openapi({
    description: 'List only jobs with dependencies, and those of their dependencies that have the same controller.',
  }),
  details: z
    .stringbool()
    .optional()
    .openapi({ description: 'Add `perUnit`, `elements`, `after` and `nodes` to each job.' }),
  placedOn: z.stringbool().optional().openapi({ description: 'Add `placedOn` to each job.' }),
  node: z.string().max(256).optional().openapi({
    description: "Filter by a node's name or id.",
  }),
  estimates: z.stringbool().optional().openapi({ description: 'Add `estimate` to each waiting job.' }),
  limit: z.coerce
    .number()
    .int()
    .min(1)
    .max(JOBS_LISTED_MAX)
    .optional()
    .openapi({ description: `The most jobs to list. Default: ${JOBS_LISTED_DEFAULT}.` }),
  all: z
    .stringbool()
    .default(false)
    .openapi({ description: `Include jobs that are ${FINAL_STATES.join(', ')}.` }),
})

export const eventsQuerySchema = z.object({
  from: z.coerce.number().int().min(1).default(1).openapi({ description: 'The event number to start at.' }),
  follow: z.stringbool().default(false).openapi({ description: 'Keep streaming until the job ends.' }),
})

export type Submitted = z.infer<typeof submittedSchema>
export type Job = z.infer<typeof jobSchema>
export type JobSummary = z.infer<typeof jobSummarySchema>
export type JobList = z.infer<typeof jobListSchema>
export type JobListQuery = z.infer<typeof jobListQuerySchema>
export type EventsQuery = z.infer<typeof eventsQuerySchema>
