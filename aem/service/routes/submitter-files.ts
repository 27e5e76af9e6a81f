import { z } from '@hono/zod-openapi'
import type { Context } from 'hono'
import { createRouter, json, route } from '../../../lib/http/routes/index.ts'
import type { RouteBindings } from '../../../overlay/contract/index.ts'
import type { FileRequest } from '../staging/index.ts'
import { OCTETS, requireUnitId, type RouteHandlers } from './handlers.ts'
import { bytes, unitIdParameter } from './openapi.ts'

const description = 'Send the CBOR-encoded signed submission. Only the node that runs the unit may call this route.'
const request = { params: z.object(unitIdParameter), query: z.object({ url: z.string().max(16_384) }) }
const wholeNumber = z.coerce.number().int().min(0)

export const routes = {
  read: route('POST /units/{unitId}/submitter-reads', {
    summary: "Download a job's file: input from its submit node",
    access: { callers: ['peer'], signed: 'job.submit' },
    description,
    request,
    responses: bytes(OCTETS, 'The file contents'),
  }),
  permit: route('POST /units/{unitId}/submitter-writes', {
    summary: "Ask to store a job's file: output on its submit node",
    access: { callers: ['peer'], signed: 'job.submit' },
    description,
    request,
    responses: json(z.object({ permit: z.uuid() }), 'A permit for one upload'),
  }),
  write: route('PUT /submitter-files/{permit}', {
    summary: "Upload a job's file: output to its submit node",
    access: { callers: ['peer'] },
    request: { params: z.object({ permit: z.uuid() }), query: z.object({ sizeBytes: wholeNumber, mode: wholeNumber }) },
    responses: json(z.object({}), 'Stored'),
  }),
}

/** Returns the routes with which workers read and write the `file:` URLs of jobs. */
export function submitterFileRoutes({ submitterFiles }: RouteHandlers) {
  return createRouter()
    .openapi(
      routes.read,
      async (context) => (await submitterFiles.read(await fileRequestOf(context), context.req.header())) as never,
    )
    .openapi(routes.permit, async (context) =>
      context.json({ permit: await submitterFiles.permit(await fileRequestOf(context)) }, 200),
    )
    .openapi(routes.write, async (context) => {
      const { body, signal } = context.req.raw
      const file = { ...context.req.valid('query'), bytes: body ?? new Blob([]).stream(), signal }
      await submitterFiles.write(context.req.valid('param').permit, file)
      return context.json({}, 200)
    })
}

async function fileRequestOf({ req, env }: Context<RouteBindings>): Promise<FileRequest> {
  const statement = new Uint8Array(await req.arrayBuffer())
  return {
    unitId: requireUnitId(req.param('unitId') ?? ''),
    url: req.query('url') ?? '',
    statement,
    caller: env.caller,
  }
}
