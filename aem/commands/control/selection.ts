import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { JOBS_COUNT_MAX, requestJson, requireCoverage, type ActionTargets } from '../../client/index.ts'
import type { JobList } from '../../service/index.ts'
import { jobQueryOf, type JobFilters } from '../job-filters.ts'

export interface ActionOptions extends JobFilters {
  readonly reason?: string
}

/** Returns whether a command names its jobs by filters. */
function hasFilters({ all, state, parent, node, member, label, since }: JobFilters): boolean {
  return [all, state, parent, node, member, label, since].some((value) => value !== undefined)
}

/**
 * Acts on the named jobs, or on the unfinished ones that the filters select. Those are the user's own unless `--member`
 * is given. Throws afterwards if the list of jobs was incomplete.
 */
export async function actOnSelection(
  context: CommandContext,
  command: string,
  names: readonly string[],
  filters: JobFilters,
  act: (targets: ActionTargets) => Promise<void>,
): Promise<void> {
  if (!hasFilters(filters) && names.length === 0)
    throw new RoostError('USAGE', "missing required argument 'jobs'", {
      hint: `name the jobs, or select them with --all or a filter; see \`roost help ${command}\``,
    })
  if (!hasFilters(filters)) return act({ names })
  if (names.length > 0)
    throw new RoostError('USAGE', 'job ids cannot be combined with --all or filters', { hint: 'give one or the other' })
  const { all: _all, member = 'me', ...rest } = filters
  const query = await jobQueryOf(context, { ...rest, member })
  query.set('limit', String(JOBS_COUNT_MAX))
  const list = await requestJson<JobList>(context, `/jobs?${query}`)
  if (list.jobs.length === 0) context.output.progress('no unfinished job matches')
  await act({ listed: list.jobs })
  requireCoverage(context, list, 'the list of matching jobs')
  if (!list.isWhole)
    throw new RoostError('BUSY', `only the newest ${list.jobs.length} matching jobs were covered`, {
      hint: 'repeat the command, or narrow it with --state or --label',
    })
}
