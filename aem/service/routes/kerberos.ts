import { createRouter, route } from '../../../lib/http/routes/index.ts'
import type { RouteHandlers } from './handlers.ts'
import { findings } from './isolation.ts'

export const routes = {
  test: route('POST /kerberos/test', {
    summary: "Get a ticket from each of this node's keytabs, except those that the realm has rejected",
    access: { callers: ['owner'], console: false, client: false },
    responses: findings,
  }),
}

/** Returns the route with which `roost doctor` tries the realm. */
export function kerberosRoutes({ launcher }: RouteHandlers) {
  return createRouter().openapi(routes.test, async (context) =>
    context.json({ checks: (await launcher.tryKerberos?.()) ?? [] }, 200),
  )
}
