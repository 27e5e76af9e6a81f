import { setTimeout as sleep } from 'node:timers/promises'
import { z } from '@hono/zod-openapi'
import type { Context } from 'hono'
import { createRouter, jsonBody, route } from '../../lib/http/routes/index.ts'
import type { RouteBindings } from '../../overlay/contract/index.ts'
import { LOCAL_OR_PEER } from '../../overlay/index.ts'
import { CHANGE_KINDS, listTrash, PATH_CHARS_MAX, purgeTrash, undelete } from '../protocol/index.ts'
import type { ReplyOf, VolumeSession } from '../protocol/index.ts'
import type { Files } from './files.ts'
import type { Members } from './members.ts'
import { AS_MEMBER_OR_JOB, asMember, json } from './openapi.ts'
import { volumeParamsSchema } from './schemas.ts'

/** How often a waiting watch asks the catalog. It trades the delay of an event against reads on the leader. */
const POLL_MS = 250
const WAIT_MS_MAX = 20_000

const count = z.int().min(0)
const path = z.string().min(1).max(PATH_CHARS_MAX)
const type = z.enum(['file', 'directory', 'link'])
const cursor = z.string().max(64)

const trashSchema = z.object({
  entries: z.array(
    z.object({
      id: count,
      path,
      type,
      sizeBytes: count,
      reason: z.enum(['removed', 'overwritten']),
      atMs: count,
      remover: count
        .optional()
        .openapi({ description: 'The entries that one command removed share this, unless it is 0.' }),
    }),
  ),
  next: z.string().optional().openapi({ description: 'Pass this as `from` to get the next page.' }),
})
export type TrashPage = z.infer<typeof trashSchema>

const undeleteSchema = z.object({
  path,
  id: count.optional().openapi({ description: 'Restore exactly this entry of the trash.' }),
  remover: count.min(1).optional().openapi({ description: 'Restore exactly what was removed with this `remover`.' }),
  sinceMs: count.optional().openapi({ description: 'Restore all deletions since this time. Default: the latest.' }),
  includesOverwritten: z
    .boolean()
    .optional()
    .openapi({ description: 'In a directory, also restore overwritten files.' }),
  to: path.optional().openapi({ description: 'Restore a copy at this path.' }),
})
const undeletedSchema = z.object({
  restoredCount: count,
  narrowedCount: count.openapi({
    description: 'Those that have lost permissions, so that no more members can use them.',
  }),
  movedAside: z.array(z.object({ path, to: path })).openapi({ description: 'Current files that were in the way.' }),
  failures: z.array(z.object({ path, code: z.string() })),
  otherCount: count.openapi({ description: 'The number of other paths below this one that are in the trash.' }),
  mayBeIncomplete: z.boolean().openapi({ description: 'Whether entries of the same age have left the trash.' }),
})

const purgeSchema = z.object({
  path,
  id: count.optional().openapi({ description: 'Purge exactly this entry. Default: all versions of the path.' }),
  remover: count.min(1).optional().openapi({ description: 'Purge only what was removed with this `remover`.' }),
  isRecursive: z.boolean().optional().openapi({ description: 'Also purge the entries below the path.' }),
})
const purgedSchema = undeletedSchema.pick({ failures: true }).extend({ purgedCount: count })

const watchSchema = z.object({
  path,
  cursor: cursor.optional().openapi({ description: 'If absent, the reply comes at once with the current cursor.' }),
  waitMs: z.coerce
    .number()
    .int()
    .min(0)
    .max(WAIT_MS_MAX)
    .optional()
    .openapi({ description: 'How long to wait for a change. Default: 0.' }),
})
const eventsSchema = z.object({
  path: path.openapi({ description: 'The watched path without symbolic links.' }),
  events: z.array(z.object({ cursor, kind: z.enum(CHANGE_KINDS), path, from: path.optional(), type, atMs: count })),
  cursor: cursor.openapi({ description: 'The cursor for the next request.' }),
  hasMore: z.boolean(),
})
export type FileEvents = z.infer<typeof eventsSchema>

export const routes = {
  trash: route('GET /volumes/{volume}/trash', {
    summary: 'List the removed and overwritten entries at and below a path',
    ...AS_MEMBER_OR_JOB,
    request: { params: volumeParamsSchema, query: z.object({ path, from: z.base64url().optional() }) },
    responses: json(trashSchema, 'One page, sorted by path and then newest first'),
  }),
  undelete: route('POST /volumes/{volume}/undelete', {
    summary: 'Restore a file or the contents of a directory from the trash',
    ...AS_MEMBER_OR_JOB,
    request: { params: volumeParamsSchema, body: jsonBody(undeleteSchema) },
    responses: json(undeletedSchema, 'What was restored, and what could not be'),
  }),
  purge: route('POST /volumes/{volume}/purge', {
    summary: 'Delete entries of the trash for good',
    // A job that deletes the wrong files must not be able to make that final.
    ...asMember({ callers: LOCAL_OR_PEER }),
    request: { params: volumeParamsSchema, body: jsonBody(purgeSchema) },
    responses: json(purgedSchema, 'How many entries were purged, and which could not be'),
  }),
  events: route('GET /volumes/{volume}/events', {
    summary: 'List or wait for the changes at and below a path since a cursor',
    ...AS_MEMBER_OR_JOB,
    request: { params: volumeParamsSchema, query: watchSchema },
    responses: json(eventsSchema, 'The changes in order. A cursor that is too old fails with `CURSOR_EXPIRED`'),
  }),
}

/** Creates the routes of the trash and the change log, relative to `/xfs`. */
export function historyRoutes({ files, members }: { readonly files: Files; readonly members: Members }) {
  const sessionOf = ({ volume }: { volume: string }, context: Context<RouteBindings>): VolumeSession =>
    files.session(volume, members.memberOf(volume, context))
  return createRouter()
    .openapi(routes.trash, async (context) => {
      const query = context.req.valid('query')
      const from = Buffer.from(query.from ?? '', 'base64url').toString()
      const page = await listTrash(sessionOf(context.req.valid('param'), context), query.path, from)
      const { entries } = trashSchema.parse({ entries: page.entries })
      return context.json({ entries, ...(page.next && { next: Buffer.from(page.next).toString('base64url') }) }, 200)
    })
    .openapi(routes.undelete, async (context) =>
      context.json(await undelete(sessionOf(context.req.valid('param'), context), context.req.valid('json')), 200),
    )
    .openapi(routes.purge, async (context) =>
      context.json(await purgeTrash(sessionOf(context.req.valid('param'), context), context.req.valid('json')), 200),
    )
    .openapi(routes.events, async (context) => {
      const volume = sessionOf(context.req.valid('param'), context)
      return context.json(await waitForChanges(volume, context.req.valid('query'), context.req.raw.signal), 200)
    })
}

async function waitForChanges(
  volume: VolumeSession,
  query: z.infer<typeof watchSchema>,
  signal: AbortSignal,
): Promise<FileEvents> {
  const untilMs = query.cursor === undefined ? 0 : performance.now() + (query.waitMs ?? 0)
  const read = (after: Pick<typeof query, 'path' | 'cursor'>): Promise<ReplyOf<'changes'>> =>
    volume.query('changes', {
      type: 'changes',
      path: after.path,
      ...(after.cursor !== undefined && { cursor: after.cursor }),
    })
  let page = await read(query)
  while (page.events.length === 0 && performance.now() < untilMs && !signal.aborted) {
    await sleep(POLL_MS)
    page = await read(page)
  }
  return { path: page.path, events: [...page.events], cursor: page.cursor, hasMore: page.hasMore }
}
