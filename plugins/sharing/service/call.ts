import type { z } from '@hono/zod-openapi'
import type { Context } from 'hono'
import type { Caller, RouteBindings } from '../../../overlay/contract/index.ts'
import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { parseExactJson } from '../json/index.ts'
import { VALUE_BYTES_MAX } from '../protocol/index.ts'
import { hasBody, type Call, type Operation } from './routes.ts'
import type { Schemas } from './schemas.ts'

/** Allows for a write of the largest size in which every character is escaped. */
const BODY_CHARS_MAX = 384 * 1024

/** Validates a request. Throws `USAGE` with the name of the invalid field. */
export async function readCall(
  { req, env }: Context<RouteBindings>,
  operation: Operation,
  schemas: Schemas,
): Promise<Call<keyof Schemas>> {
  const { space = '', key, topic } = validate(schemas.params, req.param())
  const given = hasBody(operation) ? parseBody(await req.text()) : req.query()
  const input = validate(schemas[operation.input], given)
  return { space, name: key ?? topic ?? '', input, caller: env.caller, request: req.raw }
}

/** Returns the member for whom a local program or a job acts. */
export function memberOf({ job, member }: Caller): PeerId {
  const id = job ? job.owner : member?.id
  if (id !== undefined) return id
  throw new RoostError('NOT_MEMBER', 'no member is logged in on this machine', { hint: 'run `roost vo login`' })
}

/** Serialises a value or message. Throws `MESSAGE_TOO_LARGE`. */
export function jsonOf(value: unknown): string {
  const json = JSON.stringify(value)
  if (Buffer.byteLength(json) > VALUE_BYTES_MAX) throw tooLarge()
  return json
}

function parseBody(text: string): unknown {
  if (text.length > BODY_CHARS_MAX) throw tooLarge()
  try {
    return parseExactJson(text)
  } catch (cause) {
    throw invalid(`the body is not valid JSON: ${(cause as Error).message}`)
  }
}

function validate<Schema extends z.ZodType>(schema: Schema, value: unknown): z.output<Schema> {
  const result = schema.safeParse(value)
  if (result.success) return result.data
  const { path = [], message = 'not valid' } = result.error.issues[0] ?? {}
  // `parseExactJson` leaves a number such as 1.0 opaque.
  const problem = message.replace(/expected number, received object/, 'expected an integer in plain digits')
  throw invalid(`${path.join('.') || 'request'}: ${problem}`)
}

function invalid(message: string): RoostError {
  return new RoostError('USAGE', message, {
    hint: 'see docs/reference/api.md#spaces for the names and fields that are allowed',
  })
}

function tooLarge(): RoostError {
  return new RoostError(
    'MESSAGE_TOO_LARGE',
    `a value or message can have at most ${VALUE_BYTES_MAX / 1024} KiB of JSON`,
    {
      hint: 'put large data on a volume and share its path',
    },
  )
}
