import { z } from '@hono/zod-openapi'
import type { Context } from 'hono'
import { createRouter, jsonBody, route } from '../../lib/http/routes/index.ts'
import type { Host, RouteBindings } from '../../overlay/contract/index.ts'
import { LOCAL_OR_PEER } from '../../overlay/index.ts'
import { GROUP_MEMBERS_COUNT_MAX, VolumeSession, type CatalogClient, type Volumes } from '../protocol/index.ts'
import { asMember, json } from './openapi.ts'
import { acceptsStale, type Members } from './members.ts'
import { volumeParamsSchema } from './schemas.ts'

const params = volumeParamsSchema.extend({ name: z.string().max(32) })
const ids = z.array(z.string().max(64)).max(GROUP_MEMBERS_COUNT_MAX)

export const routes = {
  list: route('GET /volumes/{volume}/groups', {
    summary: 'List the groups of a volume',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    request: { params: volumeParamsSchema },
    responses: json(z.object({ groups: z.array(z.string()) }), 'The group names'),
  }),
  show: route('GET /volumes/{volume}/groups/{name}', {
    summary: 'List the members of a group',
    access: { callers: LOCAL_OR_PEER, scope: 'read' },
    request: { params },
    responses: json(z.object({ members: ids }), 'The member ids'),
  }),
  change: route('PATCH /volumes/{volume}/groups/{name}', {
    summary: 'Add (`given`) and remove (`gone`) group members; a group exists while it has members',
    ...asMember({ callers: LOCAL_OR_PEER }),
    request: { params, body: jsonBody(z.object({ given: ids.default([]), gone: ids.default([]) })) },
    responses: json(z.object({}), 'The change is in effect'),
  }),
}

export interface GroupRouteDependencies {
  readonly host: Pick<Host, 'runtime'>
  readonly volumes: Volumes
  readonly members: Members
}

/** Creates the group routes, relative to `/xfs`. */
export function groupRoutes({ host, volumes, members }: GroupRouteDependencies) {
  const catalogOf = (name: string, context: Context<RouteBindings>): CatalogClient =>
    acceptsStale(context) ? volumes.of(name).stale : volumes.of(name).catalogFor({ id: host.runtime.self })
  return createRouter()
    .openapi(routes.list, async (context) => {
      const { names } = await catalogOf(context.req.valid('param').volume, context).query('groups', { type: 'groups' })
      return context.json({ groups: [...names] }, 200)
    })
    .openapi(routes.show, async (context) => {
      const { volume, name } = context.req.valid('param')
      const group = await catalogOf(volume, context).query('group', { type: 'group', name })
      return context.json({ members: [...group.members] }, 200)
    })
    .openapi(routes.change, async (context) => {
      const { volume, name } = context.req.valid('param')
      const used = new VolumeSession(volumes.of(volume), members.memberOf(volume, context), host)
      await used.execute('done', { type: 'set-group', name, ...context.req.valid('json') })
      return context.json({}, 200)
    })
}
