import { z } from '@hono/zod-openapi'
import { RoostError } from '../../overlay/index.ts'
import { USE_ACTION } from '../protocol/index.ts'
import { STATEMENT_HEADER } from './members.ts'
import { errorSchema } from './schemas.ts'

/** The error response that all routes share. */

export const failure = {
  default: { description: 'Error', content: { 'application/json': { schema: errorSchema } } },
}

/** Describes a JSON response. The typed client only sees the success case, because its `fetch` throws on errors. */
export const json = <Schema extends z.ZodType>(schema: Schema, description: string) => ({
  200: { description, content: { 'application/json': { schema } } },
  ...failure,
})

export const bytes = { 'application/octet-stream': { schema: z.string().openapi({ format: 'binary' }) } }

export const jsonBody = <Schema extends z.ZodType>(schema: Schema) => ({
  required: true,
  content: { 'application/json': { schema } },
})

/** The description of every route that acts on behalf of a member. */
export const SIGNED = `Acts for the member who signed \`${USE_ACTION}\` with the body \`{ volume, node }\`. Send the signed request as base64-encoded CBOR in the \`${STATEMENT_HEADER}\` header. Without the header, a local request acts for this node's user.`

/** Converts a request validation failure to a `USAGE` error that names the field. */
export function refuseInvalid(result: { success: true } | { success: false; error: z.ZodError; target: string }): void {
  if (result.success) return
  const [issue] = result.error.issues
  const where = [result.target, ...(issue?.path ?? []).map(String)].join('.')
  throw new RoostError('USAGE', `${where}: ${issue?.message ?? 'not valid'}`, {
    hint: 'see GET /openapi.json for the parameters of each route',
  })
}
