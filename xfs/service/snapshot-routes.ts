import { z } from '@hono/zod-openapi'
import type { Context } from 'hono'
import { createRouter, jsonBody, route } from '../../lib/http/routes/index.ts'
import type { Host, RouteBindings } from '../../overlay/contract/index.ts'
import { LOCAL_OR_PEER } from '../../overlay/index.ts'
import { VolumeSession, type ReplyOf, type Volumes } from '../protocol/index.ts'
import { AS_MEMBER, asMember, json } from './openapi.ts'
import type { Members } from './members.ts'
import { volumeParamsSchema } from './schemas.ts'

const name = z.string().min(1).max(255)
const snapshotsSchema = z.object({
  snapshots: z.array(
    z.object({
      name,
      atMs: z.int().openapi({ description: 'The creation time.' }),
      usedBytes: z.int().openapi({ description: 'The total size of the files in the snapshot.' }),
      inodesCount: z.int(),
      isAutomatic: z.boolean().optional().openapi({ description: "Whether the volume's schedule made it." }),
    }),
  ),
})
export type SnapshotList = z.infer<typeof snapshotsSchema>

export const routes = {
  list: route('GET /volumes/{volume}/snapshots', {
    summary: 'List the snapshots of a volume, newest first',
    ...asMember({ callers: LOCAL_OR_PEER, scope: 'read' }),
    request: { params: volumeParamsSchema },
    responses: json(snapshotsSchema, 'The snapshots; each is readable at `/.snap/NAME`'),
  }),
  make: route('POST /volumes/{volume}/snapshots', {
    summary: 'Create a snapshot of a volume',
    ...AS_MEMBER,
    request: { params: volumeParamsSchema, body: jsonBody(z.object({ name })) },
    responses: json(z.object({}), 'The snapshot was created'),
  }),
  remove: route('DELETE /volumes/{volume}/snapshots/{name}', {
    summary: 'Delete a snapshot and any data that only it refers to',
    ...asMember({ callers: LOCAL_OR_PEER }),
    request: { params: volumeParamsSchema.extend({ name }) },
    responses: json(z.object({}), 'The snapshot was deleted; its space is freed within a few hours'),
  }),
}

export interface SnapshotRouteDependencies {
  readonly host: Pick<Host, 'runtime'>
  readonly volumes: Volumes
  readonly members: Members
}

/** Creates the snapshot routes, relative to `/xfs`. */
export function snapshotRoutes({ host, volumes, members }: SnapshotRouteDependencies) {
  const used = (volume: string, context: Context<RouteBindings>): VolumeSession =>
    new VolumeSession(volumes.of(volume), members.memberOf(volume, context), host)
  return createRouter()
    .openapi(routes.list, async (context) => {
      const volume = used(context.req.valid('param').volume, context)
      // The list has no permissions of its own. It is for the members who may enter the root.
      await volume.query('entry', { type: 'look', place: { path: '/' }, isLink: false })
      const snapshots: SnapshotList['snapshots'] = []
      for (let from: string | undefined = ''; from !== undefined;) {
        const page: ReplyOf<'snapshots'> = await volume.query('snapshots', { type: 'snapshots', from })
        snapshots.push(...page.snapshots)
        from = page.next
      }
      return context.json({ snapshots }, 200)
    })
    .openapi(routes.make, async (context) => {
      const volume = used(context.req.valid('param').volume, context)
      await volume.execute('done', { type: 'make-snapshot', name: context.req.valid('json').name })
      return context.json({}, 200)
    })
    .openapi(routes.remove, async (context) => {
      const { volume, name: removed } = context.req.valid('param')
      await used(volume, context).execute('done', { type: 'remove-snapshot', name: removed })
      return context.json({}, 200)
    })
}
