import {
  attributeOf,
  explainAvailability,
  isAttributeName,
  RoostError,
  type Attributes,
  type AttributeValue,
} from '../../../overlay/index.ts'
import { durationText, printableLine, sizeText, timeText } from '../../../lib/terminal/index.ts'
import { parseLabel } from '../../config/index.ts'
import type { AvailabilityReport, NodeReport } from '../../api/index.ts'
import type { Flags } from '../action.ts'
import { printAddresses } from '../addresses.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'
import { describeAvailability } from './availability-text.ts'
import { stateText } from './nodes.ts'

/** Implements `roost node show ID`. */
export async function showNode(session: Session, [id]: readonly string[]): Promise<void> {
  if (id === '')
    throw new RoostError('USAGE', 'the node id is empty', { hint: 'give a node name, an id or an id prefix' })
  const node = await get<NodeReport>(session, `/nodes/${encodeURIComponent(id!)}`)
  session.output.document(node)
  printNode(session, node)
}

/** `roost node label name=value... -name...`: applies all changes, or none if one is malformed. */
export async function labelNode(session: Session, labels: readonly string[], flags: Flags): Promise<void> {
  const set: Record<string, AttributeValue> = {}
  const remove: string[] = []
  for (const label of labels)
    if (label.startsWith('-')) remove.push(removedName(label))
    else {
      const { name, value } = parseLabel(label, (text) => session.output.progress(text, 'warning'))
      set[name] = value
    }
  const node = await send<NodeReport>(session, 'PUT', '/labels', { set, remove, force: flags['force'] })
  session.output.document(node)
  for (const name of [...Object.keys(set), ...remove]) {
    const value = attributeOf(node.attributes, name)
    session.output.line(value === undefined ? `${name} is not set` : `${name} = ${JSON.stringify(value)}`)
  }
}

/** Implements `roost node availability [KIND]`. */
export async function setAvailability(session: Session, [setting]: readonly string[]): Promise<void> {
  const report = await (setting
    ? send<AvailabilityReport>(session, 'PUT', '/node/availability', { setting })
    : get<AvailabilityReport>(session, '/node/availability'))
  session.output.document(report)
  session.output.line(describeAvailability(report))
}

function removedName(label: string): string {
  const name = label.replace(/^-+/, '')
  if (isAttributeName(name)) return name
  throw new RoostError('ATTRIBUTE_INVALID', `cannot remove "${label}": invalid label name`, { hint: 'write -name' })
}

function printNode({ output }: Session, node: NodeReport): void {
  output.line(`id         ${node.id}`)
  output.line(`name       ${printableLine(node.name)}`)
  if (stateText(node) === 'away' && node.lastSeenAtMs)
    output.line(`state      away, last seen ${timeText(node.lastSeenAtMs)}`)
  else if (node.protocol) output.line(`state      ${stateText(node)}, with protocol version ${node.protocol}`)
  else output.line(`state      ${stateText(node)}, for ${durationText(node.sinceMs)}`)
  if (node.availability)
    output.line(`available  ${node.availability.kind} (${explainAvailability(node.availability).reason})`)
  output.line(`sequence   ${node.sequence}`)
  printAddresses(output, node.addresses, 11)
  output.line('')
  output.table(attributeRows(node.attributes), ['attribute', 'value'])
}

/** Formats an attribute as queries see it, adding a readable size to byte counts. */
function formatAttribute(name: string, value: AttributeValue): string {
  if (Array.isArray(value)) return value.join(', ')
  return BYTES.has(name) && typeof value === 'number' ? `${value} (${sizeText(value)})` : String(value)
}

const BYTES: ReadonlySet<string> = new Set([
  'Memory',
  'VirtualMemory',
  'Disk',
  'GpuMemory',
  'JobMemory',
  'FreeGpuMemory',
  'FreeMemory',
  'FreeDisk',
])

function attributeRows(attributes: Attributes): { attribute: string; value: string }[] {
  return Object.entries(attributes)
    .toSorted(([a], [b]) => a.localeCompare(b))
    .map(([attribute, value]) => ({ attribute, value: formatAttribute(attribute, value) }))
}
