import { listRecovered } from '../../../lib/common/disk/index.ts'
import { durationText, printableLine, timeText } from '../../../lib/terminal/index.ts'
import type {
  AvailabilityReport,
  MergesReport,
  NodeReport,
  SessionsReport,
  Status,
  UpgradeReport,
} from '../../api/index.ts'
import { versionMismatch } from '../../client/index.ts'
import { chosenDaemonIn, LOG_NAME } from '../../data/index.ts'
import type { LendingReport } from '../../lending/index.ts'
import { printAddresses } from '../addresses.ts'
import { get } from '../request.ts'
import { commandPrefix, type Session } from '../session.ts'
import { describeAvailability } from './availability-text.ts'
import { printMaintenance } from './maintenance.ts'
import { stateText } from './nodes.ts'
import { describeOffer } from './offer.ts'

/** `roost nodes` lists them all. */
const AWAY_SHOWN_MAX = 5
const GROUPS_SHOWN_MAX = 5
const RECOVERED_SHOWN_MAX = 5
/** How long the status may wait for details that it can do without. */
const DETAILS_MS = 2_000

/** Implements `roost status`. */
export async function status(session: Session): Promise<void> {
  const { output } = session
  const reply = await get<Status>({ fetch: session.fetchAnyVersion }, '/status')
  if (reply.version !== session.host.version) return reportOtherVersion(session, reply)
  const report = await withAllCells(session, reply)
  const recovered = listRecovered([session.stateDir, report.dataDir])
  const merges = (await tryGet<MergesReport>(session, '/node/set-aside/merges'))?.merges ?? []
  const upgrade = await tryGet<UpgradeReport>(session, '/upgrade')
  const offer = upgrade?.state === 'available' ? upgrade.offer : undefined
  output.document({
    ...report,
    ...(offer && { upgrade: offer }),
    ...(recovered.length > 0 && { recovered }),
    ...(merges.length > 0 && { merges }),
  })
  if (output.json) return
  const { grid, nodes, away = [] } = report
  const [account, own, listed, lending, availability] = await Promise.all([
    tryGet<SessionsReport>(session, '/vo/sessions'),
    report.isClient ? undefined : tryGet<NodeReport>(session, `/nodes/${report.id}`),
    nodes.dead + nodes.left > 0 ? tryGet<{ nodes: NodeReport[] }>(session, '/nodes') : undefined,
    report.isClient ? undefined : tryGet<LendingReport>(session, '/node/offer'),
    report.isClient ? undefined : tryGet<AvailabilityReport>(session, '/node/availability'),
  ])
  const role = grid.isAuthority ? '; this node holds its authority' : ''
  output.line(`node     ${report.name} (${report.id})`)
  output.line(`grid     ${grid.name} (${grid.fingerprint.slice(0, 16)})${role}`)
  if (grid.isRevoked) output.line('member   no longer; see `roost doctor`')
  else if (account) output.line(`member   ${printableLine(account.member.name)}`)
  output.line(`nodes    ${countsText(report, listed?.nodes ?? [])}`)
  for (const { name, lastSeenAtMs } of away.filter(({ protocol }) => !protocol).slice(0, AWAY_SHOWN_MAX))
    output.line(`away     ${printableLine(name)}, last seen ${timeText(lastSeenAtMs)}`)
  output.line(`reach    ${report.reach}${report.reach === 'cut-off' ? '; run `roost node net check` for advice' : ''}`)
  const haveStopped = nodes.left > 0 && nodes.dead + nodes.suspect === 0
  const cause = haveStopped ? 'they have shut down' : 'if they have moved, run `roost node net connect HOST[:PORT]`'
  if (report.unreachedPeers)
    output.line(`warning  cannot reach any other node (${report.unreachedPeers.join(', ')}); ${cause}`)
  for (const line of outageLines(report)) output.line(`warning  ${printableLine(line)}`)
  for (const warning of report.warnings ?? []) output.line(`warning  ${printableLine(warning)}`)
  for (const { file, detail } of recovered.slice(0, RECOVERED_SHOWN_MAX))
    output.line(`warning  ${printableLine(`${file} holds ${detail}`)}`)
  if (recovered.length > RECOVERED_SHOWN_MAX)
    output.line(`warning  there are ${recovered.length} recovered files; \`roost doctor\` lists them all`)
  for (const { title, detail } of merges) output.line(`warning  ${printableLine(`${title}: ${detail}`)}`)
  if (report.isClient) output.line(`gateway  ${report.gateway ?? 'none: this client is offline'}`)
  else printAddresses(output, report.addresses, 9)
  if (grid.isRevoked) output.line('work     none: this machine is no longer in the grid')
  else if (!report.isClient) printMaintenance(session, report.maintenance, report.pause)
  const running = own?.attributes['RunningJobs']
  if (running !== undefined) output.line(`jobs     ${running} running here${running ? '; see `roost node jobs`' : ''}`)
  if (lending && !grid.isRevoked) output.line(`lends    ${describeOffer(lending)}`)
  if (availability) output.line(`online   ${describeAvailability(availability)}`)
  output.line(
    `daemon   ${report.version}${report.commit ? ` (commit ${report.commit})` : ''}, process ${report.pid}, up for ${durationText(Date.now() - report.startedAtMs)}`,
  )
  if (offer)
    output.line(
      `upgrade  ${printableLine(offer.by.name)} offers ${offer.version}; run \`${commandPrefix(session.globals)} upgrade\``,
    )
  output.line(`data     ${report.dataDir}`)
  output.line(`log      ${report.dataDir}/${LOG_NAME}`)
  for (const plugin of report.plugins)
    output.line(`plugin   ${plugin.name} ${plugin.state}${plugin.error ? `: ${plugin.error}` : ''}`)
}

/** Prints what the status of every version has. The command succeeds, because scripts use it to find a running daemon. */
async function reportOtherVersion({ host, globals, output, location }: Session, report: Status): Promise<void> {
  const { message, hint } = versionMismatch(report.version, {
    version: host.version,
    command: commandPrefix(globals),
    sharedBy: chosenDaemonIn((await location()).dataDir)?.account,
  })
  const warning = `${message}; ${hint}`
  output.document({ ...report, warnings: [warning, ...(report.warnings ?? [])] })
  output.line(`node     ${report.name} (${report.id})`)
  output.line(`grid     ${report.grid.name} (${report.grid.fingerprint.slice(0, 16)})`)
  output.line(`warning  ${warning}`)
  output.line(`daemon   ${report.version}, process ${report.pid}`)
  output.line(`data     ${report.dataDir}`)
}

async function tryGet<Reply>(session: Session, path: string): Promise<Reply | undefined> {
  try {
    return (await (await session.fetch(path, { signal: AbortSignal.timeout(DETAILS_MS) })).json()) as Reply
  } catch {
    return undefined
  }
}

/** Returns one line for all the groups that wait for the same machines. */
function outageLines({ outages = [], away = [] }: Status): string[] {
  const remedy = away.some(({ protocol }) => protocol) ? 'upgrade or switch on' : 'switch on'
  const byRemedy = Map.groupBy(outages, ({ down, neededCount }) =>
    neededCount < down.length ? `${neededCount} of ${down.join(', ')}` : down.join(' and '),
  )
  return Array.from(byRemedy, ([machines, same]) => {
    const titles = same.slice(0, GROUPS_SHOWN_MAX).map(({ group }) => group)
    const more = same.length > titles.length ? ` and ${same.length - titles.length} more` : ''
    return `no quorum for ${titles.join(', ')}${more}; ${remedy} ${machines}`
  })
}

/** Counts the nodes by the states that `roost nodes` shows. */
function countsText({ nodes, away = [] }: Status, listed: readonly NodeReport[]): string {
  const revoked = listed.filter(({ isRevoked, isAway }) => isRevoked && !isAway)
  const counts = (['alive', 'suspect', 'dead', 'left'] as const).map((state) => {
    const apartCount = [...away, ...revoked].filter((node) => node.state === state).length
    return `${Math.max(0, nodes[state] - apartCount)} ${stateText({ state })}`
  })
  const apart = Object.groupBy(away, ({ protocol }) => stateText({ state: 'left', isAway: true, protocol }))
  for (const [name, { length }] of Object.entries({ ...apart, revoked }))
    if (length > 0) counts.push(`${length} ${name}`)
  return counts.join(', ')
}

/** Counts the nodes of all cells. The daemon's status must not wait for the network, so it covers only one. */
async function withAllCells(session: Session, report: Status): Promise<Status> {
  if (!report.hasSeveralCells || (report.isClient && !report.gateway)) return report
  const all = (await get<{ nodes: NodeReport[] }>(session, '/nodes')).nodes
  const nodes = { alive: 0, suspect: 0, dead: 0, left: 0 }
  for (const { state } of all) nodes[state]++
  const away = all.flatMap(({ id, name, state, isAway, protocol, lastSeenAtMs = 0 }) =>
    isAway ? { id, name, state, protocol, lastSeenAtMs } : [],
  )
  return { ...report, nodes, ...(away.length > 0 && { away }) }
}
