import { z } from '@hono/zod-openapi'
import { createRouter, route } from '../../lib/http/routes/index.ts'
import type { OfflineWork, SetAsideMerges } from '../protocol/index.ts'
import type { Members } from './members.ts'
import { asMember, json } from './openapi.ts'
import { volumeParamsSchema } from './schemas.ts'

const mergeSchema = z.object({
  mergedCount: z.int(),
  conflicts: z.array(z.object({ path: z.string(), savedAs: z.string() })),
  refused: z.array(z.object({ path: z.string(), reason: z.string() })),
  omitted: z.array(z.string()).describe('Descriptions of the other changes that were left out'),
  snapshots: z.array(z.string()).describe('The snapshots that only this machine has'),
})
export type MergeOutcome = z.infer<typeof mergeSchema>

export const routes = {
  merge: route('POST /volumes/{volume}/merge', {
    summary: 'Merge the changes that this machine has made offline, or that a recovery has set aside on it',
    ...asMember({ callers: ['owner'], console: false }),
    request: { params: volumeParamsSchema },
    responses: json(mergeSchema, 'What was merged'),
  }),
}

interface MergeRoutesDependencies {
  readonly merges: SetAsideMerges
  readonly offline: Pick<OfflineWork, 'mergeNow'>
  readonly members: Members
}

/** Creates the route behind `roost fs merge`, relative to `/xfs`. */
export function mergeRoutes({ merges, offline, members }: MergeRoutesDependencies) {
  return createRouter().openapi(routes.merge, async (context) => {
    const { volume } = context.req.valid('param')
    const records = await merges.mergeNow(volume, members.memberOf(volume, context))
    const offlineCount = await offline.mergeNow(volume)
    const mergedCount = records.reduce((sum, record) => sum + record.mergedCount, offlineCount)
    const [conflicts, refused] = [records.flatMap((one) => one.conflicts), records.flatMap((one) => one.refused)]
    const omitted = records.flatMap((one) => one.omitted ?? [])
    const snapshots = records.flatMap((one) => one.snapshots ?? [])
    return context.json({ mergedCount, conflicts, refused, omitted, snapshots }, 200)
  })
}
