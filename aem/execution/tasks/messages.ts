import { z } from 'zod'
import type { PeerId } from '../../../overlay/index.ts'
import type { UnitId } from '../../protocol/index.ts'

/** The most file data in one message. */
export const CHUNK_BYTES = 1024 ** 2

const step = z.string().regex(/^\w{8}$/)
const path = z.string().min(1).max(4_096)
const size = z.int().min(0)
const data = z.string().describe('Base 64')

/** A file, directory or link. `version` changes whenever it does, and has a meaning only on its own node. */
export const entrySchema = z.object({
  kind: z.enum(['file', 'directory', 'link', 'absent']),
  version: z.string().max(100),
  bytes: size,
  mode: z.int().min(0).max(0o777),
  mtimeMs: z.number(),
  target: path.optional(),
})
export type Entry = z.infer<typeof entrySchema>

/** A change since the unit started. `initialBytes` is set if the path was a file then. */
const changeSchema = entrySchema.extend({ path, initialBytes: size.optional() })
export type Change = z.infer<typeof changeSchema>

/** The requests between the first unit of a job and its other units. Each one can safely be repeated. */
export const stepMessageSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('describe') }),
  z.object({ type: z.literal('start'), step, script: z.string() }),
  z.object({ type: z.literal('append'), step, stream: z.string().max(16), offset: size, data }),
  z.object({ type: z.literal('changes') }),
  z.object({ type: z.literal('hash'), path, bytes: size }),
  z.object({ type: z.literal('read'), path, offset: size, bytes: size.max(CHUNK_BYTES) }),
  z.object({ type: z.literal('upload'), upload: z.uuid(), offset: size, data }),
  z.object({ type: z.literal('commit'), upload: z.uuid(), path, entry: entrySchema, appends: z.boolean() }),
])
export type StepMessage = z.infer<typeof stepMessageSchema>

export const REPLY_SCHEMAS = {
  describe: z.object({ cores: size, gpus: size.max(1_024) }),
  start: z.object({}),
  append: z.object({ bytes: size }),
  changes: z.object({ changes: z.array(changeSchema) }),
  hash: z.object({ sha256: z.string().optional() }),
  read: z.object({ data }),
  upload: z.object({}),
  commit: z.object({ version: entrySchema.shape.version }),
} as const

/** Sends a request to one unit, and returns its validated reply. */
export type AskUnit = <Message extends StepMessage>(
  message: Message,
) => Promise<z.infer<(typeof REPLY_SCHEMAS)[Message['type']]>>

/** Sends a request to a unit on another node, once. */
export type SendToUnit = (node: PeerId, unitId: UnitId, message: StepMessage, signal: AbortSignal) => Promise<unknown>
