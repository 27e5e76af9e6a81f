import type { VolumeStatus } from '../../overlay/contract/index.ts'
import type { Attributes } from '../../overlay/index.ts'
import type { Catalog, Repair, Volumes } from '../protocol/index.ts'

/** Describes volumes for alert rules, from the results of the repair loop. */
export function volumeStatus(volumes: Volumes, repair: Repair): VolumeStatus {
  return {
    led: () => [
      ...volumes.catalogs.flatMap(({ removedName: name }) =>
        name !== undefined && volumes.of(name).group?.role === 'leader' ? [{ name, replicas: [] }] : [],
      ),
      ...volumes.led().map(({ volume: { name, group }, catalog }) => ({
        name,
        replicas: group?.configuration.voters.map(({ peer }) => peer) ?? [],
        attributes: attributesOf(catalog, repair),
      })),
    ],
  }
}

function attributesOf({ volume }: Catalog, repair: Repair): Attributes | undefined {
  const health = volume && repair.health(volume.id)
  if (!volume || !health) return undefined
  const lacking = health.byCopies.slice(0, volume.copiesCount)
  const fewest = lacking.findIndex((count) => count > 0)
  return {
    Copies: fewest === -1 ? volume.copiesCount : fewest,
    WantedCopies: volume.copiesCount,
    Objects: health.objectsCount,
    DegradedObjects: lacking.reduce((sum, count) => sum + count, 0),
    Size: health.bytes,
    ...(volume.quotaBytes !== undefined && { Quota: volume.quotaBytes }),
  }
}
