import { z } from '@hono/zod-openapi'
import { DEPENDENCY_TYPES, NODE_LOSS_CHOICES } from '../../../protocol/index.ts'
import { jobId } from './common.ts'

export const reservedSchema = z
  .object({ fromMs: z.number(), untilMs: z.number() })
  .openapi('Reserved', { description: 'The period of a reservation.' })

const arrangementSchema = z.object({
  spread: z.string().optional(),
  pack: z.string().optional(),
  placesMin: z.int().optional(),
  placesMax: z.int().optional(),
})

export const descriptionSchema = z
  .object({
    name: z.string(),
    run: z.union([z.string(), z.array(z.string())]),
    where: z.string(),
    rank: z.string().optional(),
    nodes: z.int(),
    arrangement: arrangementSchema.optional(),
    cores: z.int(),
    memoryBytes: z.number().optional(),
    gpus: z
      .object({
        count: z.int(),
        memoryBytes: z.number().optional(),
        minMemoryBytes: z.number().optional(),
        model: z.string().optional(),
      })
      .optional(),
    exclusive: z.boolean().optional(),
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
    envFrom: z
      .object({ file: z.string(), sha256: z.string().optional(), variables: z.array(z.string()).readonly().optional() })
      .optional(),
    volumes: z.array(z.string()).readonly().optional(),
    secrets: z.array(z.string()).readonly().optional(),
    mounts: z
      .array(
        z.object({ volume: z.string(), path: z.string(), directory: z.string(), isReadOnly: z.boolean().optional() }),
      )
      .readonly()
      .optional(),
    stage: z.object({
      here: z.union([z.literal(true), z.literal('copy')]).optional(),
      directory: z.string().optional(),
      snapshot: z.object({ sha256: z.string(), files: z.int(), bytes: z.int() }).optional(),
      shared: z.object({ name: z.string(), user: z.string() }).optional(),
      mounted: z.boolean().optional(),
      in: z.array(z.string()),
      from: z.array(z.object({ name: z.string(), url: z.string(), sha256: z.string().optional() })).optional(),
      out: z.array(z.string()),
      results: z.array(z.string()).optional(),
      upload: z
        .array(z.object({ name: z.string(), url: z.string() }))
        .readonly()
        .optional(),
      logins: z
        .record(
          z.string(),
          z.object({
            user: z.string().optional(),
            secret: z.string(),
            hostKeys: z.array(z.string()).readonly().optional(),
          }),
        )
        .optional(),
      parameters: z.record(z.string(), z.array(z.string()).readonly()).optional(),
      to: z.string().optional(),
    }),
    tasks: z.object({ count: z.int(), perNode: z.int(), cores: z.int(), gpus: z.int() }).partial().optional(),
    modules: z.object({ mode: z.enum(['load', 'need', 'ignore']), names: z.array(z.string()).readonly() }).optional(),
    graceMs: z.number().optional(),
    signal: z.object({ name: z.string(), beforeMs: z.number(), to: z.enum(['script', 'tasks']) }).optional(),
    workdir: z.string().optional(),
    overlay: z.looseObject({ directories: z.array(z.string()), files: z.array(z.string()) }).optional(),
    after: z.array(z.object({ job: jobId, on: z.enum(DEPENDENCY_TYPES), delayMs: z.number().optional() })).optional(),
    afterMode: z.literal('any').optional(),
    singleton: z.literal(true).optional(),
    hold: z.literal(true).optional(),
    beginMs: z.number().optional(),
    deadlineMs: z.number().optional(),
    array: z.object({ indexes: z.string(), atOnce: z.int().optional() }).optional(),
    wholeArray: z.object({ indexes: z.string(), atOnce: z.int().optional() }).optional(),
    each: z
      .object({ files: z.array(z.string()).readonly(), lines: z.string(), argumentsCount: z.int() })
      .partial()
      .optional(),
    interactive: z
      .object({
        input: z.boolean(),
        terminal: z.boolean(),
        ports: z.array(z.object({ local: z.int(), remote: z.int() })).readonly(),
      })
      .optional(),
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
