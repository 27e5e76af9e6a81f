import { z } from '@hono/zod-openapi'
import { createRouter, json, route } from '../../../lib/http/routes/index.ts'
import { LOCAL, LOCAL_OR_PEER } from '../../../overlay/index.ts'
import { BATCH_COUNT_MAX } from '../../data/folders/index.ts'
import { READ_COUNT_MAX } from '../folders/index.ts'
import { jobParamsSchema } from '../http/index.ts'
import type { RouteHandlers } from './handlers.ts'
import { bytes } from './openapi.ts'

const BODY =
  'The body is CBOR: `{ statement, chunks }`. `statement` holds the bytes of a CBOR-encoded SignedStatement `job.send-folder` with the body `{ controller, sha256 }`. `chunks` is a list of byte strings, which are stored.'

const wantedChunks = z.object({
  chunks: z.array(z.string()).max(BATCH_COUNT_MAX),
  join: z
    .boolean()
    .optional()
    .openapi({ description: 'Asks for a place in the chain of nodes that pass the snapshot on.' }),
  saved: z
    .string()
    .regex(/^[0-9a-f]{64}$/)
    .optional()
    .openapi({ description: 'A snapshot of files that the job wrote, to read instead of its folder.' }),
})

const readRequest = z.object({
  ticket: z.string().max(64),
  sha256: z.string().max(64),
  chunks: z.array(z.string().max(64)).max(READ_COUNT_MAX),
})

export const routes = {
  chunking: route('GET /folders/chunking', {
    summary: 'Get the chunking of large files, which is always `content-defined`',
    access: { callers: LOCAL_OR_PEER },
    responses: json(z.object({ chunking: z.enum(['content-defined']) }), 'How to cut files into chunks'),
  }),
  missing: route('POST /folders/missing', {
    summary: "List the chunks of a folder's snapshot that this node needs next",
    access: { callers: LOCAL_OR_PEER, signed: 'job.send-folder' },
    audit: { when: 'refused' },
    description: BODY,
    responses: json(
      z.object({
        chunks: z.array(z.object({ sha256: z.string(), bytes: z.int() })),
        bytes: z.int(),
        folderBytes: z.int().optional(),
      }),
      'The chunks to upload before asking again; none if the snapshot is stored',
    ),
  }),
  upload: route('POST /folders/chunks', {
    summary: 'Upload up to 500 chunks of a snapshot, of 4 MiB in total',
    access: { callers: LOCAL_OR_PEER, signed: 'job.send-folder' },
    audit: { when: 'refused' },
    description: BODY,
    responses: json(z.object({}), 'Stored'),
  }),
  replicate: route('POST /folders/replicate', {
    summary: 'Copy a snapshot to other nodes that may read the job which the request describes',
    access: { callers: LOCAL_OR_PEER, signed: 'job.send-folder' },
    audit: { when: 'refused' },
    description: BODY,
    responses: json(
      z.object({ isComplete: z.boolean(), sentBytes: z.int(), totalBytes: z.int() }),
      'The progress; repeat the request until the copy is complete',
    ),
  }),
  show: route('POST /folders/show', {
    summary: 'Read the list of files of a snapshot that you have uploaded, or one of its files',
    access: { callers: LOCAL_OR_PEER, signed: 'job.send-folder' },
    audit: { when: 'refused' },
    description: `${BODY} The statement's body also has \`isForReading: true\`.`,
    request: { query: z.object({ path: z.string().max(4_096).optional() }) },
    responses: bytes(
      'application/octet-stream',
      'Lines of `{ name, content, bytes, mode }` in JSON, or the file at `path`',
    ),
  }),
  offer: route('POST /folders/offer', {
    summary: 'Make this node fetch a snapshot and pass it on, as a keeper or a likely worker',
    access: { callers: ['peer'], signed: 'job.send-folder' },
    audit: { when: 'refused' },
    description: `${BODY} The further field \`chain\` is \`{ ticket, relays }\`.`,
    request: { query: z.object({ role: z.enum(['keeper', 'worker']).optional() }) },
    responses: bytes('application/x-ndjson', 'Lines of `{ sentBytes, totalBytes, isComplete }`'),
  }),
  read: route('POST /folders/read', {
    summary: 'Stream chunks of a snapshot as they arrive (only for nodes in its chain)',
    access: { callers: ['peer'] },
    audit: { when: 'refused' },
    request: { body: { required: true, content: { 'application/json': { schema: readRequest } } } },
    responses: bytes('application/octet-stream', 'Blocks of chunks, in the order of the request'),
  }),
  shared: route('GET /folders/shared', {
    summary: 'Find the shared file system that a directory is on (local callers only)',
    access: { callers: LOCAL },
    isInternal: true,
    request: { query: z.object({ directory: z.string().startsWith('/') }) },
    responses: json(
      z.object({ shared: z.object({ name: z.string(), directory: z.string() }).optional() }),
      'The file system and the path that other nodes use, if the directory is shared',
    ),
  }),
  download: route('POST /jobs/{id}/folder', {
    summary: "Download chunks of a job's folder (only for nodes that run the job)",
    access: { callers: ['peer'] },
    request: {
      params: jobParamsSchema,
      body: {
        required: true,
        content: { 'application/json': { schema: wantedChunks } },
      },
    },
    responses: bytes('application/cbor', '`{ chunks }`, in the order of the request'),
  }),
}

/** Returns the routes that move folders between clients and nodes. */
export function folderRoutes({ folders, savedFiles }: RouteHandlers) {
  return createRouter()
    .openapi(routes.missing, async (context) => {
      const missing = await folders.missing(context.req.raw, context.env.caller)
      return context.json({ ...missing, chunks: [...missing.chunks] }, 200)
    })
    .openapi(routes.upload, async (context) => {
      const { caller, chunks } = context.env
      // The server has read a body of unknown length already, to limit it.
      await folders.receive(context.req.raw, caller, context.req.header('content-length') ? chunks : undefined)
      return context.json({}, 200)
    })
    .openapi(routes.replicate, async (context) =>
      context.json(await folders.replicate(context.req.raw, context.env.caller), 200),
    )
    .openapi(routes.show, async (context) => {
      const body = await folders.show(context.req.raw, context.env.caller, context.req.valid('query').path)
      return context.body(body, 200, { 'content-type': 'application/octet-stream' }) as never
    })
    .openapi(routes.chunking, (context) => context.json({ chunking: 'content-defined' as const }, 200))
    .openapi(routes.offer, async (context) => {
      const lines = await folders.accept(context.req.raw, context.env.caller, context.req.valid('query').role)
      return context.body(lines, 200, { 'content-type': 'application/x-ndjson' }) as never
    })
    .openapi(routes.read, async (context) => {
      const blocks = await folders.relay.read(context.req.valid('json'))
      return context.body(blocks, 200, { 'content-type': 'application/octet-stream' }) as never
    })
    .openapi(routes.shared, async (context) =>
      context.json(await folders.locate(context.req.valid('query').directory, context.env.caller), 200),
    )
    .openapi(routes.download, async (context) => {
      const { req, env } = context
      const [{ id }, { saved, ...wanted }] = [req.valid('param'), req.valid('json')]
      const body = await (saved
        ? (await savedFiles.load()).keeper.serve(id, saved, wanted, env.caller.peer)
        : folders.serve(id, wanted, env.caller))
      return context.body(body, 200, { 'content-type': 'application/cbor' }) as never
    })
}
