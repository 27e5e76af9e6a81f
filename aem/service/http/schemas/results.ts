import { z } from '@hono/zod-openapi'
import { FILES_PER_REQUEST_MAX, UNITS_PER_REQUEST_MAX } from '../../../data/results/index.ts'

const peerId = z.string().regex(/^\w{40,64}$/)
const node = peerId.openapi({ description: 'The node that ran the units.' })
const unitId = z.string().max(64)
const units = z.array(z.object({ unitId, node, index: z.int(), element: z.int().optional(), hasExited: z.boolean() }))
const path = z.string().max(4_096)
const paths = z.array(path).max(10_000).optional()
const submission = z.base64().optional().openapi({
  description: 'Instead of a signed read request: a signed submission that lists the job in `stage.results`.',
})

export const resultNodeSchema = z.object({ node })

export const resultPlanSchema = z
  .object({
    id: z.string(),
    submittedAtMs: z.number(),
    hasEnded: z.boolean(),
    isArray: z.boolean(),
    reason: z.string(),
    units: units.openapi({ description: 'The units that have started.' }),
    otherUnits: units
      .optional()
      .openapi({ description: 'The further units of a job with tasks. Their only results are in HOME and /tmp.' }),
    unitsCount: z.int().openapi({ description: 'How many units of the job, or of each element, write results.' }),
    missingCount: z
      .int()
      .optional()
      .openapi({ description: "Set if the job's log is unavailable: the number of units that were not found." }),
    outputs: z.array(z.string()).optional().openapi({ description: "The job's `stage.out`. Only for its owner." }),
    hasOutputs: z.boolean().optional().openapi({ description: 'Whether all of `outputs` should exist by now.' }),
    after: z.array(z.string()).optional().openapi({ description: "The job's `stage.results`. Only for its owner." }),
    folder: z
      .object({
        directory: z.string().optional(),
        snapshot: z.string().optional().openapi({ description: 'The hash of the copy that was sent.' }),
        isLocal: z.boolean().openapi({ description: 'Whether the job was submitted at this node.' }),
        isShared: z.boolean().openapi({ description: 'Whether the job ran in the directory itself.' }),
      })
      .optional()
      .openapi({ description: 'The submit directory of a job with `stage.here`. Only for its owner.' }),
  })
  .openapi('ResultPlan')

export const resultListRequestSchema = z.object({
  node,
  unitIds: z.array(unitId).max(UNITS_PER_REQUEST_MAX),
  paths: paths.openapi({
    description:
      "Selects these files, directories and patterns. Paths below `/~` and `/tmp` select from a unit's HOME and /tmp.",
  }),
  outputs: paths.openapi({ description: "The job's `stage.out`, to select only the files that it declares." }),
  hashes: z.boolean().optional().openapi({ description: "Adds each file's SHA-256." }),
  submission,
})

export const resultFilesRequestSchema = z.object({
  node,
  replica: peerId.openapi({ description: 'The node that the listing names.' }),
  files: z.array(z.object({ unitId, name: path, bytes: z.int().min(0) })).max(FILES_PER_REQUEST_MAX),
  submission,
})

export const resultFileRequestSchema = resultFilesRequestSchema
  .pick({ node: true, replica: true })
  .extend(resultFilesRequestSchema.shape.files.element.shape)

export const backupListSchema = z.object({
  unitIds: z.array(unitId),
  sizes: z.array(z.int().min(0)).openapi({ description: 'The bytes of each backup, in the same order.' }),
  receipt: z.string().openapi({ description: 'The signature with which the sender chose this node, in hexadecimal.' }),
  chain: z
    .array(z.object({ holder: z.string().max(128), receipt: z.string().max(128) }))
    .max(256)
    .optional()
    .openapi({ description: 'The receipts of all holders so far, if the backups were handed over.' }),
})

export const backupStatusSchema = z.object({
  pendingCount: z.int().min(0).openapi({ description: 'The finished units whose backups are not stored yet.' }),
})

export type ResultPlan = z.infer<typeof resultPlanSchema>
export type BackupList = z.infer<typeof backupListSchema>
