import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import type { StoreSpace } from './store-space.ts'
import type { Stores } from './stores.ts'
import type { VolumeSession } from './volume-session.ts'

/** Resolves with undefined if the store does not tell. */
export type MeasureStore = (store: PeerId) => Promise<StoreSpace | undefined>

/**
 * Throws `ENOSPC` if a file would not fit even after the stores had given up all their trash, which waiting for them
 * would make them do. The file's current version counts as room, because the two may share their chunks.
 */
export async function requireRoom(
  { stores, measure }: { readonly stores: Stores; readonly measure: MeasureStore },
  volume: VolumeSession,
  { path, sizeBytes }: { readonly path: string; readonly sizeBytes: number },
): Promise<void> {
  const [full, offers] = await Promise.all([stores.full(), stores.offersFor(Infinity)])
  const spaces = await Promise.all([...new Set([...full, ...offers.map(({ id }) => id)])].map(measure))
  if (!spaces.some((space) => space?.trashBytes)) return
  const neededBytes = sizeBytes - (await currentSize(volume, path))
  const rooms = spaces.map((one) =>
    one ? one.freeBytes + one.usedBytes - one.liveBytes - one.snapshotBytes : Infinity,
  )
  const copiesCount = Math.min((await volume.known()).quorumCount, spaces.length)
  const roomBytes = rooms.reduce((sum, bytes) => sum + Math.min(bytes, neededBytes), 0)
  if (neededBytes > 0 && roomBytes < copiesCount * neededBytes)
    throw new RoostError(
      'ENOSPC',
      `not enough space for volume ${volume.name}: ${path} would not fit even without the trash`,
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
