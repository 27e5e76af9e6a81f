import { systemCall } from '../system/index.ts'
import type { UnitUser } from './isolator.ts'
import { SCRIPTS } from '../scripts/index.ts'

/**
 * Enters an isolated unit with a Perl process that then executes the command. No system tool covers these two cases:
 *
 * - Starting a container. User, directory, environment and signals must be set inside, but an image may not even have a
 *   shell. So Perl starts from the host's files and calls chroot(2) on the container's root.
 * - Entering a running unit. Unprivileged bubblewrap's namespaces belong to a different user namespace than the unit
 *   (ioctl_ns(2)). That one must be entered first and the unit's last, but nsenter(1) enters only one.
 */

/** The container's root in the isolated view. scripts/isolate.sh uses the same path. */
export const CONTAINER_ROOT = '/container'

export interface EnterOptions {
  readonly isContainer: boolean
  readonly cwd: string
  readonly user: UnitUser | undefined
  readonly stdio?: readonly string[]
  /** For entering a running unit: its namespace files, with the user namespace first. */
  readonly namespaces?: readonly string[]
}

/** Returns a command prefix that enters the unit and unpacks its environment (environment.ts). */
export function enterCommand(
  perl: string,
  { isContainer, cwd, user, namespaces = [], stdio = ['', '', ''] }: EnterOptions,
): string[] {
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
    user ? [user.uid, user.gid, ...(user.groups ?? [])].join(' ') : '',
    namespaces.join('\n'),
    ...stdio,
  ]
}
