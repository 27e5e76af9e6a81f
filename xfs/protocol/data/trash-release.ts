import { UNDELETED_COUNT_MAX } from '../catalog/index.ts'
import type { VolumeId } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import { measureVolume, type TrashShare } from './store-space.ts'
import { Stores } from './stores.ts'
import type { Volumes } from './volumes.ts'

interface Dependencies {
  readonly host: Pick<DataHost, 'self' | 'runtime' | 'nodes' | 'log'>
  readonly volumes: Pick<Volumes, 'ofId'>
}

export interface ReleasableTrash extends TrashShare {
  readonly volume: VolumeId
}

/** Lists the trash whose release would free space here. */
export async function findReleasable({ volumes }: Dependencies, volume: VolumeId): Promise<ReleasableTrash[]> {
  return (await measureVolume(volumes, volume)).trash.map((share) => ({ ...share, volume }))
}

/** Chooses the oldest entries, of any volume, that together free this much. */
export function chooseOldest(trash: readonly ReleasableTrash[], wantedBytes: number): ReleasableTrash[] {
  const chosen: ReleasableTrash[] = []
  let leftBytes = wantedBytes
  for (const share of trash.toSorted((one, other) => other.ageMs - one.ageMs)) {
    if (leftBytes <= 0) break
    chosen.push(share)
    leftBytes -= share.bytes
  }
  return chosen
}

/**
 * Gives up this store's copies of entries of a volume's trash. They can still be restored from other stores. While this
 * store is draining, it keeps a last copy that repair can move.
 */
export async function releaseTrash(
  { host, volumes }: Dependencies,
  id: VolumeId,
  entries: readonly TrashShare[],
  { isDraining }: { readonly isDraining: boolean },
): Promise<void> {
  const volume = volumes.ofId(id)
  const { where } = await volume.info()
  const offers = isDraining ? await new Stores(host).matching(where).offers() : []
  const keepsLast = offers.some((offer) => offer.id !== host.self)
  const sender = { id, by: host.self, atMs: Math.floor(host.runtime.wallMs) }
  for (let from = 0; from < entries.length; from += UNDELETED_COUNT_MAX) {
    const ids = entries.slice(from, from + UNDELETED_COUNT_MAX).flatMap((one) => (one.id === 'volume' ? [] : one.id))
    await volume.execute('done', { type: 'release-trash', ...sender, ids, keepsLast })
  }
  host.log.info({ volume: id, entriesCount: entries.length }, 'gave up copies of the trash to make room')
}

/**
 * Gives up this store's copies of a trashed volume, and returns whether it may delete them. Nothing repairs such a
 * volume, so a draining store keeps a last copy until the volume is purged.
 */
export async function releaseVolume(
  { host, volumes }: Dependencies,
  id: VolumeId,
  { keepsLast }: { readonly keepsLast: boolean },
): Promise<boolean> {
  const command = {
    type: 'release-volume',
    id,
    by: host.self,
    atMs: Math.floor(host.runtime.wallMs),
    keepsLast,
  } as const
  const { isReleased } = await volumes.ofId(id).execute('released', command)
  if (isReleased) host.log.info({ volume: id }, 'gave up the copies of a removed volume to make room')
  return isReleased
}
