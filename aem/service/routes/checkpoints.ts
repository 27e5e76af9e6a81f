import { z } from '@hono/zod-openapi'
import { createRouter, json, jsonBody, route } from '../../../lib/http/routes/index.ts'
import { LOCAL_OR_PEER } from '../../../overlay/index.ts'
import { encodeArchive } from '../staging/index.ts'
import {
  checkpointParameter,
  jobParamsSchema,
  partHeadersSchema,
  savedSandboxSchema,
  unitParamsSchema,
} from '../http/index.ts'
import { requireUnitId, type RouteHandlers } from './handlers.ts'
import { bytes, unitIdParameter } from './openapi.ts'

export const routes = {
  keepCheckpoint: route('POST /jobs/{id}/checkpoints', {
    summary: 'Fetch and store a checkpoint from the node that runs the unit, or from another replica (peers only)',
    access: { callers: ['peer'] },
    request: {
      params: jobParamsSchema,
      body: jsonBody(savedSandboxSchema),
    },
    responses: json(z.object({}), 'Stored on disk'),
  }),
  keptCheckpoint: route('GET /jobs/{id}/checkpoints/{checkpoint}/{index}', {
    summary: 'Download a checkpoint (only for nodes that run the job or store its log)',
    access: { callers: ['peer'] },
    request: { headers: partHeadersSchema, params: unitParamsSchema.extend(checkpointParameter) },
    responses: bytes('application/octet-stream', 'A tar archive of the sandbox'),
  }),
  pastCheckpoint: route('POST /jobs/{id}/checkpoints/{checkpoint}/{index}', {
    summary: 'Download a checkpoint to resume it in another job of the same owner',
    access: { callers: LOCAL_OR_PEER, signed: 'job.submit' },
    audit: { when: 'refused', action: 'job.read' },
    description: 'Send the CBOR-encoded SignedStatement `job.submit` of the job that names this checkpoint.',
    request: { headers: partHeadersSchema, params: unitParamsSchema.extend(checkpointParameter) },
    responses: bytes('application/octet-stream', 'A tar archive of the sandbox'),
  }),
  unitCheckpoint: route('GET /units/{unitId}/checkpoints/{checkpoint}', {
    summary: 'Download a new checkpoint from the node that runs the unit (only for its replicas)',
    access: { callers: ['peer'] },
    request: {
      headers: partHeadersSchema,
      params: z.object({ ...unitIdParameter, ...checkpointParameter }),
      query: z.object({
        relayed: z
          .literal('true')
          .optional()
          .openapi({ description: 'Set when asking the previous replica of a chain.' }),
      }),
    },
    responses: bytes('application/octet-stream', 'A tar archive of the sandbox'),
  }),
}

/** Returns the routes that move checkpoints between nodes. */
export function checkpointRoutes({ checkpoints, sandboxCopies, savedFiles }: RouteHandlers) {
  return createRouter()
    .openapi(routes.keepCheckpoint, async (context) => {
      const saved = context.req.valid('json')
      await (saved.isSnapshot ? await savedFiles.load() : checkpoints).take(
        context.req.valid('param').id,
        saved,
        context.env.caller.peer,
      )
      return context.json({}, 200)
    })
    .openapi(routes.keptCheckpoint, async (context) => {
      const { id: jobId, checkpoint, index: place } = context.req.valid('param')
      const part = context.req.valid('header')
      const response = await checkpoints.kept({ jobId, checkpoint, place }, part, context.env.caller.peer)
      return encodeArchive(response, context.req.header('accept')) as never
    })
    .openapi(routes.pastCheckpoint, async (context) => {
      const { id: jobId, checkpoint, index: place } = context.req.valid('param')
      const statement = new Uint8Array(await context.req.arrayBuffer())
      const part = context.req.valid('header')
      const response = await checkpoints.past({ jobId, checkpoint, place }, statement, part)
      return encodeArchive(response, context.req.header('accept')) as never
    })
    .openapi(routes.unitCheckpoint, async (context) => {
      const { unitId, checkpoint } = context.req.valid('param')
      const part = context.req.valid('header')
      const wanted = [requireUnitId(unitId), checkpoint, part, context.env.caller.peer] as const
      const response = await (context.req.valid('query').relayed
        ? checkpoints.relay(...wanted)
        : sandboxCopies.answer(...wanted))
      return encodeArchive(response, context.req.header('accept')) as never
    })
}
