import {
  isStaticOn,
  valuesFor,
  valueText,
  type Condition,
  attributeOf,
  type Attributes,
  type PeerId,
  type Runtime,
} from '../../../overlay/index.ts'
import { bytesText, countText, FREE_DISK_BYTES_MIN, spanText } from '../base/index.ts'
import { gpusText } from '../jobspec/index.ts'
import { elsewhereText, inTheWayText } from '../reservations/index.ts'
import { fits, UNLIMITED_MS, gpuShortage, minus } from '../scheduling/index.ts'
import { availableAtMs, demandIn, type CapacityReport, type OtherGridsReport } from './capacity-report.ts'
import { type Wanted } from './condition.ts'
import { pauseOf } from './pause.ts'

/** The information about one node from which its verdict is derived. */
export interface NodeFacts {
  readonly id: PeerId
  readonly name: string
  readonly state: 'alive' | 'suspect' | 'dead'
  /** Includes dynamic attributes if the node replied, and otherwise only those in its descriptor. */
  readonly attributes: Attributes
  readonly hasAnswered: boolean
  /** How long ago the node was last seen, if it is away. */
  readonly awayMs?: number
  /** Set if it is away because it has this other protocol version. */
  readonly protocol?: number | undefined
  /** The node's capacity report, if it was fetched. */
  readonly report?: CapacityReport
  /** The job's position and estimated start, if it is in this node's queue. */
  readonly queued?: {
    readonly aheadCount: number
    readonly startInMs?: number | undefined
    readonly likelyInMs?: number | undefined
  }
  /** Why a policy forbids the job on this node. */
  readonly denial?: string | undefined
  /** The node's latest refusal of this job. */
  readonly refusal?: { readonly reason: string; readonly agoMs: number }
  /** If the node is blocklisted: the number of failed jobs and the time remaining. */
  readonly avoided?: { readonly jobsCount: number; readonly leftMs: number }
}

/**
 * Why a node is not running a job:
 * - `condition`: it fails a requirement.
 * - `unreachable`: it did not reply.
 * - `draining`: it is paused or in maintenance, or will be before the unit ends, or its disk is full.
 * - `too-small`: a unit would not fit even if it were idle.
 * - `avoided`: it is blocklisted.
 * - `reserved`: its resources are reserved now, or before the unit ends.
 * - `busy`: its resources are in use.
 * - `refused`: it rejected the job, or a policy forbids the job there.
 * - `free`: nothing prevents it.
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
  /** A human-readable reason, such as `Cores >= 64: found 8`. */
  readonly text: string
  /** The indexes of the failed conditions. For an unreachable node, only static ones are checked. */
  readonly failed: readonly number[]
  /** The Unix time in milliseconds by which the unit will fit, if known. */
  readonly roomAtMs?: number
  /** The shortage of GPUs on a busy node, if that is an obstacle. */
  readonly gpuShortfall?: string | undefined
}

/** Returns the longest-lasting obstacle to running the job on one node. */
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
  if (node.denial !== undefined) return { ...about, kind: 'refused', text: node.denial }
  if (node.protocol !== undefined)
    return { ...about, kind: 'unreachable', text: 'has another version of roost; see `roost nodes`' }
  if (node.awayMs !== undefined)
    return { ...about, kind: 'unreachable', text: `away, last seen ${spanText(node.awayMs)} ago` }
  if (!node.hasAnswered) return { ...about, kind: 'unreachable', text: UNREACHABLE[node.state] }
  const maintenance = maintenanceText(node.attributes, wanted)
  if (maintenance !== undefined) return { ...about, kind: 'draining', text: maintenance }
  if (hasFullDisk(node)) return { ...about, kind: 'draining', text: 'its disk is full' }
  const gpuShortfall = gpuShortfallOf(node, wanted)
  const shortfall = shortfallOf(node.attributes, wanted) ?? gpuShortfall
  if (
    shortfall !== undefined &&
    node.report !== undefined &&
    !fits(demandIn(node.report, wanted), node.report.capacity)
  )
    return {
      ...about,
      kind: 'too-small',
      text:
        gpuShortage(demandIn(node.report, wanted), node.report.capacity, 'suitable on the node') ??
        `${needText(wanted)} requested; the node offers only ${capacityText(node.report)}`,
    }
  if (node.avoided !== undefined) {
    const { jobsCount, leftMs } = node.avoided
    const text = `blocklisted for ${spanText(leftMs)}: the last ${jobsCount} jobs failed within seconds`
    return { ...about, kind: 'avoided', text }
  }
  const reserved = node.report && reservedInTheWay(node.report, wanted, runtime.wallMs)
  if (reserved !== undefined) return { ...about, kind: 'reserved', text: reserved }
  if (node.queued !== undefined) {
    const place = queueText(node.queued, node.attributes) + otherGridsText(node)
    return {
      ...about,
      kind: 'busy',
      gpuShortfall,
      text: gpuShortfall === undefined ? place : `${gpuShortfall}; ${place}`,
    }
  }
  if (shortfall !== undefined)
    return { ...about, gpuShortfall, ...busy(shortfall + otherGridsText(node), node, wanted, runtime.wallMs) }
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

/** Returns whether a condition can be evaluated. Dynamic values are known only for nodes that replied. */
export function isKnowable(condition: Condition, { hasAnswered, attributes }: NodeFacts): boolean {
  return hasAnswered || isStaticOn(condition, attributes)
}

function conditionText(condition: Condition, { attributes }: NodeFacts): string {
  const values = valuesFor(condition, attributes)
  const here = values.map(({ name, value }) => {
    if (value === undefined) return `${name} is not set`
    return values.length === 1 ? `found ${valueText(name, value)}` : `found ${name} ${valueText(name, value)}`
  })
  return here.length === 0 ? condition.text : `${condition.text}: ${here.join(', ')}`
}

/** Returns whether a node offers no cores because of its disk. */
function hasFullDisk({ attributes }: NodeFacts): boolean {
  return attributeOf(attributes, 'FreeCores') === 0 && Number(attributeOf(attributes, 'FreeDisk')) < FREE_DISK_BYTES_MIN
}

/** Describes the maintenance that blocks the unit, if any. */
function maintenanceText(attributes: Attributes, { limitMs }: Wanted): string | undefined {
  if (attributeOf(attributes, 'Production') === false)
    return (
      pauseOf(attributes) ?? `draining: ${String(attributeOf(attributes, 'Maintenance') ?? 'not accepting new jobs')}`
    )
  const freeSeconds = attributeOf(attributes, 'FreeTime')
  if (typeof freeSeconds !== 'number' || freeSeconds * 1_000 >= (limitMs ?? UNLIMITED_MS)) return undefined
  return closingText(freeSeconds * 1_000, limitMs)
}

/** Describes the resource that is short, if any. A node that does not report a resource is assumed to have enough. */
function shortfallOf(attributes: Attributes, { cores, memoryBytes, exclusive }: Wanted): string | undefined {
  const freeCores = attributeOf(attributes, 'FreeCores')
  const freeBytes = attributeOf(attributes, 'FreeMemory')
  if (typeof freeCores === 'number' && freeCores < cores)
    return `${countText(cores, 'core')} requested, ${freeCores} free`
  if (memoryBytes > 0 && typeof freeBytes === 'number' && freeBytes < memoryBytes)
    return `${bytesText(memoryBytes)} of memory requested, ${bytesText(freeBytes)} free`
  const unitsCount = Number(attributeOf(attributes, 'RunningJobs'))
  if (exclusive && unitsCount > 0 && attributeOf(attributes, 'BatchSystem') === undefined)
    return `the whole node requested, ${countText(unitsCount, 'unit')} running`
  return undefined
}

/** Describes a shortage of GPUs, if any. Without a capacity report, only the node's totals can be compared. */
function gpuShortfallOf({ attributes, report }: NodeFacts, wanted: Wanted): string | undefined {
  const { gpus } = wanted
  if (!gpus?.count) return undefined
  if (!report) {
    const free = Number(attributeOf(attributes, gpus.memoryBytes ? 'FreeGpuMemory' : 'FreeGpus'))
    return free < (gpus.memoryBytes ?? gpus.count) ? `${gpusText(gpus)} requested, not enough free` : undefined
  }
  const shortage = gpuShortage(demandIn(report, wanted), report.free)
  const busyCount = report.devices?.filter(({ isBusy }) => isBusy).length
  return shortage && busyCount ? `${shortage}, ${busyCount} busy outside roost` : shortage
}

/** Describes a reservation that would block the unit even on an otherwise idle node. */
function reservedInTheWay(report: CapacityReport, wanted: Wanted, wallMs: number): string | undefined {
  const { limitMs = Infinity } = wanted
  const needed = demandIn(report, wanted)
  const isInTheWay = (each: OtherGridsReport['reserved'][number]): boolean =>
    each.fromMs < wallMs + limitMs && !fits(needed, minus(report.capacity, each))
  const elsewhere = report.otherGrids?.reserved.find(isInTheWay)
  if (elsewhere) return elsewhereText(elsewhere)
  const one = report.reserved?.find(isInTheWay)
  return one && inTheWayText({ ...one, span: one }, wanted.limitMs, wallMs)
}

/** Explains why the unit cannot be backfilled ahead of the node's next job, if it cannot. */
function keptForNext(report: CapacityReport, wanted: Wanted): string | undefined {
  const { next } = report
  if (!next || fits(demandIn(report, wanted), next.spare) || (wanted.limitMs ?? Infinity) <= next.startInMs)
    return undefined
  const start = `free resources are reserved for the next job in its queue, which starts in about ${spanText(next.startInMs)}`
  return `${start}; another job can start now only if it ends by then or ranks higher`
}

/** Returns a clause about the machine's other grids, or nothing if they are not in the way. */
function otherGridsText({ report }: NodeFacts): string {
  if (!report?.otherGrids) return ''
  const { used, goFirst } = report.otherGrids
  const gpusCount = Object.values(used.gpus ?? {}).filter((share) => share > 0).length
  const amounts = [
    used.cores > 0 && countText(used.cores, 'core'),
    used.memoryBytes > 0 && `${bytesText(used.memoryBytes)} of memory`,
    gpusCount > 0 && countText(gpusCount, 'GPU'),
  ].filter(Boolean)
  if (amounts.length > 0) return `; other grids use ${amounts.join(', ')}`
  return goFirst ? '; a job of another grid has waited longer' : ''
}

function queueText(place: NonNullable<NodeFacts['queued']>, attributes: Attributes): string {
  const { aheadCount } = place
  const startInMs = place.likelyInMs ?? place.startInMs
  const ahead = aheadCount === 0 ? 'next in its queue' : `${countText(aheadCount, 'unit')} ahead in its queue`
  return startInMs === undefined ? withForecast(ahead, attributes) : `${ahead}; starts in about ${spanText(startInMs)}`
}

/** Appends the batch system's wait estimate, which includes users outside roost. */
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
  const atMs = report && availableAtMs(report, demandIn(report, wanted))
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

/** Explains why upcoming maintenance prevents a unit from starting. */
export function closingText(leftMs: number, limitMs: number | undefined): string {
  const length = limitMs === undefined ? 'has no time limit' : `may take ${spanText(limitMs)}`
  return `maintenance starts in ${spanText(leftMs)}, and the unit ${length}`
}
