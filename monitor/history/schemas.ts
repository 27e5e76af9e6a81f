import { z } from '@hono/zod-openapi'
import { unreachedSchema } from '../shared/index.ts'

const text = z.string()
const number = z.number()
const values = z.array(number.nullable())

const seriesSchema = z.object({
  name: text,
  measure: z.enum(['cores', 'bytes', 'bytes/s', 'percent', 'number']),
  unitId: text.optional(),
  node: text.optional().openapi({ description: 'The name of the node that ran the unit.' }),
  mean: values,
  min: values,
  max: values,
  count: z.array(number),
})

export const historySchema = z.object({
  target: z.object({ type: z.enum(['node', 'job', 'grid']), id: text.optional(), name: text.optional() }),
  sinceMs: number,
  untilMs: number,
  stepMs: number,
  timesMs: z.array(number).openapi({ description: 'The start of each step. The arrays of a series line up with it.' }),
  series: z.array(seriesSchema),
  unreached: z.array(unreachedSchema),
  copies: z
    .array(z.object({ node: text, name: text, holders: z.array(text), untilMs: number }))
    .openapi({ description: 'The unreached nodes whose last hour was read from other nodes.' }),
})

export type MetricHistory = z.infer<typeof historySchema>
export type MetricSeries = z.infer<typeof seriesSchema>
export type Measure = MetricSeries['measure']
