import type { Alerts } from './alerts.ts'
import type { Arrangement } from './arrangement.ts'
import type { ArrayDescription, Each } from './arrays/index.ts'
import type { AttachedProcess } from './attached.ts'
import type { CheckpointPlan } from './checkpoint-plan.ts'
import type { Dependency } from './dependencies.ts'
import type { EnvFrom, Interactive, Supervision, Overlay } from './runtime/index.ts'
import type { FolderFields, JobMount, RemoteFile, Transfers } from './staging/index.ts'
import type { GpuRequest } from './gpus.ts'
import type { Notify } from './notify.ts'
import type { Reserve } from './reserve.ts'
import type { NodeLossChoice, Retries } from './retry.ts'
import type { StartConditions } from './start-conditions.ts'

/** A validated job description, independent of its source format (docs/reference/job-file.md). */
export interface JobDescription extends StartConditions, Supervision {
  /** The display name. Default: the first word of `run`. */
  readonly name: string
  /** A command for `/bin/sh -c`, or a program with its arguments. Empty for reservations and attached processes. */
  readonly run: string | readonly string[]
  /** Set if the job's only unit is an existing process. */
  readonly attached?: AttachedProcess
  /** Set if this is a reservation of resources for later jobs. */
  readonly reserve?: Reserve
  /** The id of the reservation to run in. A job file may use a prefix. */
  readonly reservation?: string
  /** An expression that nodes must satisfy. Default: `true`. */
  readonly where: string
  /** An expression that scores nodes. Higher scores are preferred. */
  readonly rank?: string
  /** The number of units, from 1 to `NODES_MAX`. They start together, each on its own node. */
  readonly nodes: number
  /** The `spread` or `pack` constraint, if any. */
  readonly arrangement?: Arrangement
  /** If set, the job runs once per index, with `nodes` units each time. */
  readonly array?: ArrayDescription
  /** If only some elements run: the array that they belong to. */
  readonly wholeArray?: ArrayDescription
  /** Set if each element works on one file or line. */
  readonly each?: Each
  /** Set if the submitting client provides input, a terminal or forwarded ports. */
  readonly interactive?: Interactive
  /** The dependencies that must be met before the job starts. */
  readonly after?: readonly Dependency[]
  /** The queue priority, from `-PRIORITY_MAX` to `PRIORITY_MAX`. Higher goes first. Default: 0. */
  readonly priority?: number
  /** The cores allocated to each unit, at least 1. */
  readonly cores: number
  /** The memory allocated to each unit. Default: `limits.memoryBytes`. */
  readonly memoryBytes?: number
  /** The GPUs allocated to each unit. */
  readonly gpus?: GpuRequest
  /** If set, each unit gets a whole node. `cores` is then the least that the node must have. */
  readonly exclusive?: true
  readonly env: Readonly<Record<string, string>>
  /** The names of variables whose values travel outside the description. */
  readonly secrets?: readonly string[]
  /** The volumes that units may read and write through their socket. */
  readonly volumes?: readonly string[]
  readonly envFrom?: EnvFrom
  /** Tags for finding the job. They do not affect scheduling. */
  readonly labels: Readonly<Record<string, string>>
  readonly limits: UnitLimits
  /** If set, units see only a read-only system and their sandbox, and have network access only with `network`. */
  readonly isolate?: Isolation
  /** The container image: a `docker://` name, a file listed in `stage`, or else the name of an image that nodes offer. */
  readonly container?: string
  readonly stage: Transfers &
    FolderFields & {
      /** The relative paths or patterns of the files and directories that are copied into every sandbox. */
      readonly in: readonly string[]
      /** Files that each node fetches into the sandbox itself. */
      readonly from?: readonly RemoteFile[]
      /** Patterns of files in each sandbox that can be fetched afterwards. */
      readonly out: readonly string[]
      /** The jobs whose results each sandbox starts with. */
      readonly results?: readonly string[]
      /**
       * The volume directory or URL that receives each unit's outputs (`destinationOf`). Without it, they stay in the sandbox.
       */
      readonly to?: string
    }
  /** The volumes that each unit sees as file systems. */
  readonly mounts?: readonly JobMount[]
  /** The working directory, relative to the sandbox. */
  readonly workdir?: string
  readonly overlay?: Overlay
  /** How many times the job may be retried. */
  readonly retries: Retries
  /** Set if the program can resume from a saved sandbox. Otherwise each attempt starts with an empty one. */
  readonly checkpoint?: CheckpointPlan
  readonly onNodeLoss: NodeLossChoice
  /** The limit on each wait for nodes. Default: none. */
  readonly queueTimeoutMs?: number
  /** The interval between logged usage samples. Without it, usage is logged only when a unit ends. */
  readonly sampleMs?: number
  /** Conditions on which the units send events. */
  readonly alerts?: Alerts
  /** Where to send notifications about the job. */
  readonly notify?: Notify
}

export interface UnitLimits {
  /** The run time from the start of the process, excluding time spent suspended. */
  readonly timeMs?: number
  readonly memoryBytes?: number
  /** The number of concurrent processes, including threads. */
  readonly processesCount?: number
  /** The disk space for the sandbox and `tmp` together. */
  readonly diskBytes?: number
}

export interface Isolation {
  readonly network: boolean
}

/** Returns the memory that a node allocates to one unit. */
export function allocatedBytes(description: Pick<JobDescription, 'memoryBytes' | 'limits'>): number {
  return description.memoryBytes ?? description.limits.memoryBytes ?? 0
}

/** The resources that a job requests for each unit. `memoryBytes` is 0 if no memory was requested. */
export interface UnitSize {
  readonly cores: number
  readonly memoryBytes: number
  readonly gpus?: GpuRequest
  readonly exclusive?: boolean
}

export function unitSizeOf(description: JobDescription): UnitSize {
  const { cores, gpus, exclusive } = description
  return { cores, memoryBytes: allocatedBytes(description), ...(gpus && { gpus }), ...(exclusive && { exclusive }) }
}

/** Returns whether `stage` lists a file of this name. */
export function isStaged(name: string, stage: JobDescription['stage']): boolean {
  return stage.in.includes(name) || (stage.from ?? []).some((file) => file.name === name)
}
