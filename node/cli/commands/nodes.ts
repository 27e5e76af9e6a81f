import { RoostError, type Attributes, type UnreachedNode } from '../../../overlay/index.ts'
import { durationText, sizeText, timeText, warnMissingNodes, loadGrids } from '../../../lib/terminal/index.ts'
import { formatLdif, type LdapEntry } from '../../glue/index.ts'
import type { Flags } from '../action.ts'
import type { NodeReport } from '../../api/index.ts'
import { get } from '../request.ts'
import type { Session } from '../session.ts'
import { shortIds } from '../short-id.ts'
import { sessionsFor } from '../grids.ts'

/** Implements `roost nodes`. */
export async function nodes(session: Session, _args: readonly string[], { format, grids }: Flags): Promise<void> {
  if (format === 'glue2' && grids !== undefined)
    throw new RoostError('USAGE', '--format glue2 describes one grid', { hint: 'use --context instead of --grids' })
  if (format === 'glue2') return printGlue(session)
  if (format !== 'table')
    throw new RoostError('USAGE', `--format: unknown format "${String(format)}"`, {
      hint: 'use table or glue2, or --json',
    })
  if (typeof grids !== 'string') return listNodes(session)
  await (await loadGrids()).listAcrossGrids(session, await sessionsFor(session, grids), 'nodes', listNodes)
}

async function listNodes(session: Session): Promise<void> {
  const reply = await get<{ nodes: readonly NodeReport[]; unreached?: UnreachedNode[] }>(session, '/nodes')
  session.output.document(reply)
  const short = shortIds(reply.nodes.map((node) => node.id))
  const rows = reply.nodes.map((node) => ({
    id: short.get(node.id)!,
    name: node.name,
    state: node.isAway ? 'away' : node.state,
    for: durationText(node.sinceMs),
    ...machineCells(node.attributes),
    availability: node.availability?.kind ?? 'unknown',
    'last seen': node.isAway && node.lastSeenAtMs ? timeText(node.lastSeenAtMs) : '',
    lends: lendsText(node.attributes),
    maintenance: String(node.attributes['Maintenance'] ?? ''),
  }))
  const columns = ['id', 'name', 'state', 'for', 'cores', 'memory', 'disk', 'os', 'arch']
  if (rows.some(({ availability }) => availability !== 'unknown')) columns.push('availability')
  if (rows.some(({ state }) => state === 'away')) columns.push('last seen')
  if (rows.some(({ lends }) => lends !== '')) columns.push('lends')
  if (rows.some(({ maintenance }) => maintenance !== '')) columns.push('maintenance')
  session.output.table(rows, columns)
  warnMissingNodes(session.output, reply.unreached)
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
  return [coresText, typeof bytes === 'number' && sizeText(bytes)].filter(Boolean).join(', ')
}

/** Returns the table cells that summarise a machine's hardware and operating system. */
export function machineCells(attributes: Attributes): Record<string, string | number> {
  const text = (name: string): string => (attributes[name] === undefined ? '' : String(attributes[name]))
  const bytes = (name: string): string => (typeof attributes[name] === 'number' ? sizeText(attributes[name]) : '')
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
