import type { Draft, Origin } from './draft.ts'

/** The processes of a parallel job. */
export interface Processes {
  /** The total on all hosts. */
  readonly count: number
  readonly perHost?: number | undefined
  /** The cores of each process. Default: 1. */
  readonly threads?: number
}

/**
 * Allocates hosts and cores for the processes, in addition to what the job already requests. On several hosts the job
 * gets `tasks`, so that its command runs once and `mpirun` starts one world across them.
 */
export function allocateProcesses(draft: Draft, { count, perHost, threads = 1 }: Processes, origin: Origin): void {
  const requested = draft.get(['nodes']) as number | undefined
  const needed = perHost === undefined ? Math.min(requested ?? 1, count) : Math.ceil(count / perHost)
  if (needed > (requested ?? needed))
    throw draft.fault(origin, `${count} processes at ${perHost} per host need ${needed} hosts, not ${requested}`)
  if (needed < (requested ?? needed)) draft.note(origin, `the processes use only ${needed} of the ${requested} hosts`)
  draft.set(['cores'], Math.max(Number(draft.get(['cores']) ?? 1), Math.ceil(count / needed) * threads), origin)
  if (needed !== (requested ?? 1)) draft.set(['nodes'], needed, origin)
  if (needed > 1) draft.set(['tasks'], { count, ...(threads > 1 && { cores: threads }) }, origin)
}
