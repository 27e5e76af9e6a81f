import {
  BLOCK_BYTES,
  BLOCK_EXTENTS_COUNT,
  OBJECT_BYTES_MAX,
  type Located,
  type StoredObject,
} from '../../protocol/index.ts'
import { RecentMap, type DaemonLink, type Patience, type View } from '../session/index.ts'
import type { ChunkAddress } from './chunk-store.ts'

/** The number of cached blocks of one file's map. Each covers 256 MiB. */
const BLOCKS_COUNT_MAX = 16

export type Piece = readonly [index: number, object: StoredObject]
type Block = (ChunkAddress | undefined)[]

interface Version {
  readonly version: number
  readonly sizeBytes: number
}

/** The map of one version of a file. */
export class SavedContents {
  readonly version: number
  readonly sizeBytes: number
  fetchedMs = performance.now()
  readonly #link: DaemonLink
  readonly #contents: View['contents']
  #first: Block
  #others: RecentMap<number, Block> | undefined

  constructor(link: DaemonLink, { stat, contents }: { readonly stat?: Version } & Pick<View, 'contents'>) {
    this.version = stat?.version ?? 0
    this.sizeBytes = stat?.sizeBytes ?? 0
    this.#link = link
    this.#contents = contents
    this.#first = contents ? addressesIn(contents) : []
  }

  /** Returns where a chunk is stored, or undefined for a hole. */
  async locate(index: number, patience?: Patience): Promise<ChunkAddress | undefined> {
    const block = Math.floor(index / BLOCK_EXTENTS_COUNT)
    if (block === 0 || !this.#contents) return this.#first[index]
    const { map, key } = this.#contents
    this.#others ??= new RecentMap(BLOCKS_COUNT_MAX)
    const addresses =
      this.#others.get(block) ?? addressesIn(await this.#link.call({ type: 'block', map, key, block }, patience))
    this.#others.set(block, addresses)
    return addresses[index % BLOCK_EXTENTS_COUNT]
  }

  /** Works out the map after a save, so that it need not be fetched. Returns undefined if it has several blocks. */
  amended(stat: Version, keptBytes: number, pieces: readonly Piece[]): SavedContents | undefined {
    if (stat.sizeBytes > BLOCK_BYTES) return undefined
    const next = new SavedContents(this.#link, { stat })
    next.fetchedMs = this.fetchedMs
    next.#first = this.#first
      .slice(0, Math.ceil(keptBytes / OBJECT_BYTES_MAX))
      .map((chunk, index) => chunk && { ...chunk, bytes: Math.min(chunk.bytes, keptBytes - index * OBJECT_BYTES_MAX) })
    for (const [index, object] of pieces) next.#first[index] = addressOf(object)
    return next
  }
}

export function addressOf({ hash, bytes, stores }: StoredObject): ChunkAddress {
  return { hash, bytes, stores: [...stores.keys()] }
}

function addressesIn({ stores, extents }: Located): Block {
  return extents.map((extent) => ({ ...extent, stores: extent.stores.flatMap((at) => stores[at] ?? []) }))
}
