import { hashPrefixOf } from '../objects.ts'
import type { CatalogState } from './handlers/index.ts'
import type { ObjectUse } from './history-messages.ts'
import type { CatalogReply } from './messages.ts'

/** A page ends at any of these counts, so that it fits in a reply and blocks the leader only briefly. */
const PAGE = { listedCount: 1_000, itemsCount: 200, seenCount: 20_000 } as const

type Holder = Pick<ObjectUse, 'use' | 'entry'>
const LIVE: Holder = { use: 'live' }
const SNAPSHOT: Holder = { use: 'snapshot' }

/**
 * Tells a store what its objects are used for, on the catalog's leader. The catalog may change between pages, so this
 * serves accounting and the choice of trash to give up. Only `ReferenceScans` can show that an object may be deleted.
 */
export class ObjectUses {
  readonly #state: CatalogState
  /** The maps that no current file has, while a scan runs. Null marks garbage and unfinished uploads. */
  #holders: Map<number, Holder | null> | undefined

  constructor(state: CatalogState) {
    this.#state = state
  }

  page(store: number, from: string): CatalogReply {
    if (from === '' || !this.#holders) this.#holders = this.#findHolders()
    const items = new Map<Holder, Holder & { prefixes: number[]; sizes: number[] }>()
    const reply = { type: 'uses', id: this.#state.requireVolume().id } as const
    let [listedCount, seenCount] = [0, 0]
    for (const [next, extents] of this.#state.rows.blocks.entriesFrom(from)) {
      if (listedCount >= PAGE.listedCount || items.size >= PAGE.itemsCount || seenCount >= PAGE.seenCount)
        return { ...reply, uses: [...items.values()], next }
      seenCount += extents.length
      const found = this.#holders.get(Number.parseInt(next, 10))
      const stored = extents.filter(({ stores }) => stores.includes(store))
      if (found === null || stored.length === 0) continue
      const holder = found ?? LIVE
      const item = items.get(holder) ?? { ...holder, prefixes: [], sizes: [] }
      item.prefixes.push(...stored.map(({ hash }) => hashPrefixOf(hash)))
      item.sizes.push(...stored.map(({ bytes }) => bytes))
      items.set(holder, item)
      listedCount += stored.length
    }
    this.#holders = undefined
    return { ...reply, uses: [...items.values()] }
  }

  #findHolders(): Map<number, Holder | null> {
    const { rows, atMs } = this.#state
    const holders = new Map<number, Holder | null>()
    for (const [, map] of rows.retired.entriesFrom('')) holders.set(map, null)
    for (const [map] of rows.uploads.entriesFrom('')) holders.set(Number(map), null)
    for (const [, map] of rows.kept.entriesFrom('')) holders.set(map, SNAPSHOT)
    for (const [key, { inode, groupMs }] of rows.history.trash.entriesFrom('')) {
      const entry = { id: Number(key), ageMs: Math.max(0, Math.floor(atMs) - groupMs) }
      if (inode.map !== undefined) holders.set(inode.map, { use: 'trash', entry })
    }
    return holders
  }
}
