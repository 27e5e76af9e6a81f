import { z } from '@hono/zod-openapi'
import { createRouter, route } from '../../lib/http/routes/index.ts'
import type { PluginCheck } from '../../overlay/contract/index.ts'
import type { OfflineReport, OfflineWork } from '../protocol/index.ts'
import { json } from './openapi.ts'

const text = z.string()
const count = z.int().min(0)

const reportSchema = z.object({
  volume: text,
  sinceMs: count.optional().openapi({ description: 'When this node went offline, if it still is.' }),
  unmergedCount: count.openapi({ description: 'The number of changes that only this node has.' }),
  problem: z.object({ message: text, hint: text }).optional().openapi({ description: 'Why the last merge failed.' }),
  damaged: z.array(z.object({ path: text, reason: text })),
})

export const routes = {
  list: route('GET /offline', {
    summary: "List this node's offline volumes and unmerged changes",
    access: { callers: ['owner'], scope: 'read' },
    responses: json(z.object({ volumes: z.array(reportSchema) }), 'The volumes that have any'),
  }),
}

/** Creates the route that reports offline work, relative to `/xfs`. */
export function offlineRoutes(work: OfflineWork) {
  return createRouter().openapi(routes.list, (context) => context.json({ volumes: work.report() }, 200))
}

/** Summarizes offline work for `roost status`, without naming files. */
export function offlineWarnings(work: OfflineWork): string[] {
  return work.report().flatMap((report) => {
    const { problem, ...rest } = report
    const { volume, damaged } = rest
    const [state] = checksOf({ ...rest, damaged: [] })
    const warnings = state ? [`${state.name} ${state.detail}`] : []
    if (problem || damaged.length > 0) warnings.push(`volume ${volume} has unmerged offline work; see \`roost doctor\``)
    return warnings
  })
}

export function checkOfflineWork(work: OfflineWork): PluginCheck[] {
  return work.report().flatMap(checksOf)
}

function checksOf({ volume, sinceMs, unmergedCount, problem, damaged }: OfflineReport): PluginCheck[] {
  const checks: PluginCheck[] = []
  const add = (state: PluginCheck['state'], detail: string, hint: string): void =>
    void checks.push({ name: `volume ${volume}`, state, detail, hint })
  const changes = `${unmergedCount} ${unmergedCount === 1 ? 'change is' : 'changes are'} only on this machine`
  if (problem) add('failed', `cannot merge its offline work (${problem.message}); ${changes}`, problem.hint)
  else if (sinceMs !== undefined)
    add(
      'warning',
      `is offline${unmergedCount > 0 ? `; ${changes}` : ''}`,
      'start the machines that are down (see `roost nodes`); the changes then merge by themselves',
    )
  for (const { path, reason } of damaged)
    add(
      'failed',
      `has offline changes in ${path} that cannot be read: ${reason}`,
      'upgrade roost if a newer one wrote the file; otherwise write the missing files again, and delete it',
    )
  return checks
}
