import type { CommandContext, Completion } from '../../overlay/contract/index.ts'
import { shortened } from '../../lib/terminal/index.ts'
import type { JobList } from '../service/index.ts'
import { requestJson, shortId } from '../client/index.ts'
import { userIdOf } from './job-filters.ts'
import { runText, withRuns } from './own-runs.ts'

const JOBS_COUNT_MAX = 50
const ABOUT_COLUMNS_MAX = 50

/** Lists the user's newest jobs for a shell, with ids as short as in `ps`. */
export async function completeJobs(
  context: CommandContext,
  prefix: string,
  signal: AbortSignal,
): Promise<Completion[]> {
  const query = `all=true&reserved=false&user=${await userIdOf(context, 'me')}&limit=${JOBS_COUNT_MAX}`
  const list = await requestJson<JobList>(context, `/jobs?${query}`, { signal })
  const { jobs } = await withRuns({ ...context, signal }, list)
  const wordOf = (id: string): string => (prefix.length > shortId(id).length ? id : shortId(id))
  return jobs.map(({ id, name, status, run }) => ({
    word: wordOf(id),
    about: `${shortened(run ? runText(run) : name, ABOUT_COLUMNS_MAX)}, ${status}`,
  }))
}
