import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import type { Job } from '../service/index.ts'
import { forEachUntilFailure, REQUESTS_AT_ONCE } from './many-requests.ts'
import { findJob, jobName, requestJson } from './job-api.ts'

/** The ids that are looked for in other grids. A shorter prefix could match a job there by accident. */
const DISTINCT_ID = /^[0-9a-z]{6,26}(_\d+)?$/i

/** Returns the context of the grid that has a job: the given one, unless only another of the user's grids knows the id. */
export async function gridOfJob(context: CommandContext, text: string): Promise<CommandContext> {
  const others = context.grids?.others() ?? []
  const name = others.length > 0 ? jobName(context, text) : ''
  if (!DISTINCT_ID.test(name)) return context
  const { requireResponsive } = await (await import('../../lib/terminal/index.ts')).loadGrids()
  const failureIn = (grid: CommandContext): Promise<RoostError | undefined> =>
    requireResponsive(grid)
      .then(() => requestJson(grid, `/jobs/${name}?stale=true`))
      .then(() => undefined, asRoostError)
  const failure = await failureIn(context)
  if (!failure || failure.code === 'ID_AMBIGUOUS' || context.signal.aborted) return context
  const asked = await Promise.all(others.map(async (grid) => ({ ...grid, error: await failureIn(grid.context) })))
  const [found, second] = asked.filter(({ error }) => !error)
  if (found && second)
    throw new RoostError('ID_AMBIGUOUS', `${name} matches jobs in the grids ${found.name} and ${second.name}`)
  if (found) return withSameLast(found.context, context)
  for (const { name: grid, error } of asked)
    if (error && error.code !== 'JOB_NOT_FOUND')
      context.output.progress(`cannot look for the job in grid ${grid}: ${error.message}`, 'warning')
  return context
}

/** Looks up jobs that may be in different grids, and returns each with its grid's context. */
export async function findJobs(
  context: CommandContext,
  names: readonly string[],
): Promise<{ job: Job; grid: CommandContext }[]> {
  const found: { job: Job; grid: CommandContext }[] = []
  await forEachUntilFailure([...names.entries()], REQUESTS_AT_ONCE, async ([index, name]) => {
    const grid = await gridOfJob(context, name)
    found[index] = { grid, job: await findJob(grid, name) }
  })
  return found
}

/** Returns another grid's context in which `@last` means what it does in `home`, and is set in both. */
export function withSameLast(grid: CommandContext, home: CommandContext): CommandContext {
  const set = (kind: string, id: string): void => {
    grid.last.set(kind, id)
    if (kind !== 'replicas') home.last.set(kind, id)
  }
  // Each grid has its own warning about too few replicas.
  const get = (kind: string): string | undefined => (kind === 'replicas' ? grid : home).last.get(kind)
  return { ...grid, last: { get, set } }
}
