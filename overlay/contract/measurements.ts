import type { Attributes } from '../attributes/index.ts'
import type { PeerId } from '../env/index.ts'

/** The state of a whole machine, including what runs outside roost. */
export interface MachineReading {
  readonly cores: number
  readonly load: number
  readonly memoryBytes: number
  readonly freeMemoryBytes: number
  /** The file system of the data directory. */
  readonly disk: { readonly totalBytes: number; readonly usedBytes: number; readonly freeBytes: number }
  readonly counters: Counters
  /** The latest readings of the configured sensors. */
  readonly sensors: Attributes
}

/** Running totals. One that cannot be measured is absent, and one can fall if a device is removed. */
export interface Counters {
  readonly cpuMs?: number | undefined
  readonly readBytes?: number | undefined
  readonly writtenBytes?: number | undefined
  readonly receivedBytes?: number | undefined
  readonly sentBytes?: number | undefined
}

/** What a unit has reserved and what it uses. */
export interface UnitReading {
  readonly unitId: string
  /** The id of the member who submitted the job. */
  readonly owner: string
  /** The time since the unit started. */
  readonly elapsedMs: number
  readonly reservedCores: number
  readonly reservedBytes?: number | undefined
  /** The unit's devices, each with the part that it has, from 0 to 1. */
  readonly gpus: readonly { readonly id: string; readonly share: number }[]
  readonly counters: Counters
  /** How long ago the counters were read. */
  readonly countersAgeMs: number
  readonly memoryBytes?: number | undefined
  readonly peakMemoryBytes?: number | undefined
  readonly processesCount?: number | undefined
}

export interface UnitObserver {
  /** Receives the values that a unit's program has published. Must not throw. */
  published(unitId: string, values: Attributes): void
  /** Receives the final reading of a unit. It delays the unit's result, so it must be fast, and must not throw. */
  ended(unit: UnitReading): void
}

export interface MeteredJob {
  readonly id: string
  readonly name: string
  readonly hasEnded: boolean
  /** The nodes that have run the job. Absent if any node may have, as for an array or after a retry. */
  readonly nodes?: readonly PeerId[] | undefined
}

/** The `roost.unit-meters` service of the job plugin. */
export interface UnitMeters {
  /** What this node offers to jobs. */
  readonly capacity: { readonly cores: number; readonly memoryBytes: number }
  /** Measures the units that run on this node. */
  running(): readonly UnitReading[]
  /** Publishes values for a local unit. Throws `UNIT_NOT_FOUND` or `ATTRIBUTE_INVALID`. */
  publish(unitId: string, values: Attributes): void
  /** Returns a function that unsubscribes. */
  observe(observer: UnitObserver): () => void
  /** Finds a job anywhere in the grid by id, id prefix or number. Throws `JOB_NOT_FOUND` or `ID_AMBIGUOUS`. */
  findJob(text: string, signal: AbortSignal): Promise<MeteredJob>
}
