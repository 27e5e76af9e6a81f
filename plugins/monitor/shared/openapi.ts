import { z } from '@hono/zod-openapi'
import { failure } from '../../../lib/http/routes/index.ts'

const text = z.string()

/** Describes the responses of a route whose handler builds its own `Response`. */
export const streamed = (mediaType: string, description: string) => ({
  200: { description, content: { [mediaType]: { schema: text } } } as { description: string },
  ...failure,
})

/** Describes a list with a limit. Zod alone would first validate, and keep an error for, every item beyond it. */
export function boundedList<Item extends z.ZodType>(item: Item, countMax: number): z.ZodType<z.output<Item>[]> {
  const truncate = (value: unknown): unknown => (Array.isArray(value) ? value.slice(0, countMax + 1) : value)
  return z.preprocess(truncate, z.array(item).max(countMax, `expected at most ${countMax} items in one request`))
}
