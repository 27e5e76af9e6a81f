import { z } from 'zod'
import type { PeerId } from '../../../overlay/index.ts'
import type { UnitId } from '../../protocol/index.ts'

/** The most file data in one message. */
export const CHUNK_BYTES = 1024 ** 2

const step = z.string().regex(/^\w{8}$/)
const path = z.string().min(1).max(4_096)
const size = z.int().min(0)
const data = z.string().describe('Base 64')

/** The most paths in one `inspect`. */
export const INSPECTED_COUNT_MAX = 200

/** A file, directory or link. `version` and `ctimeMs` show when it must be hashed again, and have a meaning only on its own node. */
export const statusSchema = z.object({
  kind: z.enum(['file', 'directory', 'link', 'absent']),
  version: z.string().max(100),
  ctimeMs: z.number().optional(),
  bytes: size,
  mode: z.int().min(0).max(0o777),
  mtimeMs: z.number(),
  target: path.optional(),
})
export type Status = z.infer<typeof statusSchema>

/** Names contents, and is absent if the path is. It is a SHA-256, a link's target after `->`, `directory` or `INITIAL`. */
const digest = z.string().max(4_100).optional()
/** Names the contents that a file had on every node when the job started, so that these need not be hashed. */
export const INITIAL = 'initial'

const entrySchema = statusSchema.extend({ digest })
export type Entry = z.infer<typeof entrySchema>

/** A state of a path that two nodes have had. With `isUnhashed`, no file that has been touched is recognised as having it. */
export const baseSchema = statusSchema
  .pick({ bytes: true, mode: true, mtimeMs: true })
  .partial()
  .extend({ digest, isUnhashed: z.boolean().optional() })
export type Base = z.infer<typeof baseSchema>

/** A path now, and when the unit started. */
const changeSchema = entrySchema.extend({ path, initial: baseSchema.optional() })
export type Change = z.infer<typeof changeSchema>

/** The requests between the first unit of a job and its other units. Each one can safely be repeated. */
export const stepMessageSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('describe') }),
  z.object({ type: z.literal('start'), step, script: z.string() }),
  z.object({ type: z.literal('append'), step, stream: z.string().max(16), offset: size, data }),
  z.object({ type: z.literal('changes') }),
  z.object({ type: z.literal('inspect'), paths: z.array(path).max(INSPECTED_COUNT_MAX) }),
  z.object({ type: z.literal('hash'), path, bytes: size }),
  z.object({ type: z.literal('read'), path, offset: size, bytes: size.max(CHUNK_BYTES) }),
  z.object({ type: z.literal('upload'), upload: z.uuid(), offset: size, data }),
  z.object({
    type: z.literal('commit'),
    upload: z.uuid(),
    path,
    entry: entrySchema,
    contents: z.enum(['replace', 'append', 'keep']).describe('What the upload does to a file'),
    expected: statusSchema.optional().describe('Nothing happens if the path has changed from this'),
  }),
])
export type StepMessage = z.infer<typeof stepMessageSchema>

export const REPLY_SCHEMAS = {
  describe: z.object({ cores: size, gpus: size.max(1_024) }),
  start: z.object({}),
  append: z.object({ bytes: size }),
  changes: z.object({ changes: z.array(changeSchema) }),
  inspect: z.object({ changes: z.array(changeSchema) }),
  hash: z.object({ digest }),
  read: z.object({ data }),
  upload: z.object({}),
  commit: z.object({ isApplied: z.boolean() }),
} as const

/** Sends a request to one unit, and returns its validated reply. */
export type AskUnit = <Message extends StepMessage>(
  message: Message,
) => Promise<z.infer<(typeof REPLY_SCHEMAS)[Message['type']]>>

/** Sends a request to a unit on another node, once. */
export type SendToUnit = (node: PeerId, unitId: UnitId, message: StepMessage, signal: AbortSignal) => Promise<unknown>
