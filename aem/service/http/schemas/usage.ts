import { z } from '@hono/zod-openapi'
import { FORMAT_NAMES, GROUPINGS } from '../../../accounting/index.ts'
import { count, isDegraded, jobId, peer, unreachedNode } from './common.ts'
import { gpuSchema } from './diagnostics.ts'
import { unitUsageSchema } from './units.ts'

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
  packed: z.enum(['true', 'false']).optional().openapi({
    description:
      'Leaves the JSON records that cover several array elements as they were signed. They can reach beyond the filters.',
  }),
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
        gpuMs: z.number().optional().openapi({ description: 'Allocated GPUs multiplied by their time. Omitted if 0.' }),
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
        gpus: z
          .array(gpuSchema.extend({ usedBytes: z.number().optional(), utilizationPercent: z.number().optional() }))
          .optional(),
        units: z.array(
          z.object({
            unitId: z.string().max(64),
            jobId,
            index: z.int(),
            name: z.string(),
            owner: peer,
            cores: z.int(),
            memoryBytes: z.number().optional().openapi({ description: 'The allocated memory.' }),
            gpus: z
              .array(z.object({ id: z.string(), sharedBytes: z.number().optional() }))
              .optional()
              .openapi({ description: "The allocated devices, with the unit's memory on shared ones." }),
            startedAtMs: z.number().optional(),
            interruption: z.enum(['frozen', 'suspended', 'starved']).optional(),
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

export type UsageQuery = z.infer<typeof usageQuerySchema>
export type UsageTotalsQuery = z.infer<typeof usageTotalsQuerySchema>
export type UsageSums = z.infer<typeof usageSumsSchema>
export type Top = z.infer<typeof topSchema>
export type TopNode = Top['nodes'][number]
