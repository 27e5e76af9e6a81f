import type { Context } from 'hono'
import type { RouteBindings } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { decodeSigned, requireAdmin } from '../../../lib/common/signing/index.ts'
import type { Call, Fleet, Operation, SignedCall } from './part.ts'
import type { RunningPart, RunningParts } from './running-parts.ts'
import { validate } from './validate.ts'

interface Target {
  readonly part: keyof RunningParts
  readonly name: string
  readonly operation: Operation
}

/** Validates a request and passes it to its part. */
export async function dispatch(fleet: Fleet, target: Target, context: Context<RouteBindings>): Promise<Response> {
  const call = await readCall(fleet, target.operation, context)
  const { handlers }: RunningPart = await fleet.part(target.part)
  const reply = await handlers[target.name]?.(call as never)
  return reply instanceof Response ? reply : Response.json(reply)
}

async function readCall(
  { host }: Fleet,
  { access, input }: Operation,
  { req, env }: Context<RouteBindings>,
): Promise<Call<unknown> | SignedCall<unknown>> {
  const call = { params: req.param(), caller: env.caller, request: req.raw }
  if (access.signed) {
    const signed = decodeSigned(new Uint8Array(await req.arrayBuffer()))
    const admin = requireAdmin(host.trust, signed, access.signed, 'fresh')
    host.audit?.describe(access.signed, { member: admin.id })
    return { ...call, signed, admin, input: validate(input(), signed.statement.body) }
  }
  const hasQuery = ['GET', 'HEAD', 'DELETE'].includes(req.method)
  return { ...call, input: validate(input(), hasQuery ? req.query() : parseJson(await req.text())) }
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch (cause) {
    throw new RoostError('USAGE', 'the body is not valid JSON', { cause })
  }
}
