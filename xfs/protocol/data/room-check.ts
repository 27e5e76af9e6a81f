import { asRoostError, bytesText, RoostError, type PeerId } from '../../../overlay/index.ts'
import type { StoreSpace } from './store-space.ts'
import type { Stores } from './stores.ts'
import type { VolumeSession } from './volume-session.ts'

/** Resolves with undefined if the store does not tell. */
export type MeasureStore = (store: PeerId) => Promise<StoreSpace | undefined>

interface Dependencies {
  readonly stores: Stores
  readonly measure: MeasureStore
}

/**
 * Throws `ENOSPC` if a file would not fit even after the stores had given up all their trash, which waiting for them
 * would make them do. The file's current version counts as room, because the two may share their chunks.
 */
export async function requireRoom(
  dependencies: Dependencies,
  volume: VolumeSession,
  { path, sizeBytes }: { readonly path: string; readonly sizeBytes: number },
): Promise<void> {
  const spaces = await measureAll(dependencies)
  if (!spaces.some((space) => space?.trashBytes)) return
  if (!fits(sizeBytes - (await currentSize(volume, path)), spaces.map(roomOf), await volume.known()))
    throw new RoostError(
      'ENOSPC',
      `not enough space for volume ${volume.name}: ${path} would not fit even without the trash`,
    )
}

/** Throws `EDQUOT` or `ENOSPC` if an upload cannot fit. It adds `sizeBytes` to the files, and `dataBytes` to each copy. */
export async function requireRoomForUpload(
  { stores: all, measure }: Dependencies,
  volume: VolumeSession,
  { sizeBytes, dataBytes }: { readonly sizeBytes: number; readonly dataBytes: number },
): Promise<void> {
  const info = await volume.info()
  const { quotaBytes, usedBytes, quorumCount, where, isOffline } = info
  if (quotaBytes && usedBytes + sizeBytes > quotaBytes)
    throw new RoostError(
      'EDQUOT',
      `the upload adds at least ${bytesText(sizeBytes)}, but the quota of volume ${volume.name} leaves ${bytesText(Math.max(0, quotaBytes - usedBytes))}`,
    )
  if (isOffline) return
  const stores = all.matching(where)
  const free = (await stores.offers()).map(({ freeBytes }) => freeBytes)
  // Measuring reads every catalog, so it is left for close cases.
  if (free.length >= quorumCount && fits(dataBytes, free, info)) return
  if (free.length > 0 && free.every((freeBytes) => freeBytes >= dataBytes)) return
  if (!fits(dataBytes, (await measureAll({ stores, measure })).map(roomOf), info))
    throw new RoostError(
      'ENOSPC',
      `not enough space for volume ${volume.name}: the upload needs at least ${bytesText(dataBytes)}, which would not fit even without the trash`,
    )
}

async function measureAll({ stores, measure }: Dependencies): Promise<(StoreSpace | undefined)[]> {
  const [full, offers] = await Promise.all([stores.full(), stores.offersFor(Infinity)])
  return Promise.all([...new Set([...full, ...offers.map(({ id }) => id)])].map(measure))
}

function roomOf(space: StoreSpace | undefined): number {
  return space ? space.freeBytes + space.usedBytes - space.liveBytes - space.snapshotBytes : Infinity
}

/**
 * Reports whether stores with this much room can take the data. Writes make all copies while they can, so a quorum of
 * copies is enough only if the largest stores can each take everything.
 */
export function fits(
  bytesCount: number,
  rooms: readonly number[],
  { copiesCount, quorumCount }: { readonly copiesCount: number; readonly quorumCount: number },
): boolean {
  const roomBytes = rooms.reduce((sum, bytes) => sum + Math.min(bytes, bytesCount), 0)
  const wholeCount = rooms.filter((bytes) => bytes >= bytesCount).length
  return (
    bytesCount <= 0 ||
    roomBytes >= Math.min(copiesCount, rooms.length) * bytesCount ||
    wholeCount >= Math.min(quorumCount, rooms.length)
  )
}

async function currentSize(volume: VolumeSession, path: string): Promise<number> {
  try {
    return (await volume.query('entry', { type: 'look', place: { path }, isLink: false })).entry.sizeBytes
  } catch (thrown) {
    if (asRoostError(thrown).code === 'ENOENT') return 0
    throw thrown
  }
}
