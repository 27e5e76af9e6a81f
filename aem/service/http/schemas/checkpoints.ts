import { z } from '@hono/zod-openapi'
import { peer } from './common.ts'

const checkpointNumber = z.coerce.number().int().min(1)

/** Describes a unit's sandbox archive that a checkpoint replica should fetch. */
export const savedSandboxSchema = z.object({
  unitId: z.string().max(64),
  checkpoint: z.int().min(1),
  place: z.int().min(0),
  bytes: z.int().min(0),
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
  relay: peer.optional().openapi({ description: 'The replica to fetch the archive from, if it can provide it.' }),
  next: peer.optional().openapi({ description: 'The replica that may fetch the archive from this one.' }),
  isSnapshot: z
    .boolean()
    .optional()
    .openapi({ description: 'Set for a snapshot of changed files instead of an archive.' }),
  isLogged: z
    .boolean()
    .optional()
    .openapi({ description: "Set if a replica of the job's log passes on an archive that the log names." }),
})

export const checkpointParameter = {
  checkpoint: checkpointNumber.openapi({
    param: { name: 'checkpoint', in: 'path', required: true },
    type: 'integer',
    description: 'The checkpoint number.',
  }),
}

/** Headers of a range request (RFC 9110, section 14). */
export const partHeadersSchema = z.object({
  range: z.string().max(100).optional().openapi({ description: 'The remaining range, such as `bytes=500-`.' }),
  'if-range': z.string().max(200).optional().openapi({ description: 'The `etag` of the partial download.' }),
})

export const checkpointsSchema = z
  .object({
    lastNumber: z.int(),
    lastAtMs: z.number(),
    making: z
      .object({ reason: z.string(), sequel: z.enum(['anew', 'elsewhere']).optional(), to: peer.optional() })
      .optional()
      .openapi({
        description:
          'The checkpoint in progress, if any. `sequel` is the action that follows: `anew` restarts the job, and `elsewhere` migrates it.',
      }),
    kept: z
      .array(
        z.object({
          number: z.int(),
          atMs: z.number(),
          attempt: z.int(),
          unitsCount: z.int(),
          bytes: z.number(),
          keepers: z.array(peer),
          snapshots: z.array(z.string()).readonly().optional(),
          workMs: z.number().optional(),
        }),
      )
      .openapi({ description: 'The most recent checkpoints, oldest first.' }),
    chosen: z.int().optional().openapi({ description: 'The checkpoint that the owner chose to restart from.' }),
    move: z
      .object({ from: z.array(peer), to: peer.optional() })
      .optional()
      .openapi({
        description: 'During a migration: the previous nodes and the preferred target.',
      }),
  })
  .openapi('Checkpoints')

export type SavedSandbox = z.infer<typeof savedSandboxSchema>
