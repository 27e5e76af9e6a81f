import { z } from '@hono/zod-openapi'
import type { PeerId } from '../../overlay/index.ts'
import type { JobId } from '../protocol/index.ts'

/** The ways to notify, named as in a job's `notify`. Each has its own cursor, so that one cannot delay the other. */
export const CHANNELS = ['mail', 'web'] as const
export type Channel = (typeof CHANNELS)[number]

const cursor = z.object({ number: z.int().min(0), hasBegun: z.boolean(), count: z.int().min(0) })

/** A controller's progress and, in `send`, the number of an event whose notifications the replica should send. */
export const relayRequestSchema = z.object({
  channel: z.enum(CHANNELS),
  cursor: cursor.optional(),
  send: z.int().min(1).optional(),
})
export type RelayRequest = z.infer<typeof relayRequestSchema>

/** `done`: sent, or rejected for good by the recipient. `failed`: worth a retry. `refused`: this node cannot send it. */
const outcome = z.enum(['done', 'failed', 'refused'])
export type Outcome = z.infer<typeof outcome>

export const relayReplySchema = z.object({ cursor: cursor.optional(), outcome: outcome.optional() })
export type RelayReply = z.infer<typeof relayReplySchema>

export type AskReplica = (node: PeerId, jobId: JobId, request: RelayRequest) => Promise<RelayReply>
