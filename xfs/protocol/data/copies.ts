import { asRoostError, RoostError, type PeerId, type Plain } from '../../../overlay/index.ts'
import { BLOCK_BYTES, type Catalog, type ExtentPlace } from '../catalog/index.ts'
import type { Acknowledgement } from '../objects.ts'
import { placesFor } from '../placement.ts'
import type { DataHost } from './data-host.ts'
import { firstCopy, type Objects } from './objects.ts'
import type { Stores } from './stores.ts'
import type { UsedVolume } from './used-volume.ts'
import type { Volume } from './volumes.ts'

const COPY_MS = 30_000
/** Extents that are looked at before others have their turn on this node. */
const SLICE_COUNT = 1_000

export interface CopiesDependencies {
  readonly host: DataHost
  readonly objects: Objects
  readonly stores: Stores
}

/** A piece of a file, and who has it. */
interface Piece {
  readonly place: ExtentPlace
  readonly hash: string
  readonly stores: readonly PeerId[]
}

/** Copies that people want or do not want. Those that are missing are `Repair`'s. */
export class Copies {
  readonly #dependencies: CopiesDependencies

  constructor(dependencies: CopiesDependencies) {
    this.#dependencies = dependencies
  }

  /** Has a store keep a file too, but for pieces that have so many copies; gives how many pieces it did not have. */
  async add(volume: UsedVolume, path: string, store: PeerId, copiesCountMax = Infinity): Promise<number> {
    const { objects, stores } = this.#dependencies
    let addedCount = 0
    for await (const { place, hash, stores: those } of piecesOf(volume, path)) {
      if (those.includes(store) || those.length >= copiesCountMax) continue
      // In this order: the first says whether capabilities were revoked.
      const { id } = await volume.known()
      const options = { capability: await volume.capability('write'), timeoutMs: COPY_MS }
      const bytes = await firstCopy(objects, stores.goodFirst(those), { volume: id, hash }, options)
      const copy = await objects.put(store, { volume: id, hash }, bytes, options)
      await volume.tell('done', { type: 'add-copy', ...place, copy })
      addedCount++
    }
    return addedCount
  }

  /** Has a store keep a file no longer; `EINVAL` where too few others would. */
  async remove(volume: UsedVolume, path: string, store: PeerId): Promise<number> {
    let removedCount = 0
    for await (const piece of piecesOf(volume, path)) {
      if (!piece.stores.includes(store)) continue
      const { id, copiesCount } = await volume.known()
      const capability = await volume.capability('write')
      if (piece.stores.length <= copiesCount)
        throw new RoostError('EINVAL', `${path} has ${piece.stores.length} copies, and is to have ${copiesCount}`, {
          hint: '`roost fs replica add` makes one elsewhere first; `roost fs policy` says how many there are to be',
        })
      const others = piece.stores.filter((one) => one !== store)
      const kept = await this.#confirm(piece, others, { volume: id, capability })
      await volume.tell('done', { type: 'drop-copy', ...piece.place, store, kept })
      removedCount++
    }
    return removedCount
  }

  /** Takes away what is more than a volume is to have, now that this is less than before. */
  async trim(volume: Volume, catalog: Catalog): Promise<void> {
    const { host, stores } = this.#dependencies
    const offers = await stores.offers()
    let [droppedCount, failedCount] = [0, 0]
    for (let from: string | undefined = ''; from !== undefined && catalog.volume?.hasSurplus;) {
      const { pieces, next } = surplusIn(catalog, from)
      for (const piece of pieces) {
        const { copiesCount, id } = catalog.volume
        const inOrder = placesFor(piece.hash, offers).filter((store) => piece.stores.includes(store))
        const staying = [...new Set([...inOrder, ...piece.stores])].slice(0, copiesCount)
        try {
          const capability = await volume.capability('write', host.self)
          const kept = await this.#confirm(piece, staying, { volume: id, capability })
          for (const store of piece.stores.filter((one) => !staying.includes(one))) {
            const said = { by: host.self, atMs: Math.floor(host.runtime.wallMs) }
            await volume.tell('done', { type: 'drop-copy', ...said, ...piece.place, store, kept })
            droppedCount++
          }
        } catch (thrown) {
          failedCount++
          host.log.debug({ volume: volume.name, error: asRoostError(thrown) }, 'a copy too many stays for now')
        }
      }
      await host.sleep(0)
      from = next
    }
    if (droppedCount > 0) host.log.info({ volume: volume.name, droppedCount }, 'copies are given up that are too many')
    const said = { by: host.self, atMs: Math.floor(host.runtime.wallMs) }
    if (failedCount === 0) await volume.tell('done', { type: 'trimmed', ...said })
  }

  /**
   * Stores look at what they have and sign for it anew, which they do when they are given it again: the last good copy is never the one that goes. It comes from
   * any that has it, since those that stay may have lost it, and nobody else mends what has copies enough.
   */
  async #confirm(
    { hash, stores: those }: Piece,
    staying: readonly PeerId[],
    { volume, capability }: { readonly volume: string; readonly capability: Plain },
  ): Promise<Acknowledgement[]> {
    const { objects, stores } = this.#dependencies
    const options = { capability, timeoutMs: COPY_MS }
    const bytes = await firstCopy(objects, stores.goodFirst(those), { volume, hash }, options)
    return Promise.all(staying.map((store) => objects.put(store, { volume, hash }, bytes, options)))
  }
}

/** The pieces of a file that have an object. */
async function* piecesOf(volume: UsedVolume, path: string): AsyncGenerator<Piece, void, void> {
  const { entry, map: opened, ...first } = await volume.ask('file', { type: 'open', place: { path } })
  if (!opened) return
  for (let block = 0; block * BLOCK_BYTES < entry.sizeBytes; block++) {
    const { stores, extents } = block === 0 ? first : await volume.ask('block', { type: 'block', ...opened, block })
    for (const [at, { hash, stores: places }] of extents.entries())
      if (hash !== '')
        yield { place: { map: opened.map, block, at }, hash, stores: places.map((place) => stores[place]!) }
  }
}

function surplusIn(catalog: Catalog, from: string): { readonly pieces: Piece[]; readonly next: string | undefined } {
  const pieces: Piece[] = []
  let [last, seenCount] = [from, 0]
  for (const { key, place, extent } of catalog.maps.extentsFrom(from)) {
    if (seenCount++ >= SLICE_COUNT && key !== last) return { pieces, next: `${last}!` }
    last = key
    if (extent.stores.length > catalog.volume!.copiesCount && !catalog.isPinned(place.map))
      pieces.push({ place, hash: extent.hash, stores: extent.stores.map((store) => catalog.peerOf(store)) })
  }
  return { pieces, next: undefined }
}
