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

/** Who controls the jobs of each home, as this node was told. `STORE_FAILED` where an entry is damaged: whom to obey is not guessed. */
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
