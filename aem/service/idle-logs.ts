import type { Nodes } from '../../overlay/contract/index.ts'
import { isFinal, type JobId, type LogGroups } from '../protocol/index.ts'

/** Returns the group ids of the local job logs whose jobs have all ended, and whose submit node is down. */
export async function idleLogsOf(
  logGroups: Pick<LogGroups, 'stored' | 'view'>,
  nodes: Pick<Nodes, 'get'>,
): Promise<string[]> {
  const hasEnded = (id: JobId): boolean => isFinal(logGroups.view(id)?.state ?? 'queued')
  return (await logGroups.stored()).flatMap(({ id, origin, log }) => {
    const state = nodes.get(origin)?.state
    return (state === 'dead' || state === 'left') && log.jobs().every(hasEnded) ? id : []
  })
}
