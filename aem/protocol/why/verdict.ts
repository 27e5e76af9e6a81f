import { attributeOf, type Attributes, type PeerId, type Runtime } from '../../../overlay/index.ts'
import { bytesText, countText, spanText } from '../base/index.ts'
import { inTheWayText } from '../reservations/index.ts'
import { fits, UNLIMITED_MS } from '../scheduling/index.ts'
import { isLargeEnough, availableAtMs, type CapacityReport } from './capacity-report.ts'
import { valuesFor, type Condition, type Wanted } from './condition.ts'
import { closingText, valueText } from './text.ts'

/** What is known of a node when it is asked why it does not run a job. */
export interface NodeFacts {
  readonly id: PeerId
  readonly name: string
  readonly state: 'alive' | 'suspect' | 'dead'
  /** With the live ones where it has just answered, else as its descriptor has them. */
  readonly attributes: Attributes
  readonly hasAnswered: boolean
  /** What it has promised to others, where it was asked. */
  readonly report?: CapacityReport
  /** Where this very job waits in its queue: how many come before it, and when it would start if all went as is known now. */
  readonly queued?: { readonly aheadCount: number; readonly startInMs?: number | undefined }
  /** What it last said to this very job, where it would not take a unit. */
  readonly refusal?: { readonly reason: string; readonly agoMs: number }
  /** Where jobs have failed there one after another: how many, and how long it still gets none. */
  readonly avoided?: { readonly jobsCount: number; readonly leftMs: number }
}

/**
 * Why a node does not run a job: `condition` (it is no such node), `unreachable`, `draining` (it takes nothing new, or nothing so long), `too-small` (not even
 * when it is empty), `avoided` (jobs have failed there one after another), `reserved` (for others, now or before the unit would end), `busy` (not now), `refused` (it said no), or `free`,
 * when nothing speaks against it.
 */
export const VERDICT_KINDS = [
  'condition',
  'unreachable',
  'draining',
  'too-small',
  'avoided',
  'reserved',
  'busy',
  'refused',
  'free',
] as const
export type VerdictKind = (typeof VERDICT_KINDS)[number]

export interface Verdict {
  readonly node: NodeFacts
  readonly kind: VerdictKind
  /** For people: `Cores >= 64: 8 here`. */
  readonly text: string
  /** The conditions that it does not fulfil, by index; of a node that does not answer those of its descriptor. */
  readonly failed: readonly number[]
  /** When there is room at the latest, where that is known: Unix time in milliseconds. */
  readonly roomAtMs?: number
}

/** What stands in the way at one node: what lasts longest comes first. */
export function verdictOf(
  node: NodeFacts,
  { conditions, wanted }: { readonly conditions: readonly Condition[]; readonly wanted: Wanted },
  runtime: Pick<Runtime, 'wallMs' | 'rng'>,
): Verdict {
  const failed = [...conditions.keys()].filter((index) => {
    const condition = conditions[index]!
    return isKnowable(condition, node) && !condition.holds(node.attributes, runtime)
  })
  const about = { node, failed }
  const [first] = failed
  if (first !== undefined) return { ...about, kind: 'condition', text: conditionText(conditions[first]!, node) }
  if (!node.hasAnswered) return { ...about, kind: 'unreachable', text: UNREACHABLE[node.state] }
  const maintenance = maintenanceText(node.attributes, wanted)
  if (maintenance !== undefined) return { ...about, kind: 'draining', text: maintenance }
  const shortfall = shortfallOf(node.attributes, wanted)
  if (shortfall !== undefined && node.report !== undefined && !isLargeEnough(node.report, wanted))
    return {
      ...about,
      kind: 'too-small',
      text: `${needText(wanted)} requested; the node offers only ${capacityText(node.report)}`,
    }
  if (node.avoided !== undefined) {
    const { jobsCount, leftMs } = node.avoided
    const text = `blocklisted for ${spanText(leftMs)}: the last ${jobsCount} jobs failed within seconds`
    return { ...about, kind: 'avoided', text }
  }
  const reserved = node.report && reservedInTheWay(node.report, wanted, runtime.wallMs)
  if (reserved !== undefined) return { ...about, kind: 'reserved', text: reserved }
  if (node.queued !== undefined) return { ...about, kind: 'busy', text: queueText(node.queued, node.attributes) }
  if (shortfall !== undefined) return { ...about, ...busy(shortfall, node, wanted, runtime.wallMs) }
  const kept = node.report && keptForNext(node.report, wanted)
  if (kept !== undefined) return { ...about, kind: 'busy', text: kept }
  if (node.refusal !== undefined) {
    const { reason, agoMs } = node.refusal
    return { ...about, kind: 'refused', text: `refused ${spanText(agoMs)} ago: ${reason}` }
  }
  return { ...about, kind: 'free', text: 'matches and has free capacity' }
}

const UNREACHABLE: Readonly<Record<NodeFacts['state'], string>> = {
  alive: 'not responding',
  suspect: 'not responding, suspected dead',
  dead: 'dead',
}

/** What is measured at this moment is known only of nodes that have answered. */
function isKnowable(condition: Condition, { hasAnswered, attributes }: NodeFacts): boolean {
  if (hasAnswered) return true
  if (condition.isLive) return false
  const announced = attributeOf(attributes, 'Dynamic')
  const live = Array.isArray(announced) ? announced.map((name) => name.toLowerCase()) : []
  return !condition.names.some((name) => live.includes(name.toLowerCase()))
}

function conditionText(condition: Condition, { attributes }: NodeFacts): string {
  const values = valuesFor(condition, attributes)
  const here = values.map(({ name, value }) => {
    if (value === undefined) return `${name} is not set`
    return values.length === 1 ? `found ${valueText(name, value)}` : `found ${name} ${valueText(name, value)}`
  })
  return here.length === 0 ? condition.text : `${condition.text}: ${here.join(', ')}`
}

/** Undefined where there is none, or it is far enough away. */
function maintenanceText(attributes: Attributes, { limitMs }: Wanted): string | undefined {
  if (attributeOf(attributes, 'Production') === false)
    return `draining: ${String(attributeOf(attributes, 'Maintenance') ?? 'not accepting new jobs')}`
  const freeSeconds = attributeOf(attributes, 'FreeTime')
  if (typeof freeSeconds !== 'number' || freeSeconds * 1_000 >= (limitMs ?? UNLIMITED_MS)) return undefined
  return closingText(freeSeconds * 1_000, limitMs)
}

/** What of a unit's share is not free; undefined where all is. A node that does not say has room, as far as anybody knows. */
function shortfallOf(attributes: Attributes, { cores, memoryBytes }: Wanted): string | undefined {
  const freeCores = attributeOf(attributes, 'FreeCores')
  const freeBytes = attributeOf(attributes, 'FreeMemory')
  if (typeof freeCores === 'number' && freeCores < cores)
    return `${countText(cores, 'core')} requested, ${freeCores} free`
  if (memoryBytes > 0 && typeof freeBytes === 'number' && freeBytes < memoryBytes)
    return `${bytesText(memoryBytes)} of memory requested, ${bytesText(freeBytes)} free`
  return undefined
}

/** What is reserved, where a unit would have no room beside it even if nothing else ran there. */
function reservedInTheWay(
  { capacity, reserved = [] }: CapacityReport,
  wanted: Wanted,
  wallMs: number,
): string | undefined {
  const { limitMs = Infinity } = wanted
  const one = reserved.find(
    (each) =>
      each.fromMs < wallMs + limitMs &&
      (capacity.cores - each.cores < wanted.cores || capacity.memoryBytes - each.memoryBytes < wanted.memoryBytes),
  )
  return one && inTheWayText({ ...one, span: one }, wanted.limitMs, wallMs)
}

/** Where a unit would be in the way of the next in the node's queue. */
function keptForNext({ next }: CapacityReport, wanted: Wanted): string | undefined {
  if (!next || fits(wanted, next.spare) || (wanted.limitMs ?? Infinity) <= next.startInMs) return undefined
  const start = `free resources are reserved for the next job in its queue, which starts in about ${spanText(next.startInMs)}`
  return `${start}; another job can start now only if it ends by then or ranks higher`
}

function queueText({ aheadCount, startInMs }: NonNullable<NodeFacts['queued']>, attributes: Attributes): string {
  const ahead = aheadCount === 0 ? 'next in its queue' : `${countText(aheadCount, 'unit')} ahead in its queue`
  return startInMs === undefined ? withForecast(ahead, attributes) : `${ahead}; starts in about ${spanText(startInMs)}`
}

/** Of a cluster its batch system may know more than the node, which has promised nothing to others who use it. */
function withForecast(text: string, attributes: Attributes): string {
  const waitSeconds = attributeOf(attributes, 'WaitTime')
  if (typeof waitSeconds !== 'number' || waitSeconds === 0) return text
  return `${text}; a core is expected to be free in ${spanText(waitSeconds * 1_000)}`
}

function busy(
  shortfall: string,
  { report, attributes }: NodeFacts,
  wanted: Wanted,
  wallMs: number,
): Pick<Verdict, 'kind' | 'text' | 'roomAtMs'> {
  const atMs = report && availableAtMs(report, wanted)
  if (atMs === undefined) return { kind: 'busy', text: withForecast(shortfall, attributes) }
  return { kind: 'busy', text: `${shortfall}; available within ${spanText(atMs - wallMs)}`, roomAtMs: atMs }
}

function needText({ cores, memoryBytes }: Wanted): string {
  const memory = memoryBytes > 0 ? ` and ${bytesText(memoryBytes)} of memory` : ''
  return `${countText(cores, 'core')}${memory}`
}

function capacityText({ capacity }: CapacityReport): string {
  return `${countText(capacity.cores, 'core')} and ${bytesText(capacity.memoryBytes)}`
}
