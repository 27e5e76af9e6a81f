import { asRoostError } from '../../../overlay/index.ts'
import { nodeName, VolumeSession, type DataHost, type Member, type Volume } from '../data/index.ts'
import { recordConflict, splitPath, type MergeConflict } from '../merge/index.ts'
import type { FormerConflict } from './branch-storage.ts'
import type { OfflineVolume } from './offline-volume.ts'

/** How long an earlier release reported a conflict without a copy. */
const REPORTED_MS = 7 * 24 * 3_600_000

/** Adds the conflicts that an earlier release has stored on this node to their volume, unless that is gone. */
export async function recordFormerConflicts(
  host: DataHost,
  volume: Volume,
  member: Member,
  { mergedId, formerConflicts }: Pick<OfflineVolume, 'mergedId' | 'formerConflicts'>,
): Promise<void> {
  const session = new VolumeSession(volume, { ...member, bypassesBranch: true }, host)
  const info = await session.info().catch((thrown: unknown) => {
    // A volume whose replicas are all away is not found either.
    if (asRoostError(thrown).code !== 'VOLUME_NOT_FOUND' || !formerConflicts.every(isOld)) throw thrown
  })
  if (info?.id !== mergedId) return
  for (const former of formerConflicts)
    if (former.savedAs !== undefined || !isOld(former))
      await recordConflict(session, nodeName(host, host.self), converted(former))

  function isOld({ atMs }: FormerConflict): boolean {
    return host.runtime.wallMs - atMs > REPORTED_MS
  }
}

function converted({ path, savedAs, removed }: FormerConflict): MergeConflict {
  if (removed) return { kind: removed === 'here' ? 'removed' : 'restored', path, savedAs }
  const isCopy = savedAs?.includes('.conflict-') && splitPath(savedAs)[0] === splitPath(path)[0]
  return isCopy ? { kind: 'changed', path, savedAs } : { kind: 'unmoved', path: savedAs ?? path }
}
