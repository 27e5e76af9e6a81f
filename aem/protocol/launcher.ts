import type { LentVolume, PeerId, Plain } from '../../overlay/index.ts'
import type { Alerts } from './alerts/index.ts'
import type { AttachedProcess } from './attached.ts'
import type { CheckpointPlan, SavedState } from './checkpoints/index.ts'
import type { JobId, UnitId } from './ids.ts'
import type { RemoteFile } from './remote-files.ts'
import type { Span } from './reserving/index.ts'
import type { UnitUsage } from './unit-usage.ts'

/** The seam to the acting side: what starts processes. */

/** A file that a unit finds in its sandbox before it starts: `name` is a relative path, `sha256` 64 hexadecimal digits. */
export interface InputFile {
  readonly name: string
  readonly bytes: number
  readonly sha256: string
}

export interface UnitLimits {
  /** Counts from the start of the unit's process, without the time that it is suspended. */
  readonly timeMs?: number
  readonly memoryBytes?: number
  /** Processes at one time, threads counted each. */
  readonly processesCount?: number
  /** What its sandbox and its `tmp` take on the disk. */
  readonly diskBytes?: number
}

export interface Isolation {
  readonly network: boolean
}

/** All that is needed to run one unit. It follows from what the user signed, not from what a controller says. */
export interface UnitOrder {
  readonly unitId: UnitId
  readonly jobId: JobId
  readonly name: string
  /** From 0, of `count`. */
  readonly index: number
  readonly count: number
  /** Where the job is an element of an array: its index there, and how many elements there are. */
  readonly array?: { readonly index: number; readonly count: number }
  /** The attempt to place the job, from 1. */
  readonly attempt: number
  /** Text for `/bin/sh -c`, or a program with its arguments. */
  readonly run: string | readonly string[]
  /** The unit is this process of the node, which runs already; nothing is begun. */
  readonly attached?: AttachedProcess
  readonly env: Readonly<Record<string, string>>
  readonly cores: number
  readonly memoryBytes?: number
  /** 0 where absent. */
  readonly priority?: number
  readonly limits: UnitLimits
  /** Where present it sees only the system, read-only, and its own sandbox; the network only where `network` is true. */
  readonly isolate?: Isolation
  /** Where present it sees this file system instead: an input file of this name, else an image of the node's. */
  readonly container?: string
  /** Fetched from the controller into the sandbox. */
  readonly inputs: readonly InputFile[]
  /** Fetched into it from where they say. Absent: none. */
  readonly remoteInputs?: readonly RemoteFile[]
  /** What the owner signed, where it begins with something from sandboxes of his other jobs: who has that asks to see it. */
  readonly statement?: NonNullable<Plain>
  /** Patterns of files in the sandbox that can be fetched afterwards. */
  readonly outputs: readonly string[]
  /** The directory of a volume in which they appear once it has exited with 0. Absent: nowhere. */
  readonly publishTo?: string
  /** Volumes that its owner has lent to whoever runs it. */
  readonly loans?: readonly LentVolume[]
  /** Where in the sandbox it starts; the sandbox itself where absent. */
  readonly workdir?: string
  /** The home of the job: the node that it was submitted at. */
  readonly controller: PeerId
  /** Who else may control the home's jobs. */
  readonly holders?: readonly PeerId[]
  /** The user's key id. */
  readonly owner: string
  /** The node of each unit, by index. */
  readonly peers: readonly PeerId[]
  /** Where the job has changed its size: indexes at which it has no unit any more. */
  readonly absent?: readonly number[]
  /** It runs nothing: its room is kept for jobs of its owner during this time (`hosting/reserved-units.ts`). */
  readonly reserved?: Span
  /** The reservation in whose room it runs, and with which it ends. */
  readonly reservation?: JobId
  /** It runs only while its controller renews its lease, which lasts so long (`hosting/leases.ts`). Absent: until it ends. */
  readonly leaseMs?: number
  /** How it is saved, where it can be. */
  readonly checkpoint?: CheckpointPlan
  /** It begins with this sandbox, in which its inputs are already. Absent: with an empty one. */
  readonly saved?: SavedState
  /** How often its controller is told what it uses. Absent: at its end alone. */
  readonly sampleMs?: number
  /** What its job is to be told of, while it runs. */
  readonly alerts?: Alerts
}

/** Which units a job has, and where, as of an event of its log. */
export interface Lineup extends Pick<UnitOrder, 'peers' | 'absent'> {
  readonly asOf: number
}

/**
 * How a unit ended. `timeout`: stopped at its time limit. `oom`: the kernel killed what it ran for want of memory. `unstartable`: no process of it ever ran. `vanished`: its process is gone and
 * left no exit record (power loss).
 * `over-quota`: killed, since its sandbox took more of the disk than that. `unleased`: stopped because its lease was over. `unpublished`: it has exited with 0, and its outputs could not be put where they were to be.
 */
export type UnitExit =
  /** `publishedTo` is where its outputs are, too. */
  | { readonly kind: 'exited'; readonly code: number; readonly publishedTo?: string }
  | { readonly kind: 'signalled'; readonly signal: string }
  | { readonly kind: 'timeout' }
  | { readonly kind: 'oom' }
  | { readonly kind: 'over-quota'; readonly quotaBytes: number }
  | { readonly kind: 'unstartable'; readonly reason: string }
  | { readonly kind: 'vanished'; readonly reason: string }
  | { readonly kind: 'unleased' }
  | { readonly kind: 'unpublished'; readonly reason: string }

export const OUTPUT_STREAMS = ['stdout', 'stderr'] as const
export type OutputStream = (typeof OUTPUT_STREAMS)[number]

export interface RecoveredUnit {
  readonly order: UnitOrder
  /** `never-started`: surely no process of it has run yet, so that it may be started now. It may wait for that already: `signal` keeps it from it. */
  readonly state: 'running' | 'exited' | 'never-started'
  /** Stands where the state is `exited`. */
  readonly exit?: UnitExit
}

/**
 * Runs units. Every exit is told once or more through the callback given at construction, `(unitId, exit) => void`, and stays readable
 * by `recover` until `forget`.
 */
export interface Launcher {
  /** Whether it can end a unit at the end of its lease by itself. */
  readonly holdsLeases: boolean
  /**
   * Milliseconds since the machine began: steady, the same in every life of the daemon, and running on while daemon and machine sleep. What a
   * lease is measured by.
   */
  readonly uptimeMs: number
  /** Why it would not run such a unit, though the node has room; asked before anything is promised. Without it there is no reason. */
  objectionTo?(order: UnitOrder): string | undefined
  /**
   * Prepares the sandbox and starts the process. Resolves when it runs; rejects where no process was or ever will be started by this
   * call. A second start of a unit id that ever ran does nothing, whatever happened between, restarts included. With `leasedUntilMs`
   * nothing of it runs later than `LEASE_STOP_MS` after that, whether the daemon lives or not, but for what `lease` adds.
   */
  start(order: UnitOrder, leasedUntilMs?: number): Promise<void>
  /** Lets a unit that was started under a lease run until then. One that has ended or is unknown is no error. */
  lease(unitId: UnitId, untilMs: number): Promise<void>
  /** Tells a unit that runs which others there are now. Older word than it has changes nothing, nor is one that has ended an error. */
  regroup(unitId: UnitId, lineup: Lineup): Promise<void>
  /** `TERM`, `KILL`, ... to the unit's whole process group. A unit that has ended or is unknown is no error. */
  signal(unitId: UnitId, signal: string): Promise<void>
  /** What a unit has used so far, or until its end; undefined where nobody knows it. */
  usageOf?(unitId: UnitId): UnitUsage | undefined
  /** The streams to which a unit that has ended wrote nothing, as far as that is known. */
  emptyStreamsOf?(unitId: UnitId): readonly OutputStream[]
  /** Once, after construction: what an earlier life of this daemon left. Units that still run are watched from here on; those that were shelved need not be told. */
  recover(isShelved?: (unitId: UnitId) => boolean): Promise<readonly RecoveredUnit[]>
  /** Nobody will ask any more how this unit ended or what it used: only what it has left on the disk is still wanted. */
  shelve?(unitId: UnitId): void
  /** Deletes sandbox, output and exit record of an ended unit. */
  forget(unitId: UnitId): Promise<void>
}

/** Puts the outputs of units where they are to be. */
export interface Publisher {
  /** All of them appear, or none; what has appeared already, before a restart, is there once. */
  publish(order: UnitOrder): Promise<void>
  /** Nobody wants them any more: what is under way fails. */
  stop(unitId: UnitId): void
}

/** What keeps the sandboxes of units where they outlast their node. */
export interface Saver {
  /** Whether what saves the processes of a unit has failed since this was asked last. */
  hasToolFailed?(unitId: UnitId): Promise<boolean>
  /** Copies the sandbox of a unit that runs, or has ended, as it is at one moment, and gives its bytes. What runs stands still meanwhile, and goes on whatever comes of it. */
  pack(unitId: UnitId, checkpoint: number): Promise<number>
  /** Resolves when most of the keepers have the copy on their disks. It is gone from here afterwards, or where they have not. */
  give(unitId: UnitId, saving: Saving): Promise<void>
}

export interface Saving extends SavedState {
  /** The index that the unit will have that begins with it. */
  readonly place: number
}

/** What stops a unit for a while: every process of it, from outside, so that it can do nothing about it. */
export interface Suspender {
  /** Resolves when nothing of it runs. A unit that is suspended already, has ended or is unknown is no error. */
  suspend(unitId: UnitId): Promise<void>
  /** Lets it go on. One that is not suspended, has ended or is unknown is no error. */
  resume(unitId: UnitId): Promise<void>
}
