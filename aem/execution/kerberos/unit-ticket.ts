/**
 * A unit's credential cache and krb5.conf lie directly in its temporary directory. That is private, every isolator and
 * container mounts it, and it is in no result, checkpoint or backup. The unit can write there, as Kerberos libraries
 * must, so the daemon only renames onto these names and unlinks them. Neither follows a link.
 */

import { chownSync, renameSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'
import { writeFileAtomicSync } from '../../../lib/common/disk/index.ts'
import type { Log } from '../../../overlay/contract/index.ts'
import type { Unit } from '../unit.ts'

/** The names start with a dot, so that they survive `rm -r $TMPDIR/*`. */
const CACHE_NAME = '.roost-krb5cc'
const CONFIG_NAME = '.roost-krb5.conf'
/** Where a file is prepared: in the unit's directory, which the unit cannot reach. */
const STAGING_NAME = 'kerberos'

/** Returns the variables that lead a unit to its ticket, if its job asks for one. */
export function ticketVariables({ order, directory, confinement }: Unit): Record<string, string> {
  if (!order.kerberos) return {}
  const tmp = confinement ? '/tmp' : directory!.tmp
  return { KRB5CCNAME: `FILE:${tmp}/${CACHE_NAME}`, KRB5_CONFIG: `${tmp}/${CONFIG_NAME}` }
}

/** Replaces a unit's ticket and configuration atomically. Synchronous, so that it cannot overtake `destroyTicket`. */
export function installTicket(
  { directory, confinement }: Unit,
  { cache, config }: { readonly cache: Uint8Array; readonly config: string },
): void {
  const staging = join(directory!.path, STAGING_NAME)
  for (const [name, content] of Object.entries({ [CONFIG_NAME]: config, [CACHE_NAME]: cache })) {
    writeFileAtomicSync(staging, content, { sync: false })
    if (confinement?.user) chownSync(staging, confinement.user.uid, confinement.user.gid)
    renameSync(staging, join(directory!.tmp, name))
  }
}

/** Removes a unit's ticket, if its job asks for one. It needs no settings, which may have gone since. Never throws. */
export function destroyTicket({ order, directory }: Unit, log: Log): void {
  if (!order.kerberos || !directory) return
  for (const path of [join(directory.tmp, CACHE_NAME), join(directory.path, STAGING_NAME)]) {
    try {
      unlinkSync(path)
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code !== 'ENOENT')
        log.warn({ unit: order.unitId, cause }, 'failed to destroy the Kerberos ticket of a unit')
    }
  }
}
