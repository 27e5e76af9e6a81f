import { z } from '@hono/zod-openapi'

/** Schemas of the transfer routes and of the records on disk. */

const text = z.string()
const count = z.int().min(0)

const locationSchema = z
  .union([
    z.object({ volume: text.min(1).max(64), path: text.min(1).max(8_192) }),
    z.object({ url: text.min(1).max(8_192) }),
  ])
  .openapi('TransferPlace', {
    description:
      "A path in a volume, or a URL: `https:`, `http:`, `sftp://USER@HOST/PATH`, or `file:///PATH` on the daemon's machine.",
  })

export const newTransferSchema = z.object({
  from: locationSchema,
  to: locationSchema.openapi({ description: 'If this is an existing directory, the source is copied into it.' }),
  isRecursive: z.boolean().optional().openapi({ description: 'Copy directories recursively.' }),
  isMove: z.boolean().optional().openapi({ description: 'Remove each source file once it has been copied.' }),
  isArchive: z
    .boolean()
    .optional()
    .openapi({ description: 'Between volumes, also copy owners, groups, attributes and ACLs, as a move does.' }),
  isForced: z
    .boolean()
    .optional()
    .openapi({ description: 'Let a file or link replace a directory that is not empty.' }),
  isPlaced: z.boolean().optional().openapi({ description: 'Make `to` the copy itself, even if it is a directory.' }),
})

export const transferSchema = z
  .object({
    id: text,
    from: locationSchema,
    to: locationSchema,
    isRecursive: z.boolean(),
    isMove: z.boolean().optional(),
    isArchive: z.boolean().optional(),
    isForced: z.boolean().optional(),
    task: z
      .enum(['archive', 'recall'])
      .optional()
      .openapi({ description: 'Set for a transfer to or from an archive, whose URL is `archive:NAME`.' }),
    frees: z.boolean().optional().openapi({ description: 'Whether archived files are freed.' }),
    freedCount: count.optional().openapi({ description: 'The files freed so far.' }),
    state: z.enum(['waiting', 'running', 'done', 'failed', 'cancelled']),
    createdMs: count,
    startedMs: count.optional(),
    endedMs: count.optional(),
    bytes: count.openapi({ description: 'The bytes copied so far.' }),
    filesCount: count.openapi({ description: 'The files completed so far.' }),
    sizeBytes: count.optional().openapi({ description: 'The total size of a single-file transfer, if known.' }),
    hasSingleCopy: z.boolean().optional().openapi({ description: 'Set if some data reached only one machine.' }),
    passed: z
      .object({ count, firstPath: text })
      .optional()
      .openapi({ description: 'The sockets, pipes and devices that were skipped and left in place.' }),
    beginningsCount: count.openapi({ description: 'The number of attempts.' }),
    again: text.optional().openapi({ description: 'The reason for the latest retry.' }),
    error: z.looseObject({ code: text, message: text, hint: text }).optional(),
  })
  .openapi('Transfer')

export const transfersSchema = z.object({ transfers: z.array(transferSchema) })
export const transferParamsSchema = z.object({
  transfer: text.min(1).max(32).openapi({ description: 'A transfer id or a unique prefix of one.' }),
})

/** A file to recall: its map, and that map's key in base64. */
export const wantedSchema = z.object({ map: count, key: z.base64().length(44), sizeBytes: count })

/** A stored transfer. `isPlaced` means that `to` has been resolved to the final destination path. */
export const recordSchema = transferSchema.extend({
  member: text,
  isPlaced: z.boolean(),
  /** Whether the last component of `to` was taken from the source rather than given by the user. */
  isNameDerived: z.boolean().optional(),
  /** The files of a recall, until it is done. */
  wanted: z.array(wantedSchema).optional(),
})

export type NewTransfer = z.infer<typeof newTransferSchema>
export type TransferReport = z.infer<typeof transferSchema>
export type TransferRecord = z.infer<typeof recordSchema>
