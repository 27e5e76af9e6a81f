import { asRoostError } from '../../../overlay/index.ts'
import { UNDELETED_COUNT_MAX } from '../catalog/index.ts'
import { volumeNameOf, type VolumeId } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import { measureVolume, type TrashShare } from './store-space.ts'
import { Stores } from './stores.ts'
import type { Volumes } from './volumes.ts'

/** The errors with which a catalog that has a replica from before 0.4 rejects a request. */
const OUTDATED: ReadonlySet<string> = new Set(['MESSAGE_MALFORMED', 'CATALOG_OUTDATED'])

interface Dependencies {
  readonly host: Pick<DataHost, 'self' | 'runtime' | 'nodes' | 'log'>
  readonly volumes: Pick<Volumes, 'of'>
}

export interface ReleasableTrash extends TrashShare {
  readonly volume: VolumeId
}

/** Lists the trash whose release would free space here. An older leader tells only its total size and greatest age. */
export async function findReleasable(
  { volumes }: Dependencies,
  volume: VolumeId,
  ageMs: number,
): Promise<ReleasableTrash[]> {
  try {
    return (await measureVolume(volumes, volume)).trash.map((share) => ({ ...share, volume }))
  } catch (thrown) {
    if (!OUTDATED.has(asRoostError(thrown).code)) throw thrown
    const { trashBytes = 0 } = await volumes.of(volumeNameOf(volume)).info()
    return [{ volume, id: 0, ageMs, bytes: trashBytes }]
  }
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
  const volume = volumes.of(volumeNameOf(id))
  const { where, copiesCount } = await volume.info()
  const offers = isDraining ? await new Stores(host).matching(where).offers() : []
  const targetsCount = offers.filter((offer) => offer.id !== host.self).length
  const sender = { id, by: host.self, atMs: Math.floor(host.runtime.wallMs) }
  try {
    for (let from = 0; from < entries.length; from += UNDELETED_COUNT_MAX) {
      const ids = entries.slice(from, from + UNDELETED_COUNT_MAX).map((entry) => entry.id)
      await volume.execute('done', { type: 'release-trash', ...sender, ids, keepsLast: targetsCount > 0 })
    }
  } catch (thrown) {
    if (!OUTDATED.has(asRoostError(thrown).code)) throw thrown
    // Such a catalog can only evict the oldest part of its trash from all stores.
    if (targetsCount < copiesCount) await volume.execute('tidied', { type: 'purge', ...sender, keptMs: 0 })
  }
  host.log.info({ volume: id, entriesCount: entries.length }, 'gave up copies of the trash to make room')
}
