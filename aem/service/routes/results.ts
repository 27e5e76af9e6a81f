import { z } from '@hono/zod-openapi'
import { createRouter, json, jsonBody, route } from '../../../lib/http/routes/index.ts'
import { LOCAL_OR_PEER, RoostError } from '../../../overlay/index.ts'
import { isJobId, submittedIdOf, type JobId } from '../../protocol/index.ts'
import { FileDecoder, singleFile } from '../../data/results/index.ts'
import { encodePieces, HOLDS_HEADER, PIECES_TYPE, type Piece } from '../folders/index.ts'
import {
  attemptQuerySchema,
  backupListSchema,
  backupStatusSchema,
  jobParamsSchema as params,
  outputQuerySchema,
  readingHeadersSchema as headers,
  resultFileRequestSchema,
  resultFilesRequestSchema,
  resultListRequestSchema,
  resultNodeSchema,
  resultPlanSchema,
} from '../http/index.ts'
import { jobPrefix, NDJSON, OCTETS, requestOf, requireUnitId, stream, type RouteHandlers } from './handlers.ts'
import { AS_READER, bytes, unitIdParameter } from './openapi.ts'

/** Lines are sent in chunks of about this size, because each chunk costs as much as many lines. */
const CHUNK_CHARS = 32 * 1024

export const routes = {
  plan: route('GET /jobs/{id}/results', {
    summary: 'List the units of a job or array that may have results',
    access: { callers: LOCAL_OR_PEER, scope: 'jobs' },
    signing: AS_READER.signing,
    request: { headers, params, query: attemptQuerySchema },
    responses: json(resultPlanSchema, 'The units and their nodes'),
  }),
  list: route('POST /jobs/{id}/results/list', {
    summary: 'List what the units on one node wrote (owner only)',
    ...AS_READER,
    audit: { when: 'refused' },
    request: { headers, params, body: jsonBody(resultListRequestSchema) },
    responses: bytes(NDJSON, 'For each unit, lines of type `entry`, then `end` with the `replica`, or `error`'),
  }),
  files: route('POST /jobs/{id}/results/files', {
    summary: 'Download many result files in one stream (owner only)',
    ...AS_READER,
    audit: { when: 'refused' },
    request: { headers, params, body: jsonBody(resultFilesRequestSchema) },
    responses: bytes(
      OCTETS,
      'Frames of a type byte, a 32-bit big-endian length and a payload: 0 is data, 1 ends a file, 2 fails it with a message',
    ),
  }),
  file: route('POST /jobs/{id}/results/file', {
    summary: 'Download one result file (owner only)',
    ...AS_READER,
    audit: { when: 'refused' },
    request: { headers, params, body: jsonBody(resultFileRequestSchema) },
    responses: bytes(OCTETS, 'The file contents, up to the listed size'),
  }),
  flush: route('POST /jobs/{id}/results/backup', {
    summary: "Wait until the results of a job's finished units are backed up",
    access: { callers: LOCAL_OR_PEER, scope: 'jobs' },
    audit: { when: 'refused' },
    request: { params },
    responses: json(backupStatusSchema, 'What is still missing'),
  }),
  fetched: route('POST /jobs/{id}/results/fetched', {
    summary: 'Record that the results of an ended job have been fetched, and need no second holder (owner only)',
    ...AS_READER,
    audit: { when: 'refused' },
    request: { headers, params },
    responses: json(z.object({}), 'Accepted'),
  }),
  store: route('POST /result-backups', {
    summary: 'Store backups of the units that the calling node ran (peers only)',
    access: { callers: ['peer'] },
    responses: json(z.object({}), 'Stored'),
  }),
  offerBackup: route('POST /result-backups/offer', {
    summary: 'Make this node fetch the backup of a unit that the calling node ran (peers only)',
    access: { callers: ['peer'] },
    responses: json(z.object({}), 'Verified and on disk'),
  }),
  handOverBackup: route('POST /result-backups/handover', {
    summary: 'Store a backup that the calling node holds for another and cannot keep (peers only)',
    access: { callers: ['peer'] },
    responses: json(z.object({}), 'Stored'),
  }),
  backupRoom: route('POST /result-backups/room', {
    summary: 'Check that a backup of a given size would fit (peers only)',
    access: { callers: ['peer'] },
    responses: json(z.object({}), 'It fits'),
  }),
  readBackup: route('POST /result-backups/read', {
    summary: 'Stream a backup (only for the node that it is being offered to)',
    access: { callers: ['peer'] },
    audit: { when: 'refused' },
    responses: bytes(PIECES_TYPE, 'Blocks of data, and references to what the caller has'),
  }),
  backups: route('GET /result-backups/{id}', {
    summary: 'List the units of a job whose backups are on this node',
    access: { callers: LOCAL_OR_PEER },
    isInternal: true,
    request: { params, query: resultNodeSchema },
    responses: json(backupListSchema, 'Unit ids'),
  }),
  backupOutput: route('GET /units/{unitId}/backup/output', {
    summary: 'Read stdout or stderr from a backup on this node (owner only)',
    access: { callers: LOCAL_OR_PEER, signed: 'job.read' },
    request: {
      headers,
      params: z.object(unitIdParameter),
      query: outputQuerySchema.pick({ stream: true, from: true }).extend(resultNodeSchema.shape),
    },
    responses: bytes(OCTETS, 'The output, starting at the offset'),
  }),
}

/** Returns the routes that list, download and back up results. */
export function resultRoutes({ results }: RouteHandlers) {
  return createRouter()
    .openapi(routes.plan, async (context) => {
      const prefix = jobPrefix(context.req.valid('param').id)
      return context.json(await results.plans.plan(prefix, context.req.valid('query').attempt, requestOf(context)), 200)
    })
    .openapi(routes.list, (context) => {
      const { submission, ...request } = context.req.valid('json')
      const call = { ...requestOf(context), submission, jobId: fullId(context.req.valid('param')) }
      results.held.requireSigned(call)
      return stream(context, NDJSON, ReadableStream.from(inChunks(results.router.list(request, call))))
    })
    .openapi(routes.files, async (context) => {
      const { submission, ...request } = context.req.valid('json')
      const call = { ...requestOf(context), submission, jobId: fullId(context.req.valid('param')) }
      results.held.requireSigned(call)
      if (call.caller.via !== 'peer' || context.req.header('accept') !== PIECES_TYPE)
        return stream(context, OCTETS, ReadableStream.from(await results.router.read(request, call)))
      const hasInputs = context.req.header(HOLDS_HEADER) === 'inputs'
      const pieces: AsyncIterable<Piece> = hasInputs
        ? results.held.readChanges(request, call)
        : results.held.read(request, call)
      return stream(context, PIECES_TYPE, encodePieces(ReadableStream.from(pieces)))
    })
    .openapi(routes.file, async (context) => {
      const { node, replica, ...file } = context.req.valid('json')
      const call = { ...requestOf(context), jobId: fullId(context.req.valid('param')) }
      results.held.requireSigned(call)
      const frames = await results.router.read({ node, replica, files: [file] }, call)
      return stream(context, OCTETS, await started(singleFile(new FileDecoder(frames), file.bytes)))
    })
    .openapi(routes.flush, async (context) =>
      context.json({ pendingCount: await results.flush(fullId(context.req.valid('param')), requestOf(context)) }, 200),
    )
    .openapi(routes.fetched, async (context) => {
      const call = { ...requestOf(context), jobId: fullId(context.req.valid('param')) }
      results.held.requireSigned(call)
      await results.noteFetched(call.jobId, call)
      return context.json({}, 200)
    })
    .openapi(routes.store, async (context) => {
      await results.receive(context.req.raw, context.env.caller)
      return context.json({}, 200)
    })
    .openapi(routes.offerBackup, async (context) => {
      await results.accept(context.req.raw, context.env.caller)
      return context.json({}, 200)
    })
    .openapi(routes.handOverBackup, async (context) => {
      await results.takeOver(context.req.raw, context.env.caller)
      return context.json({}, 200)
    })
    .openapi(routes.backupRoom, async (context) => {
      await results.requireRoom(context.req.raw, context.env.caller)
      return context.json({}, 200)
    })
    .openapi(routes.readBackup, async (context) => {
      const pieces = await results.readOffered(context.req.raw, context.env.caller)
      return stream(context, PIECES_TYPE, encodePieces(ReadableStream.from(pieces)))
    })
    .openapi(routes.backups, async (context) => {
      const { node } = context.req.valid('query')
      return context.json(await results.finder.listOwn(fullId(context.req.valid('param')), node), 200)
    })
    .openapi(routes.backupOutput, async (context) => {
      const unitId = requireUnitId(context.req.valid('param').unitId)
      const query = context.req.valid('query')
      const call = { ...requestOf(context), jobId: submittedIdOf(unitId) }
      results.held.requireSigned(call)
      const backup = await results.held.backup(query.node, unitId, call)
      return stream(context, OCTETS, ReadableStream.from(backup.log(query.stream, query.from)))
    })
}

function fullId({ id }: { readonly id: string }): JobId {
  const jobId = jobPrefix(id)
  if (isJobId(submittedIdOf(jobId))) return jobId
  throw new RoostError('USAGE', 'this route needs a full job id', { hint: 'take it from GET /aem/jobs/{id}/results' })
}

async function* inChunks(lines: AsyncIterable<unknown>): AsyncGenerator<Uint8Array, void, void> {
  let text = ''
  for await (const line of lines) {
    text += `${JSON.stringify(line)}\n`
    if (text.length < CHUNK_CHARS) continue
    yield Buffer.from(text)
    text = ''
  }
  if (text !== '') yield Buffer.from(text)
}

/** Waits for the first chunk, so that an early failure becomes an error response instead of a broken download. */
async function started(chunks: AsyncGenerator<Uint8Array, void, void>): Promise<ReadableStream<Uint8Array>> {
  const first = await chunks.next()
  const pass = (result: IteratorResult<Uint8Array>, to: ReadableStreamDefaultController<Uint8Array>): void =>
    result.done ? to.close() : to.enqueue(result.value)
  return new ReadableStream({
    start: (controller) => pass(first, controller),
    pull: async (controller) => pass(await chunks.next(), controller),
    cancel: async () => void (await chunks.return()),
  })
}
