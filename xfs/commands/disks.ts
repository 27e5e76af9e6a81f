import { resolve } from 'node:path'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import type { DiskList } from '../service/index.ts'
import { sizeText } from './format.ts'

/** Implements `roost fs disks`. Fails if a disk does. */
export async function showDisks(
  { fetch, output }: CommandContext,
  { replaced }: { readonly replaced?: string },
): Promise<void> {
  const response = await (replaced === undefined
    ? fetch('http://roost/xfs/disks')
    : fetch('http://roost/xfs/disks/replacements', {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ path: resolve(replaced) }),
      }))
  const { disks } = (await response.json()) as DiskList
  output.document({ disks })
  output.table(
    disks.map(({ path, state, usedBytes, freeBytes }) => ({
      state,
      used: sizeText(usedBytes),
      free: sizeText(freeBytes),
      path,
    })),
    ['state', 'used', 'free', 'path'],
  )
  if (replaced !== undefined)
    return output.progress('its copies are restored from other machines; see `roost fs health --now`')
  const problem = disks.find((disk) => disk.problem)?.problem
  if (problem) throw new RoostError('STORE_FAILED', problem.message, { hint: problem.hint })
}
