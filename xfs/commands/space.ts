import type { CommandContext } from '../../overlay/contract/index.ts'
import { loadMemberNames } from '../../overlay/index.ts'
import type { SpaceList, StoreList, VolumeReport } from '../service/index.ts'
import { GridFiles } from './grid-files.ts'
import { loadNodeNames } from './node-names.ts'
import { durationText, sizeText } from '../../lib/terminal/index.ts'
import { reachableVolumes, reportUnreachable } from './volume-list.ts'

/** Implements `roost fs df`: shows volume usage, reservations and what each store holds. */
export async function showSpace(context: CommandContext): Promise<void> {
  const grid = new GridFiles(context)
  const { output } = context
  const [listing, { stores, fullStores }, { space }] = await Promise.all([
    grid.volumes(),
    grid.get<StoreList>('/stores'),
    grid.get<SpaceList>('/stores/space'),
  ])
  const volumes = await Promise.all(reachableVolumes(listing).map((name) => grid.get<VolumeReport>(`/volumes/${name}`)))
  output.document({ ...listing, volumes, stores, fullStores, space })
  const volumeRows = volumes.map(({ name, usedBytes, quotaBytes, inodesCount, copiesCount, quorumCount, ...kept }) => ({
    volume: name,
    used: sizeText(usedBytes),
    quota: quotaBytes === undefined ? '' : sizeText(quotaBytes),
    snapshots: sizeText(kept.snapshotBytes ?? 0),
    trash: sizeText(kept.trashBytes ?? 0),
    files: inodesCount,
    copies: `${copiesCount} (quorum ${quorumCount})`,
  }))
  if (volumes.length > 0) output.table(volumeRows, ['volume', 'used', 'quota', 'files', 'copies', 'snapshots', 'trash'])
  const members = await loadMemberNames(context)
  const reserved = volumes.flatMap(({ name: volume, reservations = [] }) =>
    reservations.map(({ member, bytes, leftMs }) => ({
      volume,
      reserved: sizeText(bytes),
      by: members.short(member),
      for: durationText(leftMs),
    })),
  )
  if (reserved.length > 0) output.table(reserved, ['volume', 'reserved', 'by', 'for'])
  const nodeName = await loadNodeNames(context)
  const ids = new Set([...[...stores, ...space].map(({ id }) => id), ...(fullStores ?? [])])
  const storeRows = Array.from(ids, (id) => {
    const [offer, held] = [stores.find((one) => one.id === id), space.find((one) => one.id === id)]
    return {
      store: nodeName(id),
      free: offer ? sizeText(offer.freeBytes) : fullStores?.includes(id) ? 'full' : 'draining',
      zone: offer?.zone ?? '',
      used: knownSize(held?.usedBytes),
      live: knownSize(held?.liveBytes),
      snapshots: knownSize(held?.snapshotBytes),
      trash: knownSize(held?.trashBytes),
      garbage: held?.unknownBytes ? '?' : knownSize(held?.garbageBytes),
    }
  }).filter(({ free, used }) => free !== 'draining' || used !== sizeText(0))
  output.table(storeRows, ['store', 'free', 'zone', 'used', 'live', 'snapshots', 'trash', 'garbage'])
  if (storeRows.some(({ garbage }) => garbage === '?'))
    output.progress('? means that the store or one of its volumes did not answer')
  if (fullStores) output.progress('a full store frees the space of deleted files as soon as a write needs it')
  reportUnreachable(output, listing)
}

function knownSize(bytes: number | undefined): string {
  return bytes === undefined ? '?' : sizeText(bytes)
}
