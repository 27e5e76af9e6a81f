import type { PluginCheck } from '../../overlay/contract/index.ts'
import type { Attributes, PeerId } from '../../overlay/index.ts'
import type { Capacity, Launcher, Suspender, UnitId, UnitOrder, UnitWait } from '../protocol/index.ts'
import type { AttachableProcess } from './attaching.ts'
import type { DiskReserve } from './disk-reserve/index.ts'
import type { RunningUnit } from './exec/index.ts'
import type { HostCapabilities } from './host-capabilities.ts'
import type { Reading } from './metering/index.ts'
import type { UnitDirectory } from './unit-directory.ts'
import type { Journals } from './runners/index.ts'

/**
 * Runs the units assigned to a node, as local processes (local-launcher.ts) or as batch jobs (batch/). In both cases a
 * unit has a directory with its sandbox, output and exit record (unit-directory.ts), and a shim that outlives the
 * daemon (shim/shim.ts).
 */
export interface BackEnd extends Launcher, Suspender {
  /** The total resources available to units, as currently known. */
  readonly capacity: Capacity
  /** Set if units run on this machine. */
  readonly capabilities?: HostCapabilities | undefined
  /** Reads the array elements that ended in runners, faster than `directoryOf`. Absent if there have been none. */
  readonly journals?: Pick<Journals, 'find' | 'unitsOf' | 'unitsIn'> | undefined
  /** Tells when other members' units must yield the disk. Absent if units do not run on this machine. */
  readonly diskReserve?: Pick<DiskReserve, 'shortSinceMs' | 'onShortage'> | undefined
  /** Returns the capabilities and free resources that the node advertises. */
  attributes(): Attributes
  /** Returns the checks shown by `roost doctor`. */
  checks(): readonly PluginCheck[]
  /** Asks the realm for a ticket from each usable keytab, and returns the findings. */
  tryKerberos?(): Promise<PluginCheck[]>
  /** Returns a unit's directory. Throws `UNIT_NOT_FOUND` if it was removed or the unit never ran here. */
  directoryOf(unitId: UnitId): UnitDirectory
  orderOf(unitId: UnitId): UnitOrder | undefined
  isSuspended?(unitId: UnitId): boolean
  /** Returns the current resource use of the units that can be measured from this machine. */
  readings(): ReadonlyMap<UnitId, Reading>
  /** Returns how long ago the usage of a running unit was sampled, if it has been. */
  usageAgeMsOf?(unitId: UnitId): number | undefined
  /** Resolves when the unit has ended, or immediately if it is unknown. */
  whenEnded(unitId: UnitId): Promise<void>
  /** Explains what a unit is waiting for. Returns undefined if it has started or is unknown. */
  waitOf(unitId: UnitId): Promise<UnitWait | undefined>
  /** Checks that a process can be attached. Throws `PROCESS_NOT_FOUND`, `DENIED` or `CONFLICT` otherwise. */
  attachable(pid: number): AttachableProcess
  /**
   * Returns what `roost exec` needs to enter a unit. Throws `CONFLICT` if the unit is not running or cannot be entered.
   */
  runningUnit(unitId: UnitId): RunningUnit
  /** Checks that a member's units hold every listener on a TCP port of this machine. */
  ownsPort?(member: string, port: number): Promise<boolean>
  /** Updates the peer files of the units that have a peer on a node whose address has changed. */
  nodeChanged(node: PeerId): void
  /** Removes the cached images, environments and folder copies that no unit is using. */
  clearCaches?(): Promise<void>
  /** Frees `wantedBytes` of members' unused cache directories, and `neededBytes` even if they are in use. */
  shrinkMemberCaches?(wantedBytes: number, neededBytes: number): Promise<void>
  /** Stops monitoring. Units keep running, and `recover` finds them after a restart. */
  close(): void | Promise<void>
}
