import { Abort, asRoostError, Batches } from '../../../overlay/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'
import { PARCELLED_COUNT_MAX } from '../parcel.ts'
import type { ParcelWriter, SmallFile } from './parcel-writer.ts'
import type { VolumeSession } from './volume-session.ts'

/** The parcels of one member and volume under way. Fewer make larger parcels, but a file waits longer for its turn. */
const CONCURRENCY = 3

interface Queued {
  readonly volume: VolumeSession
  readonly file: SmallFile
}

/** Gathers the small files of concurrent requests into parcels. A file that arrives alone does not wait. */
export class ParcelQueue {
  readonly #writer: ParcelWriter
  /** The queues that have files, by volume and member. */
  readonly #queues = new Map<string, { readonly batches: Batches<Queued, boolean>; filesCount: number }>()

  constructor(writer: ParcelWriter) {
    this.#writer = writer
  }

  /** Returns false if the file must be written by itself. After an error, it may have been written. */
  async write(volume: VolumeSession, file: SmallFile): Promise<boolean> {
    const name = `${volume.name} ${volume.memberId}`
    const queue = this.#queues.get(name) ?? { batches: this.#createBatches(), filesCount: 0 }
    this.#queues.set(name, queue)
    queue.filesCount++
    try {
      return await queue.batches.add({ volume, file })
    } finally {
      if (--queue.filesCount === 0) this.#queues.delete(name)
    }
  }

  #createBatches(): Batches<Queued, boolean> {
    return new Batches({
      concurrency: CONCURRENCY,
      countMax: PARCELLED_COUNT_MAX,
      weight: { of: ({ file }) => file.bytes.length, max: OBJECT_BYTES_MAX },
      run: (queued) => this.#writeAll(queued),
    })
  }

  async #writeAll(queued: readonly Queued[]): Promise<boolean[]> {
    const files = queued.map(({ file }) => file)
    try {
      const outcomes = await this.#writer.write(queued[0]!.volume, files, new Abort())
      return outcomes.map(({ mode }) => mode !== undefined)
    } catch (thrown) {
      // The other requests may have better credentials than the first.
      if (['DENIED', 'STATEMENT_STALE'].includes(asRoostError(thrown).code)) return files.map(() => false)
      throw thrown
    }
  }
}
