import { OpenAPIHono, z } from '@hono/zod-openapi'
import { describeRoutes } from '../../../lib/http/routes/index.ts'
import type { PlainBindings, PlainRoutes } from '../../../overlay/contract/index.ts'
import { LOCAL, RoostError, type TokenScope } from '../../../overlay/index.ts'
import { jobParamsSchema } from '../../service/http/index.ts'
import { withLastJob } from './last-job.ts'
import { parseSpelledJson } from './spelled-json.ts'

interface Route<Query, Body> {
  readonly operationId: string
  readonly summary: string
  readonly description?: string
  /** The scope that an API token needs. */
  readonly scope: TokenScope
  readonly query?: z.ZodObject & z.ZodType<Query>
  readonly body?: z.ZodType<Body>
  /** The body's fields in which a number keeps its spelling. */
  readonly textPaths?: readonly string[]
  /** The response's schema, and its content type unless that is JSON. */
  readonly reply: z.ZodType
  readonly type?: string
}

interface Call<Query, Body> extends Readonly<PlainBindings['Bindings']> {
  readonly id: string
  readonly path: string
  readonly query: Query
  readonly body: Body
  readonly request: Request
}

/**
 * Declares routes together with their OpenAPI operations. Unlike the daemon's routers, it reads a body as JSON whatever
 * its content type, and an empty body as an empty object, so that a request needs no headers.
 */
export class PlainRouter implements PlainRoutes {
  readonly app = new OpenAPIHono<PlainBindings>()
  readonly scopes: Record<string, TokenScope> = {}

  /** Adds a route. `{id}` in the path is a job, and a final `{path}` may contain slashes. */
  add<Query, Body>(
    key: `${'GET' | 'POST'} /${string}`,
    { scope, query, body, textPaths = [], reply, type = 'application/json', ...about }: Route<Query, Body>,
    handle: (call: Call<Query, Body>) => Promise<object>,
  ): void {
    const [method = '', path = ''] = key.split(' ')
    const params = path.endsWith('{path}') ? jobParamsSchema.extend({ path: z.string() }) : jobParamsSchema
    this.app.openAPIRegistry.registerPath({
      ...about,
      'x-roost-access': { callers: LOCAL, scope },
      method: method === 'GET' ? 'get' : 'post',
      path,
      request: {
        ...(path.includes('{id}') && { params }),
        ...(query && { query }),
        ...(body && {
          body: { required: !body.safeParse({}).success, content: { 'application/json': { schema: body } } },
        }),
      },
      responses: { 200: { description: 'Success', content: { [type]: { schema: reply } } } },
    })
    const pattern = path.replace('{id}', ':id').replace('{path}', ':path{[^]+}')
    this.scopes[`${method} ${pattern}`] = scope
    this.app.on(method, pattern, async ({ env, req }) => {
      // Nothing would read or close the body of a stream.
      if (req.method === 'HEAD' && type !== 'application/json')
        return new Response(null, { status: 405, headers: { allow: 'GET' } })
      const [id, text] = [req.param('id') ?? '', body ? await req.text() : '']
      const namesLast = id.startsWith('@last') || text.includes('"@last')
      const result = await handle({
        ...env,
        client: namesLast ? await withLastJob(env.client) : env.client,
        id,
        path: req.param('path') ?? '',
        query: validated('query', query, req.query()),
        body: validated('body', body, body && parseJson(text, textPaths)),
        request: req.raw,
      })
      return result instanceof Response ? result : Response.json(result)
    })
  }

  describe(): ReturnType<PlainRoutes['describe']> {
    return describeRoutes(this.app)
  }
}

const HINT = 'see GET /v1/openapi.json for the parameters of each route'

function parseJson(text: string, textPaths: readonly string[]): unknown {
  try {
    return parseSpelledJson(text || '{}', textPaths)
  } catch (cause) {
    throw new RoostError('USAGE', `the request body is not JSON: ${(cause as Error).message}`, { cause, hint: HINT })
  }
}

function validated<Value>(target: string, schema: z.ZodType<Value> | undefined, value: unknown): Value {
  const { data, error } = schema?.safeParse(value) ?? {}
  const [issue] = error?.issues ?? []
  if (!issue) return data as Value
  throw new RoostError('USAGE', `${[target, ...issue.path].join('.')}: ${issue.message}`, { hint: HINT })
}
