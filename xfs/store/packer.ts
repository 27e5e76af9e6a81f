import { Batches, STORED_BYTES_MAX } from '../protocol/index.ts'
import { PACKED_COUNT_MAX, type NewObject } from './pack.ts'
import type { Packs } from './packs.ts'

/** Packs of large objects that are written at once. More would keep what else the daemon does on its disk from its turn. */
const LARGE_WRITES_COUNT_MAX = 8
/** From here on an object fills a pack of its own soon enough. */
const LARGE_BYTES = 262_144

/**
 * Puts objects into packs. Small ones go together: each pack costs the disk as much as any, so that one is written at a time, and what comes meanwhile is the next
 * (2,000 files of 4 KiB took 13 s so, and 21 s with eight at once).
 */
export class Packer {
  readonly #small: Batches<NewObject, void>
  readonly #large: Batches<NewObject, void>

  constructor(packs: Packs) {
    this.#small = batchesFor(packs, 1)
    this.#large = batchesFor(packs, LARGE_WRITES_COUNT_MAX)
  }

  add(object: NewObject): Promise<void> {
    return (object.bytes.length < LARGE_BYTES ? this.#small : this.#large).add(object)
  }
}

/** A pack holds no more than one large object does. */
function batchesFor(packs: Packs, atOnceCount: number): Batches<NewObject, void> {
  return new Batches({
    run: (objects) => packs.add(objects).then(() => []),
    atOnceCount,
    countMax: PACKED_COUNT_MAX,
    weight: { of: ({ bytes }) => bytes.length, max: STORED_BYTES_MAX },
  })
}
