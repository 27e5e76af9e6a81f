import { z } from '@hono/zod-openapi'
import { createRouter, jsonBody, route } from '../../lib/http/routes/index.ts'
import type { Host } from '../../overlay/contract/index.ts'
import { LOCAL_OR_PEER, RoostError } from '../../overlay/index.ts'
import { VolumeSession, type Member, type TrashedVolume, type Volumes } from '../protocol/index.ts'
import type { Members } from './members.ts'
import { asMember, json } from './openapi.ts'
import { volumeParamsSchema } from './schemas.ts'

const id = z.string().max(64)
const removedSchema = z.object({
  name: z.string(),
  id,
  removedMs: z.number(),
  keptUntilMs: z.number().openapi({ description: 'The earliest time at which it is purged, unless space runs out.' }),
  usedBytes: z.number(),
  trashBytes: z.number(),
})
const removedListSchema = z.object({
  volumes: z.array(removedSchema),
  unreachable: z.array(z.string()).openapi({ description: 'The names whose catalogs did not answer.' }),
})
export type RemovedVolume = z.infer<typeof removedSchema>
export type RemovedList = z.infer<typeof removedListSchema>

const AS_OWNER = asMember({ callers: LOCAL_OR_PEER })

export const routes = {
  remove: route('DELETE /volumes/{volume}', {
    summary: 'Remove a volume; it can be restored for as long as its trash lasts',
    ...AS_OWNER,
    request: {
      params: volumeParamsSchema,
      query: z.object({
        id: id.openapi({ description: 'The volume id, which protects a newer volume with the same name.' }),
      }),
    },
    responses: json(z.object({ kept: removedSchema.optional() }), 'The volume, unless there was nothing to keep'),
  }),
  list: route('GET /removed-volumes', {
    summary: 'List your removed volumes that can be restored; sign it for the empty volume name',
    ...AS_OWNER,
    responses: json(removedListSchema, 'The volumes, by name and then oldest first'),
  }),
  restore: route('POST /volumes/{volume}/restore', {
    summary: 'Restore a removed volume with its files, trash and snapshots',
    ...AS_OWNER,
    request: {
      params: volumeParamsSchema,
      body: jsonBody(z.object({ id: id.optional().openapi({ description: 'Default: your latest with this name.' }) })),
    },
    responses: json(removedSchema, 'The volume that was restored'),
  }),
  purge: route('DELETE /volumes/{volume}/removed', {
    summary: 'Delete removed volumes for good',
    ...AS_OWNER,
    request: {
      params: volumeParamsSchema,
      query: z.object({ id: id.optional().openapi({ description: 'Default: all of yours with this name.' }) }),
    },
    responses: json(z.object({ volumes: z.array(removedSchema) }), 'Stores free their space within an hour'),
  }),
}

export interface RemovalRouteDependencies {
  readonly host: Pick<Host, 'runtime'>
  readonly volumes: Volumes
  readonly members: Members
}

/** Creates the routes that remove, restore and purge volumes, relative to `/xfs`. */
export function removalRoutes({ host, volumes, members }: RemovalRouteDependencies) {
  const use = (name: string, member: Member): VolumeSession =>
    new VolumeSession(volumes.of(name), { ...member, bypassesBranch: true }, host)
  const choose = async (name: string, member: Member, wanted: string | undefined): Promise<RemovedVolume[]> => {
    const all = await volumes.of(name).listTrashed()
    const chosen = all.filter((one) => (wanted === undefined ? one.owner === member.id : one.id === wanted))
    if (chosen.length > 0) return chosen.map((one) => toRemoved(name, one))
    throw new RoostError('VOLUME_NOT_FOUND', `you have no removed volume ${wanted ?? name}`, {
      hint: 'list those that can be restored with `roost fs restore-volume`',
    })
  }
  return createRouter()
    .openapi(routes.remove, async (context) => {
      const [{ volume }, query] = [context.req.valid('param'), context.req.valid('query')]
      const session = use(volume, members.memberOf(volume, context))
      const reply = await session.execute('trashed-volumes', { type: 'trash-volume', id: query.id })
      const kept = reply.volumes.find((one) => one.id === query.id)
      return context.json(kept ? { kept: toRemoved(volume, kept) } : {}, 200)
    })
    .openapi(routes.list, async (context) => {
      const member = members.memberOf('', context)
      const { found, unreachable } = await volumes.listTrashed()
      const own = found.filter(({ owner }) => owner === member.id)
      return context.json({ volumes: own.map((one) => toRemoved(one.name, one)), unreachable }, 200)
    })
    .openapi(routes.restore, async (context) => {
      const { volume } = context.req.valid('param')
      const member = members.memberOf(volume, context)
      const latest = (await choose(volume, member, context.req.valid('json').id)).at(-1)!
      await use(volume, member).execute('done', { type: 'restore-volume', id: latest.id })
      // This node may still know a later volume by the name.
      await volumes.of(volume).info()
      return context.json(latest, 200)
    })
    .openapi(routes.purge, async (context) => {
      const { volume } = context.req.valid('param')
      const member = members.memberOf(volume, context)
      const chosen = await choose(volume, member, context.req.valid('query').id)
      for (const one of chosen)
        await use(volume, member).execute('done', { type: 'remove-volume', id: one.id, ifTrashed: true })
      return context.json({ volumes: chosen }, 200)
    })
}

function toRemoved(name: string, trashed: TrashedVolume): RemovedVolume {
  const { atMs, trashMs, usedBytes, trashBytes } = trashed
  return { name, id: trashed.id, removedMs: atMs, keptUntilMs: atMs + trashMs, usedBytes, trashBytes }
}
