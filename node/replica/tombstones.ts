import { StateTable } from '../../lib/common/disk/index.ts'
import { GROUP_CHARS_MAX, shape, type Log, type Tombstones } from '../../overlay/index.ts'

const tombstone = shape.record({
  group: shape.text(GROUP_CHARS_MAX),
  remains: shape.list(shape.text(Infinity), Infinity),
})

/** Opens the records of dissolved groups. The directory is created with the first one. */
export function openTombstones(directory: string, log: Log): Tombstones {
  return new StateTable(directory, shape.list(tombstone, Infinity), log)
}
