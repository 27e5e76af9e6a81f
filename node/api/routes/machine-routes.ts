import { type OpenAPIHono, z } from '@hono/zod-openapi'
import { createRouter, json, route } from '../../../lib/http/routes/index.ts'
import type { Caller, RouteBindings, RouteSigning } from '../../../overlay/contract/index.ts'
import { LOCAL, LOCAL_OR_PEER } from '../../../overlay/index.ts'
import {
  machineChangeSchema,
  machineDetailSchema,
  machineListSchema,
  machineSettingsSchema,
  vocabularySchema,
} from './machine-schemas.ts'
import type { MachineDetail, MachineListing, MachineSettings, QueryVocabulary } from './machine-schemas.ts'
import { searchRoutes, type SearchSurface } from './search-routes.ts'
import type { HealthSurface } from './health-routes.ts'

export interface MachineSurface {
  readonly health: HealthSurface
  readonly search: SearchSurface
  readonly list: {
    search(text: string): Promise<MachineListing>
    get(nameOrId: string, caller: Caller): Promise<MachineDetail>
    vocabulary(): Promise<QueryVocabulary>
  }
  readonly control: {
    settings(): MachineSettings
    handle(verb: 'inspect' | 'control', node: string, signed: Uint8Array, caller: Caller): Promise<MachineSettings>
  }
}

const request = { params: z.object({ id: z.string().min(1).max(256) }) }
const settings = json(machineSettingsSchema, "The machine's settings")
const signing: RouteSigning = { in: 'body', console: true, body: (sent) => ({ ...sent.json, node: sent.params.id }) }

export const routes = {
  list: route('GET /machines', {
    summary: "List the grid's machines, including those that are down",
    access: { callers: LOCAL, scope: 'read' },
    request: {
      query: z.object({ q: z.string().max(4_096).default('').openapi({ description: 'Names, or a ClassAd query.' }) }),
    },
    responses: json(machineListSchema, 'The matching machines'),
  }),
  vocabulary: route('GET /machine-attributes', {
    summary: 'List the attributes, common values and functions that a query can use',
    access: { callers: LOCAL, scope: 'read' },
    responses: json(vocabularySchema, 'The words for completion'),
  }),
  get: route('GET /machines/{id}', {
    summary: 'Get a machine by name or id',
    access: { callers: LOCAL, scope: 'read' },
    request,
    responses: json(machineDetailSchema, 'The machine'),
  }),
  settings: route('GET /node/settings', {
    summary: "Get this machine's labels, maintenance windows and offer",
    access: { callers: ['owner'] },
    responses: settings,
  }),
  inspect: route('POST /machines/{id}/inspect', {
    summary: 'Get the settings of a machine that you own',
    access: { callers: LOCAL_OR_PEER, signed: 'node.inspect' },
    audit: { when: 'refused' },
    signing: { ...signing, schema: () => z.object({}) },
    description: 'The body is a SignedStatement with the action `node.inspect` and the body `{ node }`, as CBOR.',
    request,
    responses: settings,
  }),
  control: route('POST /machines/{id}/control', {
    summary: 'Change a machine that you own',
    access: { callers: LOCAL_OR_PEER, signed: 'node.control' },
    signing: {
      ...signing,
      schema: () =>
        z.union(machineChangeSchema.options.map(({ shape }) => z.object({ ...shape, incarnation: z.string() }))),
    },
    description:
      "The body is a SignedStatement with the action `node.control` and the body `{ node, incarnation, operation, request }`, as CBOR. Take `incarnation` from the machine's settings. `operation` is `label`, `availability`, `drain`, `undrain`, `offer`, `pause`, `resume` or `evict`, and `request` is the body of the corresponding local route.",
    request,
    responses: settings,
  }),
}

/** Creates the routes that list machines and let their owners change them. `load` is called for each request. */
export function machineRoutes(load: () => Promise<MachineSurface>): OpenAPIHono<RouteBindings> {
  const app = createRouter()
  app.openapi(routes.list, async (context) =>
    context.json(await (await load()).list.search(context.req.valid('query').q), 200),
  )
  app.openapi(routes.vocabulary, async (context) => context.json(await (await load()).list.vocabulary(), 200))
  app.openapi(routes.get, async (context) =>
    context.json(await (await load()).list.get(context.req.valid('param').id, context.env.caller), 200),
  )
  app.openapi(routes.settings, async (context) => context.json((await load()).control.settings(), 200))
  for (const verb of ['inspect', 'control'] as const)
    app.openapi(routes[verb], async (context) => {
      const { control } = await load()
      const signed = new Uint8Array(await context.req.arrayBuffer())
      return context.json(await control.handle(verb, context.req.valid('param').id, signed, context.env.caller), 200)
    })
  app.route('/', searchRoutes(load))
  return app
}
