import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { asRoostError } from '../../../overlay/index.ts'
import { gridIn, readContexts, type Context } from '../../config/index.ts'
import { CLIENT_MARKER, hasGrid } from '../../data/index.ts'
import type { LendingReport } from '../../lending/index.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'
import { runningDaemon } from './own-daemon.ts'

/** Matches the reason of `roost node pause`, but not that of a `--when` condition, which can end at any moment. */
const OWNERS_PAUSE = /^paused by its owner( until|$)/

/** Marks, in its data directory, a grid that was paused along with another, so that it is resumed along with it too. */
const PAUSED_ALONG = 'paused-along'

/** Pauses the user's other grids too, unless the command selects one. A longer pause of a grid's own stays as it is. */
export async function pauseOtherGrids(session: Session, request: { readonly forMs?: number }): Promise<void> {
  const untilMs = Date.now() + (request.forMs ?? Infinity)
  for (const { name, other, marker, pause } of await runningOtherGrids(session)) {
    const isPaused = OWNERS_PAUSE.test(pause?.reason ?? '')
    if (isPaused && !existsSync(marker) && (pause?.untilMs ?? Infinity) >= untilMs) continue
    writeFileSync(marker, '')
    await send(other, 'POST', '/node/pause', request)
    session.output.progress(`also paused for the context ${name}`)
  }
}

/** Ends the pauses that `pauseOtherGrids` began. */
export async function resumeOtherGrids(session: Session): Promise<void> {
  for (const { name, other, marker } of await runningOtherGrids(session)) {
    if (!existsSync(marker)) continue
    await send(other, 'DELETE', '/node/pause')
    rmSync(marker)
    session.output.progress(`also resumed for the context ${name}`)
  }
}

/** Records that a grid's pause is its own from now on. */
export async function forgetPausedAlong(session: Session): Promise<void> {
  rmSync(join((await session.location()).dataDir, PAUSED_ALONG), { force: true })
}

interface OtherGrid {
  readonly name: string
  readonly other: Session
  readonly marker: string
  readonly pause: LendingReport['pause']
}

async function runningOtherGrids(session: Session): Promise<OtherGrid[]> {
  const grids: OtherGrid[] = []
  if ((await session.location()).dev !== undefined) return grids
  for (const { name } of session.grids?.others() ?? []) {
    const other = session.inContext(name)
    const { dataDir } = await other.location()
    const status = lends(dataDir) ? await runningDaemon(dataDir) : undefined
    if (status) grids.push({ name, other, marker: join(dataDir, PAUSED_ALONG), pause: status.pause })
  }
  return grids
}

function lends(dataDir: string): boolean {
  return hasGrid(dataDir) && !existsSync(join(dataDir, CLIENT_MARKER))
}

/** Names the user's other grids that this machine still lends to after a command that applied to only one. */
export async function warnOfOtherGrids(session: Session, { isDrain = false } = {}): Promise<void> {
  const { host, output } = session
  const own = await session.location()
  if (own.dev !== undefined) return
  const describe = async (name: string): Promise<string | undefined> => {
    const other = session.inContext(name)
    const { dataDir } = await other.location()
    if (dataDir === own.dataDir || !lends(dataDir)) return undefined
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
