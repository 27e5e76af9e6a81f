import { createRoute, OpenAPIHono, z } from '@hono/zod-openapi'
import type { Context } from 'hono'
import type { RouteBindings, Routes } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { isJobId, parseUnitId, splitElement, type JobAction } from '../../protocol/index.ts'
import type { Asking, Jobs, UsageAccounts, Watch, WhyNot } from '../api/index.ts'
import {
  attachableSchema,
  attemptQuerySchema,
  avoidedSchema,
  checkpointParameter,
  errorSchema,
  eventsQuerySchema,
  execInputSchema,
  filesSchema,
  forgivenSchema,
  jobListQuerySchema,
  jobListSchema,
  jobParamsSchema,
  jobSchema,
  jsonLines,
  metricsSchema,
  nextNumber,
  outputQuerySchema,
  partHeadersSchema,
  processParamsSchema,
  pushed,
  readingHeadersSchema,
  roomSchema,
  savedSandboxSchema,
  sentEventSchema,
  sentQuerySchema,
  sizeSchema,
  STATEMENT_HEADER,
  submittedSchema,
  topSchema,
  topStreamQuerySchema,
  unitParamsSchema,
  usageRecordsQuerySchema,
  usageSumsSchema,
  usageTotalsQuerySchema,
  waitSchema,
  whyBodySchema,
  whySchema,
} from '../http/index.ts'
import type { Checkpoints, SandboxCopies, SandboxFiles } from '../staging/index.ts'

const failure = {
  default: { description: 'What went wrong', content: { 'application/json': { schema: errorSchema } } },
}

/** The typed client is told of the answer alone: its `fetch` throws what went wrong. */
const answered = <Answer extends object>(answer: Answer): { readonly 200: Answer } => ({ 200: answer, ...failure })

const json = <Schema extends z.ZodType>(schema: Schema, description: string) =>
  answered({ description, content: { 'application/json': { schema } } } as const)

/** Bytes as they come; how each route fails it says before the first one, and afterwards by breaking off. */
const bytes = (type: string, description: string) =>
  answered({ description, content: { [type]: { schema: z.string().openapi({ format: 'binary' }) } } })

const PUSHED = 'With `Accept: text/event-stream` each value is a server-sent event.'

const nameParameter = {
  name: z.string().min(1).max(4_096).openapi({ description: 'A relative path, percent-encoded.' }),
}
const unitIdParameter = {
  unitId: z.string().min(1).max(64).openapi({ description: 'Of a unit that ran on this node.' }),
}

const sessionParameter = {
  session: z.uuid().openapi({ description: 'As the first line said.' }),
}

/** What is signed beside the job, where that is no reason. */
const BODIES: Partial<Record<JobAction, string>> = {
  signal: 'signal, units?',
  event: 'name, data?',
  resize: 'count? | change? | units?',
  modify: 'reserved: { fromMs, untilMs }',
  migrate: 'to?, reason?',
  restart: 'checkpoint?',
}

const wishRoute = <What extends JobAction>(what: What, summary: string, done: string) =>
  createRoute({
    method: 'post',
    path: `/jobs/{id}/${what}`,
    summary,
    description: `A SignedStatement \`job.${what}\` with the body \`{ jobId, ${BODIES[what] ?? 'reason?'} }\`, as CBOR.`,
    request: { params: jobParamsSchema },
    responses: json(jobSchema, done),
  })

const routes = {
  submit: createRoute({
    method: 'post',
    path: '/jobs',
    summary: 'Submits a job',
    description:
      'A form: `statement`, a SignedStatement `job.submit` with the body `{ controller, description, inputs: [{ name, bytes, sha256 }] }` as CBOR, and each input file in a field named by its SHA-256; or the statement alone, as `application/cbor`. With `reserve` the description is one of a reservation.',
    responses: json(submittedSchema, 'On the disks of most nodes that keep it'),
  }),
  copy: createRoute({
    method: 'post',
    path: '/copies',
    summary: 'Keeps the input files of a job for another node, which keeps its jobs here too',
    description: 'The same form as a submission. For nodes alone.',
    responses: json(z.object({}), 'On disk'),
  }),
  list: createRoute({
    method: 'get',
    path: '/jobs',
    summary: 'Jobs, newest first, of this node and of others that can be reached',
    request: { query: jobListQuerySchema },
    responses: json(jobListSchema, 'Jobs'),
  }),
  show: createRoute({
    method: 'get',
    path: '/jobs/{id}',
    summary: 'One job, with its units',
    request: { headers: readingHeadersSchema, params: jobParamsSchema },
    responses: json(jobSchema, 'The job'),
  }),
  why: createRoute({
    method: 'get',
    path: '/jobs/{id}/why',
    summary: 'Why a job does not run: every node with its reason',
    request: { headers: readingHeadersSchema, params: jobParamsSchema },
    responses: json(whySchema, 'In one sentence, by reason, and by node'),
  }),
  whyNot: createRoute({
    method: 'post',
    path: '/why',
    summary: 'The same of a job that was not submitted',
    request: { body: { required: true, content: { 'application/json': { schema: whyBodySchema } } } },
    responses: json(whySchema, 'In one sentence, by reason, and by node'),
  }),
  attachable: createRoute({
    method: 'get',
    path: '/processes/{pid}',
    summary: 'A process of this machine that can become a job, for who is at this node',
    description: 'Submit a job with `attach: { pid, begun }` to have it do so.',
    request: { params: processParamsSchema },
    responses: json(attachableSchema, 'What names it'),
  }),
  avoided: createRoute({
    method: 'get',
    path: '/avoided',
    summary: 'Nodes that get no jobs from this one for a while, since jobs failed there one after another',
    responses: json(avoidedSchema, 'Nodes'),
  }),
  forgive: createRoute({
    method: 'delete',
    path: '/avoided/{node}',
    summary: 'Gives jobs to a node again',
    request: { params: z.object({ node: z.string().min(1).max(64).openapi({ description: 'Its id.' }) }) },
    responses: json(forgivenSchema, 'Done'),
  }),
  room: createRoute({
    method: 'get',
    path: '/room',
    summary: 'What this node has promised to units, and until when',
    responses: json(roomSchema, 'Its room'),
  }),
  top: createRoute({
    method: 'get',
    path: '/top',
    summary: 'How all machines and the units on them do at this moment',
    responses: json(topSchema, 'By node'),
  }),
  topStream: createRoute({
    method: 'get',
    path: '/top/stream',
    summary: 'The same again and again, one JSON value a line, or as server-sent events',
    description: PUSHED,
    request: { query: topStreamQuerySchema },
    responses: bytes('application/x-ndjson', 'A look every so often, until nobody reads any more'),
  }),
  usage: createRoute({
    method: 'get',
    path: '/usage',
    summary: 'What units have used that have ended: sums by user, job, node or time',
    request: { query: usageTotalsQuerySchema },
    responses: json(usageSumsSchema, 'Sums over all ledgers that can be reached'),
  }),
  usageRecords: createRoute({
    method: 'get',
    path: '/usage/records',
    summary: 'The same record by record, each signed by the node that ran the unit',
    description:
      'The header `roost-unreached` lists unreachable nodes, separated by commas. `roost-degraded` is set if they are at least half of the grid.',
    request: { query: usageRecordsQuerySchema },
    responses: bytes('application/x-ndjson', 'Records, each once, in the format that was asked for'),
  }),
  events: createRoute({
    method: 'get',
    path: '/jobs/{id}/events',
    summary: 'The log of a job, one JSON value a line, or as server-sent events',
    description: PUSHED,
    request: { params: jobParamsSchema, query: eventsQuerySchema },
    responses: bytes('application/x-ndjson', 'Events in order, each once'),
  }),
  cancel: wishRoute('cancel', 'Cancels a job, for its owner', 'On disk; done when its state is final'),
  hold: wishRoute('hold', 'Keeps a waiting job from looking for nodes, for its owner', 'On disk'),
  release: wishRoute('release', 'Lets a held job look for nodes, for its owner', 'On disk'),
  suspend: wishRoute('suspend', 'Has the units of a job stand still, for its owner', 'On disk'),
  resume: wishRoute('resume', 'Lets a suspended job go on, for its owner', 'On disk'),
  event: wishRoute('event', 'Sends an event to the programs of a job, for its owner', "In the job's log"),
  send: createRoute({
    method: 'post',
    path: '/events',
    summary: 'Sends an event to all who listen to the own job, for a program in it',
    request: { body: { required: true, content: { 'application/json': { schema: sentEventSchema } } } },
    responses: json(z.object({}), "In the job's log"),
  }),
  sent: createRoute({
    method: 'get',
    path: '/events',
    summary: 'Events that were sent to the own job, for a program in it, one JSON value a line',
    request: { query: sentQuerySchema },
    responses: bytes('application/x-ndjson', 'Events in order, each once, as they come'),
  }),
  resize: wishRoute(
    'resize',
    'Gives a running job another size, for its owner',
    "In the job's log; done when it has no `growth`",
  ),
  modify: wishRoute('modify', 'Gives a reservation another time, for its owner', 'All of its nodes have confirmed it'),
  measure: createRoute({
    method: 'post',
    path: '/metrics',
    summary: 'Says how a program in a job does, for who watches it and for its alerts',
    request: { body: { required: true, content: { 'application/json': { schema: metricsSchema } } } },
    responses: json(z.object({}), 'Known'),
  }),
  resizeOwn: createRoute({
    method: 'post',
    path: '/size',
    summary: 'Gives the own job another size, for a program in it',
    request: { body: { required: true, content: { 'application/json': { schema: sizeSchema } } } },
    responses: json(z.object({}), "In the job's log"),
  }),
  checkpoint: wishRoute(
    'checkpoint',
    'Saves the units of a running job, for its owner',
    "In the job's log; done when it is among `checkpoints.kept`",
  ),
  migrate: wishRoute(
    'migrate',
    'Saves the units of a running job, and has it go on elsewhere, for its owner',
    "In the job's log; done when it runs again",
  ),
  restart: wishRoute('restart', 'Has a running job begin anew with a checkpoint, for its owner', "In the job's log"),
  keepCheckpoint: createRoute({
    method: 'post',
    path: '/jobs/{id}/checkpoints',
    summary: 'Fetches and keeps the saved sandbox of a unit, from the node that runs it. For nodes alone',
    request: {
      params: jobParamsSchema,
      body: { required: true, content: { 'application/json': { schema: savedSandboxSchema } } },
    },
    responses: json(z.object({}), 'On disk'),
  }),
  keptCheckpoint: createRoute({
    method: 'get',
    path: '/jobs/{id}/checkpoints/{checkpoint}/{index}',
    summary: 'The saved sandbox of a unit, for nodes that run the job',
    request: { headers: partHeadersSchema, params: unitParamsSchema.extend(checkpointParameter) },
    responses: bytes('application/octet-stream', 'An archive as tar has it'),
  }),
  pastCheckpoint: createRoute({
    method: 'post',
    path: '/jobs/{id}/checkpoints/{checkpoint}/{index}',
    summary: 'The same for another job of the same owner that goes on with it',
    description: 'The SignedStatement `job.submit` of that job, as CBOR: it names the checkpoint.',
    request: { headers: partHeadersSchema, params: unitParamsSchema.extend(checkpointParameter) },
    responses: bytes('application/octet-stream', 'An archive as tar has it'),
  }),
  written: createRoute({
    method: 'get',
    path: '/jobs/{id}/description',
    summary: 'What a job runs, as its owner wrote it, for its owner',
    request: { headers: readingHeadersSchema, params: jobParamsSchema },
    responses: json(z.record(z.string(), z.unknown()), 'As a job file says it'),
  }),
  unitCheckpoint: createRoute({
    method: 'get',
    path: '/units/{unitId}/checkpoints/{checkpoint}',
    summary: 'The same from the node that runs the unit, for nodes that were asked to keep it',
    request: { headers: partHeadersSchema, params: z.object({ ...unitIdParameter, ...checkpointParameter }) },
    responses: bytes('application/octet-stream', 'An archive as tar has it'),
  }),
  sandboxFile: createRoute({
    method: 'post',
    path: '/units/{unitId}/sandbox/{name}',
    summary: 'A file in the sandbox of a unit, for another job of the same owner that begins with it',
    description: 'The SignedStatement `job.submit` of that job, as CBOR: it names the file under `stage.from`.',
    request: { headers: partHeadersSchema, params: z.object({ ...unitIdParameter, ...nameParameter }) },
    responses: bytes('application/octet-stream', 'Its bytes'),
  }),
  signal: wishRoute('signal', 'Sends a signal to running units, for its owner', 'They have it'),
  input: createRoute({
    method: 'get',
    path: '/jobs/{id}/inputs/{name}',
    summary: 'An input file, for nodes that run the job',
    request: { params: jobParamsSchema.extend(nameParameter) },
    responses: bytes('application/octet-stream', 'Its bytes'),
  }),
  output: createRoute({
    method: 'get',
    path: '/jobs/{id}/units/{index}/output',
    summary: 'What a unit wrote to stdout or stderr',
    request: { headers: readingHeadersSchema, params: unitParamsSchema, query: outputQuerySchema },
    responses: bytes('application/octet-stream', 'Bytes from the offset on'),
  }),
  files: createRoute({
    method: 'get',
    path: '/jobs/{id}/units/{index}/files',
    summary: 'The output files of a unit',
    request: { headers: readingHeadersSchema, params: unitParamsSchema, query: attemptQuerySchema },
    responses: json(filesSchema, 'Names and lengths'),
  }),
  file: createRoute({
    method: 'get',
    path: '/jobs/{id}/units/{index}/files/{name}',
    summary: 'An output file of a unit',
    request: {
      headers: readingHeadersSchema,
      params: unitParamsSchema.extend(nameParameter),
      query: attemptQuerySchema,
    },
    responses: bytes('application/octet-stream', 'Its bytes'),
  }),
  exec: createRoute({
    method: 'post',
    path: '/jobs/{id}/units/{index}/sessions',
    summary: 'Runs a program beside those of a running unit, for its owner',
    description:
      'A SignedStatement `job.exec` with the body `{ jobId, unit, via, command: [...], terminal?: { rows, columns, type } }`, as CBOR. Whoever stops reading ends the program.',
    request: { params: unitParamsSchema },
    responses: bytes(
      'application/x-ndjson',
      'A line with its `session`, then one for each piece of `stdout` and `stderr` (base64), then its `exitCode`',
    ),
  }),
  tellExec: createRoute({
    method: 'post',
    path: '/jobs/{id}/units/{index}/sessions/{session}',
    summary: 'Says something to such a program',
    request: {
      params: unitParamsSchema.extend(sessionParameter),
      body: { required: true, content: { 'application/json': { schema: execInputSchema } } },
    },
    responses: json(z.object({}), 'It has it'),
  }),
  unitExec: createRoute({
    method: 'post',
    path: '/units/{unitId}/sessions',
    summary: 'The same in a unit that runs here',
    request: { params: z.object(unitIdParameter) },
    responses: bytes('application/x-ndjson', 'The same lines'),
  }),
  unitTellExec: createRoute({
    method: 'post',
    path: '/units/{unitId}/sessions/{session}',
    summary: 'The same in a unit that runs here',
    request: {
      params: z.object({ ...unitIdParameter, ...sessionParameter }),
      body: { required: true, content: { 'application/json': { schema: execInputSchema } } },
    },
    responses: json(z.object({}), 'It has it'),
  }),
  unitWait: createRoute({
    method: 'get',
    path: '/units/{unitId}/wait',
    summary: 'What a unit waits for: a batch system, or an input file',
    request: { headers: readingHeadersSchema, params: z.object(unitIdParameter) },
    responses: json(waitSchema, 'As it is at this moment'),
  }),
  unitOutput: createRoute({
    method: 'get',
    path: '/units/{unitId}/output',
    summary: 'The same of a unit that ran here',
    request: { headers: readingHeadersSchema, params: z.object(unitIdParameter), query: outputQuerySchema },
    responses: bytes('application/octet-stream', 'Bytes from the offset on'),
  }),
  unitFiles: createRoute({
    method: 'get',
    path: '/units/{unitId}/files',
    summary: 'The same of a unit that ran here',
    request: { headers: readingHeadersSchema, params: z.object(unitIdParameter) },
    responses: json(filesSchema, 'Names and lengths'),
  }),
  unitFile: createRoute({
    method: 'get',
    path: '/units/{unitId}/files/{name}',
    summary: 'The same of a unit that ran here',
    request: { headers: readingHeadersSchema, params: z.object({ ...unitIdParameter, ...nameParameter }) },
    responses: bytes('application/octet-stream', 'Its bytes'),
  }),
}

/** What answers. */
export interface Answering {
  readonly jobs: Jobs
  readonly whyNot: WhyNot
  readonly accounts: UsageAccounts
  readonly watch: Watch
  readonly checkpoints: Checkpoints
  readonly sandboxCopies: SandboxCopies
  readonly sandboxFiles: SandboxFiles
}

type RouteContext = Context<RouteBindings>

const asking = (context: RouteContext): Asking => ({
  caller: context.env.caller,
  signal: context.req.raw.signal,
  statement: context.req.header(STATEMENT_HEADER),
})

const stream = (context: RouteContext, type: string, body: ReadableStream<Uint8Array>) =>
  context.body(body, 200, { 'content-type': type }) as never

const push = (context: RouteContext, lines: ReadableStream<Uint8Array>) => {
  const { type, body } = pushed(lines, context.req.header('accept'))
  return stream(context, type, body)
}

const UNREACHED_HEADER = 'roost-unreached'
const OCTETS = 'application/octet-stream'
const NDJSON = 'application/x-ndjson'

/** The routes of jobs, relative to `/aem`. Failures are thrown: the daemon's surface answers them. */
export function jobRoutes({ jobs, whyNot, accounts, watch, checkpoints, sandboxCopies, sandboxFiles }: Answering) {
  const wished = async (what: JobAction, context: RouteContext, id: string) =>
    jobs.wish(what, jobPrefix(id), new Uint8Array(await context.req.arrayBuffer()), asking(context))
  return new OpenAPIHono<RouteBindings>({ defaultHook: refuseInvalid })
    .openapi(routes.submit, async (context) => context.json(await jobs.submit(context.req.raw, asking(context)), 200))
    .openapi(routes.copy, async (context) => {
      await jobs.copy(context.req.raw, asking(context))
      return context.json({}, 200)
    })
    .openapi(routes.list, async (context) =>
      context.json(await jobs.list(context.req.valid('query'), asking(context)), 200),
    )
    .openapi(routes.show, async (context) =>
      context.json(await jobs.show(jobPrefix(context.req.valid('param').id), asking(context)), 200),
    )
    .openapi(routes.why, async (context) =>
      context.json(await whyNot.ofJob(jobPrefix(context.req.valid('param').id), asking(context)), 200),
    )
    .openapi(routes.whyNot, async (context) =>
      context.json(await whyNot.ofDescription(context.req.valid('json').description, asking(context)), 200),
    )
    .openapi(routes.attachable, (context) =>
      context.json(jobs.attachable(context.req.valid('param').pid, asking(context)), 200),
    )
    .openapi(routes.avoided, async (context) => context.json(await whyNot.avoided(asking(context)), 200))
    .openapi(routes.forgive, async (context) =>
      context.json({ wasAvoided: await whyNot.forgive(context.req.valid('param').node, asking(context)) }, 200),
    )
    .openapi(routes.top, async (context) => context.json(await watch.look(asking(context)), 200))
    .openapi(routes.topStream, (context) => {
      const { everyMs } = context.req.valid('query')
      const { signal, ...asked } = asking(context)
      return push(
        context,
        jsonLines((within) => watch.follow(everyMs, { signal, ...asked }, within), signal),
      )
    })
    .openapi(routes.usage, async (context) =>
      context.json(await accounts.sums(context.req.valid('query'), asking(context)), 200),
    )
    .openapi(routes.usageRecords, async (context) => {
      const { format, ...query } = context.req.valid('query')
      const { type, body, unreached, isDegraded } = await accounts.records(query, format, asking(context))
      if (isDegraded) context.header('roost-degraded', 'true')
      context.header(UNREACHED_HEADER, unreached.map(({ node }) => node).join(','))
      return stream(context, type, body)
    })
    .openapi(routes.room, (context) => context.json(whyNot.room(), 200))
    .openapi(routes.events, async (context) => {
      const id = jobPrefix(context.req.valid('param').id)
      const query = context.req.valid('query')
      const from = nextNumber(context.req.header('last-event-id')) ?? query.from
      return push(context, await jobs.events(id, { ...query, from }, asking(context)))
    })
    .openapi(routes.cancel, async (context) =>
      context.json(await wished('cancel', context, context.req.valid('param').id), 200),
    )
    .openapi(routes.hold, async (context) =>
      context.json(await wished('hold', context, context.req.valid('param').id), 200),
    )
    .openapi(routes.release, async (context) =>
      context.json(await wished('release', context, context.req.valid('param').id), 200),
    )
    .openapi(routes.suspend, async (context) =>
      context.json(await wished('suspend', context, context.req.valid('param').id), 200),
    )
    .openapi(routes.resume, async (context) =>
      context.json(await wished('resume', context, context.req.valid('param').id), 200),
    )
    .openapi(routes.signal, async (context) =>
      context.json(await wished('signal', context, context.req.valid('param').id), 200),
    )
    .openapi(routes.event, async (context) =>
      context.json(await wished('event', context, context.req.valid('param').id), 200),
    )
    .openapi(routes.resize, async (context) =>
      context.json(await wished('resize', context, context.req.valid('param').id), 200),
    )
    .openapi(routes.modify, async (context) =>
      context.json(await wished('modify', context, context.req.valid('param').id), 200),
    )
    .openapi(routes.checkpoint, async (context) =>
      context.json(await wished('checkpoint', context, context.req.valid('param').id), 200),
    )
    .openapi(routes.migrate, async (context) =>
      context.json(await wished('migrate', context, context.req.valid('param').id), 200),
    )
    .openapi(routes.restart, async (context) =>
      context.json(await wished('restart', context, context.req.valid('param').id), 200),
    )
    .openapi(routes.keepCheckpoint, async (context) => {
      await checkpoints.take(context.req.valid('param').id, context.req.valid('json'), context.env.caller.peer)
      return context.json({}, 200)
    })
    .openapi(routes.keptCheckpoint, async (context) => {
      const { id: jobId, checkpoint, index: place } = context.req.valid('param')
      const part = context.req.valid('header')
      return (await checkpoints.kept({ jobId, checkpoint, place }, part, context.env.caller.peer)) as never
    })
    .openapi(routes.pastCheckpoint, async (context) => {
      const { id: jobId, checkpoint, index: place } = context.req.valid('param')
      const statement = new Uint8Array(await context.req.arrayBuffer())
      const part = context.req.valid('header')
      return (await checkpoints.past({ jobId, checkpoint, place }, statement, part)) as never
    })
    .openapi(routes.written, async (context) =>
      context.json(await jobs.written(jobPrefix(context.req.valid('param').id), asking(context)), 200),
    )
    .openapi(routes.unitCheckpoint, async (context) => {
      const { unitId, checkpoint } = context.req.valid('param')
      const part = context.req.valid('header')
      return (await sandboxCopies.answer(wholeUnitId(unitId), checkpoint, part, context.env.caller.peer)) as never
    })
    .openapi(routes.sandboxFile, async (context) => {
      const { unitId, name } = context.req.valid('param')
      const statement = new Uint8Array(await context.req.arrayBuffer())
      return (await sandboxFiles.give(wholeUnitId(unitId), name, statement, context.req.valid('header'))) as never
    })
    .openapi(routes.measure, (context) => {
      jobs.measure(context.req.valid('json'), asking(context))
      return context.json({}, 200)
    })
    .openapi(routes.resizeOwn, async (context) => {
      await jobs.resize(context.req.valid('json'), asking(context))
      return context.json({}, 200)
    })
    .openapi(routes.send, async (context) => {
      await jobs.send(context.req.valid('json'), asking(context))
      return context.json({}, 200)
    })
    .openapi(routes.sent, async (context) =>
      stream(context, 'application/x-ndjson', await jobs.sent(context.req.valid('query'), asking(context))),
    )
    .openapi(routes.input, async (context) => {
      const { id, name } = context.req.valid('param')
      return stream(context, OCTETS, await jobs.input(id, name, asking(context)))
    })
    .openapi(routes.output, async (context) => {
      const { id, index } = context.req.valid('param')
      const query = context.req.valid('query')
      return stream(context, OCTETS, await jobs.output(jobPrefix(id), index, query, asking(context)))
    })
    .openapi(routes.files, async (context) => {
      const { id, index } = context.req.valid('param')
      const query = context.req.valid('query')
      return context.json(await jobs.files(jobPrefix(id), index, query, asking(context)), 200)
    })
    .openapi(routes.file, async (context) => {
      const { id, index, name } = context.req.valid('param')
      const at = { index, ...context.req.valid('query') }
      return stream(context, OCTETS, await jobs.file(jobPrefix(id), at, name, asking(context)))
    })
    .openapi(routes.exec, async (context) => {
      const { id, index } = context.req.valid('param')
      const statement = new Uint8Array(await context.req.arrayBuffer())
      return stream(context, NDJSON, await jobs.exec(jobPrefix(id), index, statement, asking(context)))
    })
    .openapi(routes.tellExec, async (context) => {
      const { id, index, session } = context.req.valid('param')
      await jobs.tellExec(jobPrefix(id), index, session, context.req.valid('json'), asking(context))
      return context.json({}, 200)
    })
    .openapi(routes.unitExec, async (context) => {
      const unitId = wholeUnitId(context.req.valid('param').unitId)
      const statement = new Uint8Array(await context.req.arrayBuffer())
      return stream(context, NDJSON, jobs.unitExec(unitId, statement, asking(context)))
    })
    .openapi(routes.unitTellExec, async (context) => {
      await jobs.unitTellExec(context.req.valid('param').session, context.req.valid('json'))
      return context.json({}, 200)
    })
    .openapi(routes.unitWait, async (context) => {
      const wait = await jobs.unitWait(wholeUnitId(context.req.valid('param').unitId), asking(context))
      return context.json(wait ? { wait } : {}, 200)
    })
    .openapi(routes.unitOutput, async (context) => {
      const unitId = wholeUnitId(context.req.valid('param').unitId)
      return stream(context, OCTETS, await jobs.unitOutput(unitId, context.req.valid('query'), asking(context)))
    })
    .openapi(routes.unitFiles, async (context) =>
      context.json(await jobs.unitFiles(wholeUnitId(context.req.valid('param').unitId), asking(context)), 200),
    )
    .openapi(routes.unitFile, async (context) => {
      const { unitId, name } = context.req.valid('param')
      return stream(context, OCTETS, await jobs.unitFile(wholeUnitId(unitId), name, asking(context)))
    })
}

/** For the typed client: `hc<JobApp>('http://roost/aem', { fetch })`. */
export type JobApp = ReturnType<typeof jobRoutes>

/** The same as the plugin contract has it. */
export function asRoutes(app: JobApp): Routes {
  return {
    app: app as unknown as Routes['app'],
    describe: () => {
      const { paths, components } = app.getOpenAPI31Document({ openapi: '3.1.0', info: { title: 'aem', version: '1' } })
      return { paths: paths ?? {}, schemas: components?.schemas ?? {} }
    },
  }
}

/** Ids are lower case; a prefix of one may be typed in any, and have an element behind it. */
function jobPrefix(text: string): string {
  const prefix = text.toLowerCase()
  const { submitted, element } = splitElement(prefix)
  if (!isJobId(submitted.padEnd(26, '0')) || !/^(?:_(?:0|[1-9]\d{0,6}))?$/.test(element))
    throw new RoostError('JOB_NOT_FOUND', `${JSON.stringify(text)} is no job's id`)
  return prefix
}

function wholeUnitId(text: string): string {
  if (!parseUnitId(text)) throw new RoostError('UNIT_NOT_FOUND', `${JSON.stringify(text)} is no unit's id`)
  return text
}

/** A path or query that does not fit its schema becomes `USAGE`, naming the field. */
function refuseInvalid(result: { success: true } | { success: false; error: z.ZodError; target: string }): void {
  if (result.success) return
  const [issue] = result.error.issues
  const where = [result.target, ...(issue?.path ?? []).map(String)].join('.')
  throw new RoostError('USAGE', `${where}: ${issue?.message ?? 'not valid'}`, {
    hint: 'GET /openapi.json says what each route takes',
  })
}
