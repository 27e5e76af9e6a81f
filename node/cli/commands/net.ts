import { EXIT } from '../../../overlay/index.ts'
import { printableLine } from '../../../lib/terminal/index.ts'
import type { NetCheck, NetConnection } from '../../api/index.ts'
import { printAddresses } from '../addresses.ts'
import { QuietExit } from '../failure.ts'
import type { Session } from '../session.ts'
import { send } from '../request.ts'

/** `roost node net check`: asks peers to dial this node. Exits with the unreachable status if the node is cut off. */
export async function checkNet(session: Session): Promise<void> {
  const { output } = session
  const response = await session.fetch('/net/check', { method: 'POST' })
  const report = (await response.json()) as NetCheck
  output.document(report)
  output.line(`reach      ${report.state}: ${report.detail}`)
  printAddresses(output, report.addresses, 11)
  for (const { name, id } of report.relays) output.line(`relay      ${printableLine(name)} (${id})`)
  for (const { name, answer, host } of report.witnesses)
    output.line(
      `peer       ${printableLine(name)}: ${ANSWERS[answer]}${host === undefined ? '' : `, sees it as ${host}`}`,
    )
  if (report.relayedPeersCount > 0) output.line(`relays for ${report.relayedPeersCount} nodes`)
  const { connections = [], checks = [] } = report
  const byRoute = Map.groupBy(connections, ({ path, via }) =>
    via ? `${PATHS[path]} (${printableLine(via.name)})` : PATHS[path],
  )
  for (const [route, peers] of byRoute)
    output.line(
      `connected  ${route}: ${peers
        .map(({ name }) => name)
        .sort()
        .join(', ')}`,
    )
  for (const { name, detail } of checks) output.line(`${name.padEnd(10)} ${detail}`)
  const hints = [{ name: 'reach', hint: report.hint }, ...checks].flatMap(({ name, hint }) =>
    hint ? `${name}: ${hint}` : [],
  )
  if (hints.length > 0) for (const line of new Set(['', ...hints])) output.line(line)
  if (report.state === 'cut-off') throw new QuietExit(EXIT.unreachable)
}

/** Implements `roost node net connect`. */
export async function connectNet(session: Session, [address]: readonly string[]): Promise<void> {
  const node = await send<NetConnection>(session, 'POST', '/net/connect', { address })
  session.output.document(node)
  session.output.line(`connected to ${printableLine(node.name)} at ${node.address}`)
}

const PATHS = {
  tcp: 'directly',
  websocket: 'by WebSocket',
  proxy: 'through the HTTP proxy',
  punched: 'directly, by hole punching',
  relayed: 'through a relay',
} as const

const ANSWERS: Readonly<Record<NetCheck['witnesses'][number]['answer'], string>> = {
  reached: 'reached this node',
  'not-reached': 'did not reach this node',
  silent: 'did not answer',
}
