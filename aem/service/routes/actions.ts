import { createRoute } from '@hono/zod-openapi'
import { JOB_ACTIONS, signedNameOf, type JobAction } from '../../protocol/index.ts'
import { jobParamsSchema, jobSchema } from '../http/index.ts'
import { requestOf, jobPrefix, type RouteHandlers } from './handlers.ts'
import { createRouter, json } from './openapi.ts'

/** Returns one route for each entry of `JOB_ACTIONS`. */
export function actionRoutes({ jobs }: RouteHandlers) {
  const router = createRouter()
  const addRoute = (action: JobAction) =>
    router.openapi(routeOf(action), async (context) => {
      const id = jobPrefix(context.req.valid('param').id)
      const statement = new Uint8Array(await context.req.arrayBuffer())
      return context.json(await jobs.perform(action, id, statement, requestOf(context)), 200)
    })
  for (const action of Object.keys(JOB_ACTIONS) as JobAction[]) addRoute(action)
  // The path type of `addRoute` is a union over all actions, so the typed client sees every route.
  return router as ReturnType<typeof addRoute>
}

function routeOf(action: JobAction) {
  const { summary, fields, result } = JOB_ACTIONS[action]
  return createRoute({
    method: 'post',
    path: `/jobs/{id}/${action}` as const,
    summary,
    description: `Owner only. Send a CBOR-encoded SignedStatement \`${signedNameOf(action)}\` with the body \`{ jobId, ${fields} }\`.`,
    request: { params: jobParamsSchema },
    responses: json(jobSchema, result),
  })
}
