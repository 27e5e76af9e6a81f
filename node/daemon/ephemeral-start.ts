// An ephemeral machine joins at every boot, with the same key and an empty data directory. To the grid, that is a node
// that has been restored from a backup of nothing.
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { RoostError } from '../../overlay/index.ts'
import { hasGrid, writeMarker } from '../data/index.ts'
import type { Vo } from '../vo/index.ts'
import type { DaemonOptions } from './options.ts'

const HINT = 'join with a ticket from `roost invite --role node`, or remove `ephemeral` from the configuration'

/** Marks an empty data directory as restored, so that this boot does not contradict the audit records of earlier ones. */
export async function prepareEphemeralStart({
  dataDir,
  ticket,
}: Pick<DaemonOptions, 'dataDir' | 'ticket'>): Promise<void> {
  const marker = join(dataDir, 'ephemeral')
  if (!hasGrid(dataDir)) {
    if (ticket === undefined)
      throw new RoostError('CONFIG_MALFORMED', 'an ephemeral machine cannot create a grid', { hint: HINT })
    await writeMarker(dataDir, 'restored.json', { atMs: Date.now() })
    await writeFile(marker, '')
  } else if (!existsSync(marker))
    throw new RoostError('CONFIG_MALFORMED', 'this machine joined without `ephemeral`, and may hold data for others', {
      hint: 'remove that setting, run `roost leave`, and set it before you join again',
    })
}

/** Throws if the daemon's user is a member, whose key, jobs and volumes would be lost at power-off. */
export function requireLendingOnly({ member }: Pick<Vo, 'member'>): void {
  if (member !== undefined)
    throw new RoostError('CONFIG_MALFORMED', 'an ephemeral machine can only lend, but its user is a member', {
      hint: HINT,
    })
}
