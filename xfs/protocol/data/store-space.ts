import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { VolumeId } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import type { ObjectStore } from './object-store.ts'
import type { ReplyOf } from './volume-client.ts'
import type { Volumes } from './volumes.ts'

/** What a store's space holds. An object with several uses counts once, for the first of files, snapshots and trash. */
export interface StoreSpace {
  readonly usedBytes: number
  readonly freeBytes: number
  readonly liveBytes: number
  readonly snapshotBytes: number
  readonly trashBytes: number
  /** Unreferenced objects, unfinished uploads and the overhead of packs. */
  readonly garbageBytes: number
  /** Takes the place of the garbage if a volume's catalog does not answer, because the two cannot be told apart. */
  readonly unknownBytes: number
}

/** An entry of the trash that has objects of its own on this store. */
export interface TrashShare {
  /** `volume` stands for all of a trashed volume. */
  readonly id: number | 'volume'
  readonly ageMs: number
  /** What giving it up frees, once all older entries have been given up. */
  readonly bytes: number
}

interface VolumeShare extends Pick<StoreSpace, 'liveBytes' | 'snapshotBytes'> {
  /** Oldest first. */
  readonly trash: readonly TrashShare[]
}

/** Accounts for all space in this node's store. It reads each volume's file maps from its catalog. */
export async function measureStore(
  { log }: Pick<DataHost, 'log'>,
  store: ObjectStore,
  volumes: Pick<Volumes, 'ofId'>,
): Promise<StoreSpace> {
  const shares: VolumeShare[] = []
  let isComplete = true
  const ids = await store.volumes()
  // A probe gives up on a catalog without a quorum much sooner than a query does.
  const failures = await Promise.all(ids.map((id) => volumes.ofId(id).probe()))
  for (const [at, id] of ids.entries())
    try {
      const failure = failures[at]
      if (failure && failure.code !== 'VOLUME_NOT_FOUND') throw failure
      shares.push(await measureVolume(volumes, id))
    } catch (thrown) {
      isComplete = false
      log.debug({ volume: id, error: asRoostError(thrown) }, "could not account for a volume's objects")
    }
  const { usedBytes, freeBytes } = store.usage
  // The versions of an appended file share bytes on disk, so the sizes can add up to more than is used.
  const liveBytes = Math.min(usedBytes, sum(shares.map((share) => share.liveBytes)))
  const snapshotBytes = Math.min(usedBytes - liveBytes, sum(shares.map((share) => share.snapshotBytes)))
  const trashBytes = Math.min(usedBytes - liveBytes - snapshotBytes, totalBytes(shares.flatMap(({ trash }) => trash)))
  const restBytes = usedBytes - liveBytes - snapshotBytes - trashBytes
  const [garbageBytes, unknownBytes] = isComplete ? [restBytes, 0] : [0, restBytes]
  return { usedBytes, freeBytes, liveBytes, snapshotBytes, trashBytes, garbageBytes, unknownBytes }
}

/** Measures a volume's data on this node. */
export async function measureVolume(volumes: Pick<Volumes, 'ofId'>, id: VolumeId): Promise<VolumeShare> {
  const { isRemoved, trashed } = await volumes.ofId(id).query('fate', { type: 'fate', id })
  if (isRemoved || trashed)
    return { liveBytes: 0, snapshotBytes: 0, trash: trashed ? [{ id: 'volume', ...trashed }] : [] }
  const [live, snapshots] = [new Map<number, number>(), new Map<number, number>()]
  const entries = new Map<number, { readonly ageMs: number; readonly objects: Map<number, number> }>()
  for (let from: string | undefined = ''; from !== undefined;) {
    const page: ReplyOf<'uses'> = await volumes.ofId(id).query('uses', { type: 'uses', from })
    if (page.id !== id) throw new RoostError('VOLUME_NOT_FOUND', `volume ${id} was removed`)
    for (const { use, entry, prefixes, sizes } of page.uses) {
      if (entry && !entries.has(entry.id)) entries.set(entry.id, { ageMs: entry.ageMs, objects: new Map() })
      const objects = (entry && entries.get(entry.id)?.objects) ?? (use === 'snapshot' ? snapshots : live)
      for (const [at, prefix] of prefixes.entries()) objects.set(prefix, sizes[at] ?? 0)
    }
    from = page.next
  }
  for (const prefix of snapshots.keys()) if (live.has(prefix)) snapshots.delete(prefix)
  const trash: TrashShare[] = []
  const counted = new Set<number>()
  for (const [entry, { ageMs, objects }] of [...entries].sort(([one], [other]) => other - one)) {
    const own = [...objects].filter(([prefix]) => !live.has(prefix) && !snapshots.has(prefix))
    const bytes = sum(own.map(([prefix, size]) => (counted.has(prefix) ? 0 : size)))
    for (const [prefix] of own) counted.add(prefix)
    if (own.length > 0) trash.push({ id: entry, ageMs, bytes })
  }
  return { liveBytes: sum(live.values()), snapshotBytes: sum(snapshots.values()), trash: trash.reverse() }
}

export function totalBytes(shares: readonly { readonly bytes: number }[]): number {
  return sum(shares.map(({ bytes }) => bytes))
}

function sum(numbers: Iterable<number>): number {
  let total = 0
  for (const number of numbers) total += number
  return total
}
