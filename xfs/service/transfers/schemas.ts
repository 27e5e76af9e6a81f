import { z } from '@hono/zod-openapi'

/** What the routes of transfers take and give, and what of them is kept on disk. */

const text = z.string()
const count = z.int().min(0)

export const placeSchema = z
  .union([
    z.object({ volume: text.min(1).max(64), path: text.min(1).max(8_192) }),
    z.object({ url: text.min(1).max(8_192) }),
  ])
  .openapi('TransferPlace', {
    description:
      'A path in a volume, or the URL of a file: `https:`, `http:`, `sftp://USER@HOST/PATH`, or `file:///PATH` of the machine that copies.',
  })

export const newTransferSchema = z.object({
  from: placeSchema,
  to: placeSchema.openapi({ description: 'Where a directory is there, into it.' }),
  isRecursive: z.boolean().optional().openapi({ description: 'Directories too, with all that is in them.' }),
  isMove: z.boolean().optional().openapi({ description: 'Each file is removed where it was, once its copy is whole.' }),
  isForced: z
    .boolean()
    .optional()
    .openapi({ description: 'Let a file or link replace a directory that is not empty.' }),
})

export const transferSchema = z
  .object({
    id: text,
    from: placeSchema,
    to: placeSchema,
    isRecursive: z.boolean(),
    isMove: z.boolean().optional(),
    isForced: z.boolean().optional(),
    state: z.enum(['waiting', 'running', 'done', 'failed', 'cancelled']),
    createdMs: count,
    startedMs: count.optional(),
    endedMs: count.optional(),
    bytes: count.openapi({ description: 'Copied so far.' }),
    filesCount: count.openapi({ description: 'Whole so far.' }),
    sizeBytes: count.optional().openapi({ description: 'Of a single file, where it is known.' }),
    passed: z
      .object({ count, firstPath: text })
      .optional()
      .openapi({ description: 'Sockets, pipes and devices: they are not copied, and stay where they are.' }),
    beginningsCount: count.openapi({ description: 'More than 1 where it had to begin anew.' }),
    again: text.optional().openapi({ description: 'Why it began anew the last time.' }),
    error: z.looseObject({ code: text, message: text, hint: text }).optional(),
  })
  .openapi('Transfer')

export const transfersSchema = z.object({ transfers: z.array(transferSchema) })
export const transferParamsSchema = z.object({
  transfer: text.min(1).max(32).openapi({ description: 'An id, or a beginning that no other has.' }),
})

/** A transfer as it is kept: for whom, and whether `to` names what is written itself. */
export const recordSchema = transferSchema.extend({
  member: text,
  isPlaced: z.boolean(),
  /** Whether the last component of `to` was taken from the source rather than given by the user. */
  isNameDerived: z.boolean().optional(),
})

export type NewTransfer = z.infer<typeof newTransferSchema>
export type TransferReport = z.infer<typeof transferSchema>
export type TransferRecord = z.infer<typeof recordSchema>
