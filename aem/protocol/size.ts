import type { JobEvent } from './events.ts'
import { unitIdOf, type JobId } from './ids.ts'
import type { JobView, UnitView } from './job-view.ts'
import type { Lineup } from './launcher.ts'

/** Units that a running job is to have beside those that it has. */
export interface Growth {
  readonly count: number
  /** Since when it looks for nodes for them. */
  readonly sinceMs: number
  /** Why there are none yet, in words. */
  readonly reason: string
}

/** What a job whose size was changed knows of that. */
export interface Resizing {
  /** How many units it is to have. */
  readonly size?: number
  /** Absent where it has all units that it is to have. */
  readonly growth?: Growth
  /** The number of the event since which it has the units that it has; absent where it has those that it began with. */
  readonly lineupNumber?: number
  /** What asked for its last sizes: an answer may be lost, and the same be asked again. */
  readonly resizes?: readonly JobId[]
}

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
        ...(event.units.length > 0 && { lineupNumber: event.number }),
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
        lineupNumber: event.number,
        ...(growth && count > 0 && { growth: { ...growth, count } }),
      }
    }
    case 'moved':
      return {
        ...view,
        units: view.units.map((unit) =>
          event.units.includes(unit.index) ? joinedUnit(unit, event) : { ...unit, isGivenBack: true },
        ),
        lineupNumber: event.number,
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
export function sizeAnew(view: JobView, atMs: number): { readonly count: number; readonly growth?: Growth } {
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
export function lineupOf({ units, lineupNumber }: JobView): Lineup | undefined {
  if (lineupNumber === undefined) return undefined
  const absent = units.filter(({ isGivenBack, state }) => isGivenBack || state === 'waiting').map(({ index }) => index)
  return { asOf: lineupNumber, peers: units.map(({ node }) => node!), absent }
}

/** Those of the others, by index. */
export function absentUnits({ units }: Pick<JobView, 'units'>): readonly number[] {
  return units.filter(({ isGivenBack }) => isGivenBack).map(({ index }) => index)
}

function joiningUnits({ id, units }: JobView, { attempt, nodes }: SizeEvent & { type: 'joining' }): UnitView[] {
  return nodes.map((node, at) => {
    const index = units.length + at
    const unitId = unitIdOf(id, attempt, index)
    return { index, state: 'waiting', reason: 'its node is asked to confirm', node, attempt, unitId }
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
  return { index, state: 'exited', reason: 'never began', isGivenBack: true, ...(node !== undefined && { node }) }
}
