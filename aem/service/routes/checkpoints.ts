import { createRoute, z } from '@hono/zod-openapi'
import {
  checkpointParameter,
  jobParamsSchema,
  partHeadersSchema,
  savedSandboxSchema,
  unitParamsSchema,
} from '../http/index.ts'
import { requireUnitId, type RouteHandlers } from './handlers.ts'
import { bytes, createRouter, json, nameParameter, unitIdParameter } from './openapi.ts'

const routes = {
  keepCheckpoint: createRoute({
    method: 'post',
    path: '/jobs/{id}/checkpoints',
    summary: 'Fetches and keeps the saved sandbox of a unit, from the node that runs it. For nodes alone',
    request: {
      params: jobParamsSchema,
      body: { required: true, content: { 'application/json': { schema: savedSandboxSchema } } },
    },
    responses: json(z.object({}), 'On disk'),
  }),
  keptCheckpoint: createRoute({
    method: 'get',
    path: '/jobs/{id}/checkpoints/{checkpoint}/{index}',
    summary: 'The saved sandbox of a unit, for nodes that run the job',
    request: { headers: partHeadersSchema, params: unitParamsSchema.extend(checkpointParameter) },
    responses: bytes('application/octet-stream', 'An archive as tar has it'),
  }),
  pastCheckpoint: createRoute({
    method: 'post',
    path: '/jobs/{id}/checkpoints/{checkpoint}/{index}',
    summary: 'The same for another job of the same owner that goes on with it',
    description: 'The SignedStatement `job.submit` of that job, as CBOR: it names the checkpoint.',
    request: { headers: partHeadersSchema, params: unitParamsSchema.extend(checkpointParameter) },
    responses: bytes('application/octet-stream', 'An archive as tar has it'),
  }),
  unitCheckpoint: createRoute({
    method: 'get',
    path: '/units/{unitId}/checkpoints/{checkpoint}',
    summary: 'The same from the node that runs the unit, for nodes that were asked to keep it',
    request: { headers: partHeadersSchema, params: z.object({ ...unitIdParameter, ...checkpointParameter }) },
    responses: bytes('application/octet-stream', 'An archive as tar has it'),
  }),
  sandboxFile: createRoute({
    method: 'post',
    path: '/units/{unitId}/sandbox/{name}',
    summary: 'A file in the sandbox of a unit, for another job of the same owner that begins with it',
    description: 'The SignedStatement `job.submit` of that job, as CBOR: it names the file under `stage.from`.',
    request: { headers: partHeadersSchema, params: z.object({ ...unitIdParameter, ...nameParameter }) },
    responses: bytes('application/octet-stream', 'Its bytes'),
  }),
}

/** Returns the routes that move checkpoints and sandbox files between nodes. */
export function checkpointRoutes({ checkpoints, sandboxCopies, sandboxFiles }: RouteHandlers) {
  return createRouter()
    .openapi(routes.keepCheckpoint, async (context) => {
      await checkpoints.take(context.req.valid('param').id, context.req.valid('json'), context.env.caller.peer)
      return context.json({}, 200)
    })
    .openapi(routes.keptCheckpoint, async (context) => {
      const { id: jobId, checkpoint, index: place } = context.req.valid('param')
      const part = context.req.valid('header')
      return (await checkpoints.kept({ jobId, checkpoint, place }, part, context.env.caller.peer)) as never
    })
    .openapi(routes.pastCheckpoint, async (context) => {
      const { id: jobId, checkpoint, index: place } = context.req.valid('param')
      const statement = new Uint8Array(await context.req.arrayBuffer())
      const part = context.req.valid('header')
      return (await checkpoints.past({ jobId, checkpoint, place }, statement, part)) as never
    })
    .openapi(routes.unitCheckpoint, async (context) => {
      const { unitId, checkpoint } = context.req.valid('param')
      const part = context.req.valid('header')
      return (await sandboxCopies.answer(requireUnitId(unitId), checkpoint, part, context.env.caller.peer)) as never
    })
    .openapi(routes.sandboxFile, async (context) => {
      const { unitId, name } = context.req.valid('param')
      const statement = new Uint8Array(await context.req.arrayBuffer())
      return (await sandboxFiles.give(requireUnitId(unitId), name, statement, context.req.valid('header'))) as never
    })
}
