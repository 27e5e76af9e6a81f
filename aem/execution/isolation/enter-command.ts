import { systemCall } from '../system/index.ts'
import type { UnitUser } from './isolator.ts'
import { SCRIPTS } from '../scripts/index.ts'

/**
 * The last step into an isolated unit, by a process of Perl that has all that it needs in its memory and then becomes the command. It is for where none of the
 * system's programs can help:
 *
 * - *Into a container.* The user, the directory, the environment and the signals of a unit have to be set on the inside, and the root of an image has no programs that surely do
 *   that, perhaps not even a shell. So the view has those of the system as ever, and the container's root lies in it as a directory, to which the process goes (chroot(2)).
 * - *From outside*, beside a unit that runs. What bubblewrap makes without privileges belongs to another user name space than the one in which the unit is
 *   (ioctl_ns(2)): that one has to be entered first, the unit's last, and nsenter(1) knows but one.
 */

/** Where in the view the container's root is. */
export const CONTAINER_ROOT = '/container'

export interface Step {
  readonly isContainer: boolean
  readonly cwd: string
  readonly user: UnitUser | undefined
  /** Files of name spaces that the unit has for itself, and first that of its users, where the step is made from outside. */
  readonly nameSpaces?: readonly string[]
}

/** A program and arguments, before those of a command that is to run there. It unpacks the environment, too (environment.ts). */
export function stepIn(perl: string, { isContainer, cwd, user, nameSpaces = [] }: Step): string[] {
  const numbers = [systemCall('prctl'), systemCall('setns')].map(String)
  const root = isContainer ? CONTAINER_ROOT : ''
  return [
    perl,
    '-e',
    SCRIPTS['enter-unit.pl'],
    '--',
    ...numbers,
    root,
    cwd,
    String(user?.uid ?? ''),
    nameSpaces.join('\n'),
  ]
}
