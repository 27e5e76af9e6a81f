import { statSync } from 'node:fs'
import { join } from 'node:path'
import { holdsMergedElements, sizesBelow, UnitDirectory, UnlinkedFiles } from '../../execution/index.ts'
import type { UnitId } from '../../protocol/index.ts'
import type { EvictionState } from '../../data/results/index.ts'

/** The share of the limit above which caches are emptied, so that they do not crowd out jobs and files. */
const CACHES_SHARE = 0.9
/** How long a result that could not be backed up waits for the next attempt. */
const REPEAT_MS = 3_600_000
const SOFTWARE_CACHES = ['images', 'images-blobs', 'environments', 'caches']

export interface DiskLimitDependencies {
  /** The job plugin's data directory. */
  readonly dataDir: string
  /** Returns whether all of a finished unit's logs and results are known to be on another node. */
  isBackedUp(unitId: UnitId): boolean
  /** Tries to copy a finished unit's logs and results to another node. Never rejects. */
  backUpAgain(unitId: UnitId): Promise<void>
  /** Lists the directories of the copies that are only passing through, on their way to another node. */
  copiesInTransit?(): readonly string[]
  clearCaches(): Promise<void>
  /** Frees `wantedBytes` of members' unused cache directories, and `neededBytes` even if they are in use. */
  shrinkMemberCaches?(wantedBytes: number, neededBytes: number): Promise<void>
  /** Deletes a finished unit's files. Returns false if they may not be deleted yet. */
  discard(unitId: UnitId): Promise<boolean>
}

export interface DiskUse {
  readonly totalBytes: number
  /** The size of each unit's directory, whether the unit is running or has finished. The oldest comes first. */
  readonly units: ReadonlyMap<UnitId, number>
  /** The units whose directories also hold other elements of their array, which their own backup does not cover. */
  readonly holders?: ReadonlySet<UnitId>
  /** What the limit leaves for all those directories. */
  readonly unitsBytesMax: number
  /** The size of the images, environments and members' caches, which can be removed once their units have left. */
  readonly softwareBytes: number
}

/** Measures the job plugin's files, and those that running units have unlinked. Near the limit, it first empties the caches. */
export async function measureDisk(
  dependencies: DiskLimitDependencies,
  limitBytes: number,
  running: readonly UnitDirectory[] = [],
): Promise<DiskUse> {
  const use = await measure(dependencies, limitBytes, running)
  if (use.totalBytes <= CACHES_SHARE * limitBytes) return use
  await dependencies.clearCaches()
  const cleared = await measure(dependencies, limitBytes, running)
  const wantedBytes = cleared.totalBytes - CACHES_SHARE * limitBytes
  if (wantedBytes <= 0) return cleared
  // A cache that is in use is worth more than a sandbox with a backup, which is deleted next.
  const backedUp = [...cleared.units].filter(
    ([unitId]) => dependencies.isBackedUp(unitId) && !cleared.holders?.has(unitId),
  )
  const neededBytes = backedUp.reduce((sum, [, bytes]) => sum - bytes, cleared.totalBytes - limitBytes)
  await dependencies.shrinkMemberCaches?.(wantedBytes, neededBytes)
  return measure(dependencies, limitBytes, running)
}

/**
 * Returns the sizes of the finished units that hold the only copy of their results and fit within `roomBytes`. Running
 * units get only the space that these leave. The oldest are chosen first, so that a unit that overshoots the limit and
 * ends between two measurements cannot displace them either.
 */
export function findProtectedResults(
  { units, holders }: DiskUse,
  roomBytes: number,
  { isBackedUp, hasResults }: Record<'isBackedUp' | 'hasResults', (unitId: UnitId) => boolean>,
): ReadonlyMap<UnitId, number> {
  const found = new Map<UnitId, number>()
  for (const [unitId, bytes] of units) {
    const isOnlyCopy = holders?.has(unitId) || (hasResults(unitId) && !isBackedUp(unitId))
    if (!isOnlyCopy || bytes >= roomBytes) continue
    found.set(unitId, bytes)
    roomBytes -= bytes
  }
  return found
}

/** Backs up protected results again. A restart forgets which have a backup, and they would then crowd out every job. */
export class BackupRepeater {
  readonly #backUpAgain: DiskLimitDependencies['backUpAgain']
  #triedMs = new Map<UnitId, number>()
  #isBusy = false

  constructor({ backUpAgain }: Pick<DiskLimitDependencies, 'backUpAgain'>) {
    this.#backUpAgain = backUpAgain
  }

  /** Backs up the oldest results, one at a time, until they add up to `bytes`. Does nothing while it is at work. */
  async release(results: ReadonlyMap<UnitId, number>, bytes: number, nowMs: number): Promise<void> {
    if (this.#isBusy) return
    this.#isBusy = true
    this.#triedMs = new Map([...this.#triedMs].filter(([, atMs]) => nowMs - atMs < REPEAT_MS))
    for (const [unitId, unitBytes] of results) {
      if (bytes <= 0 || this.#triedMs.has(unitId)) continue
      this.#triedMs.set(unitId, nowMs)
      await this.#backUpAgain(unitId)
      bytes -= unitBytes
    }
    this.#isBusy = false
  }
}

interface DiscardDependencies extends Pick<DiskLimitDependencies, 'discard' | 'isBackedUp'> {
  /** Has a unit's results moved to another node, and returns how far that has come. */
  evict(unitId: UnitId): EvictionState
  /** Receives the deleted units whose results no node has taken. */
  onLoss(unitId: UnitId): void
}

/**
 * Deletes finished units until the files fit, and returns their new size. Units with a complete backup go first, and
 * then the largest, so that the fewest must move. Space that is about to be freed counts as free.
 */
export async function discardFinished(
  { discard, isBackedUp, evict, onLoss }: DiscardDependencies,
  { totalBytes, units, holders, unitsBytesMax, softwareBytes }: DiskUse,
  { limitBytes, staying }: { readonly limitBytes: number; readonly staying: ReadonlySet<UnitId> },
): Promise<number> {
  let [bytes, pendingBytes] = [totalBytes, unitsBytesMax < 0 ? softwareBytes : 0]
  const hasCopy = (unitId: UnitId): boolean => isBackedUp(unitId) && !holders?.has(unitId)
  const inOrder = [...units].sort(
    ([one, oneBytes], [other, otherBytes]) => Number(hasCopy(other)) - Number(hasCopy(one)) || otherBytes - oneBytes,
  )
  for (const [unitId, unitBytes] of inOrder) {
    if (bytes - pendingBytes < limitBytes) break
    if (staying.has(unitId)) continue
    const state = evict(unitId)
    if (state === 'refused') continue
    if (state !== 'moving' && (await discard(unitId))) {
      bytes -= unitBytes
      if (state === 'abandoned') onLoss(unitId)
    } else pendingBytes += unitBytes
  }
  return bytes
}

async function measure(
  { dataDir, copiesInTransit }: DiskLimitDependencies,
  limitBytes: number,
  running: readonly UnitDirectory[],
): Promise<DiskUse> {
  const inTransitBefore = copiesInTransit?.() ?? []
  // In this order, a file that is unlinked meanwhile is not counted twice.
  const unlinked = await measureUnlinked(running)
  const sizes = new Map(await sizesBelow(dataDir, 2))
  for (const [path, bytes] of unlinked)
    for (const counted of [path, dataDir]) sizes.set(counted, (sizes.get(counted) ?? 0) + bytes)
  const inTransit = new Set([...inTransitBefore, ...(copiesInTransit?.() ?? [])])
  const listed = await Promise.all(
    ['units', 'batch'].map((name) => UnitDirectory.list(join(dataDir, name)).catch(() => [])),
  )
  // A unit's directory last changes when its exit and its results are recorded.
  const byAge = listed
    .flat()
    .map(({ unitId, directory: { path } }) => ({
      unitId,
      path,
      atMs: statSync(path, { throwIfNoEntry: false })?.mtimeMs,
    }))
    .sort((one, other) => (one.atMs ?? 0) - (other.atMs ?? 0))
  const units = new Map(
    byAge.map(({ unitId, path, atMs }) => [unitId, atMs === undefined ? 0 : (sizes.get(path) ?? 0)]),
  )
  const holders = listed.flat().filter(({ unitId, directory }) => holdsMergedElements(unitId, directory.path))
  // The database holds job logs, which a node cannot delete. A copy in transit must not drive out the jobs that fit.
  const uncounted = [join(dataDir, 'database'), ...inTransit]
  const totalBytes = uncounted.reduce((bytes, path) => bytes - (sizes.get(path) ?? 0), sizes.get(dataDir) ?? 0)
  return {
    totalBytes,
    units,
    holders: new Set(holders.map(({ unitId }) => unitId)),
    softwareBytes: SOFTWARE_CACHES.reduce((sum, name) => sum + (sizes.get(join(dataDir, name)) ?? 0), 0),
    unitsBytesMax: [...units.values()].reduce((sum, bytes) => sum + bytes, limitBytes - totalBytes),
  }
}

/** Returns the size of each unit's unlinked files, by the path of its directory. */
async function measureUnlinked(running: readonly UnitDirectory[]): Promise<ReadonlyMap<string, number>> {
  const sizes = new Map<string, number>()
  if (running.length === 0) return sizes
  const unlinked = new UnlinkedFiles(running)
  for (const directory of running) sizes.set(directory.path, await unlinked.bytesOf(directory))
  return sizes
}
