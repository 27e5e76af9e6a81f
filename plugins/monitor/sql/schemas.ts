import { z } from '@hono/zod-openapi'
import { boundedList, unreachedSchema } from '../shared/index.ts'

const text = z.string()
const DAY_MS = 86_400_000
/** The daemon checks and stores the rows of one request without a pause. */
const PUBLISHED_ROWS_MAX = 100_000

export const querySchema = z.object({
  sql: text.max(65_536).describe('One SQLite SELECT statement.'),
  timeoutMs: z.int().min(1).max(600_000).default(30_000),
})

export const followSchema = querySchema.extend({ everyMs: z.int().min(100).max(DAY_MS).default(2_000) })

export const resultSchema = z.object({
  columns: z.array(text),
  rows: z
    .array(z.array(z.union([text, z.number(), z.null()])))
    .describe('An integer beyond 2^53, an infinity and a blob (in hexadecimal) are strings.'),
  unreached: z.array(unreachedSchema).describe('The nodes and other parts of the grid whose rows are missing.'),
  isComplete: z.boolean(),
  answeredCount: z.int().describe('The number of nodes that answered.'),
  elapsedMs: z.number(),
})

export const explanationSchema = z.object({
  scans: z.array(z.object({ table: text, isGridWide: z.boolean(), atNodes: text })),
  atCoordinator: text,
  notes: z.array(text),
})

export const tableListSchema = z.object({
  tables: z.array(
    z.object({
      name: text,
      description: text,
      isPublished: z.boolean(),
      columns: z.array(z.object({ name: text, type: z.enum(['TEXT', 'INTEGER', 'REAL', 'ANY']), description: text })),
    }),
  ),
  unreached: z.array(unreachedSchema),
})

export const publicationSchema = z.strictObject({
  rows: boundedList(z.record(text, z.unknown()), PUBLISHED_ROWS_MAX).describe('The keys are column names.'),
  keepMs: z
    .int()
    .min(1_000)
    .max(365 * DAY_MS)
    .default(7 * DAY_MS),
  replace: z.boolean().default(false).describe("Removes the caller's earlier rows of this table at this node."),
  shared: z.boolean().optional().describe('Lets every member query these rows. By default, only their publisher can.'),
})

export const changeSchema = z.object({ table: text, addedCount: z.int(), removedCount: z.int() })

export type SqlQuery = z.infer<typeof querySchema>
export type SqlResult = z.infer<typeof resultSchema>
export type SqlExplanation = z.infer<typeof explanationSchema>
export type TableList = z.infer<typeof tableListSchema>
export type TablePublication = z.infer<typeof publicationSchema>
export type TableChange = z.infer<typeof changeSchema>
