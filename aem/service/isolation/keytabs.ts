/**
 * Keeps keytabs from jobs. File permissions are not enough, because other members' jobs may run as the daemon's user.
 * Isolated jobs see only the system directories and shared paths. A keytab in the former is hidden with its whole
 * directory, since a mount over the file would vanish when the file is replaced. A path with a keytab is not shared.
 */

import { accessSync, constants, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { z } from 'zod'
import type { Host } from '../../../overlay/contract/index.ts'
import { ATTRIBUTE_SET_COUNT_MAX, parseDurationMs, RoostError } from '../../../overlay/index.ts'
import { isBelow, SYSTEM_PATHS, type KerberosSettings } from '../../execution/index.ts'
import { realLocationOf } from './shared-paths.ts'

const LIFETIME_MS_MIN = 5_000

/** Reads `plugins.aem.kerberos`. Throws `CONFIG_MALFORMED`. */
export function readKerberosSettings({ kerberos, batch }: Host['config']): KerberosSettings | undefined {
  if (kerberos === undefined) return undefined
  const malformed = (path: readonly PropertyKey[], message: string): RoostError =>
    new RoostError('CONFIG_MALFORMED', `${['plugins.aem.kerberos', ...path].join('.')}: ${message}`)
  if (batch !== undefined) throw malformed([], 'units in a batch system cannot get tickets; remove it or `batch`')
  const path = z.string().startsWith('/', 'expected an absolute path')
  const principal = z.string().regex(/^[^\s@-][^\s@]*@[^\s@]+$/, 'expected NAME@REALM')
  const { data, error } = z
    .strictObject({
      config: path.refine((file) => !file.includes(':'), 'expected one file').optional(),
      lifetime: z.unknown().optional(),
      members: z.record(z.string(), z.strictObject({ principal, keytab: path })),
    })
    .safeParse(kerberos)
  if (error) throw malformed(error.issues[0]!.path, error.issues[0]!.message)
  const lifetimeMs = data.lifetime === undefined ? undefined : (parseDurationMs(data.lifetime) ?? 0)
  if (lifetimeMs !== undefined && lifetimeMs < LIFETIME_MS_MIN)
    throw malformed(['lifetime'], 'expected a duration of at least 5s, such as 1h')
  const members = new Map(Object.entries(data.members))
  if (members.size > ATTRIBUTE_SET_COUNT_MAX)
    throw malformed(['members'], `a node can map at most ${ATTRIBUTE_SET_COUNT_MAX} members`)
  for (const [member, { keytab }] of members) {
    if (!/^12D3KooW\w{44}$/.test(member))
      throw malformed(
        ['members', member],
        'any member can choose this name; write the id from `roost vo members --json`',
      )
    const directory = dirname(realLocationOf(keytab))
    if (isNeededByJobs(directory))
      throw malformed(
        ['members', member, 'keytab'],
        `every job sees ${directory}; move the keytab to a directory of its own, such as ${join('/etc/roost/keytabs', basename(keytab))}`,
      )
  }
  return { config: data.config, lifetimeMs, members }
}

/** Returns the directories to hide from isolated units. */
export function keytabDirectoriesOf(keytabs: readonly string[]): string[] {
  return keytabs.map((keytab) => dirname(realLocationOf(keytab))).filter(isInSystem)
}

/** Returns why a keytab is unusable, or could be seen by a unit from which only `hidden` is hidden. */
export function keytabProblem(keytab: string, hidden: readonly string[]): string | undefined {
  try {
    accessSync(keytab, constants.R_OK)
    const stats = statSync(keytab)
    if (!stats.isFile()) return 'the keytab is not a file'
    if (stats.nlink > 1) return 'the keytab has another hard link, through which jobs might read it'
  } catch (cause) {
    return `the daemon cannot read the keytab (${(cause as NodeJS.ErrnoException).code})`
  }
  const location = realLocationOf(keytab)
  const isVisible = isInSystem(location) && !hidden.some((directory) => isBelow(location, directory))
  return isVisible ? 'the keytab has moved to where jobs can read it; restart the daemon' : undefined
}

function isInSystem(path: string): boolean {
  return SYSTEM_PATHS.some((system) => isBelow(path, system))
}

function isNeededByJobs(directory: string): boolean {
  return SYSTEM_PATHS.includes(directory) || ['/usr', '/usr/local'].includes(dirname(directory))
}
