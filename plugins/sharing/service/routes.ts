import { OpenAPIHono, type RouteConfig, type z } from '@hono/zod-openapi'
import { Hono } from 'hono'
import { describeRoutes } from '../../../lib/http/routes/index.ts'
import type { Caller, RouteAccess, RouteBindings, Routes } from '../../../overlay/contract/index.ts'
import { LOCAL, type AuditTable } from '../../../overlay/index.ts'
import type { SharingApi } from './api.ts'
import { createSchemas, type Json, type Schemas } from './schemas.ts'

/** A validated request. `input` is its body or, for GET and DELETE, its query. */
export interface Call<Input extends keyof Schemas> {
  /** The space in the path or, between daemons, its group. */
  readonly space: string
  /** The key or topic in the path. */
  readonly name: string
  readonly input: Json<Input>
  readonly caller: Caller
  readonly request: Request
}

export interface Operation {
  readonly route: string
  readonly summary: string
  readonly input: keyof Schemas
  readonly reply: keyof Schemas
  /** Default: members and their jobs. */
  readonly access?: RouteAccess
  /** The action in the audit log. Without one, only refusals are recorded. */
  readonly action?: string
}

const USERS: RouteAccess = { callers: [...LOCAL, 'job'], role: 'member', scope: 'jobs' }
const PEOPLE: RouteAccess = { callers: LOCAL, role: 'member' }
const PEERS: RouteAccess = { callers: ['peer'] }

const OPERATIONS = {
  listSpaces: { route: 'GET /spaces', summary: 'List the spaces', input: 'nothing', reply: 'spaces' },
  createSpace: {
    route: 'POST /spaces',
    summary: 'Create a space',
    input: 'newSpace',
    reply: 'space',
    action: 'space.create',
  },
  getSpace: { route: 'GET /spaces/{space}', summary: 'Describe a space', input: 'nothing', reply: 'space' },
  configureSpace: {
    route: 'PATCH /spaces/{space}',
    summary: 'Set who may use a space',
    input: 'settings',
    reply: 'space',
    access: PEOPLE,
    action: 'space.configure',
  },
  removeSpace: {
    route: 'DELETE /spaces/{space}',
    summary: 'Remove a space',
    input: 'removal',
    reply: 'nothing',
    access: PEOPLE,
    action: 'space.remove',
  },
  listObjects: {
    route: 'GET /spaces/{space}/objects',
    summary: 'List shared objects',
    input: 'listing',
    reply: 'objects',
  },
  getObject: {
    route: 'GET /spaces/{space}/objects/{key}',
    summary: 'Read a shared object',
    input: 'nothing',
    reply: 'object',
  },
  putObject: {
    route: 'PUT /spaces/{space}/objects/{key}',
    summary: 'Write a shared object',
    input: 'put',
    reply: 'version',
  },
  deleteObject: {
    route: 'DELETE /spaces/{space}/objects/{key}',
    summary: 'Delete a shared object',
    input: 'deletion',
    reply: 'revision',
  },
  readObjects: {
    route: 'POST /spaces/{space}/reads',
    summary: 'Read shared objects at one revision',
    input: 'keys',
    reply: 'objects',
  },
  transact: {
    route: 'POST /spaces/{space}/transactions',
    summary: 'Change shared objects atomically',
    input: 'transaction',
    reply: 'revision',
  },
  watchObjects: {
    route: 'GET /spaces/{space}/changes',
    summary: 'Watch shared objects',
    input: 'watch',
    reply: 'event',
  },
  publish: {
    route: 'POST /spaces/{space}/topics/{topic}',
    summary: 'Publish messages',
    input: 'messages',
    reply: 'revision',
  },
  subscribe: {
    route: 'GET /spaces/{space}/topics/{topic}',
    summary: 'Subscribe to a topic',
    input: 'subscription',
    reply: 'event',
  },
  register: {
    route: 'POST /registry/{space}',
    summary: 'Agree on the creator of a space',
    input: 'registryRequest',
    reply: 'registration',
    access: PEERS,
  },
  waitForChange: {
    route: 'POST /waits/{space}',
    summary: 'Wait until the local replica passes a revision',
    input: 'wait',
    reply: 'nothing',
    access: PEERS,
  },
} as const satisfies Record<string, Operation>

type Operations = typeof OPERATIONS
export type Handlers = {
  [Name in keyof Operations]: (
    call: Call<Operations[Name]['input']>,
  ) => Promise<Json<Operations[Name]['reply']> | Response>
}

export function sharingRoutes(api: () => Promise<SharingApi>): Routes {
  const app = new Hono<RouteBindings>()
  const access: Record<string, RouteAccess> = {}
  const audit: Record<string, AuditTable[string]> = {}
  for (const [name, operation] of Object.entries<Operation>(OPERATIONS)) {
    const { route, action } = operation
    const [method = '', path = ''] = route.split(' ')
    access[route] = operation.access ?? USERS
    audit[route] = {
      object: path === '/spaces' ? 'name' : 'space',
      ...(action ? { action, fields: 'all' } : { when: 'refused' }),
    }
    app.on(method, path.replaceAll(/\{(\w+)\}/g, ':$1'), async (context) =>
      (await api()).handle(name as keyof Handlers, operation, context),
    )
  }
  return { app, access, audit, describe }
}

export function hasBody({ route }: Operation): boolean {
  return !/^(?:GET|DELETE) /.test(route)
}

function describe(): ReturnType<Routes['describe']> {
  const [router, schemas] = [new OpenAPIHono(), createSchemas()]
  const contentOf = (name: keyof Schemas) => ({
    [name === 'event' ? 'application/x-ndjson' : 'application/json']: { schema: schemas[name] },
  })
  for (const operation of Object.values<Operation>(OPERATIONS)) {
    const { route, summary, input, reply } = operation
    const [method = '', path = ''] = route.split(' ')
    const names: {} = Object.fromEntries(Array.from(path.matchAll(/\{(\w+)\}/g), ([, name]) => [name, true]))
    router.openAPIRegistry.registerPath({
      method: method.toLowerCase() as RouteConfig['method'],
      path,
      summary,
      request: {
        params: schemas.params.required().pick(names),
        ...(hasBody(operation)
          ? { body: { required: true, content: contentOf(input) } }
          : { query: schemas[input] as z.ZodObject }),
      },
      responses: {
        200: { description: reply === 'event' ? 'One event per line' : 'Success', content: contentOf(reply) },
        default: { description: 'Error', content: contentOf('failure') },
      },
    })
  }
  return describeRoutes(router)
}
