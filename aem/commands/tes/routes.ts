import { hash, timingSafeEqual } from 'node:crypto'
import { pathToFileURL } from 'node:url'
import { Hono, type HonoRequest } from 'hono'
import { z } from 'zod'
import { boundedText } from '../../../lib/http/index.ts'
import { asRoostError, EXIT, RoostError } from '../../../overlay/index.ts'
import type { LocalFiles } from './local-files.ts'
import { BACKEND_PARAMETERS, invalidTask, STATES, viewOf } from './task.ts'
import type { TaskStore } from './task-store.ts'
import type { Tasks } from './tasks.ts'

const TASK_BYTES_MAX = 4 * 1024 ** 2
const PAGE_SIZE_DEFAULT = 256
/** A page ends early once its tasks reach this size. */
const PAGE_CHARS_MAX = 16 * 1024 ** 2
const FILTER_TAGS_MAX = 64

const STATUSES: Readonly<Record<string | number, number>> = {
  MESSAGE_TOO_LARGE: 413,
  BUSY: 429,
  LOGIN_REQUIRED: 401,
  [EXIT.usage]: 400,
  [EXIT.denied]: 403,
  [EXIT.notFound]: 404,
}

const querySchema = z.object({
  view: z.enum(['MINIMAL', 'BASIC', 'FULL']).default('MINIMAL'),
  name_prefix: z.string().default(''),
  state: z.enum(STATES).optional(),
  page_size: z.coerce.number().int().min(0).max(2_047).default(0),
  page_token: z.coerce.number('expected the next_page_token of a page').int().min(1).default(Number.MAX_SAFE_INTEGER),
})

/** The fields of the daemon's status that describe the service. */
export interface GridIdentity {
  readonly version: string
  readonly grid: { readonly name: string; readonly fingerprint: string }
}

interface Dependencies {
  readonly tasks: Tasks
  readonly store: TaskStore
  readonly files: LocalFiles
  readonly token: string
  readonly url: string
  readonly identity: GridIdentity
}

/** Creates the TES routes. They are also served under `/v1`, as before TES 1.0. */
export function tesRoutes({ tasks, store, files, token, url, identity: { grid, version } }: Dependencies): Hono {
  const [name, description] = ['roost', `Runs tasks on the grid ${grid.name}`]
  const storage = files.roots.map((root) => pathToFileURL(root).href)
  const api = new Hono()
    .get('/service-info', (context) =>
      context.json({
        id: `roost.${grid.fingerprint.slice(0, 16)}`,
        name,
        description,
        type: { group: 'org.ga4gh', artifact: 'tes', version: '1.1.0' },
        organization: { name: grid.name, url },
        version,
        storage,
        tesResources_backend_parameters: BACKEND_PARAMETERS,
      }),
    )
    // Clients of TES 0.4 ask here, and reject any other field.
    .get('/tasks/service-info', (context) => context.json({ name, doc: description, storage }))
    .get('/tasks', (context) => context.json(listTasks(store, context.req)))
    .post('/tasks', async (context) => context.json({ id: tasks.create(await readBody(context.req)) }))
    .get('/tasks/:id', (context) => {
      const [{ view }, record] = [queryOf(context.req), store.get(context.req.param('id'))]
      return context.json(view === 'MINIMAL' ? { id: record.id, state: record.state } : viewOf(record, view))
    })
    .post('/tasks/:call', async (context) => {
      const [id = '', verb] = context.req.param('call').split(':')
      if (verb !== 'cancel') return context.notFound()
      await tasks.cancel(id)
      return context.json({})
    })
  return new Hono({ strict: false })
    .use(({ req }, next) => {
      requireToken(req.header('authorization') ?? '', token)
      return next()
    })
    .route('/ga4gh/tes/v1', api)
    .route('/v1', api)
    .notFound(({ req }) =>
      failure(
        new RoostError('ROUTE_NOT_FOUND', `no route ${req.method} ${req.path}`, { hint: 'try /ga4gh/tes/v1/tasks' }),
      ),
    )
    .onError(failure)
}

function listTasks(store: TaskStore, req: HonoRequest): object {
  const { view, name_prefix: namePrefix, state, page_size: size, page_token: before } = queryOf(req)
  const [keys = [], values = []] = [req.queries('tag_key'), req.queries('tag_value')]
  if (values.length > keys.length || keys.length > FILTER_TAGS_MAX)
    throw invalidTask('tag_key', `expected one for each tag_value, and at most ${FILTER_TAGS_MAX}`)
  const tags = keys.map((key, at) => [key, values[at] ?? ''] as const)
  const count = size || PAGE_SIZE_DEFAULT
  const tasks: object[] = []
  let chars = 0
  for (const { number, ...minimal } of store.list({ namePrefix, state, tags, before }, count + 1)) {
    if (tasks.length === count || chars > PAGE_CHARS_MAX) return { tasks, next_page_token: String(number + 1) }
    const task = view === 'MINIMAL' ? minimal : viewOf(store.get(minimal.id), view)
    chars += JSON.stringify(task).length
    tasks.push(task)
  }
  return { tasks }
}

function queryOf(req: HonoRequest): z.infer<typeof querySchema> {
  const given = Object.entries(req.query()).filter(([, value]) => value !== '')
  const { data, error } = querySchema.safeParse(Object.fromEntries(given))
  if (!data) throw invalidTask(String(error.issues[0]?.path[0]), error.issues[0]?.message ?? 'not valid')
  return data
}

function readBody(req: HonoRequest): Promise<string> {
  return boundedText(new Response(req.raw.body), TASK_BYTES_MAX).catch((cause: unknown) => {
    if (asRoostError(cause).code !== 'MESSAGE_TOO_LARGE') throw cause
    throw new RoostError('MESSAGE_TOO_LARGE', `the task exceeds ${TASK_BYTES_MAX} bytes`, {
      hint: 'pass large inputs by `url`',
    })
  })
}

/** Accepts the token as a bearer token, or as the password of any user. */
function requireToken(authorization: string, token: string): void {
  const [, scheme = '', value = ''] = /^(bearer|basic) +(.+)$/i.exec(authorization) ?? []
  const given =
    scheme.toLowerCase() === 'basic'
      ? Buffer.from(value, 'base64')
          .toString()
          .replace(/^[^:]*:/, '')
      : value
  if (!timingSafeEqual(hash('sha256', given, 'buffer'), hash('sha256', token, 'buffer')))
    throw new RoostError('LOGIN_REQUIRED', 'the token is missing or wrong', {
      hint: '`roost serve tes` names its file; send it as a bearer token or a password',
    })
}

function failure(thrown: unknown): Response {
  const { code, message, hint, exitCode } = asRoostError(thrown)
  const status = STATUSES[code] ?? STATUSES[exitCode] ?? 500
  // A Basic challenge would make browsers store the token and send it with any site's requests.
  return Response.json(
    { code, message, hint },
    { status, headers: status === 401 ? { 'www-authenticate': 'Bearer' } : {} },
  )
}
