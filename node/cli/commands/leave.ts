import { unitDurationFlagMs } from '../../../lib/terminal/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { stopDaemon } from '../../client/index.ts'
import { chosenDaemonIn, hasGrid } from '../../data/index.ts'
import type { QuotaReport, RetirementReport, SharingReport } from '../../api/index.ts'
import type { Flags } from '../action.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'
import { leaveAccount } from './accounts/index.ts'
import { refuseUnnamedDev } from './own-daemon.ts'
import { pendingOf, preview, waitUntilMoved } from './remove-node.ts'
import { findOrStart } from './up.ts'

const PATH = '/node/departure'

/** `roost leave`: moves everything off this machine, deletes its credentials and stops the daemon. */
export async function leave(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const stallMs = unitDurationFlagMs('--timeout', String(flags['timeout']))
  await refuseUnnamedDev(session)
  const { dataDir, dev } = await session.location()
  if (chosenDaemonIn(dataDir)) {
    if (flags['dryRun'] || flags['cancel'])
      throw new RoostError('USAGE', "you use another user's daemon, so there is nothing to move", {
        hint: 'run `roost leave` without flags',
      })
    return void (await leaveAccount(session))
  }
  // Only the daemon can move data and tell the grid.
  const daemon =
    dev === undefined && hasGrid(dataDir) ? await findOrStart(session, await session.settings(), {}) : undefined
  try {
    if (flags['dryRun']) {
      const report = await get<RetirementReport>(session, PATH)
      return preview(session, { ...report, warnings: [...report.warnings, ...(await describeGuests(session))] })
    }
    if (flags['cancel']) return await cancel(session)
    const warnings = await (flags['force'] ? listLosses(session) : moveEverything(session, stallMs))
    await leaveAccount(session)
    await depart(session, [...warnings, ...(await describeGuests(session))])
  } finally {
    if (daemon && !daemon.wasRunning && hasGrid(dataDir)) await stopDaemon(session.fetch, '/shutdown').catch(() => {})
  }
}

async function cancel(session: Session): Promise<void> {
  const report = await send<RetirementReport>(session, 'PUT', PATH, { isLeaving: false })
  if (report.state !== 'active')
    throw new RoostError('CONFLICT', `an admin has run \`roost node rm ${report.node.name}\``, {
      hint: 'ask an admin to repeat that command with --cancel',
    })
  session.output.document(report)
  session.output.line(`${report.node.name} stays in the grid`)
}

/** Waits until nothing is left to move, and returns the warnings. Throws `CONFLICT` if something would be lost. */
async function moveEverything(session: Session, stallMs: number): Promise<readonly string[]> {
  const start = (): Promise<RetirementReport> => send(session, 'PUT', PATH, { isLeaving: true })
  let report = await start()
  const warnings = report.warnings
  if (pendingOf(report).length > 0)
    session.output.progress(
      'moving data and jobs; if you interrupt this, repeat the command to finish, or add --cancel',
    )
  if (report.runningCount > 0)
    session.output.progress('jobs that may not be restarted finish here first; --force would cancel them')
  while (pendingOf(report).length > 0) {
    await waitUntilMoved(session, PATH, stallMs)
    report = await start()
  }
  return [...new Set([...warnings, ...report.warnings])]
}

async function listLosses(session: Session): Promise<readonly string[]> {
  const report = await get<RetirementReport>(session, PATH).catch(() => undefined)
  if (!report) return ['could not check what is lost']
  const { obstacles, moving, runningCount, warnings } = report
  const stopped =
    runningCount > 0 ? [`stopped units: ${runningCount}; jobs that may not be restarted are cancelled`] : []
  return [...obstacles, ...moving.map((text) => `not moved: ${text}`), ...stopped, ...warnings]
}

async function describeGuests(session: Session): Promise<string[]> {
  // This only adds a warning, so it must not keep the machine from leaving.
  const sharing = await get<SharingReport>(session, '/node/guests').catch(() => undefined)
  return sharing?.isShared
    ? ['this daemon is shared: any guests lose their access to the grid, until they log in through another daemon']
    : []
}

async function depart(session: Session, warnings: readonly string[]): Promise<void> {
  const quotas = await get<QuotaReport>(session, '/vo/quotas').catch(() => undefined)
  const status = await stopDaemon(session.fetch, '/leave')
  session.output.document({ id: status.id, name: status.name, grid: status.grid.name, warnings })
  session.output.line(`${status.name} has left the grid ${status.grid.name}`)
  for (const warning of warnings) session.output.progress(`warning: ${warning}`, 'warning')
  const isAlone = status.reach === 'cut-off' || (status.away !== undefined && status.nodes.alive === 1)
  if (isAlone && !status.grid.isRevoked)
    session.output.progress(
      `no node was connected, so the roster may still list this machine; an admin can run \`roost vo revoke ${status.name}\``,
      'warning',
    )
  const replicas = quotas?.ledger?.replicas ?? []
  if (replicas.length < 3 && replicas.some(({ id }) => id === status.id) && !status.grid.isRevoked)
    session.output.progress(
      'the quota ledger needs this machine; members with a quota cannot start jobs or add data until it joins again or an admin runs `roost vo quota recover`',
      'warning',
    )
  const { context } = await session.settings()
  if (context) session.output.progress(`remove its context with \`roost context rm ${context}\``)
  else session.output.progress('join a grid with `roost join TICKET`, or create one with `roost up`')
}
