import { z } from '@hono/zod-openapi'
import { createRouter, jsonBody, route } from '../../../lib/http/routes/index.ts'
import { removeTree, type ParcelWriter } from '../../protocol/index.ts'
import type { Files } from '../files.ts'
import type { Members } from '../members.ts'
import { AS_MEMBER, AS_MEMBER_OR_JOB, json } from '../openapi.ts'
import { listQuerySchema, lookQuerySchema, removerSchema, volumeParamsSchema, writableSchema } from '../schemas.ts'
import { readMetadata, writeMetadata } from './metadata.ts'
import {
  type Readers,
  readersSchema,
  metadataSchema,
  roomQuerySchema,
  smallFilesSchema,
  subtreeSchema,
  writtenFilesSchema,
} from './schemas.ts'

export const routes = {
  subtree: route('GET /volumes/{volume}/subtree', {
    summary: 'List a directory and as much below it as fits in one page, with all metadata',
    ...AS_MEMBER,
    request: { params: volumeParamsSchema, query: listQuerySchema },
    responses: json(subtreeSchema, 'One page of entries, sorted by name'),
  }),
  read: route('GET /volumes/{volume}/metadata', {
    summary: 'Get the metadata that a faithful copy keeps',
    ...AS_MEMBER,
    request: { params: volumeParamsSchema, query: lookQuerySchema },
    responses: json(metadataSchema, 'The mode, time, owner, group, attributes and ACLs'),
  }),
  write: route('PUT /volumes/{volume}/metadata', {
    summary: 'Give an entry the metadata of another',
    ...AS_MEMBER,
    request: { params: volumeParamsSchema, query: lookQuerySchema, body: jsonBody(metadataSchema) },
    responses: json(z.object({}), 'The metadata was set'),
  }),
  readers: route('GET /volumes/{volume}/access', {
    summary: 'List who can read and change an entry, and why',
    ...AS_MEMBER,
    request: { params: volumeParamsSchema, query: lookQuerySchema.pick({ path: true }) },
    responses: json(readersSchema, 'The members whom its permissions name, and then everyone else'),
  }),
  room: route('GET /volumes/{volume}/room', {
    summary: 'Check whether an upload of any number of files can fit, before sending it',
    ...AS_MEMBER_OR_JOB,
    request: { params: volumeParamsSchema, query: roomQuerySchema },
    responses: json(writableSchema, 'The reason, if it cannot'),
  }),
  writeFiles: route('POST /volumes/{volume}/files', {
    summary: 'Create or replace up to 256 files of at most 128 KiB, which is much faster than one at a time',
    ...AS_MEMBER_OR_JOB,
    request: { params: volumeParamsSchema, body: jsonBody(smallFilesSchema) },
    responses: json(
      writtenFilesSchema,
      'Each file with a `mode` has reached the write quorum. One without was not written, and must be sent by itself',
    ),
  }),
  remove: route('POST /volumes/{volume}/removals', {
    summary: 'Remove an entry and everything below it; a failure keeps the earlier removals',
    ...AS_MEMBER_OR_JOB,
    request: {
      params: volumeParamsSchema,
      body: jsonBody(lookQuerySchema.pick({ path: true }).extend({ remover: removerSchema })),
    },
    responses: json(
      z.object({ removedCount: z.int().min(0), isDone: z.boolean() }),
      'Up to 1,000 entries were removed. Repeat the request until `isDone` is true',
    ),
  }),
}

interface Dependencies {
  readonly files: Files
  readonly members: Members
  readonly parcels: ParcelWriter
}

/** Creates the routes that copy and remove whole trees, relative to `/xfs`. */
export function treeRoutes({ files, members, parcels }: Dependencies) {
  return createRouter()
    .openapi(routes.subtree, async (context) => {
      const [{ volume }, { path, after = '' }] = [context.req.valid('param'), context.req.valid('query')]
      const session = files.session(volume, members.memberOf(volume, context))
      const page = await session.query('subtree', { type: 'subtree', place: { path }, after })
      const subtree: z.infer<typeof subtreeSchema> = (await import('./subtree.ts')).toSubtree(page)
      return context.json(subtree, 200)
    })
    .openapi(routes.read, async (context) => {
      const [{ volume }, { path, isLink }] = [context.req.valid('param'), context.req.valid('query')]
      const session = files.session(volume, members.memberOf(volume, context))
      return context.json(await readMetadata(session, { path, isLink: isLink === 'true' }), 200)
    })
    .openapi(routes.write, async (context) => {
      const [{ volume }, { path, isLink }] = [context.req.valid('param'), context.req.valid('query')]
      const session = files.session(volume, members.memberOf(volume, context))
      await writeMetadata(session, { path, isLink: isLink === 'true' }, context.req.valid('json'))
      return context.json({}, 200)
    })
    .openapi(routes.readers, async (context) => {
      const [{ volume }, place] = [context.req.valid('param'), context.req.valid('query')]
      const session = files.session(volume, members.memberOf(volume, context))
      const readers: Readers['readers'] = []
      for (let from = 0; ;) {
        const { path, former, next, ...page } = await session.query('readers', { type: 'readers', place, from })
        readers.push(...page.readers)
        if (next === undefined) return context.json({ path, readers, former }, 200)
        from = next
      }
    })
    .openapi(routes.remove, async (context) => {
      const { volume } = context.req.valid('param')
      const session = files.session(volume, members.memberOf(volume, context))
      return context.json(await removeTree(session, context.req.valid('json')), 200)
    })
    .openapi(routes.room, async (context) => {
      const { volume } = context.req.valid('param')
      return context.json(await files.room(volume, context.req.valid('query'), members.memberOf(volume, context)), 200)
    })
    .openapi(routes.writeFiles, async (context) => {
      const { volume } = context.req.valid('param')
      const session = files.session(volume, members.memberOf(volume, context))
      const given = context.req
        .valid('json')
        .files.map(({ contents, ...file }) => ({ ...file, bytes: Buffer.from(contents, 'base64') }))
      return context.json({ files: await parcels.write(session, given, context.req.raw.signal) }, 200)
    })
}
