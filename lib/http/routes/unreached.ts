import { z } from '@hono/zod-openapi'

/** Describes a node whose part of a result is missing. */
export const unreachedSchema = z.object({
  node: z.string(),
  name: z.string(),
  code: z.string().optional().openapi({ description: 'The error code. Absent if the node has shut down cleanly.' }),
  reason: z.string(),
})
