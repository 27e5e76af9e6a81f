import { shape } from '../../../overlay/index.ts'
import { NODES_MAX, unitIdOf, unitIndex } from '../base/index.ts'
import type { JobEvent } from './events.ts'
import type { Growth, JobView, UnitView } from './job-view.ts'
import type { PeerList } from './unit-order.ts'

export type SizeEvent = Extract<JobEvent, { readonly type: 'resized' | 'joining' | 'joined' | 'moved' | 'delayed' }>

/** How many resize request ids a job remembers. */
const RESIZES_KEPT_MAX = 64

/**
 * Applies an event that changes a job's set of units. An index is never reused within an attempt, so units cannot be
 * confused. Removed and unconfirmed units keep their indexes, but no longer count.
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
      if (event.slot !== undefined)
        return {
          ...view,
          attempt: event.attempt,
          units: view.units.toSpliced(event.slot, 1, ...joiningUnits(view, event)),
        }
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
 * Returns how many units a retry starts with, and how many join later. The gang is never larger than at submission,
 * because the grid may never fit a larger one at once.
 */
export function sizeForRetry(view: JobView, atMs: number): { readonly count: number; readonly growth?: Growth } {
  const { size, growth, description, units } = view
  if (size === undefined || description.service) return { count: units.length }
  const count = Math.min(size, description.nodes)
  return { count, ...growthTo(size - count, growth, atMs) }
}

function growthTo(count: number, before: Growth | undefined, atMs: number): { readonly growth?: Growth } {
  if (count === 0) return {}
  const { sinceMs = atMs, reason = 'looking for nodes' } = before ?? {}
  return { growth: { count, sinceMs, reason } }
}

/** Returns the units that have not been removed. They determine the job's outcome. */
export function ownUnits({ units }: Pick<JobView, 'units'>): readonly UnitView[] {
  return units.filter(({ isGivenBack }) => !isGivenBack)
}

/**
 * Returns the units that a checkpoint contains, in order. Joining units are left out, and start empty after a restart.
 * The units of a job with tasks still have their ranks' files after the command has released them.
 */
export function savedUnits(view: Pick<JobView, 'units' | 'description'>): readonly UnitView[] {
  if (view.description.tasks) return view.units
  return ownUnits(view).filter(({ state }) => state !== 'waiting')
}

/** Returns the starting and running units that have not been removed. */
export function runningUnits(view: Pick<JobView, 'units'>): readonly UnitView[] {
  return ownUnits(view).filter(({ state }) => state === 'starting' || state === 'running')
}

/** Returns the current peer list, or undefined if the units still have the one that they started with. */
export function peerListOf({ units, peerListNumber }: JobView): PeerList | undefined {
  if (peerListNumber === undefined) return undefined
  const absent = units.filter(({ isGivenBack, state }) => isGivenBack || state === 'waiting').map(({ index }) => index)
  return { asOf: peerListNumber, peers: units.map(({ node }) => node!), absent }
}

/** Returns the indexes of the removed units. */
export function absentUnits({ units }: Pick<JobView, 'units'>): readonly number[] {
  return units.filter(({ isGivenBack }) => isGivenBack).map(({ index }) => index)
}

function joiningUnits({ id, units }: JobView, { attempt, nodes, slot }: SizeEvent & { type: 'joining' }): UnitView[] {
  return nodes.map((node, at) => {
    const index = (slot ?? units.length) + at
    const { failuresCount } = units[index] ?? {}
    const unitId = unitIdOf(id, attempt, index)
    return {
      index,
      state: 'waiting',
      reason: 'waiting for its node to confirm',
      node,
      attempt,
      unitId,
      ...(failuresCount && { failuresCount }),
    }
  })
}

function joinedUnit(unit: UnitView, { units, leaseMs, unleased = [] }: Joined): UnitView {
  if (!units.includes(unit.index)) return unjoinedUnit(unit)
  const isLeased = leaseMs !== undefined && !unleased.includes(unit.index)
  return { ...unit, state: 'starting', reason: 'its node has confirmed', ...(isLeased && { leaseMs }) }
}

type Joined = Pick<SizeEvent & { type: 'joined' }, 'units' | 'leaseMs' | 'unleased'>

/** Marks a unit that did not join. It loses its id, so a worker that asks about it is told to release it. */
function unjoinedUnit({ index, node }: UnitView): UnitView {
  return { index, state: 'exited', reason: 'never started', isGivenBack: true, ...(node !== undefined && { node }) }
}

/** A resize request: a target count, a positive or negative change, or the units to remove. */
export type Size = { readonly count: number } | { readonly change: number } | { readonly units: readonly number[] }

const sizeShape = shape.record({
  count: shape.optional(shape.integer(0, NODES_MAX)),
  change: shape.optional(shape.integer(-NODES_MAX, NODES_MAX)),
  units: shape.optional(shape.list(unitIndex, NODES_MAX)),
})

/** Parses a resize request, or throws `MESSAGE_MALFORMED`. */
export function readSize(value: unknown, path = 'wish'): Size {
  const { count, change, units } = sizeShape(value, path)
  const wanted = [count !== undefined && { count }, change !== undefined && { change }, units && { units }]
  const [size, other] = wanted.filter((one) => typeof one === 'object')
  if (size === undefined || other !== undefined) throw shape.malformed(path, 'one of `count`, `change` and `units`')
  return size
}
