import { createRouter, json, jsonBody, route } from '../../../lib/http/routes/index.ts'
import {
  listenersSchema,
  listenRequestSchema,
  portReplySchema,
  portRequestSchema,
  surveyReplySchema,
  surveyRequestSchema,
} from '../reach/index.ts'
import type { RouteHandlers } from './handlers.ts'

const access = { callers: ['peer'], client: false } as const

export const routes = {
  listen: route('POST /reach/listeners', {
    summary:
      'Listen for a few seconds on a free port, so that a node can test whether its units could connect to this one',
    access,
    audit: { when: 'refused' },
    request: { body: jsonBody(listenRequestSchema) },
    responses: json(listenersSchema, 'Where the secret is sent to any connection'),
  }),
  survey: route('POST /reach/survey', {
    summary: "Test where a member's units on this node could connect to other nodes",
    access,
    audit: { when: 'refused' },
    request: { body: jsonBody(surveyRequestSchema) },
    responses: json(surveyReplySchema, 'The addresses that answered, for each node that could be tested'),
  }),
  ports: route('POST /reach/ports', {
    summary: "Check whether a member's units, or the workflow engines that submit them, listen on a port",
    access,
    audit: { when: 'refused' },
    request: { body: jsonBody(portRequestSchema) },
    responses: json(portReplySchema, "Whether the member's units on other nodes may connect to it"),
  }),
}

/** Returns the routes with which nodes find out whether their units can connect to each other. */
export function reachRoutes({ reach, launcher }: RouteHandlers) {
  return createRouter()
    .openapi(routes.listen, async (context) => context.json(await reach.listen(context.req.valid('json').secret), 200))
    .openapi(routes.survey, async (context) => {
      const { nodes, member } = context.req.valid('json')
      return context.json(await reach.survey(nodes, member), 200)
    })
    .openapi(routes.ports, async (context) => {
      const { member, port } = context.req.valid('json')
      return context.json({ isOwned: await reach.isMembersPort(member, port, launcher) }, 200)
    })
}
