import { z } from '@hono/zod-openapi'
import { COPIES_COUNT_MAX } from '../protocol/index.ts'
import { scheduleSchema, tuningFields } from './schemas.ts'

/** Request and response schemas of the volume maintenance routes. */

const count = z.int().min(0)
const copies = z.int().min(1).max(COPIES_COUNT_MAX).optional()

export const policySchema = z.object({
  copiesCount: copies,
  quorumCount: copies,
  isQuorumAuto: z
    .boolean()
    .optional()
    .openapi({ description: 'Makes the quorum follow the stores that are up. `quorumCount` turns this off.' }),
  ...tuningFields,
  schedule: scheduleSchema.nullable().optional().openapi({ description: 'The snapshot schedule; null ends it.' }),
  quotaBytes: count.optional().openapi({ description: '0 removes the quota.' }),
})

export const repairStartedSchema = z.object({
  atMs: count.openapi({ description: 'A health report covers this request if its `fromMs` is at least this value.' }),
})

export const replicaSchema = z.object({
  path: z.string().min(1).max(8_192),
  store: z.string().max(64).openapi({ description: 'The node id.' }),
  action: z.enum(['add', 'remove']),
})
export const replicaResultSchema = z.object({ piecesCount: count })

export const scrubQuerySchema = z.object({
  id: z.string().max(64).openapi({ description: 'The volume id.' }),
  after: z.string().max(64).optional().openapi({
    description:
      'The `next` value of the previous reply. Start with `missing:` to count the objects that the catalog lists and the store lacks.',
  }),
})
export const scrubbedSchema = z.object({
  objectsCount: count,
  damagedCount: count.openapi({
    description: 'The number of damaged objects, which are restored if another node has them.',
  }),
  next: z.string().max(64).optional(),
})

export const disksSchema = z.object({
  disks: z.array(
    z.object({
      path: z.string(),
      state: z.enum(['ok', 'emptying', 'failed']),
      usedBytes: count,
      freeBytes: count,
      objectsCount: count,
      problem: z.object({ message: z.string(), hint: z.string() }).optional(),
    }),
  ),
})

export type DiskList = z.infer<typeof disksSchema>
export type Policy = z.infer<typeof policySchema>
export type Replica = z.infer<typeof replicaSchema>
export type Scrubbed = z.infer<typeof scrubbedSchema>
