import { z } from '@hono/zod-openapi'
import { createRouter, json, jsonBody, route } from '../../../lib/http/routes/index.ts'
import { LOCAL_OR_PEER } from '../../../overlay/index.ts'
import { checkpointParameter, jobParamsSchema, locatedSchema, savedSandboxSchema } from '../http/index.ts'
import { copyOrderSchema, copyStateSchema, savingJobSchema, unitParamsSchema } from '../http/index.ts'
import type { RouteHandlers } from './handlers.ts'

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
  savingJob: route('GET /jobs/{id}/checkpoints', {
    summary: "Ask a job's controller which checkpoints to keep, and who may store and read them (peers only)",
    access: { callers: ['peer'] },
    request: { params: jobParamsSchema },
    responses: json(savingJobSchema, "Part of the job's public state"),
  }),
  copyCheckpoint: route('POST /jobs/{id}/checkpoints/{checkpoint}', {
    summary: "Check a stored checkpoint, and pass it on (only for the job's controller)",
    access: { callers: ['peer'] },
    request: { params: jobParamsSchema.extend(checkpointParameter), body: jsonBody(copyOrderSchema) },
    responses: json(copyStateSchema, 'Repeat the request while the state is `copying`'),
  }),
  keptCheckpoint: route('GET /jobs/{id}/checkpoints/{checkpoint}/{index}', {
    summary: 'Find the snapshot of a checkpoint (only for nodes that run the job)',
    access: { callers: ['peer'] },
    request: { params: unitParamsSchema.extend(checkpointParameter) },
    responses: json(locatedSchema, 'This node has all of it'),
  }),
  pastCheckpoint: route('POST /jobs/{id}/checkpoints/{checkpoint}/{index}', {
    summary: 'Find the snapshot of a checkpoint to resume it in another job of the same owner',
    access: { callers: LOCAL_OR_PEER, signed: 'job.submit' },
    audit: { when: 'refused', action: 'job.read' },
    description: 'Send the CBOR-encoded SignedStatement `job.submit` of the job that names this checkpoint.',
    request: { params: unitParamsSchema.extend(checkpointParameter) },
    responses: json(locatedSchema, 'This node has all of it, and lets the calling node read it'),
  }),
}

/** Returns the routes that move checkpoints and saved files between nodes. */
export function checkpointRoutes({ savedFiles }: RouteHandlers) {
  return createRouter()
    .openapi(routes.keepCheckpoint, async (context) => {
      const { keeper } = await savedFiles.load()
      await keeper.take(context.req.valid('param').id, context.req.valid('json'), context.env.caller.peer)
      return context.json({}, 200)
    })
    .openapi(routes.savingJob, async (context) =>
      context.json(await savedFiles.describe(context.req.valid('param').id), 200),
    )
    .openapi(routes.copyCheckpoint, async (context) => {
      const { id: jobId, checkpoint } = context.req.valid('param')
      const { keeper } = await savedFiles.load()
      const order = { jobId, checkpoint, to: context.req.valid('json').to }
      return context.json({ state: await keeper.copy(order, context.env.caller.peer) }, 200)
    })
    .openapi(routes.keptCheckpoint, async (context) => {
      const { id: jobId, checkpoint, index: place } = context.req.valid('param')
      const { keeper } = await savedFiles.load()
      return context.json({ snapshot: await keeper.locate({ jobId, checkpoint, place }, context.env.caller.peer) }, 200)
    })
    .openapi(routes.pastCheckpoint, async (context) => {
      const { id: jobId, checkpoint, index: place } = context.req.valid('param')
      const statement = new Uint8Array(await context.req.arrayBuffer())
      const { keeper } = await savedFiles.load()
      const snapshot = await keeper.locateFor(statement, { jobId, checkpoint, place }, context.env.caller.peer)
      return context.json({ snapshot }, 200)
    })
}
