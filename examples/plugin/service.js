import { body, createRouter, json, openReplicatedState, route, serveRoutes, shape, z } from 'roost-grid/plugin'
import { AMOUNT_MAX, createCounters, NAME_CHARS_MAX } from './counters.js'

const params = z.object({ name: z.string().max(NAME_CHARS_MAX) })
const responses = json(z.object({ value: z.int() }), "The counter's value")
const routes = {
  show: route('GET /counters/{name}', {
    summary: 'Read a counter',
    access: { callers: ['owner', 'guest', 'job'], scope: 'read' },
    request: { params },
    responses,
  }),
  add: route('POST /counters/{name}', {
    summary: 'Add to a counter',
    access: { callers: ['owner', 'guest'], role: 'member' },
    request: { params, ...body(z.object({ amount: z.int().min(-AMOUNT_MAX).max(AMOUNT_MAX) })) },
    responses,
  }),
}

/** @type {import('roost-grid/plugin').Plugin['start']} */
export async function start(host) {
  const counters = await openReplicatedState(host, { kind: 'tally', create: createCounters, reply: shape.integer() })
  const app = createRouter()
  app.openapi(routes.show, async ({ req, json }) => json({ value: await counters.read(req.valid('param').name) }, 200))
  app.openapi(routes.add, async ({ req, json }) => {
    const value = await counters.execute({ ...req.valid('param'), ...req.valid('json') })
    return json({ value }, 200)
  })
  return { routes: serveRoutes(app, routes), async stop() {} }
}
