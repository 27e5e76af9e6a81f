import { durationText, printableLine, timeText } from '../../../lib/terminal/index.ts'
import type { NodeReport, Status } from '../../api/index.ts'
import { printAddresses } from '../addresses.ts'
import { get } from '../request.ts'
import type { Session } from '../session.ts'
import { printMaintenance } from './maintenance.ts'

/** `roost nodes` lists them all. */
const AWAY_SHOWN_MAX = 5

/** Implements `roost status`. */
export async function status(session: Session): Promise<void> {
  const { output } = session
  const report = await withAllCells(session, await get<Status>(session, '/status'))
  output.document(report)
  const { grid, nodes, away = [] } = report
  const role = grid.isAuthority ? '; this node holds its authority' : ''
  output.line(`node     ${report.name} (${report.id})`)
  output.line(`grid     ${grid.name} (${grid.fingerprint.slice(0, 16)})${role}`)
  if (grid.isRevoked) output.line('member   no longer; see `roost doctor`')
  else output.line(`member   until ${timeText(grid.certificateNotAfterMs)}`)
  const counts = (['alive', 'suspect', 'dead', 'left'] as const).map(
    (state) => `${nodes[state] - away.filter((node) => node.state === state).length} ${state}`,
  )
  output.line(`nodes    ${counts.join(', ')}${away.length > 0 ? `, ${away.length} away` : ''}`)
  for (const { name, lastSeenAtMs } of away.slice(0, AWAY_SHOWN_MAX))
    output.line(`away     ${printableLine(name)}, last seen ${timeText(lastSeenAtMs)}`)
  output.line(`reach    ${report.reach}${report.reach === 'cut-off' ? '; run `roost node net check` for advice' : ''}`)
  if (report.unreachedPeers)
    output.line(
      `warning  cannot reach any other node (${report.unreachedPeers.join(', ')}); if they have moved, run \`roost node net connect HOST[:PORT]\``,
    )
  if (report.isClient) output.line(`gateway  ${report.gateway ?? 'none: this client is offline'}`)
  else printAddresses(output, report.addresses, 9)
  if (!report.isClient) printMaintenance(session, report.maintenance, report.pause)
  output.line(
    `daemon   ${report.version}, process ${report.pid}, up for ${durationText(Date.now() - report.startedAtMs)}`,
  )
  output.line(`data     ${report.dataDir}`)
  for (const plugin of report.plugins)
    output.line(`plugin   ${plugin.name} ${plugin.state}${plugin.error ? `: ${plugin.error}` : ''}`)
}

/** Counts the nodes of all cells. The daemon's status must not wait for the network, so it covers only one. */
async function withAllCells(session: Session, report: Status): Promise<Status> {
  if (!report.hasSeveralCells || (report.isClient && !report.gateway)) return report
  const all = (await get<{ nodes: NodeReport[] }>(session, '/nodes')).nodes
  const nodes = { alive: 0, suspect: 0, dead: 0, left: 0 }
  for (const { state } of all) nodes[state]++
  const away = all.flatMap(({ id, name, state, isAway, lastSeenAtMs = 0 }) =>
    isAway ? { id, name, state, lastSeenAtMs } : [],
  )
  return { ...report, nodes, ...(away.length > 0 && { away }) }
}
