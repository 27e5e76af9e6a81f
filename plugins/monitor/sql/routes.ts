import { z } from '@hono/zod-openapi'
import { createRouter, json, jsonBody, route } from '../../../lib/http/routes/index.ts'
import type { Caller } from '../../../overlay/contract/index.ts'
import { asRoostError, LOCAL } from '../../../overlay/index.ts'
import { lineStream, streamed, type MonitorPart } from '../shared/index.ts'
import type { Coordinator } from './coordinator/index.ts'
import type { PublishedTables } from './published/index.ts'
import {
  changeSchema,
  explanationSchema,
  followSchema,
  publicationSchema,
  querySchema,
  resultSchema,
  tableListSchema,
} from './schemas.ts'

const params = z.object({ table: z.string().max(256) })

export const routes = {
  query: route('POST /sql', {
    summary: 'Run a SQL query over the grid',
    access: { callers: LOCAL, scope: 'read' },
    audit: { when: 'refused' },
    request: { body: jsonBody(querySchema) },
    responses: json(resultSchema, 'The result, even if some nodes did not answer'),
  }),
  explain: route('POST /sql/explain', {
    summary: 'Show where the parts of a query would run',
    access: { callers: LOCAL, scope: 'read' },
    audit: { when: 'refused' },
    request: { body: jsonBody(querySchema) },
    responses: json(explanationSchema, 'The plan'),
  }),
  follow: route('POST /sql/follow', {
    summary: 'Stream the new rows of a query',
    access: { callers: LOCAL, scope: 'read' },
    audit: { when: 'refused' },
    request: { body: jsonBody(followSchema) },
    responses: streamed('application/x-ndjson', 'One result per line. A failure ends the stream with `{ error }`.'),
  }),
  tables: route('GET /tables', {
    summary: 'List the tables and their columns',
    access: { callers: LOCAL, scope: 'read' },
    responses: json(tableListSchema, 'The built-in and the published tables'),
  }),
  publish: route('POST /tables/{table}', {
    summary: 'Publish rows at this node',
    access: { callers: [...LOCAL, 'job'], scope: 'jobs' },
    audit: { action: 'table.publish', object: 'table', when: 'refused' },
    request: { params, body: jsonBody(publicationSchema) },
    responses: json(changeSchema, 'The rows are on disk'),
  }),
  unpublish: route('DELETE /tables/{table}', {
    summary: "Remove the caller's rows from this node",
    access: { callers: [...LOCAL, 'job'] },
    audit: { action: 'table.unpublish', object: 'table' },
    request: {
      params,
      query: z.object({
        all: z.enum(['true', 'false']).optional().describe("Removes everyone's rows. For the machine's owner."),
      }),
    },
    responses: json(changeSchema, 'The rows are removed'),
  }),
}

export interface SqlHandlers {
  coordinator(): Promise<Coordinator>
  published(): Promise<PublishedTables>
  /** Aborts when the plugin stops. */
  readonly stopping: AbortSignal
}

export function sqlRoutes({ coordinator, published, stopping }: SqlHandlers): MonitorPart {
  const until = (signal: AbortSignal): AbortSignal => AbortSignal.any([signal, stopping])
  const askedBy = <Query>({ member }: Caller, query: Query): Query & { member: string | undefined } => ({
    ...query,
    member: member?.id,
  })
  // A followed query never finishes, so a shutdown must not wait for it.
  const draining = new AbortController()
  const app = createRouter()
  app.openapi(routes.query, async (context) =>
    context.json(
      await (
        await coordinator()
      ).query(askedBy(context.env.caller, context.req.valid('json')), until(context.req.raw.signal)),
      200,
    ),
  )
  app.openapi(routes.explain, async (context) =>
    context.json(
      await (
        await coordinator()
      ).explain(askedBy(context.env.caller, context.req.valid('json')), until(context.req.raw.signal)),
      200,
    ),
  )
  app.openapi(routes.follow, ({ req, env }) =>
    lineStream(req.raw, async function* (signal) {
      try {
        yield* (await coordinator()).follow(
          askedBy(env.caller, req.valid('json')),
          AbortSignal.any([signal, draining.signal, stopping]),
        )
      } catch (error) {
        if (!draining.signal.aborted && !stopping.aborted) yield { error: asRoostError(error) }
      }
    }),
  )
  app.openapi(routes.tables, async (context) =>
    context.json(await (await coordinator()).tables(context.env.caller.member?.id, until(context.req.raw.signal)), 200),
  )
  app.openapi(routes.publish, async (context) => {
    const { req, env } = context
    return context.json((await published()).publish(req.valid('param').table, req.valid('json'), env.caller), 200)
  })
  app.openapi(routes.unpublish, async (context) => {
    const { req, env } = context
    const isForAll = req.valid('query').all === 'true'
    return context.json((await published()).remove(req.valid('param').table, env.caller, { isForAll }), 200)
  })
  return { app, drain: () => draining.abort() }
}
