import { z } from '@hono/zod-openapi'
import { INTERRUPTIONS, NODES_MAX } from '../../../protocol/index.ts'
import { STATEMENT_HEADER, STATEMENT_HEADER_CHARS_MAX } from '../statement-header.ts'

/**
 * Parts that the schemas of all job routes share. Times are Unix milliseconds on the controller's clock.
 *
 * In field names, `home` is the submit node, `keepers` are checkpoint replicas, `promises` are allocations, `room` is
 * free capacity, `lacks` describes a missing feature, and `isWhole` means that a result is complete.
 */

export const peer = z.string().max(64)
/** A job id, followed by an index for an array element. */
export const jobId = z.string().max(34)
/** The id in a peer's answer. Clients put it into the paths of their requests, so it must not change their route. */
export const answeredJobId = jobId.regex(/^\w+$/)

export const amount = z.int().optional()

export const cancelling = z.object({ by: z.string(), reason: z.string(), isForced: z.boolean().optional() }).optional()

export const interruption = z.enum(INTERRUPTIONS).optional().openapi({
  description:
    "Qualifies `running`: frozen by a cut-off worker, suspended for a machine's owner, on a machine that does not answer, or starved of CPU time.",
})

export const status = z
  .string()
  .max(64)
  .openapi({
    description:
      'What to show to people: `state`, unless the job is cancelling, suspending or resuming, or has an `interruption`.',
    examples: ['running', 'frozen', 'cancelling, out of contact'],
  })

export const isStale = z.boolean().optional().openapi({
  description:
    "Set if this comes from the node's own copy and may be out of date. Allow that with `stale=true` in the query.",
})

export const unreachedNode = z.object({
  node: peer,
  name: z.string().optional(),
  code: z
    .string()
    .optional()
    .openapi({ description: 'The error code. Absent if the node was skipped or has shut down.' }),
  reason: z.string(),
  hasLocalCopy: z
    .boolean()
    .optional()
    .openapi({ description: 'Set if its jobs are listed from a replica of its log.' }),
})

export const isDegraded = z.boolean().optional().openapi({
  description: 'True if at least half of the nodes are unreachable or, in a job list, if a job log has no leader.',
})

export const count = z.int().min(0)

/** The header with the signed request that is needed to read a job's private data. */
export const readingHeadersSchema = z.object({
  [STATEMENT_HEADER]: z.string().max(STATEMENT_HEADER_CHARS_MAX).optional().openapi({
    description:
      'A SignedStatement `job.read` with the body `{ jobId, via }`, as base64-encoded CBOR. `via` is the node that receives the request.',
  }),
})

export const jobParamsSchema = z.object({
  id: z.string().min(1).max(34).openapi({
    description: 'A job id or unique prefix. Append `_7` for element 7 of an array.',
  }),
})

export const unitParamsSchema = jobParamsSchema.extend({
  index: z.coerce
    .number()
    .int()
    .min(0)
    .max(NODES_MAX - 1)
    // A coerced number accepts null and would be documented as optional, but path parameters are always required.
    .openapi({ param: { name: 'index', in: 'path', required: true }, type: 'integer' }),
})

export const estimateSchema = z
  .object({
    atMs: z.number().optional().openapi({ description: 'The expected start. Absent if there is no estimate.' }),
    basis: z.string().openapi({ description: 'What the estimate rests on, or why there is none.' }),
    asOfMs: z.number().optional().openapi({ description: 'When the queue behind the estimate was last read.' }),
  })
  .openapi('StartEstimate', { description: "When a waiting job, or an array's next element, will start." })
