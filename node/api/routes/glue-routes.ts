import { z } from '@hono/zod-openapi'
import { createRouter, json, route } from '../../../lib/http/routes/index.ts'
import { LOCAL } from '../../../overlay/index.ts'
import type { Core } from './core-routes.ts'

const MACHINES_COUNT_MAX = 100_000
const SEARCH_MS = 10_000

export const routes = {
  describe: route('GET /glue2', {
    summary: "Describe the grid's resources in GLUE 2.0",
    access: { callers: LOCAL, scope: 'read' },
    responses: json(
      z.object({
        entries: z.array(z.object({ dn: z.string(), attributes: z.record(z.string(), z.array(z.string())) })),
        unreached: z.array(z.string()),
      }),
      'The LDAP entries, and the names of the machines that did not answer',
    ),
  }),
}

/** Creates the route behind `roost nodes --format glue2`. */
export function glueRoutes(core: Core) {
  return createRouter().openapi(routes.describe, async (context) => {
    const { glueEntries } = await import('../../glue/index.ts')
    const query = { where: 'true', count: MACHINES_COUNT_MAX, timeoutMs: SEARCH_MS }
    const up = (await core.find(query, context.req.raw.signal)).nodes.map((node) => ({ ...node, isUp: true }))
    const answered = new Set(up.map(({ id }) => id))
    const down = (await core.allNodes()).nodes.flatMap((node) =>
      answered.has(node.id) || node.state === 'left' ? [] : [{ ...node, isUp: false }],
    )
    const machines = [...up, ...down].sort((one, other) =>
      `${one.name} ${one.id}` < `${other.name} ${other.id}` ? -1 : 1,
    )
    const { grid, version, wallMs } = core.status()
    const entries = glueEntries({ ...grid, version, wallMs, machines })
    return context.json({ entries, unreached: down.map(({ name }) => name) }, 200)
  })
}
