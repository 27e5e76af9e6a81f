import { basename } from 'node:path'
import { expandHostList } from '../protocol/index.ts'

/** The Slurm release whose behaviour is reproduced. MPI libraries and workflow engines choose their options by it. */
export const SLURM_VERSION = '22.05.8'

/** The name of the grid's only cluster and account, and the partition of jobs without a queue. */
export const CLUSTER_NAME = 'roost'

/** How the name of a directory made by `roost slurm env` starts. */
export const COMMANDS_DIRECTORY_PREFIX = 'roost-slurm-commands-'

/** Removes the directories of `roost slurm env` from a PATH, so that only a real Slurm can be found on it. */
export function withoutSlurmCommands(path: string): string {
  return path
    .split(':')
    .filter((directory) => !basename(directory).startsWith(COMMANDS_DIRECTORY_PREFIX))
    .join(':')
}

/** Returns the output of `scontrol show SUBJECT LIST`, or undefined if the subject is not a form of host list. */
export function showHosts(subject: string, list: string): string[] | undefined {
  if (/^hostn(a(m(es?)?)?)?$/.test(subject)) return expandHostList(list)
  if (subject === 'hostlist') return [expandHostList(list).join(',')]
  return subject === 'hostlistsorted' ? [expandHostList(list).toSorted().join(',')] : undefined
}
