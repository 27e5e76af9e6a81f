import { z } from '@hono/zod-openapi'
import { COPIES_COUNT_MAX } from '../protocol/index.ts'
import { tuningFields } from './schemas.ts'

/** What the routes take and give that look after volumes. */

const count = z.int().min(0)
const copies = z.int().min(1).max(COPIES_COUNT_MAX).optional()

export const policySchema = z.object({
  copiesCount: copies,
  quorumCount: copies,
  ...tuningFields,
  quotaBytes: count.optional().openapi({ description: '0 for none.' }),
})

export const removeVolumeQuerySchema = z.object({
  id: z.string().max(64).openapi({ description: 'Of the volume that is meant: another one may have its name by now.' }),
})

export const tendedSchema = z.object({
  atMs: count.openapi({ description: 'A health whose `fromMs` is not before this is of a look that began later.' }),
})

export const replicaSchema = z.object({
  path: z.string().min(1).max(8_192),
  store: z.string().max(64).openapi({ description: 'A node.' }),
  action: z.enum(['add', 'remove']),
})
export const replicaResultSchema = z.object({ piecesCount: count })

export const scrubQuerySchema = z.object({
  id: z.string().max(64).openapi({ description: 'Of a volume.' }),
  after: z.string().max(64).optional().openapi({ description: 'The `next` of the answer before.' }),
})
export const scrubbedSchema = z.object({
  objectsCount: count,
  damagedCount: count.openapi({ description: 'They are fetched anew from other nodes.' }),
  next: z.string().max(64).optional(),
})

export type Policy = z.infer<typeof policySchema>
export type Replica = z.infer<typeof replicaSchema>
export type Scrubbed = z.infer<typeof scrubbedSchema>
