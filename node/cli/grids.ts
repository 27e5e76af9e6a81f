import type { CommandContext, NamedGrid } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { gridIn, readContexts, requireContext, type Environment, type Settings } from '../config/index.ts'
import type { Globals } from './globals.ts'

/** The part of a session that finds the user's contexts. */
interface Contexts<Session> extends CommandContext {
  readonly host: { readonly env: Environment }
  readonly globals: Globals
  settings(): Promise<Settings>
  inContext(name: string): Session
}

/** Resolves `--grids`: a list of contexts or grids, or `all` for every context that is in a grid, the current one first. */
export async function sessionsFor<Session extends Contexts<Session>>(
  session: Session,
  names: string,
): Promise<NamedGrid<Session>[]> {
  const { env } = session.host
  const open = (name: string): NamedGrid<Session> => ({ name, context: session.inContext(name) })
  if (names !== 'all')
    return [...new Set(names.split(',').map((name) => requireContext(name.trim(), env).name))].map(open)
  const { contexts, current } = readContexts(env)
  const first = requireContext(session.globals.context ?? (env['ROOST_CONTEXT'] || current), env)
  const joined: NamedGrid<Session>[] = []
  for (const grid of [...new Set([first, ...contexts].map(({ name }) => name))].map(open)) {
    // A context with invalid settings stays in the list, so that it is reported.
    const settings = await grid.context.settings().catch(() => undefined)
    if (!settings || gridIn(settings.dataDir)) joined.push(grid)
  }
  if (joined.length === 0) throw new RoostError('NOT_JOINED', 'none of your contexts is in a grid')
  return joined
}
