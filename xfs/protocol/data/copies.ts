import { asRoostError, RoostError, type PeerId, type Plain } from '../../../overlay/index.ts'
import { BLOCK_BYTES, type Catalog, type ExtentPosition } from '../catalog/index.ts'
import type { Acknowledgement } from '../objects.ts'
import { rankStores } from '../placement.ts'
import { nodeName } from './availability.ts'
import type { DataHost } from './data-host.ts'
import { fetchFromAny, type Objects } from './objects.ts'
import type { Stores } from './stores.ts'
import type { VolumeSession } from './volume-session.ts'
import type { Volume } from './volume-client.ts'

const COPY_MS = 30_000
/** The number of extents scanned before yielding to other work. */
const SLICE_COUNT = 1_000

export interface CopiesDependencies {
  readonly host: DataHost
  readonly objects: Objects
  readonly stores: Stores
}

/** A chunk of a file and the stores that have it. */
interface Chunk {
  readonly place: ExtentPosition
  readonly hash: string
  readonly stores: readonly PeerId[]
}

/** Adds and removes replicas at a user's request. `Repair` restores missing ones. */
export class Copies {
  readonly #dependencies: CopiesDependencies

  constructor(dependencies: CopiesDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Replicates a file to a store, skipping chunks that have `copiesCountMax` replicas. Returns the number of chunks
   * copied.
   */
  async add(volume: VolumeSession, path: string, store: PeerId, copiesCountMax = Infinity): Promise<number> {
    const { host, objects, stores } = this.#dependencies
    if (!(await this.isAllowed(volume, store)))
      throw new RoostError('EINVAL', `volume ${volume.name} may not be stored on ${nodeName(host, store)}`, {
        hint: `\`roost fs policy ${volume.name}\` shows its machines, and \`--where\` changes them`,
      })
    let addedCount = 0
    for await (const { place, hash, stores: sources } of chunksOf(volume, path)) {
      if (sources.includes(store) || sources.length >= copiesCountMax) continue
      // Order matters: refreshing the volume's information discards revoked capabilities.
      const { id, fence } = await volume.known()
      const options = { capability: await volume.capability('write'), timeoutMs: COPY_MS }
      const bytes = await fetchFromAny(objects, stores.sortHealthyFirst(sources), { volume: id, hash }, options)
      const copy = await objects.put(store, { volume: id, hash }, bytes, options)
      await volume.execute('done', { type: 'add-copy', ...place, copy, ...(fence !== undefined && { fence }) })
      addedCount++
    }
    return addedCount
  }

  /** Reports whether the volume's `where` allows copies on a store. */
  async isAllowed(volume: VolumeSession, store: PeerId): Promise<boolean> {
    const { where } = await volume.known()
    return (await this.#dependencies.stores.matching(where).excluded([store])).length === 0
  }

  /** Removes a store's replica of a file. Throws `EINVAL` if too few replicas would remain. */
  async remove(volume: VolumeSession, path: string, store: PeerId): Promise<number> {
    let removedCount = 0
    for await (const chunk of chunksOf(volume, path)) {
      if (!chunk.stores.includes(store)) continue
      const { id, copiesCount } = await volume.known()
      const capability = await volume.capability('write')
      if (chunk.stores.length <= copiesCount)
        throw new RoostError(
          'EINVAL',
          `cannot remove a copy of ${path}: it has ${chunk.stores.length} and the volume requires ${copiesCount}`,
          {
            hint: 'add a copy elsewhere with `roost fs replica add`, or lower the number with `roost fs policy`',
          },
        )
      const others = chunk.stores.filter((one) => one !== store)
      const kept = await this.#confirm(chunk, others, { volume: id, capability })
      await volume.execute('done', { type: 'drop-copy', ...chunk.place, store, kept })
      removedCount++
    }
    return removedCount
  }

  /** Removes surplus replicas after a volume's replica count was lowered. */
  async trim(volume: Volume, catalog: Catalog): Promise<void> {
    const { host, stores } = this.#dependencies
    const offers = await stores.matching(catalog.volume?.where).offers()
    let [droppedCount, failedCount] = [0, 0]
    for (let from: string | undefined = ''; from !== undefined && catalog.volume?.hasSurplus;) {
      const { chunks, next } = surplusIn(catalog, from)
      for (const chunk of chunks) {
        const { copiesCount, id } = catalog.volume
        const inOrder = rankStores(chunk.hash, offers).filter((store) => chunk.stores.includes(store))
        const staying = [...new Set([...inOrder, ...chunk.stores])].slice(0, copiesCount)
        try {
          const capability = await volume.capability('write', host.self)
          const kept = await this.#confirm(chunk, staying, { volume: id, capability })
          for (const store of chunk.stores.filter((one) => !staying.includes(one))) {
            const sender = { by: host.self, atMs: Math.floor(host.runtime.wallMs) }
            await volume.execute('done', { type: 'drop-copy', ...sender, ...chunk.place, store, kept })
            droppedCount++
          }
        } catch (thrown) {
          failedCount++
          host.log.debug({ volume: volume.name, error: asRoostError(thrown) }, 'failed to remove a surplus replica')
        }
      }
      await host.sleep(0)
      from = next
    }
    if (droppedCount > 0) host.log.info({ volume: volume.name, droppedCount }, 'removed surplus replicas')
    const sender = { by: host.self, atMs: Math.floor(host.runtime.wallMs) }
    if (failedCount === 0) await volume.execute('done', { type: 'trimmed', ...sender })
  }

  /**
   * Uploads a chunk again to the stores that will keep it, which makes them verify and acknowledge it. This ensures
   * that the last good replica is never the one dropped. The data may come from any store, because the remaining ones
   * may have lost it, and repair ignores objects that have enough replicas.
   */
  async #confirm(
    { hash, stores: sources }: Chunk,
    staying: readonly PeerId[],
    { volume, capability }: { readonly volume: string; readonly capability: Plain },
  ): Promise<Acknowledgement[]> {
    const { objects, stores } = this.#dependencies
    const options = { capability, timeoutMs: COPY_MS }
    const bytes = await fetchFromAny(objects, stores.sortHealthyFirst(sources), { volume, hash }, options)
    return Promise.all(staying.map((store) => objects.put(store, { volume, hash }, bytes, options)))
  }
}

/** Yields the chunks of a file, except all-zero chunks, which have no object. */
async function* chunksOf(volume: VolumeSession, path: string): AsyncGenerator<Chunk, void, void> {
  const { entry, map: opened, ...first } = await volume.query('file', { type: 'open', place: { path } })
  if (!opened) return
  for (let block = 0; block * BLOCK_BYTES < entry.sizeBytes; block++) {
    const { stores, extents } = block === 0 ? first : await volume.query('block', { type: 'block', ...opened, block })
    for (const [at, { hash, stores: places }] of extents.entries())
      if (hash !== '')
        yield { place: { map: opened.map, block, at }, hash, stores: places.map((place) => stores[place]!) }
  }
}

function surplusIn(catalog: Catalog, from: string): { readonly chunks: Chunk[]; readonly next: string | undefined } {
  const chunks: Chunk[] = []
  let [last, seenCount] = [from, 0]
  for (const { key, place, extent } of catalog.maps.extentsFrom(from)) {
    if (seenCount++ >= SLICE_COUNT && key !== last) return { chunks, next: `${last}!` }
    last = key
    if (extent.stores.length > catalog.volume!.copiesCount && !catalog.isPinned(place.map))
      chunks.push({ place, hash: extent.hash, stores: extent.stores.map((store) => catalog.peerOf(store)) })
  }
  return { chunks, next: undefined }
}
