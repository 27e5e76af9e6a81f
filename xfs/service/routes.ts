import { z } from '@hono/zod-openapi'
import type { Context } from 'hono'
import { writePreconditionsOf } from '../../lib/http/index.ts'
import { createRouter, failure, jsonBody, route } from '../../lib/http/routes/index.ts'
import type { RouteBindings } from '../../overlay/contract/index.ts'
import { LOCAL_OR_PEER, RoostError } from '../../overlay/index.ts'
import { deliver } from './delivery.ts'
import { AS_MEMBER, AS_MEMBER_OR_JOB, asMember, bytes, json, READ_AUDIT, SIGNED } from './openapi.ts'
import { appendPart, deleteFile, putFile, putPart, sendFile } from './file-bytes.ts'
import type { Files } from './files.ts'
import { acceptsStale, markOffline, type Members } from './members.ts'
import {
  batchSchema,
  changeSchema,
  deliverySchema,
  entriesSchema,
  entrySchema,
  findQuerySchema,
  foundSchema,
  healthSchema,
  listQuerySchema,
  namesSchema,
  lookQuerySchema,
  newVolumeSchema,
  storesSchema,
  volumeParamsSchema,
  volumeSchema,
  volumesSchema,
  whereSchema,
  writableQuerySchema,
  writableSchema,
} from './schemas.ts'
import type { FileLocation, Parts } from './parts.ts'

export const routes = {
  volumes: route('GET /volumes', {
    summary: 'List volumes',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    responses: json(volumesSchema, 'The known volumes, and which of them are unreachable'),
  }),
  make: route('POST /volumes', {
    summary: 'Create a volume',
    ...AS_MEMBER,
    signing: { ...AS_MEMBER.signing, readsJson: true },
    request: { body: jsonBody(newVolumeSchema) },
    responses: json(volumeSchema, 'The new volume'),
  }),
  volume: route('GET /volumes/{volume}', {
    summary: 'Get the policy and usage of a volume',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    request: { params: volumeParamsSchema },
    responses: json(volumeSchema, 'The volume'),
  }),
  health: route('GET /volumes/{volume}/health', {
    summary: 'Get the replication status of a volume',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    request: { params: volumeParamsSchema },
    responses: json(healthSchema, 'The result of the latest check'),
  }),
  stores: route('GET /stores', {
    summary: 'List the stores that have free space',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    responses: json(storesSchema, 'The stores and their free space'),
  }),
  lookup: route('GET /volumes/{volume}/entry', {
    summary: 'Get the metadata of a path',
    ...AS_MEMBER_OR_JOB,
    request: { params: volumeParamsSchema, query: lookQuerySchema },
    responses: json(entrySchema, 'A file, a directory or a symbolic link'),
  }),
  list: route('GET /volumes/{volume}/entries', {
    summary: 'List a directory, sorted by name',
    ...AS_MEMBER_OR_JOB,
    request: { params: volumeParamsSchema, query: listQuerySchema },
    responses: json(entriesSchema, 'One page of entries'),
  }),
  names: route('GET /volumes/{volume}/names', {
    summary: 'List only the names in a directory, which is much faster',
    ...AS_MEMBER_OR_JOB,
    request: { params: volumeParamsSchema, query: listQuerySchema },
    responses: json(namesSchema, 'One page of names'),
  }),
  find: route('GET /volumes/{volume}/found', {
    summary: 'Find the entries below a directory that match an expression',
    ...AS_MEMBER_OR_JOB,
    request: { params: volumeParamsSchema, query: findQuerySchema },
    responses: json(foundSchema, 'One page of matches'),
  }),
  where: route('GET /volumes/{volume}/where', {
    summary: 'List the nodes that store a file',
    ...AS_MEMBER,
    request: { params: volumeParamsSchema, query: lookQuerySchema.pick({ path: true }) },
    responses: json(whereSchema, 'The stores of each chunk, in the field `pieces`'),
  }),
  writable: route('GET /volumes/{volume}/writable', {
    summary: 'Check whether a file could be written, before sending it',
    ...AS_MEMBER_OR_JOB,
    request: { params: volumeParamsSchema, query: writableQuerySchema },
    responses: json(writableSchema, 'The reason, if the write would be refused'),
  }),
  deliver: route('POST /volumes/{volume}/deliveries', {
    summary: 'Download a file directly into an empty local file, which is faster than streaming (Unix socket only)',
    ...asMember({ callers: LOCAL_OR_PEER }),
    audit: READ_AUDIT,
    request: { params: volumeParamsSchema, body: jsonBody(deliverySchema) },
    responses: json(z.object({ isDelivered: z.boolean() }), 'If `isDelivered` is false, nothing was written'),
  }),
  contents: route('POST /volumes/{volume}/contents', {
    summary: 'Read up to 64 files of at most 16 KiB',
    ...AS_MEMBER,
    audit: READ_AUDIT,
    request: {
      params: volumeParamsSchema,
      body: jsonBody(
        z.object({ files: z.array(lookQuerySchema.pick({ path: true }).extend({ version: z.int() })).max(64) }),
      ),
    },
    responses: json(
      z.object({ contents: z.array(z.string().nullable()) }),
      'Each file in base64, or null if it must be read by itself',
    ),
  }),
  batch: route('POST /volumes/{volume}/batches', {
    summary: 'Apply directory changes in order in one commit; a failure keeps the earlier changes',
    ...AS_MEMBER_OR_JOB,
    request: { params: volumeParamsSchema, body: jsonBody(batchSchema) },
    responses: json(z.object({}), 'All changes are committed on a majority of the catalog replicas'),
  }),
  change: route('POST /volumes/{volume}/changes', {
    summary: 'Atomically change a name, directory, link, mode, pin, expiry or reservation',
    ...AS_MEMBER_OR_JOB,
    request: { params: volumeParamsSchema, body: jsonBody(changeSchema) },
    responses: json(
      z.object({ entry: entrySchema.optional() }),
      'The change is committed on a majority of the catalog replicas',
    ),
  }),
}

const optionalTexts = (...names: readonly string[]): z.ZodObject =>
  z.object(Object.fromEntries(names.map((name) => [name, z.string().optional()])))
const conditions = optionalTexts('If-Match', 'If-None-Match', 'If-Unmodified-Since')
const readHeaders = conditions.extend(optionalTexts('If-Modified-Since', 'If-Range', 'Range').shape)
const writeHeaders = conditions.extend(optionalTexts('Content-MD5', 'Content-Range').shape)
const partQuery = optionalTexts('mode')
const putQuery = partQuery.extend({
  modifiedMs: z.int().optional(),
  sizeBytes: z.int().optional(),
  bytesPerSecond: z
    .int()
    .min(1)
    .optional()
    .openapi({ description: 'Limits the rate of the data that the stores lack.' }),
})
const fileParams = z.object({
  volume: z.string(),
  path: z.string().openapi({ description: 'The path within the volume. Slashes need no encoding.' }),
})

/** These match any path below a volume, and their handlers validate the request. */
export const contentRoutes = {
  read: route('GET /files/{volume}/{path}', {
    summary: 'Read a file or a `Range` of it; the `ETag` changes whenever the contents do',
    ...AS_MEMBER_OR_JOB,
    request: { params: fileParams, headers: readHeaders },
    responses: {
      200: { description: 'The contents of the file', content: bytes },
      206: { description: 'The requested range', content: bytes },
      ...failure,
    },
  }),
  put: route('PUT /files/{volume}/{path}', {
    summary: 'Atomically create or replace a file of any size',
    ...AS_MEMBER_OR_JOB,
    description: `${SIGNED} \`If-Match\` requires the file to have an \`ETag\`, and \`If-None-Match: *\` requires that it does not exist. The other preconditions of RFC 9110 and \`Content-MD5\` are checked too. The query parameter \`mode\` sets the mode of a new file, \`modifiedMs\` sets the modification time, and \`sizeBytes\` announces the size of a chunked upload.`,
    request: { params: fileParams, query: putQuery, headers: writeHeaders, body: { content: bytes } },
    responses: json(entrySchema, 'The data has reached the write quorum'),
  }),
  patch: route('PATCH /files/{volume}/{path}', {
    summary: 'Atomically overwrite the range given by `Content-Range: bytes FIRST-LAST/*`',
    ...AS_MEMBER_OR_JOB,
    description: `${SIGNED} \`If-Match\` and \`mode\` work as for \`PUT\`. A \`PUT\` with \`Content-Range\` is equivalent. Any gap after the end of the file is filled with zeros.`,
    request: { params: fileParams, query: partQuery, headers: writeHeaders, body: { content: bytes } },
    responses: json(entrySchema, 'The data has reached the write quorum'),
  }),
  append: route('POST /files/{volume}/{path}', {
    summary: 'Atomically append to a file',
    ...AS_MEMBER_OR_JOB,
    description: `${SIGNED} The file is created if it does not exist.`,
    request: { params: fileParams, query: partQuery, headers: writeHeaders, body: { content: bytes } },
    responses: json(entrySchema, 'The data has reached the write quorum'),
  }),
  remove: route('DELETE /files/{volume}/{path}', {
    summary: 'Remove a file, a symbolic link or an empty directory',
    ...AS_MEMBER_OR_JOB,
    description: `${SIGNED} Preconditions work as for \`PUT\`.`,
    request: { params: fileParams, headers: conditions },
    responses: { 204: { description: 'The name has been removed' }, ...failure },
  }),
}

export interface FileRouteDependencies {
  readonly files: Files
  readonly parts: Parts
  readonly members: Members
}

/** Creates the volume and file routes, relative to `/xfs`. The daemon converts thrown errors to responses. */
export function fileRoutes({ files, parts, members }: FileRouteDependencies) {
  const app = createRouter()
  app.get('/files/:volume/*', async (context) => {
    const { volume, path, member } = locationOf(context)
    // Assigning the response keeps the headers that opening the file has set.
    context.res = await sendFile(await files.open(volume, path, member), path, context)
    return context.res
  })
  const writers = { files, parts }
  app.put('/files/:volume/*', (context) =>
    context.req.header('content-range') === undefined
      ? putFile(writers, locationOf(context), context)
      : putPart(writers, locationOf(context), context),
  )
  app.patch('/files/:volume/*', (context) => putPart(writers, locationOf(context), context))
  app.post('/files/:volume/*', (context) => appendPart(writers, locationOf(context), context))
  app.delete('/files/:volume/*', (context) => deleteFile(files, locationOf(context), context))
  for (const one of Object.values(contentRoutes)) app.openAPIRegistry.registerPath(one)
  const locationOf = (context: Context<RouteBindings>): FileLocation => {
    const [, , volume = '', ...names] = new URL(context.req.url).pathname.split('/').map(decoded)
    const { method } = context.req
    const isConditional =
      !['GET', 'HEAD'].includes(method) && writePreconditionsOf((name) => context.req.header(name)).length > 0
    const member = { ...members.memberOf(volume, context), ...(isConditional && { isConditional }) }
    return { volume, path: `/${names.join('/').replace(/^\/+/, '')}`, member }
  }
  return app
    .openapi(routes.volumes, async (context) =>
      context.json(await files.volumes({ isStale: acceptsStale(context) }), 200),
    )
    .openapi(routes.make, async (context) => {
      const volume = context.req.valid('json')
      return context.json(await files.make(volume, members.memberOf(volume.name, context)), 200)
    })
    .openapi(routes.volume, async (context) =>
      context.json(await files.volume(context.req.valid('param').volume, () => markOffline(context)), 200),
    )
    .openapi(routes.health, async (context) => context.json(await files.health(context.req.valid('param').volume), 200))
    .openapi(routes.stores, async (context) => context.json(await files.stores(), 200))
    .openapi(routes.lookup, async (context) => {
      const { volume } = context.req.valid('param')
      const { path, isLink } = context.req.valid('query')
      const member = members.memberOf(volume, context)
      return context.json(await files.lookup(volume, path, { member, isLink: isLink === 'true' }), 200)
    })
    .openapi(routes.list, async (context) => {
      const { volume } = context.req.valid('param')
      const { path, after = '' } = context.req.valid('query')
      return context.json(await files.list(volume, path, { member: members.memberOf(volume, context), after }), 200)
    })
    .openapi(routes.names, async (context) => {
      const { volume } = context.req.valid('param')
      const { path, after = '' } = context.req.valid('query')
      return context.json(await files.names(volume, path, { member: members.memberOf(volume, context), after }), 200)
    })
    .openapi(routes.find, async (context) => {
      const { volume } = context.req.valid('param')
      return context.json(await files.find(volume, context.req.valid('query'), members.memberOf(volume, context)), 200)
    })
    .openapi(routes.where, async (context) => {
      const { volume } = context.req.valid('param')
      return context.json(
        await files.where(volume, context.req.valid('query').path, members.memberOf(volume, context)),
        200,
      )
    })
    .openapi(routes.writable, async (context) => {
      const { volume } = context.req.valid('param')
      return context.json(
        await files.writable(volume, context.req.valid('query'), members.memberOf(volume, context)),
        200,
      )
    })
    .openapi(routes.deliver, async (context) => {
      const { volume } = context.req.valid('param')
      const { path, ...target } = context.req.valid('json')
      const file = await files.open(volume, path, members.memberOf(volume, context))
      // The file is written with the daemon's permissions, so only callers that can open its socket may ask for this.
      const isDelivered = context.env.caller.via === 'socket' && (await deliver(file, target, context.req.raw.signal))
      return context.json({ isDelivered }, 200)
    })
    .openapi(routes.contents, async (context) => {
      const { volume } = context.req.valid('param')
      const member = members.memberOf(volume, context)
      const read = await files.readSmall(volume, context.req.valid('json').files, member)
      return context.json({ contents: read.map((one) => (one ? Buffer.from(one).toString('base64') : null)) }, 200)
    })
    .openapi(routes.batch, async (context) => {
      const { volume } = context.req.valid('param')
      await files.batch(volume, context.req.valid('json').changes, members.memberOf(volume, context))
      return context.json({}, 200)
    })
    .openapi(routes.change, async (context) => {
      const { volume } = context.req.valid('param')
      const entry = await files.change(volume, context.req.valid('json'), members.memberOf(volume, context))
      return context.json(entry ? { entry } : {}, 200)
    })
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch (cause) {
    throw new RoostError('USAGE', `${part} is not percent-encoded as UTF-8`, { cause })
  }
}
