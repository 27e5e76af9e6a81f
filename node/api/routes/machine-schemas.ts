import { z } from '@hono/zod-openapi'
import {
  attributesSchema,
  availabilityRequestSchema,
  labelsRequestSchema,
  maintenanceRequestSchema,
  maintenanceSchema,
  nodeSchema,
} from './core-schemas.ts'
import { evictionRequestSchema, lendingReportSchema, offerChangeSchema, pauseRequestSchema } from './lending-routes.ts'

const amount = z.number().optional()

const machineSchema = nodeSchema
  .pick({ id: true, name: true, state: true, availability: true, isAway: true, protocol: true, lastSeenAtMs: true })
  .extend({
    sinceMs: amount.openapi({ description: 'Milliseconds in this state, if this node saw it begin.' }),
    owner: z.string().optional().openapi({ description: "The owner's name." }),
    version: z.string().optional().openapi({ description: 'Its version of roost, if known.' }),
    site: z.string().optional(),
    maintenance: z.string().optional().openapi({ description: 'Why the machine accepts no work.' }),
    cores: z.number().openapi({ description: 'What the machine lends, like `memoryBytes` and `gpus`.' }),
    memoryBytes: z.number(),
    gpus: z.number(),
    freeCores: amount,
    freeMemoryBytes: amount,
    freeGpus: amount,
    load: amount,
    unitsCount: amount,
    labels: attributesSchema,
  })
  .openapi('Machine')

const explanationSchema = z.object({
  conditions: z.array(
    z.object({
      condition: z.string(),
      matchCount: z.int(),
      undefinedCount: z.int().openapi({ description: 'Machines that lack an attribute of the condition.' }),
      errorCount: z.int().openapi({ description: 'Machines on which it is an error, or not a boolean.' }),
      failedAloneCount: z.int().openapi({ description: 'Machines that fail no other condition.' }),
    }),
  ),
  warnings: z.array(z.string()),
})

export const machineListSchema = z.object({
  machines: z.array(machineSchema),
  totalCount: z.int(),
  isComplete: z.boolean().openapi({ description: 'False if the grid may have more machines.' }),
  explanation: explanationSchema.optional().openapi({ description: 'Present for a ClassAd query.' }),
})

export const machineDetailSchema = machineSchema.extend({
  attributes: attributesSchema,
  cordon: z.string().optional().openapi({ description: 'Why an admin has stopped placements on it.' }),
  refusal: z.string().optional().openapi({ description: 'Why the caller cannot change the machine.' }),
})

export const vocabularySchema = z.object({
  attributes: z.array(
    z.object({
      name: z.string(),
      kind: z.string(),
      unit: z.string().optional(),
      description: z.string().optional(),
      isLive: z.boolean().optional().openapi({ description: 'Whether it is measured during each query.' }),
      machineCount: z.int().optional(),
      values: z.array(z.object({ literal: z.string(), count: z.int() })),
    }),
  ),
  functions: z.array(z.string()),
  isComplete: z.boolean().optional(),
})

export const machineSettingsSchema = maintenanceSchema
  .extend({
    incarnation: z.string().max(64).openapi({ description: 'Identifies this run of the daemon.' }),
    labels: attributesSchema,
    lending: lendingReportSchema,
  })
  .openapi('MachineSettings')

/** A change to a machine. Each `request` is the body of the route that makes the same change locally. */
export const machineChangeSchema = z.discriminatedUnion('operation', [
  z.object({ operation: z.literal('label'), request: labelsRequestSchema }),
  z.object({ operation: z.literal('availability'), request: availabilityRequestSchema }),
  z.object({ operation: z.literal('drain'), request: maintenanceRequestSchema }),
  z.object({ operation: z.literal('undrain') }),
  z.object({ operation: z.literal('offer'), request: offerChangeSchema }),
  z.object({ operation: z.literal('pause'), request: pauseRequestSchema }),
  z.object({ operation: z.literal('resume') }),
  z.object({ operation: z.literal('evict'), request: evictionRequestSchema }),
])

export type MachineRow = z.infer<typeof machineSchema>
export type MachineDetail = z.infer<typeof machineDetailSchema>
export type MachineListing = z.infer<typeof machineListSchema>
export type MachineSettings = z.infer<typeof machineSettingsSchema>
export type MachineChange = z.infer<typeof machineChangeSchema>
export type QueryExplanation = z.infer<typeof explanationSchema>
export type QueryVocabulary = z.infer<typeof vocabularySchema>
