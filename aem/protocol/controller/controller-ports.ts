import type { NodeBlocklist, ReservedNodesPorts } from '../placement/index.ts'
import type { JobPorts, JobStore } from '../ports/index.ts'
import type { EndWatcher } from './end-watcher.ts'

export interface JobOptions {
  /** How long a node may be away before its units count as lost; `GRACE_MS` where it is not given. */
  readonly graceMs?: number
  /** The lease of units; `LEASE_MS` where it is not given. */
  readonly leaseMs?: number
  /** The encoded length that a signed job may have; `STATEMENT_BYTES_MAX` where it is not given. */
  readonly statementBytesMax?: number
}

export interface ControllerPorts extends ReservedNodesPorts, Pick<JobPorts, 'check' | 'onJobEvent'> {
  readonly jobs: JobStore
  readonly blocklist: NodeBlocklist
  readonly ends: EndWatcher
}
