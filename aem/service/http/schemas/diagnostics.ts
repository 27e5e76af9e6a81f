import { z } from '@hono/zod-openapi'
import { JOB_STATES, REPORTED_ALLOCATIONS_MAX, VERDICT_KINDS } from '../../../protocol/index.ts'
import { cancelling, interruption, count, jobId, peer, status, estimateSchema } from './common.ts'

export const whySchema = z
  .object({
    job: z
      .object({ id: jobId, state: z.enum(JOB_STATES), status, interruption, cancelling, reason: z.string() })
      .optional()
      .openapi({ description: 'Omitted for a description that was not submitted.' }),
    headline: z
      .string()
      .openapi({ description: 'A one-sentence explanation, with a suggested change if there is one.' }),
    activity: z.string().optional().openapi({ description: 'The progress of an image pull or environment build.' }),
    estimate: estimateSchema.optional(),
    warnings: z
      .array(z.string())
      .optional()
      .openapi({ description: 'The attributes in a description that no machine has.' }),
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

export const prospectSchema = z
  .object({
    ...estimateSchema.shape,
    isBlocked: z
      .boolean()
      .openapi({ description: 'Whether the job would wait for quota, or for nodes that are down or paused.' }),
  })
  .openapi('Prospect', { description: 'When a job would start if it were submitted now, apart from its dependencies.' })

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

const capacitySchema = z.object({
  cores: count,
  memoryBytes: count,
  gpus: z.record(z.string(), count).optional().openapi({ description: 'Shares of GPUs by device id, out of 2^40.' }),
})

export const gpuSchema = z.object({
  id: z.string(),
  model: z.string().optional(),
  memoryBytes: count.optional(),
  isBusy: z.boolean().openapi({ description: 'Whether a program uses the device without an allocation.' }),
})

export const capacityReportSchema = z
  .object({
    capacity: capacitySchema,
    free: capacitySchema,
    devices: z.array(gpuSchema).optional(),
    isCluster: z.boolean().optional().openapi({ description: 'Whether a batch system assigns GPUs and whole hosts.' }),
    promises: z.array(capacitySchema.extend({ untilMs: z.number().optional() })).max(REPORTED_ALLOCATIONS_MAX),
    reserved: z
      .array(capacitySchema.extend({ fromMs: z.number(), untilMs: z.number(), owner: peer }))
      .optional()
      .openapi({ description: 'Current and future reservations, with their owners.' }),
    otherGrids: z
      .object({
        used: capacitySchema,
        reserved: z.array(capacitySchema.extend({ fromMs: z.number(), untilMs: z.number() })),
        goFirst: z.boolean(),
      })
      .optional()
      .openapi({ description: 'What other grids have of the capacity, and whether it is their turn.' }),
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
        z.object({ activity: z.string() }),
      ])
      .optional(),
  })
  .openapi('UnitWait')
export type AvoidedNodes = z.infer<typeof avoidedSchema>
export type NodeCapacity = z.infer<typeof capacityReportSchema>
export type Prospect = z.infer<typeof prospectSchema>
export type Why = z.infer<typeof whySchema>
