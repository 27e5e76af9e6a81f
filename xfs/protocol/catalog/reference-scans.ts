import { RoostError, type PeerId, type SortedTable } from '../../../overlay/index.ts'
import { hashPrefixOf, ORPHAN_MS } from '../objects.ts'
import type { FileMaps } from './file-maps.ts'
import { PREFIXES_COUNT_MAX, type CatalogQuery, type CatalogReply } from './messages.ts'
import { BLOCK_EXTENTS_COUNT, type Extent } from './rows.ts'

/** The maximum number of nodes whose scans and uploads are remembered. The oldest is forgotten first. */
const NODES_COUNT_MAX = 256
/** The maximum number of extents examined for one reply. */
const SEEN_COUNT_MAX = 20_000

type Blocks = SortedTable<readonly Extent[]>

interface Scan {
  readonly fence: number
  readonly atMs: number
  frozen?: {
    readonly blocks: Blocks
    readonly thinned: ReadonlySet<number>
    readonly uploads: readonly (readonly number[])[]
  }
}

/**
 * Tells full stores which objects are in use, on the catalog's leader. A scan reads a frozen copy of the file maps,
 * because a reference could otherwise move from a page that is yet to be read to one that has been. Nothing here is
 * replicated: after an election, scans fail and writers report their uploads again.
 */
export class ReferenceScans {
  readonly #scans = new Map<PeerId, Scan>()
  readonly #uploads = new Map<PeerId, { readonly prefixes: readonly number[]; readonly atMs: number }>()

  /** Replaces a node's list of the objects that it has stored but not registered. */
  noteUploads(peer: PeerId, prefixes: readonly number[], atMs: number): void {
    if (prefixes.length === 0) this.#uploads.delete(peer)
    else remember(this.#uploads, peer, { prefixes, atMs })
  }

  open(peer: PeerId, fence: number, atMs: number): void {
    prune(this.#uploads, atMs)
    if (fence !== this.#scans.get(peer)?.fence) remember(this.#scans, peer, { fence, atMs })
  }

  /** Returns one page: first each writer's uploads, whose cursor is a count, and then the maps, by block key. */
  page(
    {
      peer,
      store,
      blocks,
      maps,
    }: { readonly peer: PeerId; readonly store: number; readonly blocks: Blocks; readonly maps: FileMaps },
    { fence, from, isAnyStore }: Extract<CatalogQuery, { type: 'references' }>,
  ): CatalogReply {
    const scan = this.#scans.get(peer)
    if (scan?.fence === fence && from === '')
      scan.frozen ??= {
        blocks: blocks.clone(),
        thinned: maps.listThinned(),
        uploads: Array.from(this.#uploads.values(), (one) => one.prefixes),
      }
    if (scan?.fence !== fence || !scan.frozen) throw new RoostError('ESTALE', "the catalog's leader has changed")
    const isKey = from.includes('/')
    const uploaded = isKey ? undefined : scan.frozen.uploads[Number(from)]
    if (uploaded) return { type: 'references', prefixes: uploaded, next: String(Number(from) + 1) }
    const prefixes: number[] = []
    let seenCount = 0
    for (const [next, extents] of scan.frozen.blocks.entriesFrom(isKey ? from : '')) {
      if (prefixes.length > PREFIXES_COUNT_MAX - BLOCK_EXTENTS_COUNT || seenCount > SEEN_COUNT_MAX)
        return { type: 'references', prefixes, next }
      const isWantedAnywhere = isAnyStore && !scan.frozen.thinned.has(Number.parseInt(next, 10))
      for (const { hash, stores } of extents)
        // An extent without stores is a hole, or belongs to a freed map.
        if (hash !== '' && stores.length > 0 && (isWantedAnywhere || stores.includes(store)))
          prefixes.push(hashPrefixOf(hash))
      seenCount += extents.length
    }
    this.#scans.delete(peer)
    return { type: 'references', prefixes }
  }
}

function remember<Value extends { readonly atMs: number }>(map: Map<PeerId, Value>, peer: PeerId, value: Value): void {
  map.delete(peer)
  map.set(peer, value)
  prune(map, value.atMs)
}

function prune(map: Map<PeerId, { readonly atMs: number }>, nowMs: number): void {
  for (const [peer, { atMs }] of map) if (map.size > NODES_COUNT_MAX || nowMs - atMs > ORPHAN_MS) map.delete(peer)
}
