import { shape } from '../../../overlay/index.ts'
import { NODES_MAX, unitIdOf, unitIndex } from '../base/index.ts'
import type { JobEvent } from './events.ts'
import type { Growth, JobView, UnitView } from './job-view.ts'
import type { PeerList } from './unit-order.ts'

export type SizeEvent = Extract<JobEvent, { readonly type: 'resized' | 'joining' | 'joined' | 'moved' | 'delayed' }>

/** Wishes that a job remembers. */
const RESIZES_KEPT_MAX = 64

/**
 * A job's units after one more event about its size. An index is given once in an attempt, so that no unit can be taken for another: those that
 * were given back, and those whose nodes did not confirm, keep theirs, and count for nothing.
 */
export function sizeAfter(view: JobView, event: SizeEvent): JobView {
  const { growth, ...sized } = view
  switch (event.type) {
    case 'resized': {
      const units = view.units.map((unit) =>
        event.units.includes(unit.index) ? { ...unit, isGivenBack: true as const } : unit,
      )
      return {
        ...sized,
        units,
        size: runningUnits({ units }).length + event.missing,
        ...growthTo(event.missing, growth, event.atMs),
        ...(event.units.length > 0 && { peerListNumber: event.number }),
        resizes: [...(view.resizes ?? []), event.wish].slice(-RESIZES_KEPT_MAX),
      }
    }
    case 'joining':
      return { ...view, units: [...view.units, ...joiningUnits(view, event)] }
    case 'joined': {
      const count = (growth?.count ?? 0) - event.units.length
      return {
        ...sized,
        units: view.units.map((unit) => (unit.state === 'waiting' ? joinedUnit(unit, event) : unit)),
        peerListNumber: event.number,
        ...(growth && count > 0 && { growth: { ...growth, count } }),
      }
    }
    case 'moved':
      return {
        ...view,
        units: view.units.map((unit) =>
          event.units.includes(unit.index) ? joinedUnit(unit, event) : { ...unit, isGivenBack: true },
        ),
        peerListNumber: event.number,
      }
    case 'delayed':
      return {
        ...view,
        units: view.units.map((unit) => (unit.state === 'waiting' ? unjoinedUnit(unit) : unit)),
        ...(growth && { growth: { ...growth, reason: event.reason } }),
      }
  }
}

/**
 * With how many units a job begins anew, and how many are to join it then: no more start together than were submitted to do so, since nobody knows whether the grid ever
 * has room for all at once.
 */
export function sizeForRetry(view: JobView, atMs: number): { readonly count: number; readonly growth?: Growth } {
  const { size, growth, description, units } = view
  if (size === undefined) return { count: units.length }
  const count = Math.min(size, description.nodes)
  return { count, ...growthTo(size - count, growth, atMs) }
}

function growthTo(count: number, before: Growth | undefined, atMs: number): { readonly growth?: Growth } {
  if (count === 0) return {}
  const { sinceMs = atMs, reason = 'looking for nodes' } = before ?? {}
  return { growth: { count, sinceMs, reason } }
}

/** The units of a job that it has not given back: by them it is judged. */
export function ownUnits({ units }: Pick<JobView, 'units'>): readonly UnitView[] {
  return units.filter(({ isGivenBack }) => !isGivenBack)
}

/** Those of them that a checkpoint has, by their places in it. One that is only joining begins with nothing then, too. */
export function savedUnits(view: Pick<JobView, 'units'>): readonly UnitView[] {
  return ownUnits(view).filter(({ state }) => state !== 'waiting')
}

/** Those of them that have begun, or are about to, and not ended. */
export function runningUnits(view: Pick<JobView, 'units'>): readonly UnitView[] {
  return ownUnits(view).filter(({ state }) => state === 'starting' || state === 'running')
}

/** Which units a running job has, and where; undefined where these are those that its attempt began with, who know each other. */
export function peerListOf({ units, peerListNumber }: JobView): PeerList | undefined {
  if (peerListNumber === undefined) return undefined
  const absent = units.filter(({ isGivenBack, state }) => isGivenBack || state === 'waiting').map(({ index }) => index)
  return { asOf: peerListNumber, peers: units.map(({ node }) => node!), absent }
}

/** Those of the others, by index. */
export function absentUnits({ units }: Pick<JobView, 'units'>): readonly number[] {
  return units.filter(({ isGivenBack }) => isGivenBack).map(({ index }) => index)
}

function joiningUnits({ id, units }: JobView, { attempt, nodes }: SizeEvent & { type: 'joining' }): UnitView[] {
  return nodes.map((node, at) => {
    const index = units.length + at
    const unitId = unitIdOf(id, attempt, index)
    return { index, state: 'waiting', reason: 'waiting for its node to confirm', node, attempt, unitId }
  })
}

function joinedUnit(unit: UnitView, { units, leaseMs, unleased = [] }: Joined): UnitView {
  if (!units.includes(unit.index)) return unjoinedUnit(unit)
  const isLeased = leaseMs !== undefined && !unleased.includes(unit.index)
  return { ...unit, state: 'starting', reason: 'its node has confirmed', ...(isLeased && { leaseMs }) }
}

type Joined = Pick<SizeEvent & { type: 'joined' }, 'units' | 'leaseMs' | 'unleased'>

/** Without an id: whoever asks for it hears that it is not wanted. */
function unjoinedUnit({ index, node }: UnitView): UnitView {
  return { index, state: 'exited', reason: 'never started', isGivenBack: true, ...(node !== undefined && { node }) }
}

/** How many units a job is to have, how many more or, below 0, fewer; or which of them it gives back. */
export type Size = { readonly count: number } | { readonly change: number } | { readonly units: readonly number[] }

const sizeShape = shape.record({
  count: shape.optional(shape.integer(0, NODES_MAX)),
  change: shape.optional(shape.integer(-NODES_MAX, NODES_MAX)),
  units: shape.optional(shape.list(unitIndex, NODES_MAX)),
})

/** What somebody wants of a job's size, or `MESSAGE_MALFORMED`. */
export function readSize(value: unknown, path = 'wish'): Size {
  const { count, change, units } = sizeShape(value, path)
  const wanted = [count !== undefined && { count }, change !== undefined && { change }, units && { units }]
  const [size, other] = wanted.filter((one) => typeof one === 'object')
  if (size === undefined || other !== undefined) throw shape.malformed(path, 'one of `count`, `change` and `units`')
  return size
}
