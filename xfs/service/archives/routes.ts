import { z } from '@hono/zod-openapi'
import { createRouter, jsonBody, route } from '../../../lib/http/routes/index.ts'
import type { Caller } from '../../../overlay/contract/index.ts'
import { LOCAL_OR_PEER, RoostError } from '../../../overlay/index.ts'
import type { Files } from '../files.ts'
import { STATEMENT_HEADER, type Members } from '../members.ts'
import { AS_MEMBER, json } from '../openapi.ts'
import { volumeParamsSchema } from '../schemas.ts'
import { transferSchema, type Transfers } from '../transfers/index.ts'
import type { Archives } from './archives.ts'
import type { RemoteArchives } from './remote-archives.ts'
import {
  checkSchema,
  newArchivingSchema,
  newRecallSchema,
  nodeQuerySchema,
  pathSchema,
  recallsSchema,
} from './schemas.ts'

export const routes = {
  archive: route('POST /volumes/{volume}/archive', {
    ...AS_MEMBER,
    summary: 'Start copying a file or directory to an archive; with `node`, sign for that node',
    audit: { action: 'fs.archive.start' },
    request: { params: volumeParamsSchema, query: nodeQuerySchema, body: jsonBody(newArchivingSchema) },
    responses: json(transferSchema, "The transfer, which continues on the archive's machine"),
  }),
  recall: route('POST /volumes/{volume}/recall', {
    ...AS_MEMBER,
    summary: 'Ask for the freed files at and below a path to be brought back from their archives',
    request: { params: volumeParamsSchema, body: jsonBody(pathSchema) },
    responses: json(recallsSchema, "The transfers, which continue on the archives' machines"),
  }),
  startRecall: route('POST /recalls', {
    summary: "Start recalling file maps from one of this node's archives",
    access: { callers: LOCAL_OR_PEER, console: false },
    isInternal: true,
    request: { body: jsonBody(newRecallSchema) },
    responses: json(z.object({ transfers: z.array(transferSchema) }), 'The transfers that cover the maps'),
  }),
  trial: route('POST /archives/test', {
    summary: "Store a small file in each of this node's archives, and read it back",
    access: { callers: ['owner'], console: false },
    responses: json(z.object({ checks: z.array(checkSchema) }), 'The findings'),
  }),
  progress: route('GET /archive-transfers/{transfer}', {
    summary: 'Get the progress of a transfer to or from an archive',
    access: { callers: LOCAL_OR_PEER, scope: 'files' },
    request: { params: z.object({ transfer: z.string().regex(/^[0-9a-f]{8}$/) }), query: nodeQuerySchema },
    responses: json(transferSchema, 'The transfer'),
  }),
}

interface ArchiveRoutesDependencies {
  readonly self: string
  readonly archives: Archives
  readonly remote: RemoteArchives
  readonly transfers: Transfers
  readonly members: Members
  readonly files: Files
}

/** Creates the routes of archive storage, relative to `/xfs`. */
export function archiveRoutes({ self, archives, remote, transfers, members, files }: ArchiveRoutesDependencies) {
  const isForwarded = (node: string | undefined, { via }: Caller): node is string => {
    if (node === undefined || node === self) return false
    if (via === 'peer') throw new RoostError('DENIED', 'a node does not pass on the requests of other nodes')
    return true
  }
  return createRouter()
    .openapi(routes.archive, async (context) => {
      const { req, env } = context
      const [{ volume }, { node }, request] = [req.valid('param'), req.valid('query'), req.valid('json')]
      const started = isForwarded(node, env.caller)
        ? remote.archive(node, volume, request, req.header(STATEMENT_HEADER))
        : archives.startArchiving(transfers, { ...request, volume }, members.memberOf(volume, context))
      return context.json(await started, 200)
    })
    .openapi(routes.recall, async (context) => {
      const { volume } = context.req.valid('param')
      const session = files.session(volume, { ...members.memberOf(volume, context), bypassesBranch: true })
      return context.json(await remote.recall(session, context.req.valid('json').path), 200)
    })
    .openapi(routes.startRecall, async (context) =>
      context.json({ transfers: await archives.startRecall(transfers, context.req.valid('json')) }, 200),
    )
    .openapi(routes.trial, async (context) => context.json({ checks: await archives.tryAll() }, 200))
    .openapi(routes.progress, async (context) => {
      const [{ transfer: id }, { node }] = [context.req.valid('param'), context.req.valid('query')]
      const transfer = isForwarded(node, context.env.caller) ? await remote.transfer(node, id) : transfers.get(id)
      if (!transfer.task) throw new RoostError('TRANSFER_NOT_FOUND', `transfer ${id} not found on this node`)
      return context.json(transfer, 200)
    })
}
