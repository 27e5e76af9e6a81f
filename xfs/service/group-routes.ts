import { createRoute, OpenAPIHono, z } from '@hono/zod-openapi'
import type { Host, RouteBindings } from '../../overlay/contract/index.ts'
import { GROUP_MEMBERS_COUNT_MAX, VolumeSession, type Volumes } from '../protocol/index.ts'
import { json, refuseInvalid, SIGNED, jsonBody } from './openapi.ts'
import type { Members } from './members.ts'
import { volumeParamsSchema } from './schemas.ts'

const params = volumeParamsSchema.extend({ name: z.string().max(32) })
const ids = z.array(z.string().max(64)).max(GROUP_MEMBERS_COUNT_MAX)

const routes = {
  list: createRoute({
    method: 'get',
    path: '/volumes/{volume}/groups',
    summary: 'List the groups of a volume',
    request: { params: volumeParamsSchema },
    responses: json(z.object({ groups: z.array(z.string()) }), 'The group names'),
  }),
  show: createRoute({
    method: 'get',
    path: '/volumes/{volume}/groups/{name}',
    summary: 'List the members of a group',
    request: { params },
    responses: json(z.object({ members: ids }), 'The member ids'),
  }),
  change: createRoute({
    method: 'patch',
    path: '/volumes/{volume}/groups/{name}',
    summary: 'Add (`given`) and remove (`gone`) group members; a group exists while it has members',
    description: SIGNED,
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
  return new OpenAPIHono<RouteBindings>({ defaultHook: refuseInvalid })
    .openapi(routes.list, async (context) => {
      const { names } = await volumes.of(context.req.valid('param').volume).query('groups', { type: 'groups' })
      return context.json({ groups: [...names] }, 200)
    })
    .openapi(routes.show, async (context) => {
      const { volume, name } = context.req.valid('param')
      const group = await volumes.of(volume).query('group', { type: 'group', name })
      return context.json({ members: [...group.members] }, 200)
    })
    .openapi(routes.change, async (context) => {
      const { volume, name } = context.req.valid('param')
      const used = new VolumeSession(volumes.of(volume), members.memberOf(volume, context), host)
      await used.execute('done', { type: 'set-group', name, ...context.req.valid('json') })
      return context.json({}, 200)
    })
}
