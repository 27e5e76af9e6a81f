import { createRoute, OpenAPIHono, z } from '@hono/zod-openapi'
import type { Context } from 'hono'
import type { Host, RouteBindings } from '../../overlay/contract/index.ts'
import { UsedVolume, type ReplyOf, type Volumes } from '../protocol/index.ts'
import { json, refuseInvalid, SIGNED, taken } from './describing.ts'
import type { Members } from './members.ts'
import { volumeParamsSchema } from './schemas.ts'

const name = z.string().min(1).max(255)
const snapshotsSchema = z.object({
  snapshots: z.array(
    z.object({
      name,
      atMs: z.int().openapi({ description: 'When it was made.' }),
      usedBytes: z.int().openapi({ description: 'What all files had together then.' }),
      inodesCount: z.int(),
    }),
  ),
})
export type SnapshotList = z.infer<typeof snapshotsSchema>

const routes = {
  list: createRoute({
    method: 'get',
    path: '/volumes/{volume}/snapshots',
    summary: 'The snapshots of a volume, the newest first',
    request: { params: volumeParamsSchema },
    responses: json(snapshotsSchema, 'What is in each is below `/.snap/NAME`'),
  }),
  make: createRoute({
    method: 'post',
    path: '/volumes/{volume}/snapshots',
    summary: 'Keeps all that is in a volume as it is now, to be read under a name',
    description: SIGNED,
    request: { params: volumeParamsSchema, body: taken(z.object({ name })) },
    responses: json(z.object({}), 'It is there'),
  }),
  remove: createRoute({
    method: 'delete',
    path: '/volumes/{volume}/snapshots/{name}',
    summary: 'Removes a snapshot, and what only it has',
    description: SIGNED,
    request: { params: volumeParamsSchema.extend({ name }) },
    responses: json(z.object({}), 'It is gone; what only it had goes within some hours'),
  }),
}

export interface SnapshotAnswering {
  readonly host: Pick<Host, 'runtime'>
  readonly volumes: Volumes
  readonly members: Members
}

/** The routes of snapshots, relative to `/xfs`. */
export function snapshotRoutes({ host, volumes, members }: SnapshotAnswering) {
  const used = (volume: string, context: Context<RouteBindings>): UsedVolume =>
    new UsedVolume(volumes.of(volume), members.memberOf(volume, context), host)
  return new OpenAPIHono<RouteBindings>({ defaultHook: refuseInvalid })
    .openapi(routes.list, async (context) => {
      const volume = volumes.of(context.req.valid('param').volume)
      const snapshots: SnapshotList['snapshots'] = []
      for (let from: string | undefined = ''; from !== undefined;) {
        const page: ReplyOf<'snapshots'> = await volume.ask('snapshots', { type: 'snapshots', from })
        snapshots.push(...page.snapshots)
        from = page.next
      }
      return context.json({ snapshots }, 200)
    })
    .openapi(routes.make, async (context) => {
      const volume = used(context.req.valid('param').volume, context)
      await volume.tell('done', { type: 'make-snapshot', name: context.req.valid('json').name })
      return context.json({}, 200)
    })
    .openapi(routes.remove, async (context) => {
      const { volume, name: removed } = context.req.valid('param')
      await used(volume, context).tell('done', { type: 'remove-snapshot', name: removed })
      return context.json({}, 200)
    })
}
