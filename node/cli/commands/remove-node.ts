import { setTimeout as sleep } from 'node:timers/promises'
import { EXIT, RoostError } from '../../../overlay/index.ts'
import { unitDurationFlagMs } from '../../../lib/terminal/index.ts'
import type { RetirementReport } from '../../api/index.ts'
import type { Flags } from '../action.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'

/** The shortest pause between two polls. A poll scans every catalog, so a slow one is followed by a longer pause. */
const POLL_MS = 500
const REST_FACTOR = 2

/** `roost node rm NODE`: moves everything off a machine, and then revokes it. */
export async function removeNode(session: Session, [name = '']: readonly string[], flags: Flags): Promise<void> {
  const { output } = session
  if (/^\.*$/.test(name)) throw new RoostError('USAGE', 'no machine was named', { hint: 'give its name or id' })
  const stallMs = unitDurationFlagMs('--timeout', String(flags['timeout']))
  if (flags['dryRun']) return preview(session, await get<RetirementReport>(session, pathOf(name)))
  let report = await (flags['cancel']
    ? send<RetirementReport>(session, 'DELETE', pathOf(name))
    : send<RetirementReport>(session, 'POST', pathOf(name), { force: flags['force'] }))
  if (report.state === 'retiring')
    output.progress(
      `retiring ${report.node.name}; if you interrupt this, repeat the command to finish, or add --cancel`,
    )
  const early = report.state === 'retiring' ? report.warnings : []
  for (const warning of early) output.progress(`warning: ${warning}`)
  while (report.state === 'retiring') {
    await waitUntilMoved(session, pathOf(report.node.id), stallMs)
    report = await send<RetirementReport>(session, 'POST', pathOf(report.node.id), {})
  }
  output.document(report)
  output.line(
    report.state === 'removed'
      ? `${report.node.name} has been removed from the grid`
      : `${report.node.name} stays in the grid`,
  )
  for (const warning of report.warnings) if (!early.includes(warning)) output.progress(`warning: ${warning}`)
}

/** Returns once nothing is left to move, or an obstacle has appeared in two polls in a row. */
export async function waitUntilMoved(session: Session, path: string, stallMs: number): Promise<void> {
  let [shown, changedMs, wasBlocked] = ['', performance.now(), false]
  for (;;) {
    const askedMs = performance.now()
    const report = await get<RetirementReport>(session, path)
    const { name } = report.node
    if (report.state === 'active') throw new RoostError('CANCELLED', `the removal of ${name} was cancelled`)
    const [pending, isBlocked] = [pendingOf(report).join('; '), report.obstacles.length > 0]
    if (isBlocked ? wasBlocked : pending === '') return
    if (pending !== shown && pending !== '') session.output.progress(`waiting for ${pending}`)
    if (pending !== shown || report.runningCount > 0) changedMs = askedMs
    if (askedMs - changedMs > stallMs)
      throw new RoostError('CALL_TIMEOUT', `${name} is not removed yet; no progress with ${pending}`, {
        hint: 'check `roost fs df`, `roost ps` and `roost doctor`, then repeat the command; --cancel keeps the machine',
      })
    shown = pending
    wasBlocked = isBlocked
    await sleep(Math.max(POLL_MS, REST_FACTOR * (performance.now() - askedMs)))
  }
}

export function preview(session: Session, report: RetirementReport): void {
  const { output } = session
  const { node, state, obstacles, moving } = report
  const unchecked = moving.length > 0 ? ['whether other machines have room for its data was not checked'] : []
  const warnings = [...report.warnings, ...unchecked]
  output.document({ ...report, warnings })
  output.line(
    `${node.name} ${state === 'removed' ? 'has been' : obstacles.length > 0 ? 'cannot be' : 'can be'} removed`,
  )
  for (const obstacle of obstacles) output.line(`  obstacle   ${obstacle}`)
  for (const pending of pendingOf(report)) output.line(`  waits for  ${pending}`)
  for (const warning of warnings) output.line(`  note       ${warning}`)
  if (obstacles.length > 0) session.exit(EXIT.conflict)
}

export function pendingOf({ moving, runningCount }: RetirementReport): string[] {
  return [...moving, ...(runningCount > 0 ? [`running units: ${runningCount}`] : [])]
}

function pathOf(node: string): string {
  return `/vo/retirements/${encodeURIComponent(node)}`
}
