import {
  RoostError,
  type ExportedFile,
  type GroupContents,
  type GroupInspector,
  type Outage,
  type PeerId,
  type Rebuilding,
} from '../../../overlay/index.ts'
import { StoredCatalog } from '../../../migrations/catalog/index.ts'
import { BLOCK_BYTES, type Catalog, type Extent, type Inode } from '../catalog/index.ts'
import { OBJECT_BYTES_MAX, volumeNameOf } from '../objects.ts'
import { currentFiles, earlierVersions, snapshotFiles } from './catalog-files.ts'
import type { ChunkCipher } from './cipher.ts'
import type { DataHost } from './data-host.ts'
import type { ObjectStore } from './object-store.ts'
import type { Stores } from './stores.ts'

/** Reads catalogs for `roost recover` and `roost node rm`. It needs no quorum. */
export class CatalogInspector implements GroupInspector<Catalog> {
  readonly #host: DataHost
  readonly #stores: Pick<Stores, 'matching'>
  readonly #store: Pick<ObjectStore, 'get'>
  readonly #cipherOf: (volume: string) => ChunkCipher | undefined

  /** `cipherOf` takes the id of an encrypted volume, whose files can be exported only if it returns a cipher. */
  constructor(
    host: DataHost,
    stores: Pick<Stores, 'matching'>,
    store: Pick<ObjectStore, 'get'>,
    cipherOf: (volume: string) => ChunkCipher | undefined = () => undefined,
  ) {
    this.#cipherOf = cipherOf
    this.#host = host
    this.#stores = stores
    this.#store = store
  }

  title(name: string): string {
    return `volume ${name}`
  }

  blank(): Catalog {
    const { runtime, trust, policy } = this.#host
    return new StoredCatalog({
      runtime,
      vo: trust.vo,
      policy,
      members: () => [],
      health: () => undefined,
      damaged: () => {},
      requestRepair: () => {},
    })
  }

  async describe(catalog: Catalog, { down, leaving }: Outage): Promise<GroupContents> {
    const isStaying = (store: PeerId): boolean =>
      store !== leaving && !down.has(store) && !(leaving && this.#host.groups.recovery?.retiring.has(store))
    const targets = (await this.#stores.matching(catalog.volume?.where).offersFor(Infinity))
      .map(({ id }) => id)
      .filter(isStaying)
    const ofTrashed =
      catalog.rows.trashed.size > 0
        ? ['a removed volume is not repaired, so restoring it may bring back damaged files']
        : []
    if (!catalog.volume) return { summary: 'nothing: the volume was removed', losses: [], warnings: ofTrashed }
    const { copiesCount, isQuorumAuto } = catalog.volume
    const quorumCount = isQuorumAuto ? 1 : catalog.volume.quorumCount
    const canMove = leaving !== undefined && !down.has(leaving) && targets.length > 0
    const damagedMaps = new Set<number>()
    let [movingCount, thinCount] = [0, 0]
    for (const { place, extent } of catalog.maps.extentsFrom('')) {
      const stores = extent.stores.map((store) => catalog.peerOf(store))
      const keptCount = stores.filter(isStaying).length
      if (keptCount >= copiesCount || (leaving !== undefined && !stores.includes(leaving))) continue
      if (keptCount === 0 && !canMove) damagedMaps.add(place.map)
      else if (targets.some((target) => !stores.includes(target))) movingCount++
      else thinCount++
    }
    let filesCount = 0
    const damaged = new Set<number>()
    for (const { inode } of currentFiles(catalog, -1)) {
      filesCount++
      if (inode.map !== undefined && damagedMaps.has(inode.map)) damaged.add(inode.map)
    }
    const inSnapshots = [...catalog.rows.kept.entriesFrom('')].filter(([, map]) => damagedMaps.has(map)).length
    const { losses, warnings }: Pick<GroupContents, 'losses' | 'warnings'> = { losses: [], warnings: ofTrashed }
    if (damaged.size > 0) losses.push(`${filesText(damaged.size)} with data that no remaining machine has`)
    if (inSnapshots > 0) losses.push(`${filesText(inSnapshots)} in snapshots with data that no remaining machine has`)
    if (leaving !== undefined) warnings.push(...describeArchives(catalog, leaving))
    if (thinCount > 0) warnings.push(`files have fewer than ${copiesCount} copies until more machines join`)
    if (targets.length < quorumCount && leaving !== undefined)
      (down.has(leaving) ? warnings : losses).push(
        `writes need ${quorumCount} stores and ${targets.length} would be left; add a machine, or lower the quorum with \`roost fs policy\``,
      )
    else if (Math.max(1, targets.length) < quorumCount)
      warnings.push(
        `the write quorum drops from ${quorumCount} to ${Math.max(1, targets.length)} until more machines join`,
      )
    return {
      summary: filesText(filesCount),
      owner: this.#heirOf(catalog.owner),
      losses,
      warnings,
      moving: movingCount > 0 ? `file data (chunks left: ${movingCount})` : undefined,
    }
  }

  /** Accepts the volume's owner, even if this copy predates a handover, and whoever ordered the generation that it is. */
  mayRebuild(catalog: Catalog, { owner, successor }: { owner: PeerId; successor: string }): boolean | undefined {
    if (catalog.rebuilds.hasOrder(successor, owner)) return true
    if (!catalog.volume) return catalog.volumeIds.length > 0 ? false : undefined
    return owner === catalog.owner || owner === this.#heirOf(catalog.owner)
  }

  #heirOf(member: PeerId): PeerId {
    return this.#host.trust.handovers?.().get(member)?.heir ?? member
  }

  /** Records the rebuild, and lowers the write quorum to the number of stores that are left. */
  async adapt(catalog: Catalog, rebuilding?: Rebuilding): Promise<void> {
    if (rebuilding) recordRebuild(catalog, rebuilding)
    // A rebuilt group keeps its name for good, so it must accept new volumes.
    catalog.rows.dissolved.clear()
    const storesCount = Math.max(1, (await this.#stores.matching(catalog.volume?.where).offersFor(Infinity)).length)
    const { volume } = catalog
    if (!volume || volume.isQuorumAuto || volume.quorumCount <= storesCount) return
    const lowered = { fromCount: volume.lowered?.fromCount ?? volume.quorumCount, toCount: storesCount }
    catalog.rows.volume.set('', { ...volume, quorumCount: storesCount, lowered })
  }

  *files(catalog: Catalog, afterIndex: number): Iterable<ExportedFile> {
    if (!catalog.volume) return
    const { id, keyId } = catalog.volume
    // A replica that is not set aside has no history of its own, and all of its snapshots could fill any disk.
    const kinds = afterIndex < 0 ? [currentFiles] : [currentFiles, snapshotFiles, earlierVersions]
    for (const filesAfter of kinds)
      for (const { path, inode } of filesAfter(catalog, afterIndex))
        yield {
          path,
          read: () => {
            catalog.maps.requireUnfreed(inode.map, path.join('/'))
            const cipher = keyId && this.#cipherOf(id)
            const remedy = afterIndex < 0 ? '' : `; run \`roost fs merge ${volumeNameOf(id)}\` here to supply its key`
            if (keyId && !cipher) throw new RoostError('DENIED', `the volume is encrypted${remedy}`)
            return this.#read(id, catalog, inode, cipher)
          },
        }
  }

  async *#read(
    volume: string,
    { maps }: Catalog,
    { map, sizeBytes }: Inode,
    cipher: ChunkCipher | undefined,
  ): AsyncIterable<Uint8Array> {
    for (let offset = 0; offset < sizeBytes; offset += OBJECT_BYTES_MAX) {
      const block: readonly Extent[] = map === undefined ? [] : maps.block(map, Math.floor(offset / BLOCK_BYTES))
      const extent = block[(offset % BLOCK_BYTES) / OBJECT_BYTES_MAX]
      const chunk = new Uint8Array(Math.min(OBJECT_BYTES_MAX, sizeBytes - offset))
      if (extent?.hash) {
        const stored = await this.#store.get({ volume, hash: extent.hash })
        chunk.set((cipher?.decrypt(stored) ?? stored).subarray(0, Math.min(extent.bytes, chunk.length)))
      }
      yield chunk
    }
  }
}

function recordRebuild({ volume, rebuilds }: Catalog, { successor, owner, members }: Rebuilding): void {
  if (owner !== undefined) rebuilds.addOrder(successor, owner)
  if (!volume) return
  for (const node of members) rebuilds.addFormerReplica(volume.id, node)
}

function filesText(count: number): string {
  return count === 1 ? '1 file' : `${count} files`
}

/** Warns of each archive that a volume reaches through a machine that is leaving. */
function describeArchives(catalog: Catalog, leaving: PeerId): string[] {
  const freedCounts = new Map<string, number>()
  for (const [, { node, archive, isFreed }] of catalog.rows.archived.entriesFrom(''))
    if (catalog.peerOf(node) === leaving) freedCounts.set(archive, (freedCounts.get(archive) ?? 0) + (isFreed ? 1 : 0))
  return Array.from(
    freedCounts,
    ([archive, count]) =>
      `archive ${archive} is reached through this machine${count > 0 ? `, and has the only copy of ${filesText(count)}` : ''}; configure it on another machine and run \`roost fs archive\` there`,
  )
}
