import type { PeerId } from '../../../overlay/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'
import type { StoreOffer } from '../placement.ts'
import type { DataHost } from './data-host.ts'
import { LEAVING_ATTRIBUTE } from './leaving.ts'

/** The attribute under which a node says how much room it has for objects. */
export const ROOM_ATTRIBUTE = 'FreeStore'

/** Stores that are known at once: more are not needed, since each file may lie on others. */
export const STORES_COUNT_MAX = 64
/** How old what is known of them may be. */
const FRESH_MS = 10_000
const FIND_MS = 2_000
/** How long one that failed comes after all others. */
const AVOIDED_MS = 15_000
const FAILED_COUNT_MAX = 1_000

/** Who takes objects, and how they have done lately. */
export class Stores {
  readonly #host: Pick<DataHost, 'nodes' | 'runtime'>
  readonly #failedMs = new Map<PeerId, number>()
  #offers: readonly StoreOffer[] = []
  #atMs = Number.NEGATIVE_INFINITY
  #finding: Promise<void> | undefined

  constructor(host: Pick<DataHost, 'nodes' | 'runtime'>) {
    this.#host = host
  }

  /** Nodes with room, none where there are none. Who asks waits only while none are known. */
  async offers(): Promise<readonly StoreOffer[]> {
    if (this.#host.runtime.nowMs - this.#atMs > FRESH_MS || this.#offers.length === 0) {
      const finding = this.renew()
      if (this.#offers.length === 0) await finding
      else finding.catch(() => {})
    }
    return this.#offers
  }

  /** Looks anew, for who can wait for it. */
  renew(): Promise<void> {
    return (this.#finding ??= this.#find().finally(() => (this.#finding = undefined)))
  }

  /** Nodes that keep files, and have no room for more. */
  async full(): Promise<readonly PeerId[]> {
    const where = `${ROOM_ATTRIBUTE} < ${OBJECT_BYTES_MAX} && ${LEAVING_ATTRIBUTE} =?= undefined`
    const { candidates } = await this.#host.nodes.find({ where, count: STORES_COUNT_MAX }, { timeoutMs: FIND_MS })
    return candidates.map(({ id }) => id)
  }

  failed(store: PeerId): void {
    this.#failedMs.delete(store)
    this.#failedMs.set(store, this.#host.runtime.nowMs)
    if (this.#failedMs.size > FAILED_COUNT_MAX) this.#failedMs.delete(this.#failedMs.keys().next().value!)
  }

  /** The same ones, those last that are away or have failed lately. */
  goodFirst(stores: readonly PeerId[]): PeerId[] {
    return [...stores].sort((one, other) => Number(this.#isAvoided(one)) - Number(this.#isAvoided(other)))
  }

  /** It failed lately, and has not come back since; or it is away. */
  #isAvoided(store: PeerId): boolean {
    const { nodes, runtime } = this.#host
    const { state, sinceMs = 0 } = nodes.get(store) ?? {}
    const failedMs = this.#failedMs.get(store) ?? Number.NEGATIVE_INFINITY
    const hasFailed = failedMs > sinceMs && runtime.nowMs - failedMs < AVOIDED_MS
    return hasFailed || state === 'dead' || state === 'left'
  }

  async #find(): Promise<void> {
    const where = `${ROOM_ATTRIBUTE} >= ${OBJECT_BYTES_MAX}`
    const { candidates } = await this.#host.nodes.find({ where, count: STORES_COUNT_MAX }, { timeoutMs: FIND_MS })
    this.#atMs = this.#host.runtime.nowMs
    this.#offers = candidates.map(({ id, attributes }) => {
      const { [ROOM_ATTRIBUTE]: freeBytes, Zone: zone } = attributes
      return { id, freeBytes: Number(freeBytes), ...(typeof zone === 'string' && { zone }) }
    })
  }
}

/** A node that names none is a zone of its own. */
export function zoneOf({ nodes }: Pick<DataHost, 'nodes'>, id: PeerId): string {
  const zone = nodes.get(id)?.attributes['Zone']
  return typeof zone === 'string' ? zone : id
}
