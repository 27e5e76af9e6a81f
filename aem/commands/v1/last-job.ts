import type { MemberContext } from '../../../overlay/contract/index.ts'
import type { JobList } from '../../service/index.ts'
import { requestJson } from '../../client/index.ts'
import { userIdOf } from '../job-filters.ts'

/**
 * Returns a context in which `@last` is the newest job that the user has submitted at this machine. Requests are served by
 * several processes, which share no file with the CLI, so the job list decides.
 */
export async function withLastJob(client: MemberContext): Promise<MemberContext> {
  // A job sees only its own children.
  const isInJob = Boolean(process.env['ROOST_SUBMITS_AS'])
  const query = `all=true&reserved=false${isInJob ? '' : `&user=${await userIdOf(client, 'me')}`}`
  const [{ jobs }, node] = await Promise.all([
    requestJson<JobList>(client, `/jobs?${query}`),
    (client.submitNode ?? client.node)(),
  ])
  const last = jobs.find(({ controller, parent }) => isInJob || (controller === node && !parent))
  return { ...client, last: { ...client.last, get: (kind) => (kind === 'job' ? last?.id : undefined) } }
}
