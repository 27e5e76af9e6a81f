import { durationText, sizeFlagBytes, sizeText, unitDurationFlagMs } from '../../../lib/terminal/index.ts'
import { loadMemberNames, RoostError, type NamedQueue, type QueueSettings } from '../../../overlay/index.ts'
import type { Flags } from '../action.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'
import { warnOfUnknownNames } from './find/index.ts'

/** The parser of each setting. Its flag is its name without the unit. */
const PARSERS: Readonly<Record<keyof QueueSettings, (flag: string, text: string) => unknown>> = {
  where: (_flag, text) => text,
  rank: (_flag, text) => text,
  priority: wholeNumber,
  allow: (_flag, text) => text.split(',').map((name) => name.trim()),
  defaultTimeMs: unitDurationFlagMs,
  defaultCores: wholeNumber,
  defaultMemoryBytes: sizeFlagBytes,
  defaultGpus: wholeNumber,
  maxTimeMs: unitDurationFlagMs,
  maxCores: wholeNumber,
  maxMemoryBytes: sizeFlagBytes,
  maxGpus: wholeNumber,
  maxNodes: wholeNumber,
}

export async function list(session: Session): Promise<void> {
  const { queues } = await get<{ queues: NamedQueue[] }>(session, '/vo/queues')
  session.output.document({ queues })
  if (queues.length > 0) await print(session, queues)
  else session.output.progress('no queues; an admin can add one with `roost vo queue create`')
}

export async function create(session: Session, [name]: readonly string[], flags: Flags): Promise<void> {
  await report(session, await send(session, 'POST', '/vo/queues', { name, ...settingsOf(flags) }))
}

export async function set(session: Session, [name]: readonly string[], flags: Flags): Promise<void> {
  await report(session, await send(session, 'PUT', pathOf(name), settingsOf(flags)))
}

export async function remove(session: Session, [name]: readonly string[]): Promise<void> {
  session.output.document(await send<NamedQueue>(session, 'DELETE', pathOf(name)))
  session.output.line(`removed queue ${name}; its jobs continue`)
}

function pathOf(name = ''): string {
  if (/^\.*$/.test(name)) throw new RoostError('USAGE', `expected the name of a queue, got "${name}"`)
  return `/vo/queues/${encodeURIComponent(name)}`
}

function settingsOf(flags: Flags): Record<string, unknown> {
  const settings: Record<string, unknown> = {}
  for (const [key, parse] of Object.entries(PARSERS)) {
    const option = key.replace(/(Ms|Bytes)$/, '')
    if (flags[option] === undefined) continue
    const text = String(flags[option])
    const isUnset = text === 'unset' || (text === 'unlimited' && key.startsWith('max'))
    settings[key] = isUnset ? null : parse(`--${option.replace(/[A-Z]/, '-$&').toLowerCase()}`, text)
  }
  return settings
}

function wholeNumber(flag: string, text: string): number {
  if (/^-?\d+$/.test(text)) return Number(text)
  throw new RoostError('USAGE', `${flag}: "${text}" is not a whole number`, {
    hint: 'to remove the setting, write `unset`',
  })
}

/** Prints a changed queue, and warns if an expression looks like a mistake. */
async function report(session: Session, queue: NamedQueue): Promise<void> {
  session.output.document(queue)
  await print(session, [queue])
  // The change is stored, so a failed search must not fail the command.
  if (queue.rank !== undefined)
    await warnOfUnknownNames(session, queue.rank, '--rank: ', ['InputBytes']).catch(() => {})
  if (queue.where === undefined) return
  await warnOfUnknownNames(session, queue.where, '--where: ').catch(() => {})
  const query = { where: queue.where, count: 1 }
  const found = await send<{ nodes: unknown[] }>(session, 'POST', '/find', query).catch(() => undefined)
  if (found?.nodes.length === 0)
    session.output.progress('no node matches the condition now; check it with `roost find`', 'warning')
}

async function print(session: Session, queues: readonly NamedQueue[]): Promise<void> {
  const members = await loadMemberNames(session)
  const rows = queues.map((queue) => ({
    name: queue.name,
    priority: queue.priority ?? '-',
    default: limitsText(queue, 'default'),
    maximum: limitsText(queue, 'max'),
    allow: members.inText(queue.allow?.join(', ') ?? 'all'),
    rank: queue.rank ?? '-',
    where: queue.where ?? '-',
  }))
  session.output.table(rows, ['name', 'priority', 'default', 'maximum', 'allow', 'rank', 'where'])
}

function limitsText(queue: NamedQueue, kind: 'default' | 'max'): string {
  const [timeMs, memoryBytes] = [queue[`${kind}TimeMs`], queue[`${kind}MemoryBytes`]]
  const counts = {
    core: queue[`${kind}Cores`],
    GPU: queue[`${kind}Gpus`],
    node: kind === 'max' ? queue.maxNodes : undefined,
  }
  const parts = [
    timeMs && durationText(timeMs),
    memoryBytes && sizeText(memoryBytes),
    ...Object.entries(counts).map(
      ([noun, count]) => count !== undefined && `${count} ${noun}${count === 1 ? '' : 's'}`,
    ),
  ]
  return parts.filter(Boolean).join(', ') || '-'
}
