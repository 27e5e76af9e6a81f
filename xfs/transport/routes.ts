import { Hono } from 'hono'
import type { RouteBindings, RouteTable } from '../../overlay/contract/index.ts'
import type { PeerId } from '../../overlay/index.ts'
import type { LocalObjects } from '../protocol/index.ts'
import { parseRequest, readBody } from './message.ts'

/** The header that carries a request's capability, in base64url. */
export const CAPABILITY_HEADER = 'roost-capability'

export interface RoutesDependencies {
  readonly self: PeerId
  readonly own: LocalObjects
}

/** These routes are not in the OpenAPI document. Reads and writes need a capability from the volume's catalog. */
export const OBJECT_ROUTES: RouteTable = {
  'GET /objects/{volume}/{hash}': { access: { callers: ['owner', 'peer'] } },
  'PUT /objects/{volume}/{hash}': { access: { callers: ['owner', 'peer'] } },
}

/** Creates the routes that serve objects to nodes that cannot open a direct connection. */
export function objectRoutes({ self, own }: RoutesDependencies): Hono<RouteBindings> {
  const app = new Hono<RouteBindings>()
  app.on(['GET', 'PUT'], '/objects/:volume/:hash', async (context) => {
    const { method, raw } = context.req
    const capability = raw.headers.get(CAPABILITY_HEADER) ?? ''
    const { base, via, permit, parcel } = context.req.query()
    const asked = parseRequest({
      ...context.req.param(),
      method: method.toLowerCase(),
      capability,
      ...(base && { base }),
      ...(parcel && { isParcel: true }),
      ...(via && { via, permit }),
    })
    const bytes = await own.answer(context.env.caller.peer ?? self, asked, { body: await readBody(raw.body) })
    return context.body(bytes as Uint8Array<ArrayBuffer>)
  })
  return app
}
