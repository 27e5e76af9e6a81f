import { z } from '@hono/zod-openapi'
import { volumeParamsSchema } from './schemas.ts'

/** Request and response schemas of the lock routes. */

const count = z.int().min(0)
const peer = z.string().max(64)
const until = count.optional().openapi({ description: 'Exclusive end offset. Default: the end of the file.' })

export const lockRequestSchema = z.object({
  path: z.string().min(1).max(8_192),
  from: count.optional(),
  until,
  isExclusive: z.boolean().optional().openapi({ description: 'False for a shared lock. Default: true.' }),
  waitMs: z.int().min(0).max(30_000).optional().openapi({ description: 'How long to wait for conflicting locks.' }),
  handle: count.optional().openapi({ description: 'An existing handle to add this lock to.' }),
})
export const lockedFileSchema = z.object({
  inode: count,
  handle: count,
  version: count.openapi({ description: 'The version of the file, as in its `ETag`.' }),
  renewMs: count.openapi({
    description: 'The renewal interval. The lock expires after three intervals without a renewal.',
  }),
})
const number = z
  .string()
  .regex(/^\d{1,15}$/)
  .transform(Number)
export const lockParamsSchema = volumeParamsSchema.extend({ inode: number, handle: number })
export const lockRangeSchema = z.object({ from: number.optional(), until: number.optional() })
const heldLockSchema = z.object({ node: peer, member: peer, from: count, until, isExclusive: z.boolean() })
export const heldLocksSchema = z.object({ locks: z.array(heldLockSchema) })

export type LockRequest = z.infer<typeof lockRequestSchema>
export type LockedFile = z.infer<typeof lockedFileSchema>
export type LockParams = z.infer<typeof lockParamsSchema>
export type WantedRange = z.infer<typeof lockRangeSchema>
export type HeldLocks = z.infer<typeof heldLocksSchema>
export type HeldLock = z.infer<typeof heldLockSchema>
