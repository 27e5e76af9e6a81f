import { LevelDatastore } from 'datastore-level'
import { BoundedMap } from '../../../overlay/index.ts'

type Key = Parameters<LevelDatastore['put']>[0]
type Options = Parameters<LevelDatastore['put']>[2]

const PEERS_PREFIX = '/peers/'
/** How many peers' records wait in memory. An evicted one falls back to its version on disk. */
const UNSAVED_COUNT_MAX = 1_024

/**
 * libp2p's datastore. libp2p writes a peer's record for each new protocol, and drops the stream if that fails, which would
 * cut off a machine whose disk is full. Those records are only hints, so they stay in memory until their next write.
 */
export class GridDatastore extends LevelDatastore {
  readonly #unsaved = new BoundedMap<string, Uint8Array>(UNSAVED_COUNT_MAX)

  override async put(key: Key, value: Uint8Array, options?: Options): Promise<Key> {
    const name = key.toString()
    try {
      await super.put(key, value, options)
      this.#unsaved.delete(name)
    } catch (thrown) {
      if (!name.startsWith(PEERS_PREFIX) || options?.signal?.aborted) throw thrown
      this.#unsaved.set(name, value)
    }
    return key
  }

  override async get(key: Key, options?: Options): Promise<Uint8Array> {
    return this.#unsaved.get(key.toString()) ?? super.get(key, options)
  }

  override delete(key: Key, options?: Options): Promise<void> {
    this.#unsaved.delete(key.toString())
    return super.delete(key, options)
  }
}
