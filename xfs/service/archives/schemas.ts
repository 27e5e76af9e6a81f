import { z } from '@hono/zod-openapi'
import { PATH_CHARS_MAX } from '../../protocol/index.ts'
import { volumeParamsSchema } from '../schemas.ts'
import { transferSchema, wantedSchema } from '../transfers/index.ts'
import { archiveNameSchema } from './settings.ts'

/** The maximum number of files in one request for a recall, and so in one transfer. */
export const RECALLED_COUNT_MAX = 5_000

const count = z.int().min(0)
export const pathSchema = z.object({ path: z.string().min(1).max(PATH_CHARS_MAX) })
export const nodeQuerySchema = z.object({
  node: z.string().max(128).optional().openapi({ description: "The id of the archive's machine. Default: this one." }),
})

export const newArchivingSchema = pathSchema.extend({
  archive: archiveNameSchema.optional().openapi({ description: "Default: the machine's only archive." }),
  frees: z.boolean().optional().openapi({ description: 'Free the space of each file whose copy has been verified.' }),
})

export const newRecallSchema = volumeParamsSchema.extend({
  archive: archiveNameSchema,
  files: z.array(wantedSchema).min(1).max(RECALLED_COUNT_MAX),
  isRepeated: z.boolean().openapi({ description: 'Return a transfer that has just failed, instead of a new one.' }),
})

export const recallsSchema = z.object({
  filesCount: count.openapi({ description: 'The files that are still freed.' }),
  bytes: count,
  closedCount: count.openapi({ description: 'The freed files and the directories that the member may not read.' }),
  transfers: z.array(transferSchema.extend({ node: z.string() })),
  errors: z
    .array(z.looseObject({ code: z.string(), message: z.string(), hint: z.string() }))
    .openapi({ description: 'Why some of the files could not be asked for.' }),
})

export const checkSchema = z.object({
  name: z.string(),
  state: z.enum(['ok', 'warning', 'failed']),
  detail: z.string(),
  hint: z.string().optional(),
})

export type NewArchiving = z.infer<typeof newArchivingSchema>
export type NewRecall = z.infer<typeof newRecallSchema>
export type Recalls = z.infer<typeof recallsSchema>
