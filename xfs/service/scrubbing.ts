import type { Host } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError, errorFromRecord, type PeerId } from '../../overlay/index.ts'
import { COMPARE_CURSOR, type Collector, type ObjectName, type VolumeId } from '../protocol/index.ts'
import type { ObjectStore } from '../store/index.ts'
import { scrubbedSchema, type Scrubbed } from './maintenance-schemas.ts'

/** How long a store scrubs before it replies. */
const PAGE_MS = 2_000

export interface ScrubbingDependencies {
  readonly host: Pick<Host, 'self' | 'runtime' | 'peerFetch'>
  readonly store: ObjectStore
  readonly collector: Pick<Collector, 'compare'>
}

/** Verifies a store's objects of one volume on demand. Damage is reported and repaired in the usual way. */
export class Scrubbing {
  readonly #dependencies: ScrubbingDependencies
  #isReading = false

  constructor(dependencies: ScrubbingDependencies) {
    this.#dependencies = dependencies
  }

  /** Scrubs one page of this node's objects, starting after a hash. Throws `BUSY` if a scrub is already running. */
  async own(volume: VolumeId, after: string | undefined): Promise<Scrubbed> {
    if (after?.startsWith(COMPARE_CURSOR)) return this.#compare(volume, after.slice(COMPARE_CURSOR.length))
    if (this.#isReading) throw new RoostError('BUSY', 'this store is already being scrubbed')
    this.#isReading = true
    const { store, host } = this.#dependencies
    const untilMs = host.runtime.nowMs + PAGE_MS
    let [objectsCount, damagedCount] = [0, 0]
    try {
      for await (const name of store.names(volume, after)) {
        objectsCount++
        if (!(await this.#isIntact(name))) damagedCount++
        if (host.runtime.nowMs >= untilMs) return { objectsCount, damagedCount, next: name.hash }
      }
      return { objectsCount, damagedCount }
    } finally {
      this.#isReading = false
    }
  }

  /** Scrubs one page of objects on the given node. */
  async at(store: PeerId, volume: VolumeId, after: string | undefined): Promise<Scrubbed> {
    const { self, peerFetch } = this.#dependencies.host
    if (store === self) return this.own(volume, after)
    const query = new URLSearchParams({ id: volume, ...(after !== undefined && { after }) })
    const response = await peerFetch(store)(`http://peer/xfs/scrub?${query}`, { method: 'POST' })
    const reply: unknown = await response.json()
    if (!response.ok) throw errorFromRecord((reply as { readonly error?: unknown } | null)?.error)
    return scrubbedSchema.parse(reply)
  }

  async #compare(volume: VolumeId, from: string): Promise<Scrubbed> {
    const { missingCount, next } = await this.#dependencies.collector.compare(volume, from)
    return { objectsCount: 0, damagedCount: missingCount, ...(next !== undefined && { next: COMPARE_CURSOR + next }) }
  }

  async #isIntact(name: ObjectName): Promise<boolean> {
    try {
      await this.#dependencies.store.get(name)
      return true
    } catch (thrown) {
      const { code, data } = asRoostError(thrown)
      if (code === 'OBJECT_CORRUPT' || code === 'STORE_FAILED') return false
      // Unless its pack is gone, the object was deleted in the meantime.
      if (code === 'OBJECT_NOT_FOUND') return !data?.['isPackMissing']
      throw thrown
    }
  }
}
