import { decode, encode } from 'cborg'
import { shape } from '../../overlay/index.ts'
import type { ControllerEntry, ControllerStore } from '../protocol/index.ts'
import { storeError, type Database } from './database.ts'

const PREFIX = 'governor!'

const controllerEntry: shape.Shape<ControllerEntry> = shape.record({
  home: shape.peerId,
  controller: shape.peerId,
  epoch: shape.integer(1),
})

/**
 * Opens the store that records the current controller of each submit node's jobs. A corrupt entry causes
 * `STORE_FAILED`, because guessing could let a stale controller through. The key prefix calls a controller a
 * `governor`, and `home` is the submit node.
 */
export function openControllerStore(database: Database): ControllerStore {
  const write = async (writes: Parameters<Database['write']>[0]): Promise<void> => {
    try {
      await database.write(writes)
    } catch (thrown) {
      throw storeError(thrown, 'cannot write the controller registry')
    }
  }
  return {
    put: (entry) => write([{ type: 'put', key: PREFIX + entry.home, value: encode(entry) }]),
    remove: (origin) => write([{ type: 'del', key: PREFIX + origin }]),
    list: async () => {
      try {
        const rows = await database.entries({ gte: PREFIX, lt: 'governor"' })
        return rows.map(([, value]) => controllerEntry(decode(value), 'governor'))
      } catch (thrown) {
        throw storeError(thrown, 'cannot read the controller registry')
      }
    },
  }
}
