import type { ReplicationMarker } from '../protocol/index.ts'
import { storeError, type Database } from './database.ts'

const MARK = 'on-board'

export async function openReplicationMarker(database: Database): Promise<ReplicationMarker> {
  const marks = await database.keys({ gte: MARK, lt: `${MARK}!` })
  return {
    isSet: marks.length > 0,
    async set() {
      try {
        await database.write([{ type: 'put', key: MARK, value: new Uint8Array() }])
      } catch (thrown) {
        throw storeError(thrown, "cannot record that this node's jobs have moved to the replicated job log")
      }
    },
  }
}
