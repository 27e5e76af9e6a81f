import { createRoute, OpenAPIHono } from '@hono/zod-openapi'
import type { Caller, RouteBindings } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { json, refuseInvalid, SIGNED, taken } from '../describing.ts'
import type { Members } from '../members.ts'
import { newTransferSchema, transferParamsSchema, transferSchema, transfersSchema } from './schemas.ts'
import type { Transfers } from './transfers.ts'

const routes = {
  start: createRoute({
    method: 'post',
    path: '/transfers',
    summary: 'Has this node copy a file or a directory between a volume and another, or a place outside the grid',
    description: `${SIGNED} The volume is that of \`to\`, or else of \`from\`; where both are in one, the member has used the other through this node within the last day.`,
    request: { body: taken(newTransferSchema) },
    responses: json(transferSchema, 'It goes on by itself'),
  }),
  list: createRoute({
    method: 'get',
    path: '/transfers',
    summary: 'Copies that this node makes and has made, the first one first',
    responses: json(transfersSchema, 'The last thousand'),
  }),
  get: createRoute({
    method: 'get',
    path: '/transfers/{transfer}',
    summary: 'How far a copy is',
    request: { params: transferParamsSchema },
    responses: json(transferSchema, 'As it is now'),
  }),
  cancel: createRoute({
    method: 'delete',
    path: '/transfers/{transfer}',
    summary: 'Cancels a copy; one that is over stays as it is',
    request: { params: transferParamsSchema },
    responses: json(transferSchema, 'Nothing is left of it that is not whole'),
  }),
}

/** The routes of transfers, relative to `/xfs`: for the user of this node alone, whose disk, keys and network they use. */
export function transferRoutes({ transfers, members }: { readonly transfers: Transfers; readonly members: Members }) {
  return new OpenAPIHono<RouteBindings>({ defaultHook: refuseInvalid })
    .openapi(routes.start, async (context) => {
      requireUser(context.env.caller)
      const transfer = context.req.valid('json')
      const volume = [transfer.to, transfer.from].find((place) => 'volume' in place)?.volume
      if (volume === undefined)
        throw new RoostError('USAGE', 'neither of the two is in a volume', { hint: 'copy it to a volume first' })
      const { id } = members.memberOf(volume, context)
      return context.json(await transfers.start(transfer, id), 200)
    })
    .openapi(routes.list, (context) => {
      requireUser(context.env.caller)
      return context.json({ transfers: transfers.list() }, 200)
    })
    .openapi(routes.get, (context) => {
      requireUser(context.env.caller)
      return context.json(transfers.get(context.req.valid('param').transfer), 200)
    })
    .openapi(routes.cancel, async (context) => {
      requireUser(context.env.caller)
      return context.json(await transfers.cancel(context.req.valid('param').transfer), 200)
    })
}

function requireUser({ via }: Caller): void {
  if (via !== 'peer' && via !== 'job') return
  throw new RoostError('DENIED', 'a node copies to and from other places for its own user alone', {
    hint: 'run the command on that machine',
  })
}
