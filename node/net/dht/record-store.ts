import { Record as KadRecord } from '@libp2p/kad-dht'
import type { KadDHTComponents } from '@libp2p/kad-dht'
import { KeyedMutex } from '../../../overlay/index.ts'
import type { Counters } from '../base/index.ts'

type Datastore = KadDHTComponents['datastore']
type Key = Parameters<Datastore['put']>[0]

/**
 * Wraps the datastore given to kad-dht. In 16.4.5 a put always overwrites, so a stale record can replace a newer one.
 * This wrapper lets `prefer` decide for puts under `/dht/record/` and passes everything else through. It also caps the
 * number of records and deletes expired ones, which kad-dht does only when they are read.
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

/** Returns true if the new value should replace the stored one. Throws if either is unreadable. */
export type Prefer = (keptValue: Uint8Array, newValue: Uint8Array) => boolean

export class RecordStore {
  readonly datastore: Datastore
  readonly #inner: Datastore
  readonly #prefer: Prefer
  readonly #counters: Counters
  /** Serialises puts to one key, which would otherwise both compare against the same stored record. */
  readonly #mutex = new KeyedMutex()
  #recordsCount: number | undefined

  constructor(inner: Datastore, prefer: Prefer, counters: Counters) {
    this.#inner = inner
    this.#prefer = prefer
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
    if (!key.toString().startsWith(RECORD_PREFIX)) return await this.#inner.put(key, value, options)
    return await this.#mutex.run(key.toString(), async () => {
      const kept = await this.#read(key)
      if (kept === undefined) await this.#reserveSlot()
      else if (!this.#isPreferred(kept, value)) {
        this.#counters.add('records_stale_puts')
        return key
      }
      return await this.#inner.put(key, value, options)
    })
  }

  async #reserveSlot(): Promise<void> {
    if (this.#recordsCount === undefined) await this.sweep(Date.now())
    if (this.#recordsCount! >= RECORDS_COUNT_MAX) {
      this.#counters.add('records_full_puts')
      throw new Error(`the limit of ${RECORDS_COUNT_MAX} DHT records has been reached`)
    }
    this.#recordsCount!++
  }

  #isPreferred(kept: Uint8Array, value: Uint8Array): boolean {
    try {
      return this.#prefer(KadRecord.deserialize(kept).value, KadRecord.deserialize(value).value)
    } catch {
      // The stored record is corrupt or in an old format. The new one has already been validated.
      return true
    }
  }

  async #read(key: Key): Promise<Uint8Array | undefined> {
    try {
      return await this.#inner.get(key)
    } catch (thrown) {
      if (thrown instanceof Error && thrown.name === 'NotFoundError') return undefined
      throw thrown
    }
  }
}

function receivedMs(value: Uint8Array): number {
  try {
    return KadRecord.deserialize(value).timeReceived.getTime()
  } catch {
    return 0
  }
}
