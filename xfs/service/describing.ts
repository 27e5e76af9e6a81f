import { z } from '@hono/zod-openapi'
import { RoostError } from '../../overlay/index.ts'
import { USE_ACTION } from '../protocol/index.ts'
import { STATEMENT_HEADER } from './members.ts'
import { errorSchema } from './schemas.ts'

/** What all descriptions of routes say. */

export const failure = {
  default: { description: 'What went wrong', content: { 'application/json': { schema: errorSchema } } },
}

/** The typed client is told of the answer alone: its `fetch` throws what went wrong. */
export const json = <Schema extends z.ZodType>(schema: Schema, description: string) => ({
  200: { description, content: { 'application/json': { schema } } },
  ...failure,
})

export const bytes = { 'application/octet-stream': { schema: z.string().openapi({ format: 'binary' }) } }

export const taken = <Schema extends z.ZodType>(schema: Schema) => ({
  required: true,
  content: { 'application/json': { schema } },
})

/** Said of every route that acts for a member. */
export const SIGNED = `For the member who has signed \`${USE_ACTION}\` with the body \`{ volume, node }\`, as CBOR in base64 in the header \`${STATEMENT_HEADER}\`; without it, over the daemon's own socket, for the user of this node.`

/** A path or query that does not fit its schema becomes `USAGE`, naming the field. */
export function refuseInvalid(result: { success: true } | { success: false; error: z.ZodError; target: string }): void {
  if (result.success) return
  const [issue] = result.error.issues
  const where = [result.target, ...(issue?.path ?? []).map(String)].join('.')
  throw new RoostError('USAGE', `${where}: ${issue?.message ?? 'not valid'}`, {
    hint: 'GET /openapi.json says what each route takes',
  })
}
