import {
  PROTOCOL_VERSION,
  protocolMismatches,
  releaseOf,
  RoostError,
  type Attributes,
  type UnreachedNode,
} from '../../../overlay/index.ts'
import {
  chooseFormat,
  inLocalTime,
  outputAs,
  durationText,
  sizeText,
  timeText,
  warnMissingNodes,
  loadGrids,
} from '../../../lib/terminal/index.ts'
import { formatLdif, type LdapEntry } from '../../glue/index.ts'
import type { Flags } from '../action.ts'
import type { NodeReport } from '../../api/index.ts'
import { get } from '../request.ts'
import type { Session } from '../session.ts'
import { shortIds } from '../short-id.ts'
import { sessionsFor } from '../grids.ts'
import { checkVersions, versionText } from './grid-versions.ts'

/** Implements `roost nodes`. */
export async function nodes(session: Session, _args: readonly string[], { format, csv, grids }: Flags): Promise<void> {
  if (format === 'glue2' && grids !== undefined)
    throw new RoostError('USAGE', '--format glue2 describes one grid', { hint: 'use --context instead of --grids' })
  if (format === 'glue2' && !csv) return printGlue(session)
  const flags = { format: format === 'table' ? undefined : String(format), csv: csv === true }
  const chosen = chooseFormat(session.output, flags, ['glue2'])
  const formatted = { ...session, output: outputAs(session.output, chosen) }
  const list = (grid: Session): Promise<void> => listNodes(grid, { isExact: chosen === 'csv' })
  if (typeof grids !== 'string') return list(formatted)
  await (await loadGrids()).listAcrossGrids(formatted, await sessionsFor(session, grids), 'nodes', list)
}

async function listNodes(session: Session, { isExact }: { readonly isExact: boolean }): Promise<void> {
  const reply = await get<{ nodes: readonly NodeReport[]; unreached?: UnreachedNode[] }>(session, '/nodes')
  session.output.document({
    ...reply,
    nodes: reply.nodes.map((node) => ({ ...node, version: releaseOf(node.attributes) })),
  })
  const short = shortIds(reply.nodes.map((node) => node.id))
  const rows = reply.nodes.map((node) => ({
    id: short.get(node.id)!,
    name: node.name,
    state: stateText(node),
    for: node.protocol ? '' : isExact ? Math.round(node.sinceMs / 1_000) : durationText(node.sinceMs),
    ...machineCells(node.attributes, isExact ? String : sizeText),
    availability: node.availability?.kind ?? 'unknown',
    'last seen':
      node.state !== 'suspect' && !node.protocol && node.sequence > 0 && node.lastSeenAtMs
        ? timeText(node.lastSeenAtMs)
        : '',
    lends: lendsText(node.attributes),
    maintenance: inLocalTime(String(node.attributes['Maintenance'] ?? '')),
    version: versionText(node),
  }))
  const columns = ['id', 'name', 'state', 'for', 'cores', 'memory', 'disk', 'os', 'arch']
  if (isExact || rows.some(({ availability }) => availability !== 'unknown')) columns.push('availability')
  if (isExact || rows.some((row) => row['last seen'] !== '')) columns.push('last seen')
  if (isExact || rows.some(({ lends }) => lends !== 'all')) columns.push('lends')
  if (isExact || rows.some(({ maintenance }) => maintenance !== '')) columns.push('maintenance')
  if (isExact || checkVersions(reply.nodes).length > 0) columns.push('version')
  session.output.table(rows, columns)
  warnMissingNodes(session.output, reply.unreached)
  for (const { message, hint } of protocolMismatches(reply.nodes))
    session.output.progress(`${message}; ${hint}`, 'warning')
}

/** Names a node's state. In JSON, a node that has shut down is `left`, and a revoked one `dead` or `left`. */
export function stateText({
  state,
  isAway,
  isRevoked,
  protocol,
}: Pick<NodeReport, 'state' | 'isAway' | 'isRevoked' | 'protocol'>): string {
  if (isRevoked) return 'revoked'
  if (protocol !== undefined) return protocol < PROTOCOL_VERSION ? 'outdated' : 'newer'
  if (isAway) return 'away'
  return state === 'left' ? 'stopped' : state
}

async function printGlue(session: Session): Promise<void> {
  const { output } = session
  const reply = await get<{ entries: LdapEntry[]; unreached: string[] }>(session, '/glue2')
  output.document(reply)
  if (!output.json) output.write('stdout', Buffer.from(formatLdif(reply.entries)))
  if (reply.unreached.length > 0)
    output.progress(`no answer from ${reply.unreached.join(', ')}; listed as unavailable`, 'warning')
}

function lendsText({ JobCores: cores, JobMemory: bytes }: Attributes): string {
  const coresText = typeof cores === 'number' && `${cores} ${cores === 1 ? 'core' : 'cores'}`
  return [coresText, typeof bytes === 'number' && sizeText(bytes)].filter(Boolean).join(', ') || 'all'
}

/** Returns the table cells that summarise a machine's hardware and operating system. */
export function machineCells(
  attributes: Attributes,
  formatSize: (bytes: number) => string = sizeText,
): Record<string, string | number> {
  const text = (name: string): string => (attributes[name] === undefined ? '' : String(attributes[name]))
  const bytes = (name: string): string => (typeof attributes[name] === 'number' ? formatSize(attributes[name]) : '')
  return {
    cores: typeof attributes['Cores'] === 'number' ? attributes['Cores'] : '',
    memory: bytes('Memory'),
    disk: bytes('Disk'),
    os: text('Os'),
    arch: text('Arch'),
  }
}

/** Fetches the names of the known nodes, by id. */
export async function fetchNodeNames(session: Session): Promise<ReadonlyMap<string, string>> {
  const reply = await get<{ nodes: readonly NodeReport[] }>(session, '/nodes')
  return new Map(reply.nodes.map(({ id, name }) => [id, name]))
}
