import { z } from '@hono/zod-openapi'
import { JOB_STATES } from '../../../protocol/index.ts'
import { peer } from './common.ts'

const sha256 = z.string().regex(/^[0-9a-f]{64}$/)
const checkpointNumber = z.coerce.number().int().min(1)

/** Describes a unit's snapshot that a keeper should fetch. */
export const savedSandboxSchema = z.object({
  unitId: z.string().max(64),
  checkpoint: z.int().min(1),
  place: z.int().min(0),
  bytes: z.int().min(0),
  sha256,
  isWhole: z.boolean().optional().openapi({ description: 'Set for a whole sandbox, instead of its changed files.' }),
})

export const locatedSchema = z.object({ snapshot: sha256 })
export const copyOrderSchema = z.object({ to: peer.optional() })
export const copyStateSchema = z.object({ state: z.enum(['stored', 'copying', 'lacking']) })

export const checkpointParameter = {
  checkpoint: checkpointNumber.openapi({
    param: { name: 'checkpoint', in: 'path', required: true },
    type: 'integer',
    description: 'The checkpoint number.',
  }),
}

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
          sandboxes: z.array(sha256).readonly().optional(),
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

/** What a node must know about a job to keep its snapshots. */
export const savingJobSchema = z.object({
  owner: z.string(),
  controller: peer,
  leader: peer.optional().openapi({ description: 'The node that controls the job now.' }),
  state: z.enum(JOB_STATES),
  endedAtMs: z.number().optional(),
  lastNumber: z.int(),
  isCheckpointed: z.boolean(),
  checkpoints: checkpointsSchema.optional(),
  workers: z.array(peer),
  savers: z
    .array(z.object({ unitId: z.string(), node: peer, place: z.int() }))
    .openapi({ description: 'The units that may store a new snapshot.' }),
})

export type SavingJob = z.infer<typeof savingJobSchema>
export type SavedSandbox = z.infer<typeof savedSandboxSchema>
