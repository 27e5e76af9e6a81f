import { readlinkSync } from 'node:fs'
import { RoostError } from '../../../overlay/index.ts'
import { stepIn, type Step } from './enter-command.ts'
import { findTools } from './tools.ts'

/** Those of a unit beside that of its users, as they lie under /proc/pid/ns. */
const NAME_SPACES = ['mnt', 'uts', 'ipc', 'net', 'pid', 'cgroup']

/**
 * A program and arguments, before those of a command that is to see what a process of an isolated unit sees, with no more rights than that has.
 * `UNIT_FAILED` where this machine has no program for it.
 */
export function enterView(pid: number, step: Omit<Step, 'nameSpaces'>): readonly string[] {
  const perl = findTools(process.env['PATH'] ?? '')?.perl
  if (perl === undefined)
    throw new RoostError('UNIT_FAILED', 'nothing can be begun in an isolated unit here: Perl is missing')
  const own = NAME_SPACES.filter((name) => isApart(pid, name))
  return stepIn(perl, { ...step, nameSpaces: ['user', ...own].map((name) => `/proc/${pid}/ns/${name}`) })
}

function isApart(pid: number, nameSpace: string): boolean {
  return readlinkSync(`/proc/${pid}/ns/${nameSpace}`) !== readlinkSync(`/proc/self/ns/${nameSpace}`)
}
