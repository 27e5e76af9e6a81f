import type { Attributes, NodeInfo } from '../../../overlay/index.ts'
import { isFinal, type JobState } from '../model/index.ts'
import { describePause } from './pause.ts'

/**
 * What keeps a job whose `state` is `running` from doing so, or from being seen to. It is `frozen` by a worker whose
 * lease has ended, or `suspended` for a machine's owner. One that is `out-of-contact` is probably still running, and
 * a `starved` one gets almost no CPU time.
 */
export const INTERRUPTIONS = ['frozen', 'suspended', 'out-of-contact', 'starved'] as const
export type Interruption = (typeof INTERRUPTIONS)[number]

export interface Interrupted {
  readonly interruption: Interruption
  readonly reason: string
}

export interface ObservedUnit {
  readonly index: number
  readonly state: string
  readonly node?: string | undefined
  readonly unitId?: string | undefined
  readonly leaseMs?: number | undefined
}

export interface ObservedJob {
  readonly owner: string
  readonly reason: string
  readonly units: readonly ObservedUnit[]
  readonly reserved?: unknown
  readonly cancelling?: unknown
  readonly retrying?: unknown
  readonly suspending?: { readonly isOn: boolean } | undefined
  readonly silences?: readonly { readonly unit: number; readonly frozenAtMs?: number | undefined }[] | undefined
  readonly description?: { readonly attached?: unknown } | undefined
}

/** What one node can see of the machines that run a job. */
export interface Observer {
  readonly wallMs: number
  nodeOf(id: string): Pick<NodeInfo, 'name' | 'state' | 'attributes'> | undefined
  /** Returns whether a unit is frozen on this node. */
  isFrozen(unitId: string): boolean
}

/** Why a unit is interrupted. `source` ranks the evidence: the worker's own, the log's, membership's, or an attribute. */
interface Finding extends Interrupted {
  readonly source: (typeof SOURCES)[number]
}

const SOURCES = ['worker', 'log', 'membership', 'attributes'] as const

/** Explains why a job's running units make no progress, or cannot be seen to. The best evidence decides. */
export function findInterruption(job: ObservedJob, observer: Observer): Interrupted | undefined {
  const rankOf = ({ source, interruption }: Finding): number =>
    SOURCES.indexOf(source) * INTERRUPTIONS.length + INTERRUPTIONS.indexOf(interruption)
  const findings = job.units.flatMap((unit) => findUnitInterruption(job, unit, observer) ?? [])
  const [first] = findings.toSorted((one, other) => rankOf(one) - rankOf(other))
  if (!first) return undefined
  const { interruption, source, reason } = first
  if (source === 'log') return { interruption, reason: job.reason }
  const hasRequest = (job.cancelling ?? job.retrying ?? job.suspending) !== undefined
  return { interruption, reason: source === 'membership' && hasRequest ? `${job.reason}; ${reason}` : reason }
}

/** Explains why one running unit makes no progress, or cannot be seen to. */
export function findUnitInterruption(
  job: ObservedJob,
  unit: ObservedUnit,
  { wallMs, nodeOf, isFrozen }: Observer,
): Finding | undefined {
  if (job.reserved || unit.state !== 'running') return undefined
  const node = nodeOf(unit.node!)
  const name = node?.name ?? unit.node
  const frozen = {
    interruption: 'frozen',
    reason: `it is frozen on ${name}, until that machine reaches the job's controller`,
  } as const
  const unknown = {
    interruption: 'out-of-contact',
    reason: `${name} does not answer, so it is not known whether the process still runs`,
  } as const
  if (unit.unitId !== undefined && isFrozen(unit.unitId)) return { ...frozen, source: 'worker' }
  const silence = job.silences?.find((one) => one.unit === unit.index)
  if (silence) {
    // In a log from before 0.4, a silence lacks `frozenAtMs`, and its unit is frozen. A unit without a lease never freezes.
    const frozenAtMs = silence.frozenAtMs ?? (unit.leaseMs === undefined ? Infinity : 0)
    return { ...(frozenAtMs <= wallMs ? frozen : unknown), source: 'log' }
  }
  if (node?.state === 'dead' || node?.state === 'left') return { ...unknown, source: 'membership' }
  const pause = describePause({ owner: job.owner, description: job.description, units: [unit] }, nodeOf)
  if (pause !== undefined) return { interruption: 'suspended', reason: pause, source: 'attributes' }
  if (unit.unitId === undefined || !isStarved(unit.unitId, node?.attributes)) return undefined
  const reason = `it gets almost no CPU time, because ${name} is busy with other work; it will move if that helps`
  return { interruption: 'starved', reason, source: 'attributes' }
}

/** How many starved units a node advertises, and how much of their ids. Every node stores its descriptor. */
const STARVED_COUNT_MAX = 32
const STARVED_ID_CHARS = 16

export function starvationAttributes(unitIds: readonly string[]): Attributes {
  const tags = unitIds.slice(0, STARVED_COUNT_MAX).map((unitId) => unitId.slice(-STARVED_ID_CHARS))
  return tags.length > 0 ? { StarvedUnits: tags.toSorted() } : {}
}

/** Returns whether a node advertises that one of its units is starved. */
export function isStarved(unitId: string, { StarvedUnits: tags }: Attributes = {}): boolean {
  return Array.isArray(tags) && tags.includes(unitId.slice(-STARVED_ID_CHARS))
}

/** Returns a job's `status`, which is what clients show. Only the daemon calls this. */
export function stateText(job: {
  readonly state: JobState
  readonly interruption?: Interruption | undefined
  readonly cancelling?: unknown
  readonly suspending?: ObservedJob['suspending']
}): string {
  const change = job.suspending && (job.suspending.isOn ? 'suspending' : 'resuming')
  const pending = job.cancelling !== undefined && !isFinal(job.state) ? 'cancelling' : change
  if (job.interruption === 'out-of-contact') return `${pending ?? job.state}, out of contact`
  return pending ?? job.interruption ?? job.state
}
