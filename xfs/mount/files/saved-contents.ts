import { BLOCK_EXTENTS_COUNT, type Located } from '../../protocol/index.ts'
import { RecentMap, type DaemonLink, type Patience, type View } from '../session/index.ts'
import type { ChunkAddress } from './chunk-store.ts'

/** The number of cached blocks of one file's map. Each covers 256 MiB. */
const BLOCKS_COUNT_MAX = 16

/** The map of one version of a file. */
export class SavedContents {
  readonly version: number
  readonly sizeBytes: number
  readonly fetchedMs = performance.now()
  readonly #link: DaemonLink
  readonly #contents: View['contents']
  readonly #blocks = new RecentMap<number, Located>(BLOCKS_COUNT_MAX)

  constructor(link: DaemonLink, { stat, contents }: Pick<View, 'stat' | 'contents'>) {
    this.version = stat?.version ?? 0
    this.sizeBytes = stat?.sizeBytes ?? 0
    this.#link = link
    this.#contents = contents
  }

  /** Returns where a chunk is stored, or undefined for a hole. */
  async locate(index: number, patience?: Patience): Promise<ChunkAddress | undefined> {
    if (!this.#contents) return undefined
    const { map, key } = this.#contents
    const block = Math.floor(index / BLOCK_EXTENTS_COUNT)
    const located =
      (block === 0 ? this.#contents : this.#blocks.get(block)) ??
      (await this.#link.call<Located>({ type: 'block', map, key, block }, patience))
    this.#blocks.set(block, located)
    const extent = located.extents[index % BLOCK_EXTENTS_COUNT]
    return extent && { ...extent, stores: extent.stores.flatMap((at) => located.stores[at] ?? []) }
  }
}
