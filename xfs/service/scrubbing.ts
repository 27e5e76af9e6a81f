import type { Host } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError, errorFromRecord, type PeerId } from '../../overlay/index.ts'
import type { VolumeId } from '../protocol/index.ts'
import type { ObjectStore } from '../store/index.ts'
import { scrubbedSchema, type Scrubbed } from './upkeep-schemas.ts'

/** How long a store reads for one answer. */
const PAGE_MS = 2_000

export interface ScrubbingDependencies {
  readonly host: Pick<Host, 'self' | 'runtime' | 'peerFetch'>
  readonly store: ObjectStore
}

/** Reads what a store has of a volume, now; what is damaged is told and mended as whenever that is found out. */
export class Scrubbing {
  readonly #dependencies: ScrubbingDependencies
  #isReading = false

  constructor(dependencies: ScrubbingDependencies) {
    this.#dependencies = dependencies
  }

  /** Some objects of this node's own store, behind one of them. `BUSY` while it does that already. */
  async own(volume: VolumeId, after: string | undefined): Promise<Scrubbed> {
    if (this.#isReading) throw new RoostError('BUSY', 'this store is being looked through already')
    this.#isReading = true
    const { store, host } = this.#dependencies
    const untilMs = host.runtime.nowMs + PAGE_MS
    let [objectsCount, damagedCount] = [0, 0]
    try {
      for await (const name of store.names(volume, after)) {
        objectsCount++
        damagedCount += await store.get(name).then(() => 0, countDamaged)
        if (host.runtime.nowMs >= untilMs) return { objectsCount, damagedCount, next: name.hash }
      }
      return { objectsCount, damagedCount }
    } finally {
      this.#isReading = false
    }
  }

  /** The same of any node. */
  async at(store: PeerId, volume: VolumeId, after: string | undefined): Promise<Scrubbed> {
    const { self, peerFetch } = this.#dependencies.host
    if (store === self) return this.own(volume, after)
    const query = new URLSearchParams({ id: volume, ...(after !== undefined && { after }) })
    const response = await peerFetch(store)(`http://peer/xfs/scrub?${query}`, { method: 'POST' })
    const told: unknown = await response.json()
    if (!response.ok) throw errorFromRecord((told as { readonly error?: unknown } | null)?.error)
    return scrubbedSchema.parse(told)
  }
}

function countDamaged(thrown: unknown): number {
  const { code } = asRoostError(thrown)
  if (code === 'OBJECT_CORRUPT') return 1
  // It went meanwhile.
  if (code === 'OBJECT_NOT_FOUND') return 0
  throw thrown
}
