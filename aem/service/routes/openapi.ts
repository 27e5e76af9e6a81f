import { OpenAPIHono, z } from '@hono/zod-openapi'
import type { RouteBindings } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { errorSchema } from '../http/index.ts'

/** Returns an empty router that reports invalid parameters as `USAGE` errors. */
export function createRouter(): OpenAPIHono<RouteBindings> {
  return new OpenAPIHono<RouteBindings>({ defaultHook: refuseInvalid })
}

const failure = {
  default: { description: 'An error', content: { 'application/json': { schema: errorSchema } } },
}

/** Declares a route's responses. The type omits errors, because the typed client's `fetch` throws them. */
const answered = <Answer extends object>(answer: Answer): { readonly 200: Answer } => ({ 200: answer, ...failure })
export const json = <Schema extends z.ZodType>(schema: Schema, description: string) =>
  answered({ description, content: { 'application/json': { schema } } } as const)

/**
 * Declares a streamed response. A failure before the first byte returns an error, and a later one aborts the stream.
 */
export const bytes = (type: string, description: string) =>
  answered({ description, content: { [type]: { schema: z.string().openapi({ format: 'binary' }) } } })

export const PUSHED = 'With `Accept: text/event-stream` each value is a server-sent event.'
export const nameParameter = {
  name: z.string().min(1).max(4_096).openapi({ description: 'A relative path, percent-encoded.' }),
}

export const unitIdParameter = {
  unitId: z.string().min(1).max(64).openapi({ description: 'The id of a unit that ran on this node.' }),
}

/** Turns a validation failure into a `USAGE` error that names the field. */
function refuseInvalid(result: { success: true } | { success: false; error: z.ZodError; target: string }): void {
  if (result.success) return
  const [issue] = result.error.issues
  const where = [result.target, ...(issue?.path ?? []).map(String)].join('.')
  throw new RoostError('USAGE', `${where}: ${issue?.message ?? 'not valid'}`, {
    hint: 'see GET /openapi.json for the parameters of each route',
  })
}
