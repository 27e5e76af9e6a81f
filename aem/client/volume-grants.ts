import { randomBytes } from 'node:crypto'
import {
  VOLUME_GRANT_ACTION,
  volumeGrantOf,
  type GrantEnd,
  type KeyedVolumeGrant,
  type Plain,
} from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { grantedPathsOf, volumesOf, type JobDescription } from '../protocol/index.ts'

interface SignedGrants {
  readonly grantId: string
  /** They have the keys of encrypted volumes. */
  readonly grants: readonly KeyedVolumeGrant[]
  readonly grantEnds: readonly GrantEnd[]
}

/**
 * Signs the grants that let a job's nodes use the paths that it names, or the `whole` volumes instead, and what its
 * controller needs to end them.
 */
export async function grantVolumes(
  { sign, keys }: Pick<CommandContext, 'sign' | 'keys'>,
  description: JobDescription,
  whole: readonly string[] | undefined,
): Promise<SignedGrants> {
  const id = randomBytes(12).toString('hex')
  const signed = await Promise.all(
    (whole ?? volumesOf(description)).map(async (volume) => {
      const key = await keys.get(volume)
      const scope = { id, paths: grantedPathsOf(whole ? { ...description, volumes: whole } : description, volume) }
      const grant = volumeGrantOf(await sign(VOLUME_GRANT_ACTION, { volume, scope } as Plain), volume)
      const end = volumeGrantOf(await sign(VOLUME_GRANT_ACTION, { volume, ends: id }), volume)
      return { grant: { ...grant, scope, ...(key && { key }) }, end: { ...end, ends: id } }
    }),
  )
  return { grantId: id, grants: signed.map(({ grant }) => grant), grantEnds: signed.map(({ end }) => end) }
}
