import { Record as KadRecord } from '@libp2p/kad-dht'
import type { KadDHTComponents } from '@libp2p/kad-dht'
import type { Counters } from '../base/index.ts'

type Datastore = KadDHTComponents['datastore']
type Key = Parameters<Datastore['put']>[0]

/**
 * Wraps the datastore given to kad-dht, to cap the number of records and to delete expired ones, which kad-dht does only
 * when they are read.
 */

/**
 * The maximum number of stored records, about 2 KB each. At the limit, new keys are rejected but existing ones can be
 * updated.
 */
export const RECORDS_COUNT_MAX = 100_000
/** The record lifetime, equal to kad-dht's VALUE_MAX_AGE. Publishers republish within it. */
const RECORD_AGE_MS_MAX = 48 * 3_600_000

const RECORD_PREFIX = '/dht/record/'
const PROVIDER_PREFIX = '/dht/provider/'

export class RecordStore {
  readonly datastore: Datastore
  readonly #inner: Datastore
  readonly #counters: Counters
  #recordsCount: number | undefined

  constructor(inner: Datastore, counters: Counters) {
    this.#inner = inner
    this.#counters = counters
    this.datastore = new Proxy(inner, {
      get: (target, name) => {
        if (name === 'put') return this.#put.bind(this)
        const value: unknown = Reflect.get(target, name)
        return typeof value === 'function' ? value.bind(target) : value
      },
    })
  }

  /** Deletes expired records. */
  async sweep(nowMs: number): Promise<void> {
    let keptCount = 0
    for await (const { key, value } of this.#inner.query({ prefix: RECORD_PREFIX })) {
      if (nowMs - receivedMs(value) > RECORD_AGE_MS_MAX) await this.#inner.delete(key)
      else keptCount++
    }
    this.#recordsCount = keptCount
  }

  /** Returns the ids of the peers that have a provider record on this node. */
  async providers(): Promise<Set<string>> {
    const peers = new Set<string>()
    for await (const key of this.#inner.queryKeys({ prefix: PROVIDER_PREFIX })) peers.add(key.baseNamespace())
    return peers
  }

  async #put(key: Key, value: Uint8Array, options?: Parameters<Datastore['put']>[2]): Promise<Key> {
    if (key.toString().startsWith(RECORD_PREFIX) && !(await this.#inner.has(key))) await this.#reserveSlot()
    return await this.#inner.put(key, value, options)
  }

  async #reserveSlot(): Promise<void> {
    if (this.#recordsCount === undefined) await this.sweep(Date.now())
    if (this.#recordsCount! >= RECORDS_COUNT_MAX) {
      this.#counters.add('records_full_puts')
      throw new Error(`the limit of ${RECORDS_COUNT_MAX} DHT records has been reached`)
    }
    this.#recordsCount!++
  }
}

function receivedMs(value: Uint8Array): number {
  try {
    return KadRecord.deserialize(value).timeReceived.getTime()
  } catch {
    return 0
  }
}
