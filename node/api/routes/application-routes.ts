import { z } from '@hono/zod-openapi'
import { body, createRouter, invalidRequest, json, jsonBody, route } from '../../../lib/http/routes/index.ts'
import type { Application, ApplicationDirectory, Caller, SignedStatement } from '../../../overlay/contract/index.ts'
import {
  ANY_OWNER,
  INSTANCE_DEFAULT,
  LOCAL,
  LOCAL_OR_PEER,
  parseSignedStatement,
  publicationBody,
  PUBLISH_ACTION,
  RoostError,
} from '../../../overlay/index.ts'
import { decode } from '../../codec/index.ts'
import {
  applicationNameSchema,
  applicationSchema,
  ownerSchema,
  findApplicationsReplySchema,
  findApplicationsRequestSchema,
  publishRequestSchema,
  resolveReplySchema,
  tunnelLineSchema,
  tunnelRequestSchema,
  type ApplicationReport,
} from './application-schemas.ts'
import { JSON_LINES } from './find-lines.ts'
import { tunnelLines, type OpenTunnel } from './tunnel-lines.ts'

const STATEMENT_BYTES_MAX = 65_536
const UNPRIVILEGED_PORT_MIN = 1_024

/** The daemon operations behind the application routes. They throw `RoostError`s. */
export interface ApplicationSurface {
  /** Returns the directory with this caller's permissions. */
  directoryFor(caller: Caller): ApplicationDirectory
  removeSigned(signed: SignedStatement, caller: Caller): Promise<void>
  readonly openTunnel: OpenTunnel
}

const nameParameter = z.object({ name: applicationNameSchema })

export const routes = {
  publish: route('POST /applications', {
    summary: 'Publish or replace an application on this node',
    access: { callers: [...LOCAL, 'job'] },
    audit: { action: 'app.publish', object: 'name' },
    signing: {
      in: 'field',
      action: PUBLISH_ACTION,
      body(request) {
        const { data, error } = publishRequestSchema.safeParse(request.json)
        if (error) throw invalidRequest(error, 'json')
        return publicationBody(request.node, { ...data, instance: data.instance ?? INSTANCE_DEFAULT })
      },
    },
    description:
      "Only its owner and those in `allow` can connect. It stays published while this node is alive, until it is removed. A job's publication ends with its unit.",
    request: body(publishRequestSchema),
    responses: json(applicationSchema, 'Published'),
  }),
  resolve: route('GET /applications/{name}', {
    summary: 'List the live publications of a name, in random order',
    access: { callers: [...LOCAL_OR_PEER, 'job'], scope: 'read' },
    description: `Names are not exclusive. \`owner\` selects one owner, and \`${ANY_OWNER}\` selects all. By default, a job sees its own publications and other callers see all.`,
    request: { params: nameParameter, query: z.object({ owner: ownerSchema.optional() }) },
    responses: json(resolveReplySchema, 'One or more publications'),
  }),
  find: route('POST /applications/find', {
    summary: 'Find applications that match an expression',
    access: { callers: [...LOCAL_OR_PEER, 'job'], scope: 'read' },
    audit: { when: 'refused' },
    description: 'The ClassAd expression can use their attributes and `Name`, `Owner`, `Node`, `Job` and `Member`.',
    request: body(findApplicationsRequestSchema),
    responses: json(findApplicationsReplySchema, 'The matches, in random order'),
  }),
  remove: route('DELETE /applications/{name}', {
    summary: "Remove this node's publications of a name",
    access: { callers: [...LOCAL, 'job'] },
    audit: { action: 'app.remove' },
    request: { params: nameParameter, query: z.object({ instance: z.string().min(1).max(64).optional() }) },
    responses: json(z.object({ removed: z.literal(true) }), 'Removed'),
  }),
  removeSigned: route('POST /applications/removals', {
    summary: 'Remove your publications of a name from any node',
    access: { callers: LOCAL_OR_PEER, signed: 'app.remove' },
    signing: { in: 'body', schema: () => z.object({ node: z.string(), name: z.string() }) },
    description: 'The body is a SignedStatement with the action `app.remove` and the body `{ node, name }`, as CBOR.',
    responses: json(z.object({ removed: z.literal(true) }), 'Removed'),
  }),
  tunnel: route('POST /applications/{name}/tunnel', {
    summary: 'Forward a local port to an application',
    access: { callers: LOCAL, scope: 'jobs' },
    audit: { action: 'app.connect' },
    description:
      'Streams JSON lines: the port, then one line per connection. The port closes when the client disconnects.',
    request: {
      params: nameParameter,
      body: jsonBody(tunnelRequestSchema),
    },
    responses: {
      200: {
        description: 'The port, followed by connection events',
        content: { [JSON_LINES]: { schema: tunnelLineSchema } },
      },
    },
  }),
}

/** Creates the routes for publishing, finding and connecting to applications. */
export function applicationRoutes(applications: ApplicationSurface) {
  return createRouter()
    .openapi(routes.publish, async (context) => {
      const { caller } = context.env
      const { statement, instance, allow, ...fields } = context.req.valid('json')
      const published = await applications.directoryFor(caller).publish({
        ...fields,
        ...(allow && { allow }),
        ...(instance !== undefined && { instance }),
        ...(statement !== undefined && { statement: statementOf(Buffer.from(statement, 'base64')) }),
      })
      return context.json(report(published), 200)
    })
    .openapi(routes.find, async (context) => {
      const { where, count, timeoutMs } = context.req.valid('json')
      const { signal } = context.req.raw
      const directory = applications.directoryFor(context.env.caller)
      const found = await directory.find(where, { count, timeoutMs, signal })
      return context.json({ applications: found.applications.map(report), isComplete: found.isComplete }, 200)
    })
    .openapi(routes.resolve, async (context) => {
      const { name } = context.req.valid('param')
      const { caller } = context.env
      const { owner = caller.job?.id ?? ANY_OWNER } = context.req.valid('query')
      const options = { mustAnswer: true, ...(owner !== ANY_OWNER && { owner }) }
      const found = await applications.directoryFor(caller).resolve(name, options)
      if (found.length === 0)
        throw new RoostError('APPLICATION_NOT_FOUND', `no live node publishes ${name}`, {
          ...(owner !== ANY_OWNER && { data: { owner } }),
        })
      return context.json({ applications: found.map(report) }, 200)
    })
    .openapi(routes.remove, async (context) => {
      const { caller } = context.env
      const { instance } = context.req.valid('query')
      const options = instance === undefined ? {} : { instance }
      await applications.directoryFor(caller).remove(context.req.valid('param').name, options)
      return context.json({ removed: true as const }, 200)
    })
    .openapi(routes.removeSigned, async (context) => {
      await applications.removeSigned(statementOf(new Uint8Array(await context.req.arrayBuffer())), context.env.caller)
      return context.json({ removed: true as const }, 200)
    })
    .openapi(routes.tunnel, async (context) => {
      const { name } = context.req.valid('param')
      const { port, owner, ...rest } = context.req.valid('json')
      const { signal } = context.req.raw
      if (context.env.caller.via === 'guest' && port > 0 && port < UNPRIVILEGED_PORT_MIN)
        throw new RoostError('DENIED', `a guest cannot listen on a port below ${UNPRIVILEGED_PORT_MIN}`)
      const ownerFilter = owner === undefined ? {} : { owner }
      const { member, proof } = context.env.caller
      const lines = await tunnelLines(applications.openTunnel, name, {
        port,
        ...rest,
        ...ownerFilter,
        member: member?.id,
        guest: proof,
        signal,
      })
      return context.body(lines, 200, { 'content-type': JSON_LINES }) as never
    })
}

function statementOf(bytes: Uint8Array): SignedStatement {
  return parseSignedStatement(decode(bytes, { bytesMax: STATEMENT_BYTES_MAX }))
}

/** Converts an application to the API schema's type, which has no read-only arrays. */
function report(application: Application): ApplicationReport {
  return {
    ...application,
    endpoints: [...application.endpoints],
    attributes: { ...application.attributes },
  } as ApplicationReport
}
