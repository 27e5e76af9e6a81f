import { createRoute, OpenAPIHono, z } from '@hono/zod-openapi'
import type { Context, Hono } from 'hono'
import type { RouteBindings, Routes } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { deliver } from './delivery.ts'
import { bytes, failure, json, refuseInvalid, SIGNED, taken } from './describing.ts'
import { appendPart, putFile, putPart, sendFile } from './file-bytes.ts'
import type { Files } from './files.ts'
import type { Members } from './members.ts'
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
} from './schemas.ts'
import type { FilePlace, Parts } from './parts.ts'

const routes = {
  volumes: createRoute({
    method: 'get',
    path: '/volumes',
    summary: 'Names of the volumes of the grid',
    responses: json(volumesSchema, 'Those that could be found'),
  }),
  make: createRoute({
    method: 'post',
    path: '/volumes',
    summary: 'Makes a volume',
    description: SIGNED,
    request: { body: taken(newVolumeSchema) },
    responses: json(volumeSchema, 'It is there'),
  }),
  volume: createRoute({
    method: 'get',
    path: '/volumes/{volume}',
    summary: 'A volume: its policy, and how much is in it',
    request: { params: volumeParamsSchema },
    responses: json(volumeSchema, 'The volume'),
  }),
  health: createRoute({
    method: 'get',
    path: '/volumes/{volume}/health',
    summary: 'How many copies the files of a volume have',
    request: { params: volumeParamsSchema },
    responses: json(healthSchema, 'As it was last looked at'),
  }),
  stores: createRoute({
    method: 'get',
    path: '/stores',
    summary: 'Nodes that have room for files',
    responses: json(storesSchema, 'With what each has left'),
  }),
  look: createRoute({
    method: 'get',
    path: '/volumes/{volume}/entry',
    summary: 'What a path leads to',
    description: SIGNED,
    request: { params: volumeParamsSchema, query: lookQuerySchema },
    responses: json(entrySchema, 'A file, a directory or a symbolic link'),
  }),
  list: createRoute({
    method: 'get',
    path: '/volumes/{volume}/entries',
    summary: 'What is in a directory, in the order of names, a page at a time',
    description: SIGNED,
    request: { params: volumeParamsSchema, query: listQuerySchema },
    responses: json(entriesSchema, 'A page'),
  }),
  names: createRoute({
    method: 'get',
    path: '/volumes/{volume}/names',
    summary: 'Only the names in a directory, which is much quicker',
    description: SIGNED,
    request: { params: volumeParamsSchema, query: listQuerySchema },
    responses: json(namesSchema, 'A page'),
  }),
  find: createRoute({
    method: 'get',
    path: '/volumes/{volume}/found',
    summary: 'What is below a directory and fits an expression, a page at a time',
    description: SIGNED,
    request: { params: volumeParamsSchema, query: findQuerySchema },
    responses: json(foundSchema, 'A page'),
  }),
  where: createRoute({
    method: 'get',
    path: '/volumes/{volume}/where',
    summary: 'Which nodes have the bytes of a file',
    description: SIGNED,
    request: { params: volumeParamsSchema, query: lookQuerySchema.pick({ path: true }) },
    responses: json(whereSchema, 'By piece'),
  }),
  deliver: createRoute({
    method: 'post',
    path: '/volumes/{volume}/deliveries',
    summary: 'Writes a file into an empty one of this machine, for who asks over the socket: quicker than to read it',
    description: SIGNED,
    request: { params: volumeParamsSchema, body: taken(deliverySchema) },
    responses: json(z.object({ isDelivered: z.boolean() }), 'Where it is not, nothing was written'),
  }),
  batch: createRoute({
    method: 'post',
    path: '/volumes/{volume}/batches',
    summary: 'Many changes of names in one commit, in their order; where one fails those before it are done',
    description: SIGNED,
    request: { params: volumeParamsSchema, body: taken(batchSchema) },
    responses: json(z.object({}), 'All are on the disks of most who keep the catalog'),
  }),
  change: createRoute({
    method: 'post',
    path: '/volumes/{volume}/changes',
    summary:
      'Changes names, directories, links, modes, pins, lifetimes and reservations: all of one change, or nothing',
    description: SIGNED,
    request: { params: volumeParamsSchema, body: taken(changeSchema) },
    responses: json(z.object({ entry: entrySchema.optional() }), 'On the disks of most who keep the catalog'),
  }),
}

const filePath = '/files/{volume}/{path}'
const fileParams = z.object({
  volume: z.string(),
  path: z.string().openapi({ description: 'From the root of the volume, with its slashes as they are.' }),
})

export interface Answering {
  readonly files: Files
  readonly parts: Parts
  readonly members: Members
}

/** The routes of files, relative to `/xfs`. Failures are thrown: the daemon's surface answers them. */
export function fileRoutes({ files, parts, members }: Answering) {
  const app = new OpenAPIHono<RouteBindings>({ defaultHook: refuseInvalid })
  app.get('/files/:volume/*', async (context) => {
    const { volume, path, member } = placeOf(context)
    return sendFile(await files.open(volume, path, member), path, context)
  })
  const writers = { files, parts }
  app.put('/files/:volume/*', (context) =>
    context.req.header('content-range') === undefined
      ? putFile(writers, placeOf(context), context)
      : putPart(writers, placeOf(context), context),
  )
  app.patch('/files/:volume/*', (context) => putPart(writers, placeOf(context), context))
  app.post('/files/:volume/*', (context) => appendPart(writers, placeOf(context), context))
  app.openAPIRegistry.registerPath({
    method: 'get',
    path: filePath,
    summary: 'A file, or the part of it that `Range` names; with an `ETag` that changes as it does',
    description: SIGNED,
    request: { params: fileParams },
    responses: { 200: { description: 'Its bytes', content: bytes }, ...failure },
  })
  app.openAPIRegistry.registerPath({
    method: 'put',
    path: filePath,
    summary:
      'Writes a whole file of any length: it has these bytes once this is answered, and until then those that it had',
    description: `${SIGNED} \`If-Match\` takes an \`ETag\` that it must have, \`If-None-Match: *\` says that it must not be there, and \`mode\` in the query is that of a new file. Of one that is sent in chunks \`sizeBytes\` there says how long it will be.`,
    request: { params: fileParams, body: { content: bytes } },
    responses: json(entrySchema, 'As many stores have it as the volume wants'),
  })
  app.openAPIRegistry.registerPath({
    method: 'patch',
    path: filePath,
    summary: 'Writes the part of a file that `Content-Range` names, at once: `bytes FIRST-LAST/*`',
    description: `${SIGNED} \`If-Match\` and \`mode\` are as in \`PUT\`, which does the same where it has a \`Content-Range\`. What lies between the end of the file and the part is zeros.`,
    request: { params: fileParams, body: { content: bytes } },
    responses: json(entrySchema, 'As many stores have it as the volume wants'),
  })
  app.openAPIRegistry.registerPath({
    method: 'post',
    path: filePath,
    summary: 'Writes at the end of a file, at once, wherever that is by then',
    description: `${SIGNED} The file is made where there is none.`,
    request: { params: fileParams, body: { content: bytes } },
    responses: json(entrySchema, 'As many stores have it as the volume wants'),
  })
  const placeOf = (context: Context<RouteBindings>): FilePlace => {
    const [, , volume = '', ...names] = new URL(context.req.url).pathname.split('/').map(decoded)
    return { volume, path: `/${names.join('/').replace(/^\/+/, '')}`, member: members.memberOf(volume, context) }
  }
  return app
    .openapi(routes.volumes, async (context) => context.json(await files.volumes(), 200))
    .openapi(routes.make, async (context) => {
      const volume = context.req.valid('json')
      return context.json(await files.make(volume, members.memberOf(volume.name, context)), 200)
    })
    .openapi(routes.volume, async (context) => context.json(await files.volume(context.req.valid('param').volume), 200))
    .openapi(routes.health, async (context) => context.json(await files.health(context.req.valid('param').volume), 200))
    .openapi(routes.stores, async (context) => context.json(await files.stores(), 200))
    .openapi(routes.look, async (context) => {
      const { volume } = context.req.valid('param')
      const { path, isLink } = context.req.valid('query')
      const member = members.memberOf(volume, context)
      return context.json(await files.look(volume, path, { member, isLink: isLink === 'true' }), 200)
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
    .openapi(routes.deliver, async (context) => {
      const { volume } = context.req.valid('param')
      const { path, ...target } = context.req.valid('json')
      const file = await files.open(volume, path, members.memberOf(volume, context))
      // Only who can open the socket may write what the daemon may.
      const isDelivered = context.env.caller.via === 'socket' && (await deliver(file, target, context.req.raw.signal))
      return context.json({ isDelivered }, 200)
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

/** Routes as the plugin contract has them, with the routes of objects, which are for nodes alone. */
export function asRoutes(described: readonly OpenAPIHono<RouteBindings, any>[], objects: Hono<RouteBindings>): Routes {
  const app = new OpenAPIHono<RouteBindings>()
  for (const some of described) app.route('/', some)
  const all = app as unknown as Hono<RouteBindings>
  all.route('/', objects)
  return {
    app: all,
    isStream: (_method, path) => path.startsWith('/files/'),
    describe: () => {
      const { paths, components } = app.getOpenAPI31Document({ openapi: '3.1.0', info: { title: 'xfs', version: '1' } })
      return { paths: paths ?? {}, schemas: components?.schemas ?? {} }
    },
  }
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch (cause) {
    throw new RoostError('USAGE', `${part} is not percent-encoded as UTF-8`, { cause })
  }
}
