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

export interface ObservedJob {
  readonly owner: string
  readonly reason: string
  readonly units: readonly {
    readonly index: number
    readonly state: string
    readonly node?: string | undefined
    readonly unitId?: string | undefined
    readonly leaseMs?: number | undefined
  }[]
  readonly reserved?: unknown
  readonly silences?: readonly { readonly unit: number; readonly frozenAtMs?: number | undefined }[]
  readonly description?: { readonly attached?: unknown } | undefined
}

/** What one node can see of the machines that run a job. */
export interface Observer {
  readonly wallMs: number
  nodeOf(id: string): Pick<NodeInfo, 'name' | 'state' | 'attributes'> | undefined
  /** Returns whether a unit is frozen on this node. */
  isFrozen(unitId: string): boolean
}

/** Explains why a job's running units make no progress, or cannot be seen to. A worker's own knowledge comes first. */
export function findInterruption(job: ObservedJob, { wallMs, nodeOf, isFrozen }: Observer): Interrupted | undefined {
  if (job.reserved) return undefined
  const running = job.units.filter(({ state }) => state === 'running')
  const frozen = running.find(({ unitId }) => unitId !== undefined && isFrozen(unitId))
  if (frozen) {
    const reason = `it is frozen on ${nodeOf(frozen.node!)?.name ?? frozen.node}, until that machine reaches the job's controller`
    return { interruption: 'frozen', reason }
  }
  const silences = (job.silences ?? []).flatMap(({ unit, frozenAtMs }) => {
    const silent = running.find(({ index }) => index === unit)
    // In a log from before 0.4, a silence lacks `frozenAtMs`, and its unit is frozen. A unit without a lease never freezes.
    return silent ? (frozenAtMs ?? (silent.leaseMs === undefined ? Infinity : 0)) : []
  })
  if (silences.length > 0)
    return { interruption: Math.min(...silences) <= wallMs ? 'frozen' : 'out-of-contact', reason: job.reason }
  const down = running.map(({ node }) => nodeOf(node!)).find((node) => node?.state === 'dead' || node?.state === 'left')
  if (down) return { interruption: 'out-of-contact', reason: `${job.reason}; ${down.name} does not answer` }
  const pause = describePause(job, nodeOf)
  if (pause !== undefined) return { interruption: 'suspended', reason: pause }
  const starved = running.find(
    ({ node, unitId }) => unitId !== undefined && isStarved(unitId, nodeOf(node!)?.attributes),
  )
  if (!starved) return undefined
  const reason = `it gets almost no CPU time, because ${nodeOf(starved.node!)!.name} is busy with other work; it will move if that helps`
  return { interruption: 'starved', reason }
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

/** Returns the state to show to people. JSON keeps `state` and `interruption` apart. */
export function stateText(job: {
  readonly state: JobState
  readonly interruption?: Interruption | undefined
  readonly cancelling?: unknown
}): string {
  const isCancelling = job.cancelling !== undefined && !isFinal(job.state)
  if (job.interruption === 'out-of-contact') return `${isCancelling ? 'cancelling' : job.state}, out of contact`
  return isCancelling ? 'cancelling' : (job.interruption ?? job.state)
}
