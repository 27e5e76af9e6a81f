import { createRouter, json, route } from '../../../lib/http/routes/index.ts'
import { LOCAL_OR_PEER } from '../../../overlay/index.ts'
import { JOB_ACTIONS, signedNameOf, type JobAction } from '../../protocol/index.ts'
import { jobParamsSchema, jobSchema } from '../http/index.ts'
import { requestOf, jobPrefix, type RouteHandlers } from './handlers.ts'

const ACTIONS = Object.keys(JOB_ACTIONS) as JobAction[]
export const routes = Object.fromEntries(ACTIONS.map((action) => [action, routeOf(action)]))

/** Returns one route for each entry of `JOB_ACTIONS`. */
export function actionRoutes({ jobs, observed }: RouteHandlers) {
  const router = createRouter()
  const addRoute = (action: JobAction) =>
    router.openapi(routeOf(action), async (context) => {
      const id = jobPrefix(context.req.valid('param').id)
      const statement = new Uint8Array(await context.req.arrayBuffer())
      const wasKept = context.req.query('kept') === 'true'
      return context.json(observed(await jobs.perform(id, { action, statement, wasKept }, requestOf(context))), 200)
    })
  for (const action of ACTIONS) addRoute(action)
  // The path type of `addRoute` is a union over all actions, so the typed client sees every route.
  return router as ReturnType<typeof addRoute>
}

function routeOf(action: JobAction) {
  const { summary, fields, result, isOpenToAdmins } = JOB_ACTIONS[action]
  return route(`POST /jobs/{id}/${action}`, {
    summary,
    access: { callers: LOCAL_OR_PEER, signed: signedNameOf(action), scope: 'jobs' },
    signing: { in: 'body', console: true, body: (sent) => ({ ...sent.json, jobId: sent.params.id }) },
    description: `${isOpenToAdmins ? 'Owner or admin' : 'Owner'} only. Send a CBOR-encoded SignedStatement \`${signedNameOf(action)}\` with the body \`{ jobId, ${fields} }\`.`,
    request: { params: jobParamsSchema },
    responses: json(jobSchema, result),
  })
}
