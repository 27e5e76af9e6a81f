import { z } from '@hono/zod-openapi'
import { EVENT_DATA_CHARS_MAX, isEventName, NODES_MAX } from '../../../protocol/index.ts'

/** A custom event sent by a job's program. */
export const sentEventSchema = z.object({
  name: z
    .string()
    .refine(isEventName, 'expected up to 63 letters, digits, `.`, `_`, `/` and `-`, starting with a letter or digit'),
  data: z.string().max(EVENT_DATA_CHARS_MAX).default('').openapi({ description: 'Text to send with the event.' }),
})

const unitIndex = z
  .int()
  .min(0)
  .max(NODES_MAX - 1)

/** A resize request from a job's program: a new unit count, a relative change, or specific units to release. */
export const sizeSchema = z
  .union([
    z.strictObject({ count: z.int().min(0).max(NODES_MAX) }),
    z.strictObject({ change: z.int().min(-NODES_MAX).max(NODES_MAX) }),
    z.strictObject({ units: z.array(unitIndex).max(NODES_MAX) }),
  ])
  .openapi({
    description: 'The new number of units, a positive or negative change, or the indexes of the units to remove.',
  })

export const sentQuerySchema = z.object({
  from: z.coerce.number().int().min(1).default(1).openapi({ description: 'The event number to start at.' }),
  name: z.string().max(4_096).optional().openapi({ description: 'Filter by a comma-separated list of event names.' }),
  count: z.coerce
    .number()
    .int()
    .min(1)
    .default(Number.MAX_SAFE_INTEGER)
    .openapi({ description: 'Stop after this many events.' }),
})

export type SentEvent = z.infer<typeof sentEventSchema>
export type SentQuery = z.infer<typeof sentQuerySchema>
