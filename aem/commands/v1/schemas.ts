import { z } from '@hono/zod-openapi'
import { NODES_MAX, type JobAction } from '../../protocol/index.ts'

/** Request and response schemas of the plain API's job routes. A request with an unknown field is rejected. */

/** The longest delay that a timer accepts. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1

const text = z.string()
const texts = z.array(text)
const word = text.refine((value) => !value.includes('\0'), 'must not contain a NUL character')
const absolutePath = word.max(4_096).startsWith('/', 'expected an absolute path')
const unit = z
  .int()
  .min(0)
  .max(NODES_MAX - 1)
const port = z.int().min(0).max(65_535)
const flag = z.stringbool().optional().openapi({ type: 'boolean' })
const wholeNumber = z.coerce.number().int().min(0)
const warnings = texts.openapi({ description: 'Anything that was skipped, ignored or left at risk.' })

const inlineFile = z
  .strictObject({ text: text.optional(), base64: text.optional() })
  .refine((file) => (file.text === undefined) !== (file.base64 === undefined), 'expected either `text` or `base64`')
  .refine(({ base64 = '' }) => !/[^\w+/=\s-]/.test(base64), 'invalid base64')
  .openapi('InlineFile')

export const submitSchema = z
  .strictObject({
    // The job parser validates it, with better messages than a schema's. `plainRoutes` describes its fields.
    job: z
      .record(text, z.unknown(), 'expected the fields of a job file, such as { "run": "hostname" }')
      .openapi('JobFile'),
    directory: absolutePath.optional().openapi({
      description: 'The local folder for `stage.here`, and the base of `stage.in`, `each` and `env-from`.',
    }),
    files: z.record(text, inlineFile).optional().openapi({ description: 'Input files by their path in the sandbox.' }),
    secrets: z.record(text, text).optional().openapi({ description: 'Secret environment variables.' }),
    volumes: z.array(text.max(64)).optional().openapi({ description: 'Volumes that the job may read and write.' }),
    items: z.array(word).min(1).optional().openapi({ description: 'The items for `each`, one per array element.' }),
    rows: z
      .array(z.record(word.min(1), z.union([word, z.number(), z.boolean()])))
      .min(1)
      .optional()
      .openapi({
        description: 'A parameter table, with one row per array element. {NAME} in `run` stands for a cell.',
      }),
    key: text.optional().openapi({ description: 'Makes a retry return the same job instead of creating another.' }),
    fresh: z.boolean().optional().openapi({ description: 'Leaves out the results of earlier jobs that Git ignores.' }),
    yes: z.boolean().optional().openapi({ description: 'Allows sending a home directory, or more than 1 GiB.' }),
  })
  .openapi('SubmitRequest')

export const submitReplySchema = z.object({ id: text, warnings }).openapi('SubmitReply')

export const waitQuerySchema = z.strictObject({
  until: z.enum(['started', 'ended']).optional().openapi({ description: 'Default: `ended`.' }),
  timeoutMs: wholeNumber.max(TIMEOUT_MS_MAX).optional().openapi({ description: 'Default: no limit.' }),
})

export const logsQuerySchema = z.strictObject({
  follow: flag.openapi({ description: 'Wait for the job to start, and stream until it ends.' }),
  stream: z.enum(['stdout', 'stderr', 'both']).optional().openapi({ description: 'Default: `both`.' }),
  unit: wholeNumber.optional().openapi({ description: 'Default: all units.' }),
  label: flag.openapi({ description: 'Prefix each line with its unit.' }),
})

export const fileQuerySchema = z.strictObject({
  unit: wholeNumber.optional().openapi({ description: 'Required if several units wrote the file.' }),
})

const file = z.object({ name: text, bytes: z.int(), unit, element: z.int().optional() })

export const filesSchema = z
  .object({
    files: z.array(file.extend({ mtimeMs: z.number() })),
    omissions: texts.openapi({ description: 'What the list leaves out, and why.' }),
  })
  .openapi('JobFiles')

export const downloadSchema = z
  .strictObject({
    to: absolutePath
      .optional()
      .openapi({ description: 'A local directory. Default: the folder that the job was sent with.' }),
    paths: z.array(word).optional().openapi({ description: 'Default: all changes to a folder, or else `stage.out`.' }),
    all: z.boolean().optional().openapi({ description: 'Download everything that the job wrote.' }),
    force: z.boolean().optional().openapi({ description: 'Overwrite existing files.' }),
    merge: z.boolean().optional().openapi({ description: 'Put all elements and units into one tree.' }),
    unit: unit.optional(),
  })
  .openapi('DownloadRequest')

export const downloadQuerySchema = z.object({
  umask: text
    .regex(/^0?[0-7]{1,3}$/, 'expected an octal number, such as 022')
    .optional()
    .openapi({ description: "The caller's umask in octal, for new directories. Default: that of the API's process." }),
})

export const downloadReplySchema = z
  .object({ files: z.array(file.extend({ path: text })), warnings })
  .openapi('DownloadReply')

export const tunnelSchema = z
  .strictObject({
    port: port.min(1).openapi({ description: 'The port inside the unit.' }),
    unit: unit.optional().openapi({ description: 'Default: 0.' }),
    localPort: port.optional().openapi({ description: 'The port on 127.0.0.1. Default: a free one.' }),
  })
  .openapi('JobTunnelRequest')

export const tunnelLineSchema = z
  .object({ type: z.enum(['listening', 'warning', 'ended', 'error']), port: port.optional(), message: text.optional() })
  .openapi('JobTunnelLine')

const reason = text.optional()
const units = z.array(unit).optional()
const withReason = z.strictObject({ reason }).openapi('JobActionRequest')

export const ACTION_BODIES: Readonly<Record<JobAction, z.ZodObject>> = {
  cancel: z.strictObject({
    reason,
    force: z.boolean().optional().openapi({ description: 'Do not wait for machines that are down.' }),
  }),
  hold: withReason,
  release: withReason,
  suspend: withReason,
  resume: withReason,
  requeue: withReason,
  checkpoint: withReason,
  signal: z.strictObject({ signal: text.openapi({ examples: ['USR1'] }), units }),
  event: z.strictObject({ name: text, data: text.optional() }),
  resize: z.strictObject({ count: z.int().optional(), change: z.int().optional(), units }),
  update: z
    .strictObject({
      time: z.union([text, z.number()]).openapi({ description: 'Seconds, `12h`, `+30m` or `unlimited`.' }),
      memory: z.union([text, z.number()]).openapi({ description: 'Bytes, or a size such as `8GiB`.' }),
      cores: z.int(),
      where: text,
      priority: z.int(),
      throttle: z.int().openapi({ description: 'The most array elements that run at once, or 0 for any number.' }),
    })
    .partial(),
  modify: z.strictObject({ reserved: z.strictObject({ fromMs: z.int(), untilMs: z.int() }) }),
  migrate: z.strictObject({ to: text.optional(), reason }),
  restart: z.strictObject({ checkpoint: z.int().optional() }),
}

export type SubmitRequest = z.infer<typeof submitSchema>
export type SubmitReply = z.infer<typeof submitReplySchema>
export type WaitQuery = z.infer<typeof waitQuerySchema>
export type LogsQuery = z.infer<typeof logsQuerySchema>
export type JobFiles = z.infer<typeof filesSchema>
export type DownloadRequest = z.infer<typeof downloadSchema>
export type DownloadReply = z.infer<typeof downloadReplySchema>
export type TunnelRequest = z.infer<typeof tunnelSchema>
