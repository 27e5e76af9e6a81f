import { z } from '@hono/zod-openapi'
import { createRouter, json, jsonBody, route } from '../../../lib/http/routes/index.ts'
import { LOCAL_OR_PEER } from '../../../overlay/index.ts'
import { encodePieces, HOLDS_HEADER, PIECES_TYPE } from '../folders/index.ts'
import {
  attemptQuerySchema,
  execInputSchema,
  filesSchema,
  outputQuerySchema,
  readingHeadersSchema,
  unitParamsSchema,
  waitSchema,
} from '../http/index.ts'
import { requestOf, jobPrefix, NDJSON, OCTETS, stream, requireUnitId, type RouteHandlers } from './handlers.ts'
import { AS_READER, bytes, nameParameter, unitIdParameter } from './openapi.ts'

const sessionParameter = {
  session: z.uuid().openapi({ description: 'The session id from the first line of the exec response.' }),
}

export const routes = {
  output: route('GET /jobs/{id}/units/{index}/output', {
    summary: "Read a unit's stdout or stderr",
    ...AS_READER,
    request: { headers: readingHeadersSchema, params: unitParamsSchema, query: outputQuerySchema },
    responses: bytes('application/octet-stream', 'The output, starting at the offset'),
  }),
  files: route('GET /jobs/{id}/units/{index}/files', {
    summary: "List a unit's output files",
    ...AS_READER,
    request: { headers: readingHeadersSchema, params: unitParamsSchema, query: attemptQuerySchema },
    responses: json(filesSchema, 'File names and sizes'),
  }),
  file: route('GET /jobs/{id}/units/{index}/files/{name}', {
    summary: "Download a unit's output file",
    ...AS_READER,
    request: {
      headers: readingHeadersSchema,
      params: unitParamsSchema.extend(nameParameter),
      query: attemptQuerySchema,
    },
    responses: bytes('application/octet-stream', 'The file contents'),
  }),
  exec: route('POST /jobs/{id}/units/{index}/sessions', {
    summary: 'Run a command inside a running unit (owner only)',
    access: { callers: LOCAL_OR_PEER, signed: 'job.exec', scope: 'jobs' },
    signing: {
      in: 'body',
      console: true,
      body: ({ json: fields, params: { id, index = '' }, node }) =>
        /^\d+$/.test(index) ? { ...fields, jobId: id, unit: Number(index), via: node } : undefined,
      schema: () =>
        z.object({
          command: z.array(z.string()),
          terminal: z.object({ rows: z.int(), columns: z.int(), type: z.string() }).optional(),
          service: z.enum(['console', 'connect', 'sftp', 'network']).optional(),
          address: z.array(z.string()).optional(),
        }),
    },
    description:
      'Send a CBOR-encoded SignedStatement `job.exec` with the body `{ jobId, unit, via, command: [...], terminal?: { rows, columns, type }, service?, address? }`. A `service` replaces the command: `console` feeds the input of an interactive job, `connect` opens the socket that `address` names (host and port, or a path), `sftp` serves files, and `network` identifies the network namespace. Closing the response stops the command.',
    request: { params: unitParamsSchema },
    responses: bytes(
      'application/x-ndjson',
      'JSON lines: the `session`, then chunks of `stdout` and `stderr` in base64, then the `exitCode`',
    ),
  }),
  writeExec: route('POST /jobs/{id}/units/{index}/sessions/{session}', {
    summary: 'Send input or a terminal size to an exec session',
    // The session's random id is the credential.
    access: { callers: LOCAL_OR_PEER, scope: 'jobs' },
    audit: { when: 'refused' },
    request: {
      params: unitParamsSchema.extend(sessionParameter),
      body: jsonBody(execInputSchema),
    },
    responses: json(z.object({}), 'Delivered'),
  }),
  unitExec: route('POST /units/{unitId}/sessions', {
    summary: 'Run a command inside a unit on this node (owner only)',
    access: { callers: LOCAL_OR_PEER, signed: 'job.exec' },
    request: { params: z.object(unitIdParameter) },
    responses: bytes(
      'application/x-ndjson',
      'JSON lines: the `session`, then chunks of `stdout` and `stderr` in base64, then the `exitCode`',
    ),
  }),
  unitWriteExec: route('POST /units/{unitId}/sessions/{session}', {
    summary: 'Send input or a terminal size to an exec session on this node',
    // The session's random id is the credential.
    access: { callers: LOCAL_OR_PEER },
    audit: { when: 'refused' },
    isInternal: true,
    request: {
      params: z.object({ ...unitIdParameter, ...sessionParameter }),
      body: jsonBody(execInputSchema),
    },
    responses: json(z.object({}), 'Delivered'),
  }),
  unitWait: route('GET /units/{unitId}/wait', {
    summary: 'Show whether a unit is waiting for a batch system or an input file',
    access: { callers: LOCAL_OR_PEER, signed: 'job.read' },
    request: { headers: readingHeadersSchema, params: z.object(unitIdParameter) },
    responses: json(waitSchema, 'The current reason for waiting, if any'),
  }),
  unitOutput: route('GET /units/{unitId}/output', {
    summary: 'Read the stdout or stderr of a unit on this node',
    access: { callers: LOCAL_OR_PEER, signed: 'job.read' },
    request: { headers: readingHeadersSchema, params: z.object(unitIdParameter), query: outputQuerySchema },
    responses: bytes('application/octet-stream', 'The output, starting at the offset'),
  }),
  unitFiles: route('GET /units/{unitId}/files', {
    summary: 'List the output files of a unit on this node',
    access: { callers: LOCAL_OR_PEER, signed: 'job.read' },
    request: { headers: readingHeadersSchema, params: z.object(unitIdParameter) },
    responses: json(filesSchema, 'File names and sizes'),
  }),
  unitFile: route('GET /units/{unitId}/files/{name}', {
    summary: 'Download an output file of a unit on this node',
    access: { callers: LOCAL_OR_PEER, signed: 'job.read' },
    request: { headers: readingHeadersSchema, params: z.object({ ...unitIdParameter, ...nameParameter }) },
    responses: bytes('application/octet-stream', 'The file contents'),
  }),
}

/** Returns the routes that serve units' output, files and exec sessions. */
export function unitRoutes({ units, localUnits, results }: RouteHandlers) {
  return createRouter()
    .openapi(routes.output, async (context) => {
      const { id, index } = context.req.valid('param')
      const query = context.req.valid('query')
      return stream(context, OCTETS, await units.output(jobPrefix(id), index, query, requestOf(context)))
    })
    .openapi(routes.files, async (context) => {
      const { id, index } = context.req.valid('param')
      const query = context.req.valid('query')
      return context.json(await units.files(jobPrefix(id), index, query, requestOf(context)), 200)
    })
    .openapi(routes.file, async (context) => {
      const { id, index, name } = context.req.valid('param')
      const at = { index, ...context.req.valid('query') }
      return stream(context, OCTETS, await units.file(jobPrefix(id), at, name, requestOf(context)))
    })
    .openapi(routes.exec, async (context) => {
      const { id, index } = context.req.valid('param')
      const statement = new Uint8Array(await context.req.arrayBuffer())
      return stream(context, NDJSON, await units.exec(jobPrefix(id), index, statement, requestOf(context)))
    })
    .openapi(routes.writeExec, async (context) => {
      const { id, index, session } = context.req.valid('param')
      await units.writeExec(jobPrefix(id), index, session, context.req.valid('json'), requestOf(context))
      return context.json({}, 200)
    })
    .openapi(routes.unitExec, async (context) => {
      const unitId = requireUnitId(context.req.valid('param').unitId)
      const statement = new Uint8Array(await context.req.arrayBuffer())
      return stream(context, NDJSON, await localUnits.unitExec(unitId, statement, requestOf(context)))
    })
    .openapi(routes.unitWriteExec, async (context) => {
      await localUnits.unitWriteExec(context.req.valid('param').session, context.req.valid('json'))
      return context.json({}, 200)
    })
    .openapi(routes.unitWait, async (context) => {
      const wait = await localUnits.unitWait(requireUnitId(context.req.valid('param').unitId), requestOf(context))
      return context.json(wait ? { wait } : {}, 200)
    })
    .openapi(routes.unitOutput, async (context) => {
      const unitId = requireUnitId(context.req.valid('param').unitId)
      const output = await localUnits.unitOutput(unitId, context.req.valid('query'), requestOf(context))
      if (context.req.header('accept') !== PIECES_TYPE) return stream(context, OCTETS, output)
      if (context.req.header(HOLDS_HEADER) === 'backup') results.noteFollower(unitId, context.env.caller)
      return stream(context, PIECES_TYPE, encodePieces(output))
    })
    .openapi(routes.unitFiles, async (context) =>
      context.json(
        await localUnits.unitFiles(requireUnitId(context.req.valid('param').unitId), requestOf(context)),
        200,
      ),
    )
    .openapi(routes.unitFile, async (context) => {
      const { unitId, name } = context.req.valid('param')
      return stream(context, OCTETS, await localUnits.unitFile(requireUnitId(unitId), name, requestOf(context)))
    })
}
