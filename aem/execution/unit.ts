import { RoostError } from '../../overlay/index.ts'
import type { UnitId, UnitOrder, UnitUsage } from '../protocol/index.ts'
import type { Cgroup } from './cgroup/index.ts'
import type { Confinement } from './confinement.ts'
import type { Staging } from './staging/index.ts'
import type { Meter } from './metering/index.ts'
import { isRunning } from './system/index.ts'
import type { UnitDirectory } from './unit-directory.ts'
import type { UnitSocket } from './unit-socket.ts'

/** A unit as this life of the daemon knows it. */
export interface Unit {
  order: UnitOrder
  /** As of which event of its job it knows the others. */
  lineupAsOf: number
  directory: UnitDirectory | undefined
  state: 'preparing' | 'running' | 'ended'
  /** Gives up while its sandbox is prepared. */
  readonly preparation: AbortController
  /** While its input files come. */
  staging: Staging | undefined
  /** Whether we hear of the end of its shim. Others are looked at. */
  isAnnounced: boolean
  outputStoppedAtMs: number | undefined
  /** While its output is looked at, or rotated. */
  bounding?: Promise<void> | undefined
  socket: UnitSocket | undefined
  cgroup: Cgroup | undefined
  confinement: Confinement | undefined
  /** Watches what it uses while it runs. */
  meter: Meter | undefined
  /** What it has used, once it has ended. */
  usage: UnitUsage | undefined
  /** Resolves when what the system kept for it is given back. */
  cleared: Promise<void>
  readonly ended: PromiseWithResolvers<void>
  leasedUntilMs: number | undefined
}

/** Of a unit that never ran here, or whose directory is gone. */
export function nothingLeft(unitId: UnitId): RoostError {
  return new RoostError('UNIT_NOT_FOUND', `unit ${unitId} has left nothing on this node`, {
    hint: 'its sandbox may have been cleared away; `roost show JOB` says where it ran',
  })
}

/** `CONFLICT` where it does not run, or not here. */
export function runningAmong<Known extends Unit>(units: ReadonlyMap<UnitId, Known>, unitId: UnitId): Known {
  const unit = units.get(unitId)
  if (unit?.state === 'running' && unit.directory?.group !== undefined) return unit
  throw new RoostError('CONFLICT', `unit ${unitId} does not run on this node`, {
    hint: '`roost show JOB` says how its units stand',
  })
}

/** `CANCELLED` where it was stopped while it is prepared. */
export function requireWanted({ preparation }: Unit): void {
  if (preparation.signal.aborted) throw new RoostError('CANCELLED', 'the unit was stopped before it began')
}

/** What fails because the unit ended meanwhile has not failed. */
export async function unlessEnded(unit: Unit, action: Promise<void>): Promise<void> {
  try {
    await action
  } catch (thrown) {
    if (!hasEnded(unit) && isRunning(unit.directory!.shim!)) throw thrown
  }
}

/** A question of its own, since it changes while others wait. */
export function hasEnded(unit: Unit): boolean {
  return unit.state === 'ended'
}

export function newUnit(order: UnitOrder, state: Unit['state']): Unit {
  return {
    order,
    lineupAsOf: 0,
    directory: undefined,
    state,
    preparation: new AbortController(),
    staging: undefined,
    isAnnounced: false,
    outputStoppedAtMs: undefined,
    socket: undefined,
    cgroup: undefined,
    confinement: undefined,
    meter: undefined,
    usage: undefined,
    cleared: Promise.resolve(),
    ended: Promise.withResolvers<void>(),
    leasedUntilMs: undefined,
  }
}
