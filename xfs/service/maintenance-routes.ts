import { z } from '@hono/zod-openapi'
import { createRouter, jsonBody, route } from '../../lib/http/routes/index.ts'
import { LOCAL_OR_PEER } from '../../overlay/index.ts'
import type { Disks } from '../store/index.ts'
import { describeDisks } from './disks.ts'
import { asMember, json } from './openapi.ts'
import type { Members } from './members.ts'
import { volumeParamsSchema, volumeSchema } from './schemas.ts'
import type { Scrubbing } from './scrubbing.ts'
import type { VolumeMaintenance } from './maintenance.ts'
import {
  disksSchema,
  policySchema,
  replicaResultSchema,
  replicaSchema,
  scrubbedSchema,
  scrubQuerySchema,
  repairStartedSchema,
} from './maintenance-schemas.ts'

export const routes = {
  policy: route('PATCH /volumes/{volume}', {
    summary: "Change a volume's policy; copies are adjusted in the background",
    ...asMember({ callers: LOCAL_OR_PEER }),
    request: { params: volumeParamsSchema, body: jsonBody(policySchema) },
    responses: json(volumeSchema, 'The updated volume'),
  }),
  tend: route('POST /volumes/{volume}/tend', {
    summary: 'Start a repair round now: count copies and create missing ones',
    access: { callers: LOCAL_OR_PEER },
    request: { params: volumeParamsSchema },
    responses: json(repairStartedSchema, 'The round has been scheduled'),
  }),
  rebalance: route('POST /volumes/{volume}/rebalance', {
    summary: "Redistribute a volume's copies across the current nodes",
    ...asMember({ callers: LOCAL_OR_PEER }),
    request: { params: volumeParamsSchema },
    responses: json(repairStartedSchema, 'Rebalancing has been scheduled'),
  }),
  revoke: route('POST /volumes/{volume}/revocations', {
    summary: "Revoke a volume's capabilities; members who still have access get new ones",
    ...asMember({ callers: LOCAL_OR_PEER }),
    request: { params: volumeParamsSchema },
    responses: json(z.object({}), 'Stores will reject the old capabilities within a minute'),
  }),
  replica: route('POST /volumes/{volume}/replicas', {
    summary: 'Add or remove a copy of a file on a node',
    ...asMember({ callers: LOCAL_OR_PEER }),
    request: { params: volumeParamsSchema, body: jsonBody(replicaSchema) },
    responses: json(replicaResultSchema, 'The number of chunks copied or released'),
  }),
  disks: route('GET /disks', {
    summary: "Check and list the disks of this node's store",
    access: { callers: ['owner'], console: false },
    responses: json(disksSchema, 'The disks'),
  }),
  replaceDisk: route('POST /disks/replacements', {
    summary: 'Give up a missing disk, and use the one that is in its place',
    access: { callers: ['owner'], console: false },
    audit: { action: 'fs.disk.replace' },
    request: { body: jsonBody(z.object({ path: z.string().min(1).max(4_096) })) },
    responses: json(disksSchema, 'The disks'),
  }),
  scrub: route('POST /scrub', {
    summary: "Verify this node's objects of a volume, for a few seconds per request",
    access: { callers: LOCAL_OR_PEER },
    request: { query: scrubQuerySchema },
    responses: json(scrubbedSchema, 'The number of objects checked and damaged'),
  }),
  scrubAt: route('POST /stores/{store}/scrub', {
    summary: "Verify a given node's objects of a volume, for a few seconds per request",
    access: { callers: LOCAL_OR_PEER },
    request: { params: z.object({ store: z.string().max(64) }), query: scrubQuerySchema },
    responses: json(scrubbedSchema, 'The number of objects checked and damaged'),
  }),
}

export interface MaintenanceRouteDependencies {
  readonly maintenance: VolumeMaintenance
  readonly scrubbing: Scrubbing
  readonly disks: Disks
  readonly members: Members
}

/** Creates the volume maintenance routes, relative to `/xfs`. */
export function maintenanceRoutes({ maintenance, scrubbing, disks, members }: MaintenanceRouteDependencies) {
  return createRouter()
    .openapi(routes.policy, async (context) => {
      const { volume } = context.req.valid('param')
      return context.json(
        await maintenance.setPolicy(volume, context.req.valid('json'), members.memberOf(volume, context)),
        200,
      )
    })
    .openapi(routes.tend, async (context) =>
      context.json(await maintenance.requestRepair(context.req.valid('param').volume), 200),
    )
    .openapi(routes.rebalance, async (context) => {
      const { volume } = context.req.valid('param')
      return context.json(await maintenance.rebalance(volume, members.memberOf(volume, context)), 200)
    })
    .openapi(routes.revoke, async (context) => {
      const { volume } = context.req.valid('param')
      await maintenance.revoke(volume, members.memberOf(volume, context))
      return context.json({}, 200)
    })
    .openapi(routes.replica, async (context) => {
      const { volume } = context.req.valid('param')
      return context.json(
        await maintenance.replica(volume, context.req.valid('json'), members.memberOf(volume, context)),
        200,
      )
    })
    .openapi(routes.disks, async (context) => {
      await disks.check()
      return context.json(describeDisks(disks), 200)
    })
    .openapi(routes.replaceDisk, async (context) => {
      await disks.replace(context.req.valid('json').path)
      return context.json(describeDisks(disks), 200)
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
