import { appendFileSync } from 'node:fs'
import { RoostError } from '../../overlay/index.ts'
import type { UnitId, UnitOrder, UnitUsage } from '../protocol/index.ts'
import type { Cgroup } from './cgroup/index.ts'
import type { Staging } from './staging/index.ts'
import type { SharedMount } from './isolation/index.ts'
import type { MemoryLimit } from './memory-limit.ts'
import type { Meter } from './metering/index.ts'
import { isRunning } from './system/index.ts'
import type { Confinement, UnitDirectory } from './unit-directory.ts'
import type { UnitSocket } from './unit-socket.ts'
import type { JobSecrets } from '../secrets/index.ts'
import type { JobSocket } from '../../overlay/contract/index.ts'
import type { ShimOptions } from './shim/index.ts'

/** The in-memory state of a unit. */
export interface Unit {
  order: UnitOrder
  /** The number of the job event that the peer list reflects. */
  peerListAsOf: number
  directory: UnitDirectory | undefined
  state: 'preparing' | 'running' | 'ended'
  /** Aborts the preparation of the sandbox. */
  readonly preparation: AbortController
  /** Set while input files are being fetched. */
  staging: Staging | undefined
  /** True if the shim's exit will be reported; otherwise it is polled. */
  isExitReported: boolean
  outputStoppedAtMs: number | undefined
  /** The job's output beyond `outputBytesMax`, at the last check. */
  excessOutputBytes?: number
  /** Set while the output is being checked or rotated. */
  bounding?: Promise<void> | undefined
  socket: UnitSocket | undefined
  cgroup: Cgroup | undefined
  confinement: Confinement | undefined
  /** The decrypted secrets, which must never be written to a file or passed as arguments. */
  secrets?: JobSecrets
  environment?: BuiltEnvironment | undefined
  /** The member's cache directory, and the path at which the unit sees it. */
  cache?: SharedMount | undefined
  /** The link through which a unit that is not isolated sees its folder (folder-path/stable-path.ts). */
  folderLink?: string | undefined
  /** Describes a slow step of the preparation, such as `pulling IMAGE`. */
  activity?: string | undefined
  /** Samples resource use while the unit runs. */
  meter: Meter | undefined
  /** Set if the daemon enforces the memory limit, for lack of a cgroup. */
  memoryLimit?: MemoryLimit | undefined
  /** The final usage, once the unit has ended. */
  usage: UnitUsage | undefined
  /** Resolves when the unit's cgroup has been removed. */
  cleared: Promise<void>
  readonly ended: PromiseWithResolvers<void>
  leasedUntilMs: number | undefined
  /** For a copy of a standby service: returns whether it is the active one. */
  mayStart?: (() => boolean) | undefined
  /** Set if the unit's sandbox serves one array element after another. `order` is that of the latest. */
  runner?: RunnerHooks | undefined
  /** What the unit's runner had used before the unit started. */
  earlierUsage?: UnitUsage | undefined
}

/** The parts of a runner (runners/runner.ts) that setting up and watching its unit need. */
export interface RunnerHooks {
  readonly isFresh: boolean
  retire(): void
  shimOptions(cwd: string): Promise<Partial<ShimOptions>>
  openSocket(path: string, serve: (path: string) => Promise<JobSocket>): Promise<JobSocket>
}

/** Creates the error for a unit that never ran here or whose directory is gone. */
export function unitNotFound(unitId: UnitId): RoostError {
  return new RoostError('UNIT_NOT_FOUND', `unit ${unitId} has no files on this node`, {
    hint: 'its sandbox may have expired, or been removed to meet the disk limit of the node; use `roost show JOB` to see where it ran',
  })
}

/** Returns a running unit. Throws `CONFLICT` if it is not running on this node. */
export function requireRunning<Known extends Unit>(units: ReadonlyMap<UnitId, Known>, unitId: UnitId): Known {
  const unit = units.get(unitId)
  if (unit?.state === 'running' && unit.directory?.group !== undefined) return unit
  throw new RoostError('CONFLICT', `unit ${unitId} is not running on this node`, {
    hint: 'use `roost show JOB` to see the state of its units',
  })
}

/** Throws `CANCELLED` if the unit was stopped during preparation. */
export function requireNotCancelled({ preparation }: Unit): void {
  if (preparation.signal.aborted) throw new RoostError('CANCELLED', 'the unit was stopped before it started')
}

/** Writes a line from roost to a unit's stderr. */
export function noteInOutput({ directory }: Unit, text: string): void {
  if (directory) appendFileSync(directory.stream('stderr'), `roost: ${text}\n`)
}

/** Awaits `action`, ignoring its failure if the unit has ended in the meantime. */
export async function unlessEnded(unit: Unit, action: Promise<void>): Promise<void> {
  try {
    await action
  } catch (thrown) {
    if (!hasEnded(unit) && isRunning(unit.directory!.shim!)) throw thrown
  }
}

/** Checks the state in a function, so that TypeScript does not narrow it across an await. */
export function hasEnded(unit: Unit): boolean {
  return unit.state === 'ended'
}

export function newUnit(order: UnitOrder, state: Unit['state']): Unit {
  return {
    order,
    peerListAsOf: 0,
    directory: undefined,
    state,
    preparation: new AbortController(),
    staging: undefined,
    isExitReported: false,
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

/** A software environment, as a unit uses it. */
export interface BuiltEnvironment {
  /** The directory that the unit must be able to read. */
  readonly root: string
  /** The variables that activate it. Search paths hold only the entries to add. */
  readonly variables: Readonly<Record<string, string>>
}
