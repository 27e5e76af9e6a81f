import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { asRoostError } from '../../../overlay/index.ts'
import { gridIn, readContexts, type Context } from '../../config/index.ts'
import { CLIENT_MARKER, hasGrid } from '../../data/index.ts'
import type { LendingReport } from '../../lending/index.ts'
import { get } from '../request.ts'
import type { Session } from '../session.ts'
import { runningDaemon } from './own-daemon.ts'

/** Matches the reason of `roost node pause`, but not that of a `--when` condition, which can end at any moment. */
const OWNERS_PAUSE = /^paused by its owner( until|$)/

/** Names the user's other grids that this machine still lends to, because a pause, drain or offer applies to only one. */
export async function warnOfOtherGrids(session: Session, { isDrain = false } = {}): Promise<void> {
  const { host, output } = session
  const own = await session.location()
  if (own.dev !== undefined) return
  const describe = async (name: string): Promise<string | undefined> => {
    const other = session.inContext(name)
    const { dataDir } = await other.location()
    if (dataDir === own.dataDir || !hasGrid(dataDir) || existsSync(join(dataDir, CLIENT_MARKER))) return undefined
    const [grid, pause] = [gridIn(dataDir)?.name ?? name, pauseCommand(name)]
    const status = await runningDaemon(dataDir)
    if (!status)
      return `the daemon for the grid ${grid} is down, but its jobs may still run here; to pause them, run \`roost --context ${name} up --detach\` and ${pause}`
    if (OWNERS_PAUSE.test(status.pause?.reason ?? '')) return undefined
    if (isDrain && status.maintenance.some(({ fromMs }) => fromMs <= Date.now())) return undefined
    const { cores } = (await get<LendingReport>(other, '/node/offer')).resources
    if (!cores?.lent && !cores?.used) return undefined
    return `this machine still lends to the grid ${grid} (cores: ${cores.lent}); to pause that, run ${pause}`
  }
  let contexts: readonly Context[] = []
  try {
    contexts = readContexts(host.env).contexts
  } catch (thrown) {
    // With --data, commands work although the list is damaged.
    output.progress(`warning: your other grids were not checked: ${asRoostError(thrown).message}`, 'warning')
  }
  for (const { name } of contexts) {
    const warning = await describe(name).catch(
      (thrown: unknown) =>
        `context ${name} may still lend this machine (${asRoostError(thrown).message}); to pause it, run ${pauseCommand(name)}`,
    )
    if (warning) output.progress(`warning: ${warning}`, 'warning')
  }
}

function pauseCommand(context: string): string {
  return `\`roost --context ${context} node pause\``
}
