import { createRoute, OpenAPIHono, z } from '@hono/zod-openapi'
import type { RouteBindings } from '../../overlay/contract/index.ts'
import { json, refuseInvalid, SIGNED, taken } from './describing.ts'
import type { Members } from './members.ts'
import { volumeParamsSchema, volumeSchema } from './schemas.ts'
import type { Scrubbing } from './scrubbing.ts'
import type { Upkeep } from './upkeep.ts'
import {
  policySchema,
  removeVolumeQuerySchema,
  replicaResultSchema,
  replicaSchema,
  scrubbedSchema,
  scrubQuerySchema,
  tendedSchema,
} from './upkeep-schemas.ts'

const routes = {
  policy: createRoute({
    method: 'patch',
    path: '/volumes/{volume}',
    summary: 'Gives a volume another policy: copies are made, or go, after that',
    description: SIGNED,
    request: { params: volumeParamsSchema, body: taken(policySchema) },
    responses: json(volumeSchema, 'As it is now'),
  }),
  remove: createRoute({
    method: 'delete',
    path: '/volumes/{volume}',
    summary: 'Removes a volume with all that is in it',
    description: SIGNED,
    request: { params: volumeParamsSchema, query: removeVolumeQuerySchema },
    responses: json(z.object({}), 'It is gone; stores give up what they have of it within an hour'),
  }),
  tend: createRoute({
    method: 'post',
    path: '/volumes/{volume}/tend',
    summary: 'Has the copies of a volume counted, and missing ones made, at once',
    request: { params: volumeParamsSchema },
    responses: json(tendedSchema, 'It is about to begin'),
  }),
  rebalance: createRoute({
    method: 'post',
    path: '/volumes/{volume}/rebalance',
    summary: 'Has the copies of a volume spread anew over the nodes that there are now',
    description: SIGNED,
    request: { params: volumeParamsSchema },
    responses: json(tendedSchema, 'It is about to begin'),
  }),
  revoke: createRoute({
    method: 'post',
    path: '/volumes/{volume}/revocations',
    summary: 'Revokes the capabilities that were given for a volume: who may still use it gets new ones',
    description: SIGNED,
    request: { params: volumeParamsSchema },
    responses: json(z.object({}), 'Within a minute no store takes them'),
  }),
  replica: createRoute({
    method: 'post',
    path: '/volumes/{volume}/replicas',
    summary: 'Has a node keep a file too, or no longer',
    description: SIGNED,
    request: { params: volumeParamsSchema, body: taken(replicaSchema) },
    responses: json(replicaResultSchema, 'Pieces that were copied, or given up'),
  }),
  scrub: createRoute({
    method: 'post',
    path: '/scrub',
    summary: 'Reads what this node keeps of a volume, for some seconds',
    request: { query: scrubQuerySchema },
    responses: json(scrubbedSchema, 'What was read'),
  }),
  scrubAt: createRoute({
    method: 'post',
    path: '/stores/{store}/scrub',
    summary: 'The same of another node',
    request: { params: z.object({ store: z.string().max(64) }), query: scrubQuerySchema },
    responses: json(scrubbedSchema, 'What was read'),
  }),
}

export interface UpkeepAnswering {
  readonly upkeep: Upkeep
  readonly scrubbing: Scrubbing
  readonly members: Members
}

/** The routes that look after volumes, relative to `/xfs`. */
export function upkeepRoutes({ upkeep, scrubbing, members }: UpkeepAnswering) {
  return new OpenAPIHono<RouteBindings>({ defaultHook: refuseInvalid })
    .openapi(routes.policy, async (context) => {
      const { volume } = context.req.valid('param')
      return context.json(
        await upkeep.setPolicy(volume, context.req.valid('json'), members.memberOf(volume, context)),
        200,
      )
    })
    .openapi(routes.remove, async (context) => {
      const { volume } = context.req.valid('param')
      await upkeep.remove(volume, context.req.valid('query').id, members.memberOf(volume, context))
      return context.json({}, 200)
    })
    .openapi(routes.tend, async (context) => context.json(await upkeep.tend(context.req.valid('param').volume), 200))
    .openapi(routes.rebalance, async (context) => {
      const { volume } = context.req.valid('param')
      return context.json(await upkeep.rebalance(volume, members.memberOf(volume, context)), 200)
    })
    .openapi(routes.revoke, async (context) => {
      const { volume } = context.req.valid('param')
      await upkeep.revoke(volume, members.memberOf(volume, context))
      return context.json({}, 200)
    })
    .openapi(routes.replica, async (context) => {
      const { volume } = context.req.valid('param')
      return context.json(
        await upkeep.replica(volume, context.req.valid('json'), members.memberOf(volume, context)),
        200,
      )
    })
    .openapi(routes.scrub, async (context) => {
      const { id, after } = context.req.valid('query')
      return context.json(await scrubbing.own(id, after), 200)
    })
    .openapi(routes.scrubAt, async (context) => {
      const { id, after } = context.req.valid('query')
      return context.json(await scrubbing.at(context.req.valid('param').store, id, after), 200)
    })
}
