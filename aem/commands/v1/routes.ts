import { z } from '@hono/zod-openapi'
import type { CommandContext, Output, PlainRoutes } from '../../../overlay/contract/index.ts'
import { asRoostError, requireScope, RoostError } from '../../../overlay/index.ts'
import { loadLogs, sharesOutput, staleItemsOf, watchJob } from '../results/index.ts'
import { jobFileSchema } from '../../description/schema/index.ts'
import { JOB_ACTIONS, READ_ACTION, type JobAction } from '../../protocol/index.ts'
import { jobListQuerySchema, jobListSchema, jobSchema, whySchema, prospectSchema } from '../../service/http/index.ts'
import type { Job } from '../../service/index.ts'
import {
  findJob,
  readingHeaders,
  requestJson,
  sendJobAction,
  showJob,
  signalNamed,
  updateJob,
} from '../../client/index.ts'
import { download, listFiles, readFile } from './files.ts'
import { listJobs } from './list.ts'
import { ReplyStream } from './reply-stream.ts'
import { PlainRouter } from './router.ts'
import * as schemas from './schemas.ts'
import type { LogsQuery } from './schemas.ts'
import { SUBMISSION_TEXT_PATHS } from './spelled-json.ts'
import { prepareRequest, submit, usesLocalFiles, fieldsOf } from './submit.ts'
import { addTraceRoutes } from './trace-routes.ts'
import { openTunnel } from './tunnel.ts'
import { ownJob, waitFor } from './wait.ts'
import { listUnfetched, withRuns } from '../own-runs.ts'
import { estimateLinked } from '../launch/index.ts'

const BYTES = { type: 'application/octet-stream', reply: z.string().openapi({ format: 'binary' }) }

/** Returns the job routes of the plain API. They run the same code as the CLI's commands. */
export function plainRoutes(): PlainRoutes {
  const router = new PlainRouter()
  addJobRoutes(router)
  addOutputRoutes(router)
  addTraceRoutes(router)
  for (const action of Object.keys(JOB_ACTIONS) as JobAction[]) {
    const { summary, result: description, isOpenToAdmins } = JOB_ACTIONS[action]
    const operationId = action === 'event' ? 'sendJobEvent' : `${action}Job`
    router.add(
      `POST /jobs/{id}/${action}`,
      { operationId, scope: 'jobs', summary, description, body: schemas.ACTION_BODIES[action], reply: jobSchema },
      async ({ client, scopes, id, body }) => {
        // Only a job's owner sees its description.
        if (scopes && isOpenToAdmins && !(await showJob(client, id)).description)
          requireScope(scopes, 'admin', "changing another member's job")
        return action === 'update' ? updateJob(client, id, body) : act(client, action, id, body)
      },
    )
  }
  const describe: PlainRoutes['describe'] = () => {
    const { paths, schemas: named } = router.describe()
    return { paths, schemas: { ...named, JobFile: { ...z.toJSONSchema(jobFileSchema()), $schema: undefined } } }
  }
  return { app: router.app, scopes: router.scopes, reusableActions: [READ_ACTION], describe }
}

function addJobRoutes(router: PlainRouter): void {
  router.add(
    'POST /jobs',
    {
      operationId: 'submitJob',
      scope: 'jobs',
      summary: 'Submit a job',
      body: schemas.submitSchema,
      textPaths: SUBMISSION_TEXT_PATHS,
      reply: schemas.submitReplySchema,
    },
    async ({ client, offload, scopes, body }) => {
      const request = await prepareRequest(client, body, scopes)
      // The other process runs this route again, so it gets the unmapped job.
      return offload && usesLocalFiles(request) ? offload(body) : submit(client, request)
    },
  )
  router.add(
    'POST /jobs/estimate',
    {
      operationId: 'estimateJob',
      scope: 'jobs',
      summary: "Estimate a job's start without submitting it",
      description: 'Fails if this grid would refuse the job, or lacks its nodes, volumes or dependencies.',
      body: schemas.submitSchema,
      textPaths: SUBMISSION_TEXT_PATHS,
      reply: prospectSchema,
    },
    async ({ client, scopes, body }) => estimateLinked(client, fieldsOf(await prepareRequest(client, body, scopes))),
  )
  router.add(
    'GET /jobs',
    {
      operationId: 'listJobs',
      scope: 'read',
      summary: 'List jobs, newest first',
      description: 'Without `limit` and `user`, your own jobs are listed beyond the default limit.',
      query: jobListQuerySchema.extend({
        runs: z
          .stringbool()
          .optional()
          .openapi({ description: 'Add `run` to your own jobs. It needs the scope `jobs`.' }),
        unfetched: z.stringbool().optional().openapi({
          description: 'List only your ended jobs whose files have not been fetched, without the children of jobs.',
        }),
      }),
      reply: jobListSchema,
    },
    async ({ client, scopes, request, query }) => {
      if (query.runs && scopes) requireScope(scopes, 'jobs', "reading jobs' commands")
      const list = await (query.unfetched ? listUnfetched : listJobs)(client, new URL(request.url).searchParams)
      return query.runs ? withRuns(client, list) : list
    },
  )
  router.add(
    'GET /jobs/{id}',
    { operationId: 'getJob', scope: 'jobs', summary: 'Get a job', reply: jobSchema },
    ({ client, id }) => showJob(client, id),
  )
  router.add(
    'GET /jobs/{id}/wait',
    {
      operationId: 'waitForJob',
      scope: 'jobs',
      summary: 'Wait until a job has started or ended',
      description:
        'At the timeout, the reply is the job as it is, so check its `state`. Fails with `CONFLICT` if an array has run over items that its dependencies had changed.',
      query: schemas.waitQuerySchema,
      reply: jobSchema,
    },
    async ({ client, id, query }) => {
      const job = await waitFor(client, id, query)
      const stale = job.state === 'done' && job.description?.each && (await staleItemsOf(client, job.id))
      if (stale) throw stale
      return job
    },
  )
  router.add(
    'GET /jobs/{id}/why',
    { operationId: 'explainJob', scope: 'jobs', summary: 'Explain why a job is not running', reply: whySchema },
    async ({ client, id: name }) => {
      const { id } = await findJob(client, name)
      return requestJson(client, `/jobs/${id}/why`, { headers: await readingHeaders(client, id) })
    },
  )
  router.add(
    'POST /jobs/{id}/tunnel',
    {
      operationId: 'openJobTunnel',
      scope: 'jobs',
      summary: 'Forward a local port to a port of a job',
      description:
        'Waits for the job to start. The first line has the local port, which closes when the job ends or you disconnect.',
      body: schemas.tunnelSchema,
      type: 'application/x-ndjson',
      reply: schemas.tunnelLineSchema,
    },
    ({ client, id, body }) => openTunnel(client, id, body),
  )
}

function addOutputRoutes(router: PlainRouter): void {
  router.add(
    'GET /jobs/{id}/logs',
    {
      operationId: 'getJobLogs',
      scope: 'jobs',
      summary: "Read or follow a job's output",
      description: 'If some output cannot be read, the connection breaks after the rest.',
      query: schemas.logsQuerySchema,
      ...BYTES,
    },
    ({ client, id, query }) => streamLogs(client, id, query),
  )
  router.add(
    'GET /jobs/{id}/files',
    {
      operationId: 'listJobFiles',
      scope: 'jobs',
      summary: 'List the files that a job wrote',
      reply: schemas.filesSchema,
    },
    ({ client, id }) => listFiles(client, id),
  )
  router.add(
    'GET /jobs/{id}/files/{path}',
    {
      operationId: 'readJobFile',
      scope: 'jobs',
      summary: 'Read a file that a job wrote',
      query: schemas.fileQuerySchema,
      ...BYTES,
    },
    ({ client, id, path, query }) => readFile(client, id, path, query.unit),
  )
  router.add(
    'POST /jobs/{id}/download',
    {
      operationId: 'downloadJobFiles',
      scope: 'admin',
      summary: "Save a job's files in a local directory, like `roost get`",
      query: schemas.downloadQuerySchema,
      body: schemas.downloadSchema,
      reply: schemas.downloadReplySchema,
    },
    ({ client, offload, id, query, body }) => offload?.(body) ?? download(client, id, body, query.umask),
  )
}

/** Applies a job action. The controller validates its parameters, which are the request's body. */
async function act(
  client: CommandContext,
  action: JobAction,
  name: string,
  body: { readonly signal?: unknown },
): Promise<Job> {
  const { signal, ...others } = body
  const parameters = { ...others, ...(typeof signal === 'string' && { signal: signalNamed(signal) }) }
  const { id } = await findJob(client, name)
  return sendJobAction(client, action, { ...parameters, id }).catch((cause: unknown) => {
    const { code, message, data } = asRoostError(cause)
    // Controllers call an action's parameters `wish`.
    const [root] = String(data?.['path']).split('.')
    if (code !== 'MESSAGE_MALFORMED' || root !== 'wish') throw cause
    throw new RoostError('USAGE', message.replace('wish', 'body'), { cause, hint: 'correct it and try again' })
  })
}

/** Responds with the output of all of a job's units. Warnings about missing output count as stderr, as in the CLI. */
async function streamLogs(client: CommandContext, name: string, query: LogsQuery): Promise<Response> {
  const { follow, label = false, stream: wanted = 'both' } = query
  const unit = query.unit === undefined ? {} : { unit: query.unit }
  const reply = new ReplyStream(client.signal)
  const write: Output['write'] = (stream, bytes) => {
    if (wanted === 'both' || wanted === stream) reply.write(bytes)
  }
  const progress: Output['progress'] = (text, level) => {
    if (level === 'warning') write('stderr', Buffer.from(`roost: ${text}\n`))
  }
  // Without stdout, there is nothing that a restart could repeat.
  const isDisplay = wanted === 'stderr'
  const context = {
    ...client,
    output: { ...client.output, json: false, isDisplay, write, progress, drained: () => reply.drained() },
  }
  if (follow) {
    const job = await ownJob(client, name, query.unit)
    const isShared = sharesOutput(job, query.unit)
    const { lastNumber } = job
    const watching = watchJob(context, job.id, { ...unit, label, isShared, lastNumber, signal: client.signal })
    reply.endWith(
      watching.then(({ readError }) => {
        if (readError?.code === 'OUTPUT_MIXED') progress(readError.message, 'warning')
        return readError && Promise.reject(readError)
      }),
    )
  } else {
    const { logs } = await loadLogs()
    reply.endWith(logs(context, name, { ...unit, ...(label && { label }), isForProgram: true }))
    await reply.hasMore()
  }
  return reply.response('application/octet-stream')
}
