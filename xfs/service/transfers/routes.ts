import { createRouter, jsonBody, route } from '../../../lib/http/routes/index.ts'
import type { Caller } from '../../../overlay/contract/index.ts'
import { LOCAL, RoostError } from '../../../overlay/index.ts'
import { USE_ACTION } from '../../protocol/index.ts'
import { json, SIGNED } from '../openapi.ts'
import type { Files } from '../files.ts'
import type { Members } from '../members.ts'
import { newTransferSchema, transferParamsSchema, transferSchema, transfersSchema } from './schemas.ts'
import type { Transfers } from './transfers.ts'

export const routes = {
  start: route('POST /transfers', {
    summary: 'Start copying a file or directory between two volumes, or between a volume and a URL',
    access: { callers: LOCAL, signed: USE_ACTION, console: false },
    audit: { action: 'fs.transfer' },
    description: `${SIGNED} Sign for the volume of \`to\`, or of \`from\` if \`to\` is a URL. If both are volumes, the member must also have used the source volume through this node within the last day.`,
    request: { body: jsonBody(newTransferSchema) },
    responses: json(transferSchema, 'The transfer, which continues in the background'),
  }),
  list: route('GET /transfers', {
    summary: "List this node's current and past transfers, oldest first",
    access: { callers: LOCAL },
    responses: json(transfersSchema, 'The last 1,000 transfers'),
  }),
  get: route('GET /transfers/{transfer}', {
    summary: 'Get the progress of a transfer',
    access: { callers: LOCAL },
    request: { params: transferParamsSchema },
    responses: json(transferSchema, 'The transfer'),
  }),
  cancel: route('DELETE /transfers/{transfer}', {
    summary: 'Cancel a transfer; has no effect on a finished one',
    access: { callers: LOCAL },
    audit: { action: 'fs.transfer.cancel' },
    request: { params: transferParamsSchema },
    responses: json(transferSchema, 'The transfer, after its partial files have been removed'),
  }),
}

/**
 * Creates the transfer routes, relative to `/xfs`. Only this node's user may name a URL, since that uses their
 * disk, keys and network.
 */
export function transferRoutes({
  transfers,
  members,
  files,
}: {
  readonly transfers: Transfers
  readonly members: Members
  readonly files: Files
}) {
  return createRouter()
    .openapi(routes.start, async (context) => {
      requireUser(context.env.caller)
      const transfer = context.req.valid('json')
      if (context.env.caller.via === 'guest' && !('volume' in transfer.from && 'volume' in transfer.to))
        throw new RoostError(
          'DENIED',
          "a shared daemon copies only between volumes, because anything else would use its owner's files and keys",
          {
            hint: 'use `roost fs put` and `roost fs get`',
          },
        )
      const volume = [transfer.to, transfer.from].find((location) => 'volume' in location)?.volume
      if (volume === undefined)
        throw new RoostError('USAGE', 'neither the source nor the destination is in a volume', {
          hint: 'copy it to a volume first',
        })
      const member = members.memberOf(volume, context)
      await files.reportOffline(volume, member)
      return context.json(await transfers.start(transfer, member.id), 200)
    })
    .openapi(routes.list, (context) => {
      requireUser(context.env.caller)
      return context.json({ transfers: transfers.list(guestOf(context.env.caller)) }, 200)
    })
    .openapi(routes.get, (context) => {
      requireUser(context.env.caller)
      return context.json(transfers.get(context.req.valid('param').transfer, guestOf(context.env.caller)), 200)
    })
    .openapi(routes.cancel, async (context) => {
      requireUser(context.env.caller)
      return context.json(await transfers.cancel(context.req.valid('param').transfer, guestOf(context.env.caller)), 200)
    })
}

function requireUser({ via }: Caller): void {
  if (via !== 'peer' && via !== 'job') return
  throw new RoostError('DENIED', "only a node's own user can manage its transfers", {
    hint: 'run the command on that machine',
  })
}

function guestOf({ via, member }: Caller): string | undefined {
  return via === 'guest' ? (member?.id ?? '') : undefined
}
