import { z } from '@hono/zod-openapi'
import { OUTPUT_STREAMS } from '../../../protocol/index.ts'
import { amount, peer } from './common.ts'

export const unitUsageSchema = z
  .object({
    wallMs: amount,
    userMs: amount,
    systemMs: amount,
    memoryBytes: amount.openapi({ description: 'Peak memory use.' }),
    readBytes: amount.openapi({ description: 'Bytes read from disk.' }),
    writtenBytes: amount,
    processesCount: amount,
  })
  .openapi('UnitUsage', { description: 'Values that could not be measured are omitted.' })

const exitSchema = z
  .discriminatedUnion('kind', [
    z.object({
      kind: z.literal('exited'),
      code: z.int(),
      publishedTo: z.string().optional().openapi({ description: 'The volume directory that received the outputs.' }),
    }),
    z.object({ kind: z.literal('signalled'), signal: z.string(), reason: z.string().optional() }),
    z.object({ kind: z.literal('timeout') }),
    z.object({ kind: z.literal('oom'), reason: z.string().optional() }),
    z.object({ kind: z.literal('over-quota'), quotaBytes: z.number() }),
    z.object({ kind: z.literal('unstartable'), reason: z.string() }),
    z.object({ kind: z.literal('vanished'), reason: z.string() }),
    z.object({ kind: z.literal('unleased') }),
    z.object({ kind: z.literal('unpublished'), reason: z.string() }),
  ])
  .openapi('UnitExit')

export const unitSchema = z
  .object({
    index: z.int(),
    state: z.enum(['waiting', 'starting', 'running', 'exited', 'lost']),
    status: z.string().max(64).openapi({
      description: 'What to show to people: `state`, unless the unit is interrupted or has a `health`.',
    }),
    reason: z.string(),
    node: peer.optional(),
    attempt: z.int().optional(),
    unitId: z.string().max(64).optional(),
    leaseMs: z.number().optional(),
    leaseMsMax: z.number().optional().openapi({ description: 'The longest that an extended lease may last.' }),
    isLeaseClosed: z
      .literal(true)
      .optional()
      .openapi({ description: 'Its node is silent, so its lease is running out.' }),
    exit: exitSchema.optional(),
    usage: unitUsageSchema.optional(),
    startedAtMs: z.number().optional(),
    endedAtMs: z.number().optional(),
    failuresCount: z
      .int()
      .optional()
      .openapi({ description: 'For a service: how many copies with this index have ended in a row.' }),
    health: z
      .enum(['starting', 'healthy', 'unhealthy'])
      .optional()
      .openapi({ description: 'For a running copy of a service: the outcome of its checks.' }),
    isGivenBack: z
      .literal(true)
      .optional()
      .openapi({ description: 'The unit was removed from the job, or never joined it.' }),
  })
  .openapi('Unit')

/** Maximum length of one base64 input message to an exec session. */
const INPUT_CHARS_MAX = 1_048_576
const terminalSide = z.int().min(1).max(10_000)

export const execInputSchema = z.object({
  input: z.base64().max(INPUT_CHARS_MAX).optional(),
  isOver: z.boolean().optional().openapi({ description: 'Marks the end of the input.' }),
  terminal: z.object({ rows: terminalSide, columns: terminalSide }).optional(),
})

/** Size limit for a file list. Allows the maximum number of files with names of maximum length. */
export const FILES_BYTES_MAX = 8 * 1024 ** 2

export const filesSchema = z
  .object({
    files: z.array(z.object({ name: z.string(), bytes: z.number() })),
    isWhole: z.boolean().openapi({ description: 'False if the list is truncated.' }),
    skipped: z
      .array(z.object({ name: z.string(), reason: z.string(), isError: z.boolean() }))
      .optional()
      .openapi({
        description:
          'Up to 100 matching entries that cannot be fetched. `isError` is false for directories, special files and links out of the sandbox.',
      }),
  })
  .openapi('OutputFiles')

export const processParamsSchema = z.object({
  pid: z.coerce
    .number()
    .int()
    .min(1)
    .openapi({ param: { name: 'pid', in: 'path', required: true }, type: 'integer', description: 'The process id.' }),
})

export const attachableSchema = z
  .object({
    pid: z.int(),
    begun: z
      .string()
      .openapi({ description: 'The start time reported by the operating system, which guards against pid reuse.' }),
    name: z.string().openapi({ description: 'The program name.' }),
  })
  .openapi('AttachableProcess')

const offset = z.coerce.number().int().min(0)

export const attemptQuerySchema = z.object({
  attempt: z.coerce
    .number()
    .int()
    .min(1)
    .optional()
    .openapi({ description: 'The attempt number. Default: the latest.' }),
})

export const outputQuerySchema = attemptQuerySchema.extend({
  stream: z.enum(OUTPUT_STREAMS).default('stdout'),
  from: offset.default(0).openapi({ description: 'The byte offset to start at.' }),
  backlog: offset.optional().openapi({
    description:
      'If more than this many bytes follow `from`, fail with `OUTPUT_ROTATED`, whose `data.from` is the offset of the last `backlog` bytes. Backups ignore it.',
  }),
  node: peer
    .optional()
    .openapi({ description: "With `attempt` and a full id: the unit's node, if the job's log is unavailable." }),
  follow: z.stringbool().default(false).openapi({ description: 'Keep streaming until the unit ends.' }),
})

export type OutputFiles = z.infer<typeof filesSchema>
export type Attachable = z.infer<typeof attachableSchema>
export type AttemptQuery = z.infer<typeof attemptQuerySchema>
export type OutputQuery = z.infer<typeof outputQuerySchema>
