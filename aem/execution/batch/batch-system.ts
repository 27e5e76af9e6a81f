import type { GpuGroup } from '../../../overlay/index.ts'

/**
 * An adapter for a batch system: which commands to run and how to parse their output (see systems/). Each unit is one
 * batch job named after it. Everything else, notably the exit code, comes from the unit's directory.
 */
export interface BatchSystem {
  readonly name: string
  /** A command unique to this system, used to detect it. */
  readonly mark: string
  /** The commands without which units cannot be submitted, followed or cancelled. */
  readonly programs: readonly string[]
  /** Prefixes of the daemon's environment variables that the commands need. */
  readonly variables: readonly string[]
  /**
   * Builds the submit command. It must disable requeueing, because the controller decides whether a unit runs again.
   */
  submit(job: BatchRequest, target: BatchTarget): Command
  /** The environment variable that holds an array task's number. If absent, units are submitted one by one. */
  readonly taskVariable?: string
  /**
   * Set if the system sends TERM to every process of a job. The others signal only the first process or its session, so
   * the shim passes TERM on.
   */
  readonly signalsAllProcesses?: true
  /** Set if the system itself rejects or flags a job that needs more memory than any host has. */
  readonly detectsOversized?: true
  cancel(ids: readonly string[]): Command
  /** How to run a command inside a running batch job. Absent if the system cannot do that. */
  readonly join?: Join
  /** Lists this user's jobs, including recently finished ones if the system keeps them. */
  readonly jobs: Command
  readJobs(output: string): readonly BatchJob[]
  /** Queries the job history. Absent if `jobs` lists finished jobs for long enough. */
  readonly history?: History
  /** Commands that report total and free resources. */
  readonly cluster: readonly Command[]
  /** Parses the outputs of the `cluster` commands, in the same order. */
  readCluster(outputs: readonly string[], target: BatchTarget): Cluster
  readonly gpus: GpuQuery
  /** Estimates when a new one-core job would start. Used while no core is free, and to try the operator's settings. */
  readonly forecast?: Forecast
}

/** Lists a cluster's GPUs. The command may fail on a cluster that has none. */
export interface GpuQuery {
  readonly command: Command
  /** Returns the GPUs of each host, with the batch system's own names for models. */
  read(output: string, partition: string): readonly GpuGroup[]
}

export interface Join {
  /** The environment variable in which a job finds the id that `before` needs. */
  readonly idVariable: string
  /** Returns a prefix that runs a command on the job's first host, forwarding the terminal if there is one. */
  before(id: string, options: { readonly hasTerminal: boolean }): readonly string[]
}

export interface History {
  find(name: string): Command
  read(output: string): readonly BatchJob[]
}

export interface Forecast {
  ask(target: BatchTarget): Command
  /** Returns the start time in Unix milliseconds, or undefined if it is unknown. */
  read(output: string): number | undefined
}

export interface Command {
  readonly program: string
  readonly arguments: readonly string[]
  /** Matches the error message that only means an empty list. */
  readonly emptyMessage?: RegExp
  /** Matches an error line that only means that one of the requested jobs has just ended. */
  readonly goneMessage?: RegExp
  /** Matches the error messages that mean "not now", such as that of a full queue. */
  readonly busyMessage?: RegExp
  /** Variables to add to its environment. */
  readonly env?: Readonly<Record<string, string>>
  /** The command prints its result on stderr. */
  readonly printsToStderr?: true
}

/** The operator's settings for where units are submitted. */
export interface BatchTarget {
  /** The partition, queue or class. Default: the batch system's own default. */
  readonly partition?: string | undefined
  readonly account?: string | undefined
  /** Extra arguments for the submit command, or extra lines for its job description. */
  readonly options: readonly string[]
}

export interface BatchRequest {
  readonly name: string
  /** The path of an executable `/bin/sh` script. */
  readonly script: string
  /** A working directory that all hosts can see. */
  readonly directory: string
  /** The file for the wrapper script's own output. */
  readonly output: string
  readonly cores: number
  /** True if the job needs more cores than the largest host has. It then spans hosts, and the script runs on one. */
  readonly isSpread: boolean
  readonly memoryBytes?: number
  readonly timeMs?: number
  /** The GPUs, the least memory of each, and a model from `GpuQuery`. */
  readonly gpus?: GpuGroup
  /** Whether no other job may run on the same hosts. */
  readonly isExclusive?: boolean
  /** If set, submits an array of this many tasks, numbered from 1, each with the requested resources. */
  readonly tasksCount?: number
}

/** The `waitsFor` of a job that a user or operator has held. */
export const ON_HOLD = 'it is on hold'

export interface BatchJob {
  readonly id: string
  readonly name: string
  /** The task number, if the job is part of an array. */
  readonly task?: number
  readonly state: 'queued' | 'running' | 'ended'
  /** The batch system's reason why the job ended, or why a queued job cannot start unless something is changed. */
  readonly reason?: string
  /** The limit that ended the job, if any. */
  readonly end?: 'timeout' | 'oom'
  /** Set if the system has evicted the job and started it again. The second start does not run the unit. */
  readonly isRestarted?: true
  /** What a queued job is waiting for, if known. `startsAtMs` is its estimated start in Unix milliseconds. */
  readonly waitsFor?: string
  readonly startsAtMs?: number
}

/** The resources of the partition that units are submitted to. */
export interface Cluster {
  /** Undefined if the partition does not exist. */
  readonly partition: string | undefined
  /** The number of logical CPUs on all hosts. */
  readonly cores: number
  readonly freeCores: number
  /** The number of cores on the largest host. */
  readonly hostCores: number
  /** The memory of the largest host. Absent unless every host has reported its memory. */
  readonly hostMemoryBytes?: number
  readonly memoryBytes: number
  readonly freeMemoryBytes: number
  /** The number of queued jobs of all users. */
  readonly queuedCount: number
  /** If no core is free, when one is expected to be, in Unix milliseconds. */
  readonly freeAtMs?: number
}
