import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError, type Plain } from '../../overlay/index.ts'
import { withUtcTimes } from '../description/times/index.ts'
import { mapJob, readSiteMappings, type Mappings, type SiteMappings } from '../protocol/index.ts'
import { requestJson } from './job-api.ts'

type Context = Pick<CommandContext, 'fetch' | 'pluginSettings'>

/** The errors of a daemon that is stopped, closed to the caller or without this plugin. The local files apply then. */
const UNAVAILABLE = ['DAEMON_UNREACHABLE', 'NOT_MEMBER', 'ROUTE_NOT_FOUND', 'DENIED']

/** Reads a job. If the result could depend on the site's mappings, fetches them and reads it again. */
export async function withMappings<Result>(
  context: Context,
  read: (mappings: Mappings) => Result | Promise<Result>,
): Promise<Result> {
  let isNeeded = false
  try {
    const result = await read({ site: () => void (isNeeded = true) })
    if (!isNeeded) return result
  } catch (thrown) {
    if (!isNeeded) throw thrown
  }
  const site = await fetchMappings(context)
  return read({ site: () => site })
}

/** Applies the site's mappings and this machine's time zone to a job in the native format. */
export function mapForSite<Job>(context: Context, job: Job): Promise<Job> {
  return withMappings(context, (mappings) => mapJob(withUtcTimes(job as Plain), mappings) as Job)
}

async function fetchMappings(context: Context): Promise<SiteMappings> {
  try {
    return await requestJson<SiteMappings>(context, '/mappings')
  } catch (thrown) {
    if (!UNAVAILABLE.includes(asRoostError(thrown).code)) throw thrown
    return readSiteMappings((await context.pluginSettings?.('aem')) ?? {})
  }
}
