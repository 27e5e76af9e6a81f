import type { NodeBlocklist, ReservedNodesPorts } from '../placement/index.ts'
import type { ControllerPorts, JobStore, Keyring } from '../ports/index.ts'
import type { EndWatcher } from './end-watcher.ts'
import type { ProgressWatcher } from './progress-watcher.ts'

export interface JobOptions {
  /** How long a node may be down before its unleased units count as lost. Default: `GRACE_MS`. */
  readonly graceMs?: number
  /** The length of unit leases. Default: `LEASE_MS`. */
  readonly leaseMs?: number
  /**
   * How long this node keeps a unit frozen after its lease has expired. Default: `FROZEN_MS_MAX`. With 0 it kills the
   * unit, waives no lease, and controllers do not wait for it.
   */
  readonly frozenMsMax?: number
  /** Whether placement considers lending hours and availability. Default: true. */
  readonly looksAhead?: boolean
  /** The maximum encoded size of a submission. Default: `STATEMENT_BYTES_MAX`. */
  readonly statementBytesMax?: number
}

/** The host's ports, and what the agent adds for one origin. */
export interface ControllerDependencies extends ControllerPorts, Pick<ReservedNodesPorts, 'reservationOf'> {
  readonly jobs: JobStore
  readonly keys: Keyring
  readonly blocklist: NodeBlocklist
  readonly ends: EndWatcher
  readonly progress: ProgressWatcher
}
