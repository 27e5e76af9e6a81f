import type { PluginCheck } from '../../overlay/contract/index.ts'
import type { Attributes, PeerId } from '../../overlay/index.ts'
import type { Capacity, Launcher, Suspender, UnitId, UnitOrder, UnitWait } from '../protocol/index.ts'
import type { AttachableProcess } from './attaching.ts'
import type { RunningUnit } from './exec/index.ts'
import type { Reading } from './metering/index.ts'
import type { UnitDirectory } from './unit-directory.ts'

/**
 * What runs the units that a node is given, and tells the rest of the plugin about them: `local` as processes of this machine
 * (local-launcher.ts), the others as jobs of a batch system (batch/). A unit is the same in each: a directory (unit-directory.ts) with its
 * sandbox, its streams and its exit record, and a shim that runs the command there and outlives the daemon (shim.ts).
 */
export interface BackEnd extends Launcher, Suspender {
  /** All that it can give to units at once, as far as it is known by now. */
  readonly capacity: Capacity
  /** What this node can do for units, and what is free, for those who choose nodes. */
  attributes(): Attributes
  /** What `roost doctor` says of it. */
  checks(): readonly PluginCheck[]
  /** `UNIT_NOT_FOUND` where nothing is left of it, or it never was here. */
  directoryOf(unitId: UnitId): UnitDirectory
  orderOf(unitId: UnitId): UnitOrder | undefined
  /** How those units do at this moment that run where it can be seen from here. */
  readings(): ReadonlyMap<UnitId, Reading>
  /** Resolves when the unit has ended; at once for one that is not known. */
  whenEnded(unitId: UnitId): Promise<void>
  /** Why a unit has not begun; undefined where it has, or is unknown. */
  waitOf(unitId: UnitId): Promise<UnitWait | undefined>
  /** A process of this machine that may become a unit; `PROCESS_NOT_FOUND`, `DENIED` or `CONFLICT` where it may not. */
  attachable(pid: number): AttachableProcess
  /** What another program needs to run beside those of a unit. `CONFLICT` where the unit does not run, or runs where no other can follow. */
  runningUnit(unitId: UnitId): RunningUnit
  /** A node is reached in another way than before: units that have one of their job there are told. */
  nodeChanged(node: PeerId): void
  /** Stops the watching, not the units: they go on, and `recover` of a later life finds them. */
  close(): void
}
